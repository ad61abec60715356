/** A log is no place for a peer to fill, nor to hide in what others do. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Link } from "../../../../src/core/index.ts";
import { logViolation } from "../../../../src/core/runtime/log/violations.ts";
import { PLACE, Rig } from "../rig.ts";

const TIMES = 1000;

function headed(...lines: string[]): string {
  const block = `NATS/1.0\r\n${lines.join("\r\n")}\r\n\r\n`;
  return `HPUB a ${block.length} ${block.length}\r\n${block}\r\n`;
}

/** What a link may send again and again without being closed, though each is worth a line. */
const REPEATED: Readonly<Record<"client" | "leaf", readonly string[]>> = {
  client: [
    "PUB $GR.a 0\r\n\r\n",
    "PUB a $JS.x 0\r\n\r\n",
    "SUB a _sys_ 1\r\n",
    "SUB a 3\r\n",
    `SUB ${"a.".repeat(50)}a 4\r\n`,
    headed("Nats-Trace-Dest: a b"),
    headed("Nats-Trace-Dest: t", "Nats-Trace-Origin-Account: X"),
  ],
  leaf: ["-ERR 'no'\r\n", "LS+ a..b\r\n"],
};

function opened(rig: Rig, kind: "client" | "leaf"): Link {
  if (kind === "client") return rig.client("SUB one 1\r\nSUB two 2\r\n");
  const link = rig.engine.open("leaf", { ...PLACE, connectionType: "LEAFNODE" }, rig.now);
  rig.send(link, `CONNECT {"name":"l","headers":true}\r\nLS+ one\r\nLS+ two\r\n`);
  return link;
}

for (const kind of ["client", "leaf"] as const) {
  for (const text of REPEATED[kind]) {
    test(`repeated input from a peer causes a limited number of log lines: ${JSON.stringify(text.slice(0, 60))}`, () => {
      const rig = new Rig({ maxSubscriptions: 2, maxSubTokens: 20 });
      const link = opened(rig, kind);
      const loud = (): number =>
        rig.log.filter((line) => !/^(debug|trace|notice Account) /.test(line)).length;
      const before = loud();
      for (let i = 0; i < TIMES; i++) rig.send(link, text);
      assert.equal(link.state, "active");
      assert.ok(loud() > before, "it is worth a line");
      assert.ok(loud() - before <= 128, `${loud() - before} lines`);
      const ofAccount = rig.log.filter((line) => line.startsWith("notice Account "));
      assert.equal(ofAccount.length, [...rig.engine.limits.reached].length, "one a bound");
      rig.engine.advance((rig.now += 61_000));
      rig.send(link, text);
      assert.match(rig.log.join("\n"), /lines like those before were not logged/);
    });
  }
}

test("a link's close is logged even after its log limit is reached", () => {
  const rig = new Rig();
  const link = opened(rig, "leaf");
  for (let i = 0; i < TIMES; i++) rig.send(link, "-ERR 'no'\r\n");
  rig.engine.close(link, "Kicked");
  rig.engine.log("notice", link, "closed");
  assert.equal(rig.log.at(-1), "notice closed");
});

test("nothing is kept of the subjects that a client was refused", () => {
  const rig = new Rig();
  const link = rig.client();
  for (let i = 0; i < 100; i++) logViolation(rig.engine, link, `${i} ${"long.".repeat(600)}`);
  const kept = [...(link.logLines?.violations ?? [])];
  assert.equal(kept.length, 100);
  assert.ok(JSON.stringify(kept).length < 100 * 16);
});

test("the lines that were left out are counted when the link ends", () => {
  const rig = new Rig({ maxLogLines: 3 });
  const link = rig.client(headed("Nats-Trace-Dest: a b").repeat(10));
  rig.engine.closed(link.id, "Client Closed", rig.now);
  assert.ok(rig.log.includes("error 7 lines like those before were not logged"));
});

test("a queue name that is too long is not called an invalid subject", () => {
  const rig = new Rig({ maxControlLine: 40_000 });
  const link = rig.client(`SUB a ${"q".repeat(17_000)} 9\r\n`);
  assert.match(rig.textOf(link.id), /-ERR 'Queue Name Or Subscription ID Too Long'/);
});

for (const [bound, kind, text] of [
  ["max_sub_tokens", "leaf", `LS+ ${"a.".repeat(3000)}a\r\n`],
  ["queue_name_length", "leaf", `LS+ a ${"q".repeat(17_000)} 1\r\n`],
  ["max_sub_tokens", "client", `SUB ${"a.".repeat(3000)}a 9\r\n`],
  ["queue_name_length", "client", `SUB a ${"q".repeat(17_000)} 9\r\n`],
  ["max_subscriptions", "leaf", "LS+ a\r\nLS+ b\r\n"],
  ["max_subscriptions", "client", "SUB a 3\r\nSUB b 4\r\n"],
  ["max_payload", "client", "PUB a 99999999\r\n"],
  ["max_control_line", "client", `PUB ${"a".repeat(50_000)} 0\r\n`],
  ["traced_headers", "client", headed(`${"a: b\r\n".repeat(1100)}Nats-Trace-Dest: t`)],
] as const)
  test(`one line and one counter name the account and the bound: ${bound} of a ${kind}`, () => {
    const rig = new Rig({ maxSubscriptions: 3, maxControlLine: 40_000 });
    for (let i = 0; i < 2; i++) rig.send(opened(rig, kind), text);
    assert.equal(rig.log.filter((line) => line.includes(`"$G" reached ${bound}:`)).length, 1);
    const counted = [...rig.engine.limits.reached].map((one) => [
      one.bound,
      one.account,
      one.times,
    ]);
    assert.deepEqual(counted, [[bound, "$G", 2]]);
  });

test("a long name is cut in the lines about its client, and shows no half of a password", () => {
  const rig = new Rig();
  const name = `${"n".repeat(230)} nats://u:${"secret".repeat(500)}@hub`;
  const { label } = rig.client(`CONNECT {"name":"${name}"}\r\n`);
  assert.ok(label.length < 300, label);
  assert.match(label, /nats:\/\/u:xxxxx@hub/);
});
