/** How many messages may await a stream's acknowledgement, from counts and times alone. */
import { deepEqual } from "node:assert/strict";
import { test } from "node:test";
import { AckWindow } from "../../../src/spool/sending/ack-window.ts";

const QUEUE = 8192;

test("the window is a stream's queue plus what the stream has answered in one round trip", () => {
  const window = new AckWindow();
  const answer = (now: number, count: number): number => {
    window.acknowledged += count;
    window.measure(now, 600);
    return window.size - QUEUE;
  };
  deepEqual(
    [answer(600, 5000), answer(700, 4000), answer(800, 4000), answer(1200, 0), answer(1800, 100)],
    [5000, 5000, 8000, 8000, 100],
  );
});
