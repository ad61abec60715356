/** The byte budget, the search for a hub's payload limit, and the limit that spools share. */
import { deepEqual, equal, ok } from "node:assert/strict";
import { test } from "node:test";
import { Budget } from "../../../src/spool/hub/budget.ts";
import { PayloadLimit } from "../../../src/spool/hub/payload-limit.ts";
import { SharedLimit } from "../../../src/spool/index.ts";
import { Harness } from "./harness.ts";

const [KIB, MINUTE, DAY] = [1024, 60_000, 86_400_000];

test("probes leave a reserve for lookups, and one may overdraw it every four minutes", () => {
  const budget = new Budget(0);
  while (budget.takeProbe()) budget.spend(KIB);
  ok(budget.overhead >= 96 * KIB && budget.overhead <= 97 * KIB && budget.allowsLookup);
  budget.spend(40 * KIB);
  budget.update(3 * MINUTE, 0);
  deepEqual([budget.allowsLookup, budget.takeProbe()], [false, false]);
  budget.update(4 * MINUTE, 0);
  deepEqual([budget.takeProbe(), budget.takeProbe()], [true, false]);
});

test("a shared limit evicts nothing for a sender that can keep its message", () => {
  const limit = new SharedLimit(1000, "auto", "");
  const member = {
    queue: { bytes: 1000 },
    shrinkTo: (bytes: number) => (member.queue.bytes = bytes),
  };
  limit.join(member);
  deepEqual([limit.reserve(member, 100, true, false), member.queue.bytes], [false, 1000]);
  ok(limit.reserve(member, 100, false) && member.queue.bytes <= 900);
});

test("useful output earns a tenth, and the budget's own bytes earn nothing", () => {
  const budget = new Budget(0);
  budget.spend(128 * KIB);
  budget.update(0, 128 * KIB);
  equal(budget.allowsLookup, false);
  budget.update(0, 520 * KIB);
  deepEqual([budget.covers(10 * KIB), budget.covers(11 * KIB)], [true, false]);
});

test("failed retries stop at their credit, and a day repays it", () => {
  const budget = new Budget(0);
  let retries = 0;
  for (; budget.allowsRetry(100 * KIB, false); retries++) budget.wasted(100 * KIB);
  deepEqual([retries, budget.allowsRetry(100 * KIB, true)], [4, true]);
  budget.update(DAY, 0);
  ok(budget.hasNoDebt);
});

test("a hidden payload limit is found with few closed links, and tested again later", () => {
  const limit = new PayloadLimit();
  let waiting = Array.from({ length: 90 }, (_, i) => 100 * (i + 1));
  let closes = 0;
  for (let round = 0; round < 200; round++) {
    const sent = waiting.filter((size) => size <= limit.allowed);
    limit.largest = Math.max(limit.largest, ...sent);
    if (limit.largest > 4000) {
      closes++;
      limit.exceeded(0, false);
      limit.linkChanged();
      continue;
    }
    waiting = waiting.filter((size) => !sent.includes(size));
    for (const size of waiting) limit.kept(size);
    limit.passed(limit.largest);
    if (limit.nextStepAt(true) > 0) break;
    limit.step(0);
  }
  deepEqual([waiting[0], limit.fits], [4100, 4000]);
  ok(closes <= 4, `${closes} links were closed`);
  deepEqual([limit.nextStepAt(true), limit.nextStepAt(false)], [2 * MINUTE, Infinity]);
  limit.step(2 * MINUTE);
  limit.passed(limit.allowed);
  equal(limit.allowed, Infinity);
});

for (const discard of ["old", "new"] as const) {
  test(`urgent messages get the same room at a shared limit as at the own one: ${discard}`, () => {
    const results = [true, false].map((isShared) => {
      const h = new Harness({ discard, urgent: ["alarm"], maxBytes: isShared ? 0 : 3500 });
      if (isShared) h.spool.share(new SharedLimit(3500, discard, "the total"));
      h.advance();
      const subjects = ["t", "t", "t", "alarm", "alarm", "alarm", "t", "alarm"];
      const taken = subjects.map((subject) => h.publish(subject, "x".repeat(1000)));
      return [taken, h.spool.queue.countOf("alarm"), h.spool.state.discarded.maxBytes];
    });
    deepEqual(results[0], results[1]);
    deepEqual(results[0], [[true, true, true, true, true, true, false, discard === "old"], 3, 5]);
  });
}

test("a backlog that joins a limit full of urgent messages gives way to the next one", () => {
  const limit = new SharedLimit(3500, "new", "the total");
  const first = new Harness({ urgent: ["alarm"], maxBytes: 0 });
  const second = new Harness({ urgent: ["alarm"], maxBytes: 0 });
  first.spool.share(limit);
  first.advance();
  second.advance();
  const alarm = (size: number) => first.publish("alarm", "x".repeat(size));
  deepEqual([1000, 1000, 2000].map(alarm), [true, true, false]);
  second.publish("t", "x".repeat(1000));
  second.spool.share(limit);
  deepEqual([alarm(1000), second.spool.state.discarded.maxBytes], [true, 1]);
});
