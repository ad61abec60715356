/** A spool with `max_age` whose start finds a much later date. */
import { deepEqual, ok } from "node:assert/strict";
import { test } from "node:test";
import { Harness, numbers } from "./harness.ts";

const [MINUTE, DAY] = [60_000, 86_400_000];
const OLD = numbers(1, 100);

function startLate(): Harness {
  const h = new Harness({ maxAge: 7 * DAY });
  for (const body of OLD) h.publish("t", body);
  h.restart("stop", 365 * DAY);
  return h;
}

/** Sends and confirms what the spool has, and returns all that the link has carried. */
function drain(h: Harness): string[] {
  for (let round = 0; round < 5; round++) {
    h.advance(2000);
    h.confirm();
  }
  return h.peer.bodies;
}

test("a corrected date brings the messages back, also after newer ones were delivered", () => {
  const h = startLate();
  deepEqual([h.spool.state.msgs, h.spool.state.bytes, h.spool.state.discarded.maxAge], [0, 0, 100]);
  h.connect("t");
  h.publish("t", "new");
  deepEqual(drain(h), ["new"]);
  h.epoch -= 365 * DAY;
  deepEqual(drain(h), ["new", ...OLD]);
  deepEqual([h.spool.state.msgs, h.spool.state.discarded.maxAge], [0, 0]);
});

for (const how of ["stop", "powerOff"] as const)
  test(`a start with the right date after a ${how} has the messages`, () => {
    const h = startLate();
    h.advance(5 * MINUTE);
    h.restart(how, -365 * DAY);
    h.connect("t");
    deepEqual(drain(h), OLD);
  });

test("after a real downtime, the expired messages are never sent, and are discarded once", () => {
  const h = startLate();
  h.connect("t");
  h.advance(11 * MINUTE);
  deepEqual([drain(h), h.spool.state.discarded.maxAge, h.spool.state.lost?.maxAge], [[], 100, 100]);
  h.restart("kill", -365 * DAY);
  deepEqual(h.spool.state.msgs, 0);
});

test("a purge also removes hidden messages", () => {
  const h = startLate();
  h.spool.purge("t");
  h.epoch -= 365 * DAY;
  h.connect("t");
  deepEqual(drain(h), []);
});

test("on a full disk, only the oldest hidden messages make room for new ones", () => {
  const h = new Harness({ maxAge: 7 * DAY });
  const padded = (body: string): string => body.padEnd(20_000);
  for (const body of numbers(1, 500)) h.publish("t", padded(body));
  h.restart("stop", 365 * DAY);
  h.disk.capacity = h.disk.usedBytes;
  h.advance(MINUTE);
  h.publish("t", padded("new"));
  h.advance(10_000);
  h.restart("powerOff", -365 * DAY);
  h.connect("t");
  while (h.spool.state.msgs > 0) drain(h);
  const got = h.peer.bodies.map((body) => body.trim());
  ok(got.length > 250, `${got.length} messages`);
  deepEqual(got, [...numbers(1, 500).slice(1 - got.length), "new"]);
});
