/** What one message costs grows with its receivers or with their rules, never with the product of the two. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { effort } from "../../../../src/core/contract/effort.ts";
import { defineAccounts, emptySpec, type Link, utf8ToLatin1 } from "../../../../src/core/index.ts";
import { SubjectFilter } from "../../../../src/core/model/link/permissions.ts";
import { isSubset } from "../../../../src/core/subject/subject.ts";
import { PLACE, Rig } from "../rig.ts";
import { Sublist } from "../../../../src/core/subject/sublist.ts";

const times = (count: number, text: string): string[] =>
  Array.from({ length: count }, (_, i) => text.replaceAll("#", String(i)));

function join(rig: Rig, kind: "client" | "leaf", connect: object, text: string): Link {
  const link = rig.engine.open(kind, PLACE, rig.now);
  rig.send(link, `CONNECT ${JSON.stringify({ verbose: false, ...connect })}\r\n${text}`);
  rig.takeTurns();
  return link;
}

/** Its user `l` may not subscribe to these. */
function denying(deny: readonly string[]): Rig {
  const permissions = {
    publish: { allow: null, deny: [] },
    subscribe: { allow: null, deny },
    responses: null,
  };
  return new Rig({}, {}, { "": { account: "$G" }, l: { account: "$G", permissions } });
}

for (const [what, connect] of Object.entries({
  "rules for queue groups": { user: "l" },
  "a long name": { deny_pub: ["x"], name: "ü".repeat(10_000) },
}))
  test(`a thousand queue groups of a leaf node with ${what} cost a few steps each`, () => {
    const rig = denying(times(1000, "x other#"));
    join(rig, "leaf", connect, times(1000, "LS+ * q# 1\r\n").join(""));
    rig.client("PUB x 0\r\n\r\n");
    assert.ok(effort.steps < 100_000, `${effort.steps} steps`);
  });

test("subjects that alternate do not have the rules for queue groups compiled again", (t) => {
  const rig = denying(times(100, "x.* other#"));
  const leaf = join(rig, "leaf", { user: "l" }, "LS+ x.* q 1\r\n");
  rig.client("PUB x.first 0\r\n\r\n");
  const { mock } = t.mock.method(Sublist.prototype, "insert");
  rig.client("PUB x.a 0\r\n\r\nPUB x.b 0\r\n\r\n".repeat(5));
  assert.deepEqual([leaf.outMsgs, mock.callCount()], [11, 0]);
});

test("a queue group is not looked for in the rules of all other subjects", (t) => {
  const filter = new SubjectFilter({ allow: null, deny: ["x other", ...times(1000, "# *")] });
  const { mock } = t.mock.method(Sublist.prototype, "match");
  const denied = ["x", "999"].map((subject) =>
    filter.denies(utf8ToLatin1(subject), utf8ToLatin1("q")),
  );
  assert.deepEqual(denied, [false, true]);
  assert.deepEqual(
    mock.calls.map(({ result }) => result?.length),
    [1, 1, 1, 1],
  );
});

test("a rule for a queue group holds for its names, however odd they are", () => {
  const names = [
    "a",
    "a.b",
    "*",
    ">",
    "a.*",
    "a.>",
    "a..b",
    ".",
    ">.a",
    "*.",
    "a.",
    "*..b",
    "a*",
  ].map(utf8ToLatin1);
  for (const rule of names) {
    const filter = new SubjectFilter({ allow: null, deny: [`x ${rule}`] });
    for (const name of names) {
      const expected = rule === name || isSubset(name, rule);
      assert.equal(filter.denies(utf8ToLatin1("x"), name), expected, `${rule} for ${name}`);
    }
  }
});

test("a long name of an account is hashed once for all rules", () => {
  const connect = {
    remote_account: "ü".repeat(2000),
    deny_pub: times(200, "{{account-hash()}}.#"),
  };
  join(new Rig(), "leaf", connect, "");
  assert.ok(effort.steps < 10_000, `${effort.steps} steps`);
});

test("the members of a queue group that may not have a message do not each read its subject", (t) => {
  const rules = { allow: null, deny: ["x.*"] };
  const low = { account: "$G", permissions: { publish: rules, subscribe: rules, responses: null } };
  const rig = new Rig({}, {}, { low, a: { account: "$G" } });
  rig.engine.world.wantsDebug = () => false;
  const many = join(rig, "client", { user: "low" }, times(1000, "SUB > q #\r\n").join(""));
  const { mock } = t.mock.method(String, "fromCharCode");
  join(rig, "client", { user: "a" }, "PUB x.y 0\r\n\r\nPUB y.y 0\r\n\r\n");
  assert.ok(mock.callCount() < 100, `${mock.callCount()} texts`);
  assert.equal(many.outMsgs, 1);
});

test("removing a wildcard does not match all open requests against all patterns at once", () => {
  const rig = new Rig({}, {}, { a: { account: "A" }, b: { account: "B" } });
  const imports = [{ kind: "service", account: "A", subject: "s", to: "s", share: false }] as const;
  defineAccounts(rig.engine, [emptySpec("A"), { ...emptySpec("B"), imports }]);
  join(rig, "client", { user: "a" }, "SUB s 1\r\n");
  const subs = Array.from({ length: 256 }, (_, i) => {
    const head = i.toString(2).padStart(8, "0").replaceAll("0", "a.").replaceAll("1", "*.");
    return `SUB ${head}${"a.".repeat(20)}z.z ${i}\r\n`;
  });
  const asked = times(200, `PUB s ${"a.".repeat(28)}# 0\r\n\r\n`);
  join(
    rig,
    "client",
    { user: "b" },
    [...subs, "SUB a.> k\r\n", ...asked, "SUB w.* w\r\nUNSUB w\r\n"].join(""),
  );
  const before = effort.steps;
  rig.engine.advance((rig.now += 300));
  assert.ok(effort.steps - before < 100_000, `${effort.steps - before} steps`);
});

test("a message does not force all interest to be announced at once after a hub changes permissions", () => {
  const rig = new Rig();
  const hub = rig.remote();
  const info = 'INFO {"server_id":"H","client_id":1,"leafnode_urls":[],"info_on_connect":true}';
  rig.send(hub, `${info}\r\nINFO {"connect_info":true}\r\nLS+ t\r\n`);
  const client = rig.client(times(5000, "SUB s.# #\r\n").join(""));
  rig.send(hub, 'INFO {"import":{"deny":["s.>"]}}\r\n');
  rig.send(client, "PUB t 0\r\n\r\n");
  assert.equal(hub.outMsgs, 1);
  assert.ok((hub.leaf?.announced ?? 0) > 2500);
  for (let i = 0; i < 20; i++) rig.engine.advance(++rig.now);
  assert.equal(hub.leaf?.announced, 1);
});

test("a leaf node that does not read repeated interest announcements is a slow consumer", () => {
  let held = 0;
  const take = (link: number, frames: readonly Uint8Array[]): number =>
    rig.engine.links.get(link)?.leaf == null ? 0 : (held += Buffer.concat(frames).length);
  const limits = { maxPending: 1e6, leaf: { maxPending: 1e6, pendingPolicy: "drop" } } as const;
  const rig: Rig = new Rig(limits, { writev: take, write: (link, frame) => take(link, [frame]) });
  rig.client(times(100, `SUB ${"x".repeat(1000)}# #\r\n`).join(""));
  const leaf = join(rig, "leaf", {}, "CONNECT {}\r\n".repeat(100));
  assert.equal(leaf.shutdown.reason, "Slow Consumer (Pending Bytes)");
  assert.ok(held < 2e6, `${held} bytes`);
});

function importing(imports: number, to: string): Rig {
  const rig = new Rig({}, {}, { a: { account: "A" }, b: { account: "B" } });
  const stream = { kind: "stream", account: "A", subject: "ev.*", allowTrace: false } as const;
  const importer = {
    ...emptySpec("B"),
    imports: times(imports, to).map((name) => ({ ...stream, to: name })),
  };
  defineAccounts(rig.engine, [emptySpec("A"), importer]);
  return rig;
}

test("the last of many imports does not copy a large message for each receiver", () => {
  const rig = importing(20, "in.#.*");
  const subs = [...times(20, "SUB in.#.x #\r\n"), ...times(300, "SUB in.19.x s#\r\n")];
  const many = join(rig, "client", { user: "b" }, subs.join(""));
  join(rig, "client", { user: "a" }, `PUB ev.x 100000\r\n${"x".repeat(1e5)}\r\n`);
  assert.equal(many.outMsgs, 320);
  assert.ok(rig.allocated < 15e6, `${rig.allocated} bytes`);
});

const GROUP = "q".repeat(3000);

for (const [what, interest, named] of [
  ["plain", ">", ""],
  ["a queue group", `> ${GROUP} 1`, ` | ${GROUP}`],
] as const)
  test(`no import makes a line that the next server would not take (${what})`, () => {
    const rig = importing(1, `${"p".repeat(2000)}.*`);
    const next = join(rig, "leaf", { user: "b", name: "next" }, `LS+ ${interest}\r\n`);
    const sent = [10, 62_000, 65_000].map(
      (length) => `LMSG ev.${"x".repeat(length)}${named} 0\r\n\r\n`,
    );
    join(rig, "leaf", { user: "a", name: "first" }, sent.join(""));
    assert.equal(next.outMsgs, 2);
    for (const line of rig.textOf(next.id).split("\n")) assert.ok(line.length < 65_536);
  });
