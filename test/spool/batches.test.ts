/** `batch: true` against a simulated hub whose speed and interest the test controls. */
import { deepEqual, equal, ok } from "node:assert/strict";
import { test } from "node:test";
import { MAX_BATCH, type SpoolSettings } from "../../src/spool/index.ts";
import { Harness, numbers } from "./harness.ts";
import { SimulatedHub } from "./simulated-hub.ts";

function start(count: number, settings: Partial<SpoolSettings> = {}) {
  const h = new Harness({ batch: true, confirm: "stream", ...settings }, 1, 1 << 20);
  for (const body of numbers(1, count)) h.publish("t.a", body);
  return { h, hub: new SimulatedHub(h) };
}

test("a stream that stores 50 messages a second gets no repeats", () => {
  const { h, hub } = start(3000);
  hub.connect();
  for (let i = 0; i < 1000 && h.spool.state.msgs > 0; i++) {
    hub.step(Infinity, 5);
    h.advance(100);
  }
  deepEqual([hub.arrived.length, h.spool.state.msgs], [3000, 0]);
});

test("skipped messages go in batches of the usual size once the stream takes their subject", () => {
  const { h, hub } = start(100);
  for (const body of numbers(101, 3000)) h.publish("t.b", body);
  hub.streamSubject = "t.a";
  hub.connect();
  hub.run(1000);
  hub.streamSubject = "t.>";
  hub.announce();
  hub.run(1000);
  deepEqual(hub.stored, numbers(1, 3000));
  const counts = hub.arrived.flatMap(({ batch }) => batch?.count ?? []);
  ok(counts.length > 2500, `${counts.length} in batches`);
  ok(Math.max(...counts) <= MAX_BATCH, `a batch of ${Math.max(...counts)}`);
});

test("a limit that evicts the rest of an open batch discards only what the stream has not stored", () => {
  const { h, hub } = start(1000, { maxMsgs: 1000 });
  hub.connect(10);
  hub.run(100);
  for (let i = 0; i < 1000; i++) h.publish("t.a", "x");
  hub.run(10_000);
  const { confirmed, discarded } = h.spool.state;
  deepEqual([confirmed?.stream, discarded.maxMsgs], [hub.stream.size, 2000 - hub.stream.size]);
});

test("a message whose malformed header cannot take an ID stays out of batches", () => {
  const { h, hub } = start(0);
  for (const body of numbers(1, 100))
    h.publish("t.a", body, body === "50" ? "malformed" : "NATS/1.0\r\nUnit: bar\r\n\r\n");
  hub.connect();
  hub.run(1000);
  deepEqual(
    hub.arrived.filter(({ batch }) => batch === undefined).map(({ body }) => body),
    ["50"],
  );
});

test("a reload that turns batches off completes the open batch", () => {
  const { h, hub } = start(1000);
  hub.connect(10);
  hub.run(100);
  h.reload({ batch: false });
  hub.run(5000);
  equal(hub.arrived.length, 1000);
  deepEqual(hub.stored, numbers(1, 1000));
  ok(hub.arrived.slice(1 + MAX_BATCH).every(({ batch }) => batch === undefined));
});

test("a reload that changes the urgent subjects does not wait for the open batch's timeout", () => {
  const { h, hub } = start(1000);
  hub.connect(10);
  hub.run(100);
  h.reload({ urgent: ["alarm"] });
  hub.run(5000);
  deepEqual(hub.stored, numbers(1, 1000));
});
