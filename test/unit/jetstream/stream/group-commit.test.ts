/** On a busy stream, the single readings of many leaf links share one write. */
import { deepEqual, equal } from "node:assert/strict";
import { test } from "node:test";
import { Harness } from "../harness.ts";

/** A stream that has just committed message 1, and whose senders are links that publish rarely. */
function busyStream() {
  const h = new Harness();
  h.addStream();
  h.advance(5000);
  h.bus().leafPause = 1000;
  const acks = h.subscribe("acks");
  const send = (reply = "acks") => {
    h.send("s.a", "reading", "", reply);
    h.advance();
  };
  send();
  const before = h.disk.counts.writes;
  const acked = () => acks.map(({ json }) => json.seq);
  return { h, send, acked, writes: () => h.disk.counts.writes - before };
}

test("a reading for a quiet stream is acknowledged at once", () => {
  const { h, send, acked } = busyStream();
  deepEqual(acked(), [1]);
  h.advance(2);
  send();
  deepEqual(acked(), [1, 2]);
});

test("readings for a busy stream share one write, and are acknowledged after it within 2 ms", () => {
  const { h, send, acked, writes } = busyStream();
  for (let i = 0; i < 3; i++) send();
  deepEqual([acked(), writes()], [[1], 0]);
  h.advance(2);
  deepEqual([acked(), writes()], [[1, 2, 3, 4], 1]);
  h.restart({ kill: true });
  deepEqual(h.seqs(), [1, 2, 3, 4]);
});

test("a sender that publishes often does not wait, and takes the waiting readings along", () => {
  const { h, send, acked, writes } = busyStream();
  send();
  h.bus().leafPause = 1;
  send();
  deepEqual([acked(), writes()], [[1, 2, 3], 1]);
});

test("a reading without a reply subject is written at once", () => {
  const { h, send } = busyStream();
  send();
  send("");
  h.restart({ kill: true });
  deepEqual(h.seqs(), [1, 2, 3]);
});

test("a stop stores the waiting readings", () => {
  const { h, send } = busyStream();
  send();
  h.restart();
  deepEqual(h.seqs(), [1, 2]);
});

test("a consumer gets the readings of a group, and they survive a kill", () => {
  const { h, send, writes } = busyStream();
  const delivered = h.subscribe("out");
  const config = { deliver_subject: "out", deliver_policy: "new", ack_policy: "none" };
  h.api("CONSUMER.CREATE.S", { stream_name: "S", config });
  h.advance(100);
  send();
  const before = writes();
  send();
  h.advance(2);
  equal(delivered.length, 2);
  equal(writes() > before, true);
  h.restart({ kill: true });
  deepEqual(h.seqs(), [1, 2, 3]);
});
