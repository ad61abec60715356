/** A member as bytes: whatever it sends, in whatever pieces it comes. */
import { deepEqual, equal, ok } from "node:assert/strict";
import { test } from "node:test";
import type { Link } from "../../../../../src/core/index.ts";
import { type Member, Mesh } from "./mesh.ts";
import { slowTest } from "../../../../support/slow.ts";

const HEADER = "NATS/1.0\r\nA: b\r\n\r\n";

function info(members: object = {}): string {
  const own = { server_id: "NPEER", server_name: "peer", cluster: "C", port: 1, headers: true };
  return `INFO ${JSON.stringify({ ...own, lnoc: true, lnocu: true, ln: true, ...members })}\r\n`;
}

const HELLO = `CONNECT {"name":"NPEER","cluster":"C","headers":true,"lnoc":true}\r\n${info()}`;

function accept(member: Member): Link {
  const place = { host: "127.0.0.1", port: 9, connectionType: "STANDARD" } as const;
  return member.engine.open("route", place, 1_000_000);
}

const TALK = [
  HELLO,
  "RS+ $G out\r\nRS+ A out q 3\r\nLS+ LC $G far\r\nLS- LC $G far\r\n",
  "RMSG $G in 2\r\nhi\r\nRMSG $G in re 2\r\nho\r\nRMSG $G in re 2\r\nhe\r\n",
  `HMSG $G in + re q w 18 20\r\n${HEADER}ok\r\nRMSG A in | q 1\r\na\r\n`,
  `LMSG LC $G in 0 1\r\nl\r\nRMSG NOPE in 1\r\nx\r\nRMSG $G in 3\r\nend\r\n`,
].join("");

test("repeated messages with headers of an unknown account reach no other account", () => {
  const member = new Mesh().member("S1");
  const client = member.client("SUB in 1\r\n");
  const run = (name: string) => `HMSG ${name} in 18 20\r\n${HEADER}${name}\r\n`.repeat(3);
  member.feed(accept(member), HELLO + ["$G", "XX", "$G"].map(run).join(""));
  equal(member.taken(client), `HMSG in 1 18 20\r\n${HEADER}$G\r\n`.repeat(6));
});

test("repeated messages with headers do not return to the leaf cluster they came from", () => {
  const member = new Mesh().member("S1");
  const leaves = ["LC", "OTHER"].map((cluster) => member.leaf(cluster, "LS+ in\r\n"));
  member.feed(accept(member), HELLO + `LMSG LC $G in 18 20\r\n${HEADER}ok\r\n`.repeat(3));
  deepEqual(
    leaves.map((leaf) => member.taken(leaf).split("HMSG in").length - 1),
    [0, 3],
  );
});

slowTest("route input gives the same result however it is split", () => {
  for (let cut = 1; cut < TALK.length; cut++) {
    const member = new Mesh().member("S1");
    const client = member.client("SUB in 1\r\nSUB in q 2\r\n");
    const other = member.client("SUB in q 1\r\n", "a");
    const route = accept(member);
    member.feed(route, TALK.slice(0, cut));
    member.feed(route, TALK.slice(cut));
    const plain = ["1 2\r\nhi", "1 re 2\r\nho", "1 re 2\r\nhe"].map((end) => `MSG in ${end}\r\n`);
    const headed = `18 20\r\n${HEADER}ok\r\n`;
    const rest = `MSG in 1 1\r\nl\r\nMSG in 1 3\r\nend\r\n`;
    const all = `${plain.join("")}HMSG in 1 re ${headed}HMSG in 2 re ${headed}${rest}`;
    deepEqual([member.taken(client), member.taken(other)], [all, "MSG in 1 1\r\na\r\n"], `${cut}`);
    deepEqual(
      [...(route.subs?.values() ?? [])].map(({ weight }) => weight),
      [1, 3],
    );
  }
});

test("interest in one subject is removed separately for each account, group and leaf node", () => {
  const names = ["RS? $G one", "RS? A one", "RS? $G one q", "RS? A one q", "LS? LC $G one"];
  const line = (name: string, sign: string): string =>
    `${name.replace("?", sign)}${sign === "+" && name.endsWith(" q") ? " 1" : ""}\r\n`;
  for (const first of names)
    for (const name of names) {
      const member = new Mesh().member("S1");
      const route = accept(member);
      const told = [first, ...names.filter((other) => other !== first)];
      member.feed(
        route,
        HELLO +
          told
            .map((other) => line(other, "+"))
            .join("")
            .repeat(2),
      );
      const known = (): string[] =>
        [...(route.subs?.values() ?? [])].map(({ account, origin, queue }) =>
          [origin === "" ? "RS?" : `LS? ${origin}`, account.name, "one", queue].join(" ").trimEnd(),
        );
      deepEqual(known(), told);
      member.feed(route, line(name, "-"));
      deepEqual(
        known(),
        told.filter((other) => other !== name),
      );
    }
});

test("when a peer widens its exports, only the newly allowed subjects are announced", () => {
  const member = new Mesh().member("S1");
  member.client("SUB old 1\r\nSUB new 2\r\nSUB never 3\r\n");
  const route = accept(member);
  member.feed(route, HELLO.replace(info(), info({ export: { allow: ["old"] } })));
  member.taken(route);
  member.feed(route, info({ export: { allow: ["*"], deny: ["never"] } }));
  equal(member.taken(route), "RS+ $G new\r\n");
  member.feed(route, info());
  equal(member.taken(route), "RS+ $G never\r\n");
});

test("interest on the pool is ignored after its account has moved to a dedicated route", () => {
  const member = new Mesh().member("S1", { route: { poolSize: 1 } });
  const route = accept(member);
  const move = { route_pool_size: 1, route_account: "A", route_acc_add_reqid: "1" };
  member.feed(route, HELLO.replace(info(), info({ route_pool_size: 1 })));
  member.feed(
    route,
    `RS+ A early\r\nINFO ${JSON.stringify(move)}\r\nRS+ A late\r\nRS+ $G kept\r\n`,
  );
  deepEqual(
    [...(route.subs?.values() ?? [])].map(({ subject }) => subject),
    ["kept"],
  );
});

const REFUSED = {
  "RS+ $G a\r\n": "Authentication Failure",
  [info()]: "Authentication Failure",
  [`${HELLO}RS+ $G\r\n`]: "Protocol Violation",
  [`${HELLO}RS+ $G a q\r\n`]: "Protocol Violation",
  [`${HELLO}LS- LC $G\r\n`]: "Protocol Violation",
  [`${HELLO}RMSG $G 1\r\n`]: "Protocol Violation",
  [`${HELLO}RMSG $G a x y 1\r\n`]: "Protocol Violation",
  [`${HELLO}HMSG $G a 3 2\r\n`]: "Protocol Violation",
  [`${HELLO}SUB a 1\r\n`]: "Protocol Violation",
  [`${HELLO}-ERR 'no'\r\n`]: "Parse Error",
  [`CONNECT {"name":"N","cluster":"other"}\r\n`]: "Cluster Name Conflict",
  [`CONNECT {"name":"N","cluster":"C","lang":"go"}\r\n`]: "Incorrect Port",
  [`CONNECT {"name":"N","cluster":"C","gateway":"g"}\r\n`]: "Wrong Gateway",
  [HELLO.replaceAll("NPEER", "NS1")]: "Duplicate Route",
  [HELLO.replace('"peer"', '"S1"')]: "Duplicate Server Name",
};

for (const [text, reason] of Object.entries(REFUSED)) {
  test(`a member is refused with "${reason}" for ${JSON.stringify(text.slice(-40))}`, () => {
    const member = new Mesh().member("S1");
    const route = accept(member);
    member.feed(route, text);
    equal(route.shutdown.reason, reason);
    equal(member.engine.cluster.members.size, 0);
  });
}

test("a second connection without pools is a duplicate, and the first one stays", () => {
  const member = new Mesh().member("S1");
  const [first, second] = [accept(member), accept(member)];
  for (const route of [first, second]) member.feed(route, HELLO);
  deepEqual([first.state, second.shutdown.reason], ["active", "Duplicate Route"]);
});

test("a configured cluster name replaces a generated one, and routes to other clusters close", () => {
  const member = new Mesh().member("S1", { clusterName: "zzz", route: { isNameDynamic: true } });
  const old = accept(member);
  const made = HELLO.replaceAll('"cluster":"C"', '"cluster":"zzz","cluster_dynamic":true');
  member.feed(old, made.replaceAll("NPEER", "NOLD"));
  equal(old.state, "active");
  const route = accept(member);
  member.feed(route, HELLO);
  deepEqual(
    [route.state, old.shutdown.reason, member.engine.options.clusterName],
    ["active", "Cluster Name Conflict", "C"],
  );
});

test("route permissions filter announced interest and accepted messages", () => {
  const rules = (subject: string): { allow: string[]; deny: string[] } => ({
    allow: [subject],
    deny: [],
  });
  const member = new Mesh().member("S1", {
    route: { permissions: { import: rules("in.>"), export: rules("out.>") } },
  });
  member.client("SUB in.a 1\r\nSUB no 2\r\n");
  const route = accept(member);
  member.feed(route, `${HELLO}RS+ $G out.a\r\nRS+ $G no\r\n`);
  equal(member.taken(route), "RS+ $G in.a\r\n");
  deepEqual(
    [...(route.subs?.values() ?? [])].map(({ subject }) => subject),
    ["out.a"],
  );
  const { options, protocols } = member.engine;
  ok(options.route !== null);
  options.route.permissions = { import: rules("no"), export: rules("none") };
  protocols.route.reconfigured();
  member.engine.flush();
  equal(member.taken(route), "RS- $G in.a\r\nRS+ $G no\r\n");
  equal(route.subs?.size, 0);
});

test("no wildcard gets past the permissions of a cluster", () => {
  const rules = { allow: ["*.1"], deny: ["no.>"] };
  const member = new Mesh().member("S1", {
    route: { permissions: { import: rules, export: rules } },
  });
  const route = accept(member);
  member.feed(route, `${HELLO}RS+ $G >\r\nRS+ $G *.1\r\n`);
  const thrice = (subject: string): string => `PUB ${subject} 0\r\n\r\n`.repeat(3);
  member.client(["ok.1", "no.1", "ok.2"].map(thrice).join(""));
  equal(member.taken(route), "RMSG $G ok.1 0\r\n\r\n".repeat(3));
  member.feed(route, "RS+ $G *.1 q 1000\r\n");
  const here = member.client(`SUB > q 1\r\n${thrice("no.1")}`);
  deepEqual([member.taken(route), member.taken(here)], ["", "MSG no.1 1 0\r\n\r\n".repeat(3)]);
});

test("an account gets a connection of its own once every member has agreed", () => {
  const member = new Mesh().member("S1", { route: { poolSize: 1 } });
  const route = accept(member);
  const pooled = HELLO.replace('"port":1', '"port":1,"route_pool_size":1');
  member.feed(route, `${pooled}RS+ A there\r\nRS+ B there\r\n`);
  const answers: boolean[] = [];
  member.engine.protocols.route.pin(["A"], (isConfirmed) => answers.push(isConfirmed));
  member.engine.flush();
  const sent = member.sentTo(route);
  const [, question = "{}"] = /INFO (\{"route_pool_size".*\})/.exec(sent) ?? [];
  const { route_account: account, ...answer } = JSON.parse(question) as Record<string, unknown>;
  deepEqual([account, answers], ["A", []]);
  member.feed(route, `INFO ${JSON.stringify(answer)}\r\n`);
  deepEqual(answers, [true]);
  deepEqual(
    [...(route.subs?.values() ?? [])].map((sub) => sub.account.name),
    ["B"],
  );
});

test("a partial message for an unknown account does not affect another route", () => {
  const member = new Mesh().member("S1");
  const client = member.client("SUB in 1\r\n");
  const [one, other] = [accept(member), accept(member)];
  member.feed(one, HELLO);
  member.feed(other, HELLO.replaceAll("NPEER", "NOTHER").replace('"peer"', '"other"'));
  member.feed(one, "RMSG NOPE in 3\r\nb");
  member.feed(other, "RMSG $G in 2\r\nhi\r\n");
  member.feed(one, "ad\r\nRMSG $G in 2\r\nho\r\n");
  equal(member.taken(client), "MSG in 1 2\r\nhi\r\nMSG in 1 2\r\nho\r\n");
});

test("a member's excessive pool size is capped", () => {
  const member = new Mesh().member("S1", { route: { poolSize: 3 } });
  const route = accept(member);
  member.feed(route, HELLO.replace('"port":1', '"port":1,"route_pool_size":1000000000000'));
  equal(route.state, "active");
  ok((member.engine.cluster.members.get("NPEER")?.pool.length ?? 0) <= 256);
});

test("reading resumes when a member's time slice ends during its handshake", () => {
  const member = new Mesh().member("S1");
  const { engine } = member;
  const paused = new Set<number>();
  engine.outlet.pause = (id): unknown => paused.add(id);
  engine.outlet.resume = (id): unknown => paused.delete(id);
  engine.world.isTurnOver = (): boolean => true;
  const route = accept(member);
  const hello = HELLO.replace('"name"', `"user":"${"u".repeat(600)}","name"`);
  const cut = hello.length - 10;
  engine.receive(route.id, Buffer.from(hello.slice(0, cut)), 1_000_000);
  ok(paused.has(route.id));
  while (engine.nextDeadline() === 1_000_000) engine.advance(1_000_000);
  equal(route.state, "awaitingInfo");
  ok(!paused.has(route.id));
  engine.receive(route.id, Buffer.from(hello.slice(cut)), 1_000_000);
  equal(route.state, "active");
});

test("a member's PING is answered after the whole initial interest", () => {
  const mesh = new Mesh();
  const member = mesh.member("S1");
  member.client(Array.from({ length: 20_000 }, (_, n) => `SUB orders.${n} ${n}\r\n`).join(""));
  for (let i = 0; i < 100; i++) mesh.wait(1);
  const route = accept(member);
  member.feed(route, `${HELLO}PING\r\n`);
  for (let i = 0; i < 100; i++) mesh.wait(1);
  const [before = "", after] = member.sentTo(route).split("PONG\r\n");
  deepEqual([before.split("RS+ $G orders.").length - 1, after], [20_000, ""]);
});
