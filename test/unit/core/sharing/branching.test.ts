/** What no check of a configuration found must not multiply a message without a bound. */
import { deepEqual, equal, ok } from "node:assert/strict";
import { test } from "node:test";
import {
  type AccountSpec,
  defineAccounts,
  emptySpec,
  utf8ToLatin1,
} from "../../../../src/core/index.ts";
import { PLACE, Rig } from "../rig.ts";

const OFFER = {
  subject: "u",
  responseType: "singleton",
  threshold: 1,
  latency: null,
  allowTrace: false,
} as const;

const passingTo = (name: string, others: readonly string[]): AccountSpec => ({
  ...emptySpec(name),
  exports: [{ ...OFFER }],
  imports: others.map((account) => ({
    kind: "service",
    account,
    subject: "u",
    to: "u",
    share: false,
  })),
});

/** How many copies of each of two messages of `$G` the accounts get. */
function copies(specs: readonly AccountSpec[]): { counts: number[]; bounds: string[] } {
  const users = Object.fromEntries(specs.map(({ name }) => [name, { account: name }]));
  const rig = new Rig({}, {}, users);
  defineAccounts(rig.engine, specs);
  const [publisher, ...takers] = specs.map(({ name }, i) => {
    const link = rig.engine.open("client", PLACE, rig.now);
    rig.send(link, `CONNECT {"user":"${name}"}\r\n${i === 0 ? "" : "SUB u 1\r\n"}`);
    return link;
  });
  ok(publisher);
  const counts = [1, 2].map(() => {
    const before = takers.reduce((sum, { outMsgs }) => sum + outMsgs, 0);
    rig.send(publisher, "PUB u 0\r\n\r\n");
    rig.takeTurns();
    return takers.reduce((sum, { outMsgs }) => sum + outMsgs, 0) - before;
  });
  return { counts, bounds: [...rig.engine.limits.reached].map(({ bound }) => bound) };
}

test("imports that branch and meet again make a bounded number of copies", () => {
  const layer = (i: number): string[] => (i < 14 ? [`a${i}`, `b${i}`] : []);
  const layers = Array.from({ length: 14 }, (_, i) =>
    layer(i).map((name) => passingTo(name, layer(i + 1))),
  );
  const { counts, bounds } = copies([passingTo("$G", ["a0"]), ...layers.flat()]);
  deepEqual(counts, [1024, 1024]);
  equal(bounds[0], "max_import_crossings");
});

test("accounts that all import from each other make a limited number of copies", () => {
  const names = Array.from({ length: 9 }, (_, i) => `a${i}`);
  const { counts } = copies([
    passingTo("$G", names),
    ...names.map((name) => passingTo(name, names)),
  ]);
  ok(
    counts.every((count) => count > names.length && count <= 1024),
    counts.join(),
  );
});

test("a request that one account passes on to a thousand reaches them all", () => {
  const names = Array.from({ length: 1000 }, (_, i) => `a${i}`);
  const specs = [
    passingTo("$G", ["hub"]),
    passingTo("hub", names),
    ...names.map((name) => passingTo(name, [])),
  ];
  deepEqual(copies(specs), { counts: [1001, 1001], bounds: [] });
});

test("a chain of imports ends after 32, and that is counted", () => {
  const chain = Array.from({ length: 40 }, (_, i) =>
    passingTo(`a${i}`, i < 39 ? [`a${i + 1}`] : []),
  );
  deepEqual(copies(chain), { counts: [32, 32], bounds: ["import_depth"] });
});

test("the server's own messages have a lower limit of import crossings", () => {
  const names = Array.from({ length: 100 }, (_, i) => `a${i}`);
  const rig = new Rig();
  defineAccounts(rig.engine, [passingTo("$G", names), ...names.map((name) => passingTo(name, []))]);
  const empty = {
    reply: "",
    header: null,
    payload: new Uint8Array(0),
    source: null,
    queues: null,
  } as const;
  rig.engine.publish({ ...empty, account: rig.engine.global, subject: utf8ToLatin1("u") }, rig.now);
  deepEqual(
    [...rig.engine.limits.reached].map(({ times }) => times),
    [100 - 16],
  );
});
