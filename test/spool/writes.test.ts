/** When a spool writes its confirmations, and what a crash repeats. */
import { deepEqual, equal, ok } from "node:assert/strict";
import { test } from "node:test";
import type { SpoolSettings } from "../../src/spool/index.ts";
import { Harness, numbers } from "./harness.ts";
import { FULL, idOf, SimulatedHub } from "./simulated-hub.ts";

/** At 10 a second, this many readings count as steady. */
const STEADY = 15;

function site(settings: Partial<SpoolSettings> = {}): SimulatedHub {
  const hub = new SimulatedHub(new Harness({ confirm: "stream", ...settings }, 1, 1 << 20));
  hub.connect();
  hub.run(100);
  return hub;
}

/** Each reading is confirmed before the next one. */
function publish(hub: SimulatedHub, count: number, gap: number, reply = ""): void {
  for (const body of numbers(1, count)) {
    hub.h.advance(gap);
    hub.h.publish("t.a", body, "", reply);
    hub.h.advance();
    hub.step();
    equal(hub.h.spool.queue.count, 0);
  }
}

test("a steady reading shares one file write with the previous confirmation", (t) => {
  const hub = site();
  publish(hub, STEADY, 100);
  const { mock } = t.mock.method(hub.h.disk, "write");
  publish(hub, 100, 100);
  ok(mock.callCount() < 120, `${mock.callCount()} writes`);
});

test("a crash amid steady readings repeats only the last one, with its ID", () => {
  const hub = site();
  publish(hub, STEADY, 100);
  hub.h.restart("kill");
  hub.connect();
  hub.run(100);
  deepEqual([hub.arrived.length, hub.stored], [STEADY + 1, numbers(1, STEADY)]);
});

const WRITTEN: Record<string, [number, Partial<SpoolSettings>, ((h: Harness) => void)?]> = {
  "lone readings": [300, {}],
  "a burst": [0, {}],
  "a burst of under a second": [20, {}],
  "confirmations by PONG": [100, { confirm: "hub" }],
  "readings with sync: always": [100, { sync: "always" }],
  "a quiet second": [100, {}, (h) => h.advance(1000)],
  "a report of the state": [100, {}, (h) => equal(h.spool.state.msgs, 0)],
  "a stop": [100, {}, (h) => h.restart("stop")],
};
for (const [name, [gap, settings, finish]] of Object.entries(WRITTEN)) {
  test(`a crash after ${name} repeats nothing`, () => {
    const hub = site(settings);
    publish(hub, STEADY, gap);
    finish?.(hub.h);
    hub.h.advance();
    hub.h.restart("kill");
    equal(hub.h.spool.state.msgs, 0);
  });
}

for (const [name, link] of Object.entries({
  "max_payload has no room for the ID": { maxPayload: 10 },
  "the link may drop headers": { keepsHeaders: false },
})) {
  test(`a crash amid steady readings repeats nothing if ${name}`, () => {
    const hub = site();
    ok(hub.line);
    Object.assign(hub.line, link);
    publish(hub, STEADY, 100);
    hub.h.restart("kill");
    equal(hub.h.spool.state.msgs, 0);
  });
}

test("a crash amid steady requests repeats nothing", () => {
  const hub = site();
  publish(hub, STEADY, 100, "reply");
  hub.h.restart("kill");
  equal(hub.h.spool.state.msgs, 0);
});

test("a crash after the report of a cleared backlog repeats nothing", () => {
  const hub = site();
  hub.cut();
  for (const body of numbers(1, STEADY)) {
    hub.h.advance(200);
    hub.h.publish("t.a", body);
  }
  hub.connect();
  hub.run(200);
  deepEqual(hub.h.events, [{ type: "spool.drained" }]);
  hub.h.restart("kill");
  equal(hub.h.spool.state.msgs, 0);
});

test("a crash amid steady readings does not repeat one that was stored under a changed ID", () => {
  const hub = site();
  hub.remembersRefusedIds = true;
  hub.refuse = () => (hub.arrived.length < 2 ? FULL : null);
  for (let n = 1; n < 1000 && !hub.stored.includes("1"); n++) {
    hub.h.advance(100);
    hub.h.publish("t.a", String(n));
    hub.h.advance();
    hub.step();
  }
  ok(hub.arrived.some((message) => /-\d$/.test(idOf(message))));
  hub.h.advance();
  hub.h.restart("kill");
  equal(hub.h.spool.queue.has(1), false);
});

test("a sequence that a power failure has lost gets a new ID", () => {
  const hub = site();
  for (let i = 0; i < 5; i++) {
    publish(hub, 12, 1);
    hub.h.restart("powerOff");
    hub.connect();
    hub.run(100);
  }
  equal(new Set(hub.arrived.map(idOf)).size, 60);
});
