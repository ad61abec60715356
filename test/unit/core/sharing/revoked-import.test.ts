/** The open responses of a service import end with that import, and only then. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { type AccountSpec, defineAccounts, emptySpec } from "../../../../src/core/index.ts";
import { responsesOf } from "../../../../src/core/sharing/responses.ts";
import { Rig } from "../rig.ts";

const USERS = { a: { account: "A" }, b: { account: "B" }, c: { account: "C" } };
const OFFER = {
  subject: "ask.>",
  responseType: "stream",
  threshold: 120_000,
  latency: null,
  allowTrace: false,
} as const;

const importOf = (account: string, subject: string, to = subject) =>
  ({ kind: "service", account, subject, to, share: false }) as const;

/** A client of A has asked `ask.x` and `ask.y`, which a client of C serves. */
function asked(via: "B" | "C") {
  const rig = new Rig({}, {}, USERS);
  const define = (name: string, spec: Partial<AccountSpec>): void =>
    rig.engine.at(rig.now, () => defineAccounts(rig.engine, [{ ...emptySpec(name), ...spec }]));
  const client = (user: string, text: string) => {
    const link = rig.engine.open(
      "client",
      { host: "", port: 1, connectionType: "STANDARD" },
      rig.now,
    );
    rig.send(link, `CONNECT {"verbose":false,"user":"${user}"}\r\n${text}`);
    return link;
  };
  define("C", { exports: [OFFER] });
  define("B", { exports: [{ ...OFFER }], imports: [importOf("C", "ask.>")] });
  define("A", { imports: [importOf(via, "ask.*")] });
  const service = client("c", "SUB ask.* 1\r\n");
  const requester = client("a", "SUB in.* 1\r\nPUB ask.x in.x 0\r\n\r\nPUB ask.y in.y 0\r\n\r\n");
  const replies = rig.textOf(service.id).match(/_R_\.\S+/g) ?? [];
  assert.equal(replies.length, 2);
  /** Answers both requests once more, and returns the replies that the requester gets. */
  const answered = (reply = ""): string[] => {
    rig.written.delete(requester.id);
    for (const subject of replies) rig.send(service, `PUB ${subject} ${reply} 1\r\nx\r\n`);
    return rig.textOf(requester.id).match(/in\.\w/g) ?? [];
  };
  assert.deepEqual(answered(), ["in.x", "in.y"]);
  return { rig, define, answered, service, requester };
}

const CHANGES: Record<string, readonly [AccountSpec["imports"], readonly string[]]> = {
  removed: [[], []],
  "replaced by another account's": [[importOf("B", "ask.*")], []],
  narrowed: [[importOf("C", "ask.y")], ["in.y"]],
  widened: [[importOf("C", "ask.>")], ["in.x", "in.y"]],
  renamed: [[importOf("C", "ask.*", "other.*")], ["in.x", "in.y"]],
  "left beside a new one": [
    [importOf("B", "ask.z.z"), importOf("C", "ask.*")],
    ["in.x", "in.y"],
  ],
};

for (const [change, [imports, expected]] of Object.entries(CHANGES)) {
  test(`an import that is ${change} keeps ${expected.length} of 2 open responses`, () => {
    const { rig, define, answered } = asked("C");
    define("A", { imports });
    assert.deepEqual(answered(), expected);
    assert.equal(rig.engine.account("C").responses?.size, expected.length);
  });
}

test("a changed export keeps the open responses of its importers", () => {
  const { define, answered } = asked("C");
  define("C", { exports: [{ ...OFFER, threshold: 1000 }] });
  assert.deepEqual(answered(), ["in.x", "in.y"]);
});

test("a removed import ends a chain of responses before the next reply", () => {
  const { rig, define } = asked("B");
  define("A", {});
  rig.takeTurns();
  assert.equal(rig.engine.account("C").responses?.size, 0);
});

test("a revoked importer cannot go on by answering a reply", () => {
  const { rig, define, answered, service, requester } = asked("C");
  rig.send(service, "SUB back 2\r\n");
  answered("back");
  const [first, second] = rig.textOf(requester.id).match(/_R_\.\S+/g) ?? [];
  rig.send(requester, `PUB ${first} 6\r\nbefore\r\n`);
  define("A", {});
  rig.send(requester, `PUB ${second} 5\r\nafter\r\n`);
  assert.deepEqual(rig.textOf(service.id).match(/before|after/g), ["before"]);
});

test("requests through one import allocate no grant of their own", () => {
  const { engine } = asked("C").rig;
  const pending = [...responsesOf(engine, engine.account("C")).pending()];
  assert.deepEqual([pending.length, new Set(pending.map(({ grant }) => grant)).size], [2, 1]);
});
