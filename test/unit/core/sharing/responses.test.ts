/** Requests that wait for an answer from another account. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Measurement } from "../../../../src/core/sharing/latency.ts";
import { awaitedOf, responsesOf } from "../../../../src/core/sharing/responses.ts";
import { Rig } from "../rig.ts";
import { slowTest } from "../../../support/slow.ts";

const OFFER = {
  subject: "ask",
  responseType: "singleton",
  threshold: 120_000,
  latency: null,
  allowTrace: false,
} as const;

slowTest(
  "a chain of requests, each on behalf of the one before, ends with the first, however long it is",
  () => {
    const rig = new Rig();
    const { engine } = rig;
    const [a, b] = ["A", "B"].map((name) => engine.accounts.of(name));
    assert.ok(a !== undefined && b !== undefined);
    const first = responsesOf(engine, b).openTo(a, Buffer.from("inbox"), OFFER);
    let last = first;
    for (let i = 0; i < 50_000; i++) {
      const [asked, asks] = i % 2 === 0 ? [a, b] : [b, a];
      last = responsesOf(engine, asked).openTo(asks, last.subject, OFFER);
    }
    const open = (): number => responsesOf(engine, a).size + responsesOf(engine, b).size;
    first.remove();
    assert.ok(open() > 40_000, "others have their turn in between");
    for (let i = 0; i < 200 && open() > 0; i++) engine.advance(++rig.now);
    assert.equal(open(), 0);
  },
);

test("a request that is answered while others expire is not reported as expired", () => {
  const rig = new Rig();
  const { engine } = rig;
  const [a, b] = [engine.accounts.of("A"), engine.accounts.of("B")];
  let told = 0;
  const counted = { weight: 0, abandoned: () => told++ } as unknown as Measurement;
  const requester = rig.client("SUB inbox 1\r\n");
  const [sub] = requester.subs?.values() ?? [];
  assert.ok(sub !== undefined);
  const inbox = Buffer.from("inbox");
  const all = Array.from({ length: 2000 }, () =>
    responsesOf(engine, b).openTo(a, inbox, OFFER, counted),
  );
  awaitedOf(a).lost(engine, sub, true);
  assert.ok(told < 1000, `${told} at once`);
  all.at(-1)?.remove();
  rig.takeTurns();
  assert.equal(told, all.length - 1);
});
