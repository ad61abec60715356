/** The fair queue, the job runner, the timer heap and the memory budget. */
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  FairQueue,
  JobRunner,
  MemoryBudget,
  StepBudget,
  TimerQueue,
} from "../../../../src/core/index.ts";
import { Random } from "../../../../src/testing/simulator/random.ts";
import { FIRST_SEED } from "../../../support/seeds.ts";

test("keys of a fair queue take turns, and items of one key keep their order", () => {
  const queue = new FairQueue<string, string>();
  for (const item of ["a1", "a2", "a3", "b1", "c1", "c2", "a1"]) queue.add(item.charAt(0), item);
  queue.delete("b1");
  assert.deepEqual(queue.keys(), ["a", "c"]);
  const served = Array.from({ length: 6 }, () => queue.shift());
  assert.deepEqual(served, ["a1", "c1", "a2", "c2", "a3", undefined]);
  assert.equal(queue.has("a"), false);
});

for (const [order, expected] of [
  ["sequential", "a1 b1 a1 b1 a2 a2"],
  ["interleaved", "a1 b1 a2 b1 a1 a2"],
] as const) {
  test(`owners take turns, and their own jobs run ${order}`, () => {
    const runner = new JobRunner<string>(order);
    const steps: string[] = [];
    const ended: string[] = [];
    function* task(name: string) {
      steps.push(name);
      yield;
      steps.push(name);
    }
    for (const name of ["a1", "a2", "b1"]) {
      const job = { task: task(name), failed: assert.ifError, ended: () => ended.push(name) };
      runner.enqueue({ owner: name.charAt(0), ...job });
    }
    while (!runner.isEmpty) runner.runSlice(new StepBudget(1));
    assert.equal(steps.join(" "), expected);
    assert.deepEqual(ended.toSorted(), ["a1", "a2", "b1"]);
  });
}

test("timers fire by deadline, then in the order in which they were set", () => {
  const random = new Random(FIRST_SEED);
  const queue = new TimerQueue((_, error) => assert.ifError(error));
  const fired: number[] = [];
  const timers = Array.from({ length: 50 }, (_, i) => queue.create("test", () => fired.push(i)));
  const deadlines = new Map<number, number>();
  for (let change = 0; change < 500; change++) {
    const [i, at] = [random.below(50), random.below(10)];
    timers[i]?.set(at);
    deadlines.delete(i);
    if (at > 0) deadlines.set(i, at);
  }
  queue.fire(5);
  const due = [...deadlines].filter(([, at]) => at <= 5).toSorted((a, b) => a[1] - b[1]);
  assert.deepEqual(
    fired,
    due.map(([i]) => i),
  );
  assert.equal(queue.next, 6);
});

test("a timer that keeps setting itself in the past neither loops nor starves others", () => {
  const queue = new TimerQueue((_, error) => assert.ifError(error));
  const fired: string[] = [];
  const again = queue.create("again", () => {
    fired.push("again");
    again.set(1);
  });
  again.set(1);
  queue.create("other", () => fired.push("other")).set(10);
  queue.fire(10);
  assert.deepEqual(fired, ["again", "other"]);
  assert.equal(queue.next, 10);
});

test("a memory budget replaces a holder's charge and follows a changed limit", () => {
  let limit = 100;
  const budget = new MemoryBudget<string>(() => limit);
  budget.charge(10);
  budget.setCharge("a", 70);
  budget.setCharge("a", 30);
  budget.setCharge("b", 50);
  assert.deepEqual([budget.used, budget.fits(10), budget.fits(11)], [90, true, false]);
  assert.equal(budget.largestHolder("a"), "b");
  limit = 50;
  assert.equal(budget.fits(), false);
  budget.setCharge("b", 0);
  assert.equal(budget.fits(), true);
});
