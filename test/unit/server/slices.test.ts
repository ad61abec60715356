/** The budget of long work: short answers come at once, askers take turns, and what waits has a bound. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Task } from "../../../src/core/index.ts";
import { Slices } from "../../../src/server/sliced-tasks.ts";

const fail = (error: unknown): never => {
  throw error;
};

function* steps(count: number): Task<number> {
  for (let i = 0; i < count; i++) yield;
  return count;
}

/** Asks for what takes so many steps; resolves with the answer. */
function ask(slices: Slices, who: object, count: number, text: string | null = null) {
  return new Promise<number>((resolve) => {
    slices.ask({ who, text, bytes: 1024, work: () => steps(count), answer: resolve });
  });
}

test("a short response is built at once, and a long one in slices", async () => {
  const slices = new Slices(() => 1024 * 1024, fail);
  const answers: number[] = [];
  const question = { who: {}, text: null, bytes: 1 };
  for (const count of [3, 10_000]) {
    const answer = (made: number): void => void answers.push(made);
    slices.ask({ ...question, work: () => steps(count), answer });
  }
  assert.deepEqual(answers, [3]);
  while (answers.length < 2) await new Promise(setImmediate);
  assert.deepEqual(answers, [3, 10_000]);
});

test("one requester's large requests do not delay the responses of others", async () => {
  const slices = new Slices(() => 1024 * 1024, fail);
  const [greedy, modest] = [{}, {}];
  const answers: number[] = [];
  function* endless(): Task<number> {
    while (answers.length === 0) yield;
    return 0;
  }
  const ends = Array.from(
    { length: 10 },
    () =>
      new Promise((resolve) => {
        slices.ask({ who: greedy, text: null, bytes: 1, work: endless, answer: resolve });
      }),
  );
  answers.push(await ask(slices, modest, 1000));
  await Promise.all(ends);
});

test("identical requests that wait together share one response", async () => {
  const slices = new Slices(() => 1024 * 1024, fail);
  let times = 0;
  const who = {};
  const askOnce = (text: string): Promise<number> =>
    new Promise((resolve) => {
      const work = (): Task<number> => (times++, steps(100));
      slices.ask({ who, text, bytes: 1, work, answer: resolve });
    });
  await Promise.all(Array.from({ length: 50 }, () => askOnce("a")));
  assert.equal(times, 2);
  await askOnce("a");
  assert.equal(times, 3);
  await Promise.all([askOnce("a"), askOnce("b"), askOnce("c")]);
  assert.equal(times, 6);
});

test("each requester's queue has a limit that leaves room for others", async () => {
  const slices = new Slices(() => 1024 * 1024, fail);
  const waits = (who: object): boolean =>
    slices.ask({ who, text: null, bytes: 1024, work: () => steps(100), answer: () => {} });
  const who = {};
  let taken = 0;
  while (waits(who)) taken++;
  assert.equal(taken, 1024);
  assert.ok(waits({}));
  assert.equal(await ask(slices, {}, 100), 100);
  while (!waits(who)) await new Promise(setImmediate);
  slices.stop();
});

test("a failed job is reported, and later jobs still run", async () => {
  const failures: unknown[] = [];
  const slices = new Slices(
    () => 1024 * 1024,
    (error) => failures.push(error),
  );
  const who = {};
  function* broken(): Task<number> {
    yield* steps(100);
    throw new Error("broken");
  }
  slices.ask({ who, text: null, bytes: 1, work: broken, answer: () => {} });
  assert.equal(await ask(slices, who, 5), 5);
  assert.deepEqual(failures.map(String), ["Error: broken"]);
});
