/** When a spool writes its confirmations, and what a crash repeats. */
import { deepEqual, equal, ok } from "node:assert/strict";
import { test } from "node:test";
import type { SpoolSettings } from "../../../src/spool/index.ts";
import { Harness, numbers } from "./harness.ts";
import { idOf, SimulatedHub } from "./simulated-hub.ts";

function site(settings: Partial<SpoolSettings> = {}): SimulatedHub {
  const hub = new SimulatedHub(new Harness({ confirm: "stream", ...settings }, 1, 1 << 20));
  hub.connect();
  hub.run(100);
  return hub;
}

/** Each reading is confirmed before the next one. */
function publish(hub: SimulatedHub, count: number, gap: number): void {
  for (const body of numbers(1, count)) {
    hub.h.advance(gap);
    hub.h.publish("t.a", body);
    hub.h.advance();
    hub.step();
    equal(hub.h.spool.queue.count, 0);
  }
}

for (const confirm of ["stream", "auto", "hub"] as const)
  for (const gap of [0, 20, 100, 300])
    test(`a crash repeats no confirmed reading (confirm: ${confirm}, ${gap} ms apart)`, () => {
      const hub = site({ confirm });
      hub.h.publish("t.a", "0");
      hub.run(1000);
      publish(hub, 60, gap);
      hub.h.restart("kill");
      hub.connect();
      hub.run(1000);
      deepEqual(
        hub.arrived.map(({ body }) => body),
        numbers(0, 60),
      );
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

for (const sync of ["always", 5000, 120_000] as const) {
  test(`short contacts between power cuts shrink a backlog (sync: ${sync})`, () => {
    const h = new Harness({ confirm: "hub", sync }, 1, 1 << 20);
    for (const body of numbers(1, 100)) h.publish("t.a", body);
    h.restart("stop");
    for (let left = 90; left >= 0; left -= 10) {
      h.connect("t.a").window = 10;
      h.confirm();
      h.confirm();
      h.advance(left === 0 ? 10 : 2010);
      h.restart("powerOff");
      equal(h.spool.queue.count, left);
    }
  });

  test(`a late confirmation and a purge survive a power cut (sync: ${sync})`, () => {
    const h = new Harness({ confirm: "hub", sync }, 1, 1 << 20);
    for (let round = 0; round < 10; round++) {
      h.connect("t.a");
      h.confirm();
      h.publish("t.a", "late");
      h.advance(sync === "always" ? 100 : sync + 100);
      if (round % 2 === 0) h.confirm();
      else h.spool.purge();
      h.spool.run();
      h.advance(5010);
      h.restart("powerOff");
      equal(h.spool.queue.count, 0);
    }
  });

  test(`the confirmations of a reading a second cost no extra sync (sync: ${sync})`, () => {
    const hub = site({ sync });
    publish(hub, 240, 1000);
    const { syncs } = hub.h.disk.counts;
    // The mark is synced when its date changes, once a minute.
    ok(syncs <= 6 + 240_000 / (sync === "always" ? 1000 : sync), `${syncs} syncs`);
  });
}

test("with sync always, the confirmations of a slow backlog share their syncs", () => {
  const h = new Harness({ confirm: "hub", sync: "always" }, 1, 1 << 20);
  for (const body of numbers(1, 200)) h.publish("t.a", body);
  h.advance(100);
  const before = h.disk.counts.syncs;
  const link = h.connect("t.a");
  for (let i = 0; i < 100; i++) {
    link.window = 1;
    h.spool.run();
    h.confirm();
    h.advance(100);
  }
  const syncs = h.disk.counts.syncs - before;
  ok(h.spool.queue.count < 160 && syncs <= 8, `${h.spool.queue.count} left after ${syncs} syncs`);
});

for (const pause of [2100, 10_000, 60_000])
  test(`with sync always, a reading every ${pause} ms costs one sync`, () => {
    const h = new Harness({ confirm: "hub", sync: "always" }, 1, 1 << 20);
    let syncs = 0;
    const sync = h.disk.sync.bind(h.disk);
    h.disk.sync = (path, done) => {
      if (path.endsWith(".log")) syncs++;
      sync(path, done);
    };
    const deliver = (count: number, wait: number): void => {
      for (const body of numbers(1, count)) h.publish("t.a", body);
      h.advance(50);
      h.confirm();
      h.advance(wait);
    };
    h.connect("t.a");
    h.confirm();
    for (let i = 0; i < 20; i++) deliver(1, pause);
    equal(syncs, 21);
    h.advance(120_000);
    equal(syncs, 22, "the last removal");
    deliver(50, 2100);
    h.restart("powerOff");
    equal(h.spool.queue.count, 0, "a burst does not wait");
  });
