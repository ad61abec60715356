/** Messages that are replaced while a read waits for a slow disk. */
import { deepEqual, equal } from "node:assert/strict";
import { test } from "node:test";
import type { Harness, Loose } from "../harness.ts";
import { addConsumer, filled } from "./steps.ts";

/** Ten keys without history, none of which is cached. */
function slowBucket(config: Loose = {}): Harness {
  const h = filled({ max_msgs_per_subject: 1, allow_direct: true, ...config }, 10);
  h.advance(5000);
  h.disk.readDelay = 20;
  return h;
}

/** Updates `s.1` and `s.2` faster than the disk reads. */
function keepUpdating(h: Harness, rounds = 50): void {
  for (let i = 0; i < rounds; i++) {
    for (const key of ["s.1", "s.2"]) h.publish(key, "new");
    h.advance(5);
  }
}

test("a get of a key that keeps changing is answered", () => {
  const h = slowBucket();
  const answers = h.subscribe("answer");
  h.send("$JS.API.DIRECT.GET.S.s.1", "", "", "answer");
  keepUpdating(h);
  equal(answers[0]?.body, "new");
});

test("multi_last returns every key while some of them change", () => {
  const h = slowBucket();
  const answers = h.subscribe("answer");
  h.send("$JS.API.DIRECT.GET.S", '{"multi_last":["s.1","s.2","s.3"]}', "", "answer");
  keepUpdating(h);
  deepEqual(
    answers.map(({ body, status }) => body || status),
    ["<3>", "new", "new", "204 EOB"],
  );
});

test("a consumer that is up to date receives every update without reading the disk", () => {
  const h = slowBucket();
  const pushed = h.subscribe("push");
  addConsumer(h, { deliver_subject: "push", deliver_policy: "new" });
  keepUpdating(h);
  deepEqual([pushed.length, h.disk.counts.blockingReads], [100, 0]);
});

test("a schedule samples a source that keeps changing", () => {
  const h = slowBucket({ allow_msg_schedules: true });
  h.publish("s.schedule", "own", {
    "Nats-Schedule": "@every 1s",
    "Nats-Schedule-Target": "s.sample",
    "Nats-Schedule-Source": "s.1",
  });
  keepUpdating(h, 300);
  equal(h.request("$JS.API.DIRECT.GET.S.s.sample").body, "new");
});
