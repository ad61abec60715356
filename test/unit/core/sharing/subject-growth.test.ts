/** What a peer sends is multiplied by no mapping or import, and lands on no stack. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { type AccountSpec, defineAccounts, emptySpec } from "../../../../src/core/index.ts";
import { DEFAULT_ADVANCED_LIMITS } from "../../../../src/core/contract/limits.ts";
import { PLACE, Rig } from "../rig.ts";

/** The subjects that `$G` hears when `from` publishes, and the bounds that were reached. */
function heard(spec: Partial<AccountSpec>, from: string, ...subjects: string[]): unknown {
  const users = { g: { account: "$G" }, a: { account: "A" } };
  const rig = new Rig(
    { maxControlLine: 1 << 20, bounds: { ...DEFAULT_ADVANCED_LIMITS, importDepth: 1 } },
    {},
    users,
  );
  defineAccounts(rig.engine, [emptySpec("A"), { ...emptySpec("$G"), ...spec }]);
  const listener = rig.engine.open("client", PLACE, rig.now);
  rig.send(listener, 'CONNECT {"user":"g"}\r\nSUB > 1\r\n');
  const lines = subjects.map((subject) => `PUB ${subject} 0\r\n\r\n`).join("");
  rig.send(rig.engine.open("client", PLACE, rig.now), `CONNECT {"user":"${from}"}\r\n${lines}`);
  rig.takeTurns();
  return [
    rig.textOf(listener.id).match(/^MSG /gm)?.length ?? 0,
    [...rig.engine.limits.reached].map(({ bound, account }) => `${account} ${bound}`),
  ];
}

const times = (token: string): string => Array<string>(1000).fill(token).join(".");
const LONG = `m.${"a".repeat(4000)}`;

for (const [what, subject] of [
  ["a wildcard", times("$1")],
  ["slices", times("{{SliceFromLeft(1,1)}}")],
  ["splits that leave nothing", times("{{split(1,a)}}")],
  ["partitions", times("{{partition(3)}}")],
  ["one partition's arguments", `{{partition(3${",1".repeat(1000)})}}`],
] as const)
  test(`a mapping that repeats ${what} cannot grow a subject without limit`, () => {
    const mappings = [{ source: "m.*", destinations: [{ subject, weight: 100, cluster: "" }] }];
    assert.deepEqual(heard({ mappings }, "g", LONG, "m.b"), [1, ["$G renamed_subject"]]);
  });

test("a stream import cannot grow a subject without limit", () => {
  const imports = [
    { kind: "stream", account: "A", subject: "m.*", to: times("$1"), allowTrace: false },
  ] as const;
  assert.deepEqual(heard({ imports }, "a", LONG, "m.b"), [1, ["$G renamed_subject"]]);
});

test("every kind of renaming reports when it exceeds the limit", () => {
  const mappings = [{ source: "m", destinations: [{ subject: "n", weight: 100, cluster: "" }] }];
  const imports = [
    { kind: "stream", account: "$G", subject: "n", to: "o", allowTrace: false },
  ] as const;
  assert.deepEqual(heard({ mappings, imports }, "g", "m"), [1, ["$G import_depth"]]);
});

for (const [subject, outcome] of [
  ["prefix.$1", [1, []]],
  ["$1.$1", [0, ["$G renamed_subject"]]],
] as const)
  test(`a subject that is long already may gain a little, and is never multiplied: ${subject}`, () => {
    const mappings = [{ source: "m.*", destinations: [{ subject, weight: 100, cluster: "" }] }];
    assert.deepEqual(heard({ mappings }, "g", `m.${"a".repeat(200_000)}`), outcome);
  });

const HUGE = "s".repeat(20_000);
for (const [from, copies, one] of [
  ["g", 1, { kind: "service", subject: HUGE, to: "m.b", share: false }],
  ["g", 1, { kind: "service", subject: `${HUGE}.*`, to: "m.$1", share: false }],
  ["a", 0, { kind: "stream", subject: `${HUGE}.*`, to: "x.$1", allowTrace: false }],
  ["a", 0, { kind: "stream", subject: "m.b", to: HUGE, allowTrace: false }],
] as const)
  test(`a ${one.kind} import with a long subject cannot grow a subject without limit (${one.subject.slice(-3)})`, () => {
    const imports = [{ ...one, account: "A" }];
    assert.deepEqual(heard({ imports }, from, "m.b"), [copies, ["$G renamed_subject"]]);
  });

test("a service import renames very many tokens without a stack overflow", () => {
  const imports = [
    { kind: "service", account: "A", subject: "svc.>", to: "x.>", share: false },
  ] as const;
  assert.deepEqual(heard({ imports }, "g", `x${".a".repeat(300_000)}`, "after"), [2, []]);
});
