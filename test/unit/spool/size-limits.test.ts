/** Learned size limits while messages are in flight or held. */
import { deepEqual, equal, ok } from "node:assert/strict";
import { test } from "node:test";
import { Harness, numbers } from "./harness.ts";
import { SimulatedHub } from "./simulated-hub.ts";

test("a check of the stream's limit does not repeat the backlog of a silent subject", () => {
  const h = new Harness({ confirm: "auto" }, 1, 1 << 20);
  const hub = new SimulatedHub(h);
  const bodies = numbers(1, 50).map((body) => body.padEnd(95));
  hub.maxMessageSize = 100;
  hub.connect();
  h.publish("t.a", "0");
  hub.run(1000);
  hub.drops = () => true;
  for (const body of bodies) h.publish("t.a", body);
  hub.run(60_000);
  const count = (i: number): number => hub.arrived.filter(({ body }) => body === bodies[i]).length;
  ok(count(0) > 1);
  equal(count(49), 1);
  hub.drops = () => false;
  hub.run(300_000, 200);
  deepEqual([count(49), h.spool.state.msgs], [2, 0]);
});

test("a message that expires in flight does not prove that its size fits", () => {
  const h = new Harness({ confirm: "stream", maxAge: 1000 }, 1, 1 << 20);
  const hub = new SimulatedHub(h);
  hub.connect();
  hub.run(100);
  h.publish("t.a", "x".repeat(5000));
  for (let i = 0; i < 30; i++) h.advance(100);
  equal(h.spool.state.msgs, 0);
  h.spool.hub?.payloadExceeded(true);
  hub.cut();
  hub.connect();
  h.publish("t.a", "x".repeat(6000));
  hub.run(500);
  equal(hub.arrived.length, 0);
});
