/** What one message costs grows with its receivers or with their rules, never with the product of the two. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { effort } from "../../../src/core/contract/effort.ts";
import { defineAccounts, emptySpec, type Link, utf8ToLatin1 } from "../../../src/core/index.ts";
import { SubjectFilter } from "../../../src/core/model/permissions.ts";
import { isSubset } from "../../../src/core/subject/subject.ts";
import { PLACE, Rig } from "../rig.ts";

const times = (count: number, text: string): string[] =>
  Array.from({ length: count }, (_, i) => text.replaceAll("#", String(i)));

function join(rig: Rig, kind: "client" | "leaf", connect: object, text: string): Link {
  const link = rig.engine.open(kind, PLACE, rig.now);
  rig.send(link, `CONNECT ${JSON.stringify({ verbose: false, ...connect })}\r\n${text}`);
  rig.takeTurns();
  return link;
}

for (const [what, connect] of Object.entries({
  "rules for queue groups": { deny_pub: times(1000, "x other#") },
  "a long name": { deny_pub: ["x"], name: "ü".repeat(10_000) },
}))
  test(`a thousand queue groups of a leaf node with ${what} cost a few steps each`, () => {
    const rig = new Rig();
    join(rig, "leaf", connect, times(1000, "LS+ * q# 1\r\n").join(""));
    const before = effort.steps;
    rig.client("PUB x 0\r\n\r\n");
    assert.ok(effort.steps - before < 100_000, `${effort.steps - before} steps`);
  });

test("subjects that alternate do not have all rules for queue groups looked at", () => {
  const rig = new Rig();
  join(rig, "leaf", { deny_pub: times(2000, "x.* other#") }, "LS+ x.* q 1\r\n");
  const before = effort.steps;
  rig.client("PUB x.a 0\r\n\r\nPUB x.b 0\r\n\r\n".repeat(100));
  assert.ok(effort.steps - before < 20_000, `${effort.steps - before} steps`);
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
