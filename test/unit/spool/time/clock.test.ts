/** Which times a spool corrects, keeps and marks. */
import { deepEqual, equal, ok } from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { copyOldest } from "../../../../src/spool/index.ts";
import { StorageError } from "../../../../src/storage/index.ts";
import { DAY, HOUR, Plant, readingOf, SECOND } from "./plant.ts";
import { repoUrl } from "../../../support/root.ts";

const timesOf = ({ hub }: Plant): string[] => hub.arrived.map((one) => readingOf(one).time);

/** A plant that has stored one reading with a clock that is so far ahead. */
function measured(error = 0, settings: ConstructorParameters<typeof Plant>[0] = {}): Plant {
  const plant = new Plant(settings, 1, error);
  plant.measure();
  return plant;
}

test("a board that starts with the date of its shutdown corrects only the readings of that run", () => {
  const plant = measured();
  plant.h.advance(60 * SECOND);
  plant.reboot(3 * DAY, -3 * DAY);
  plant.measure();
  plant.setClock(0);
  plant.measure();
  deepEqual(plant.deliver(), ["0", "0", "0"]);
});

test("the readings of an earlier process on the same wrong clock are marked", () => {
  const plant = measured(-HOUR);
  plant.restart("kill", 10 * SECOND);
  plant.measure();
  plant.setClock(0);
  deepEqual(plant.deliver(), ["-3600?", "0"]);
});

test("a start before the last known date marks its readings, also after another reboot", () => {
  const plant = measured();
  for (let i = 0; i < 2; i++) {
    plant.reboot(60 * SECOND, -HOUR);
    plant.measure();
  }
  deepEqual(plant.deliver(), ["0", "-3600?", "-3600?"]);
});

test("the hub's time shows that it was the earlier run whose clock was ahead", () => {
  const plant = measured(HOUR);
  plant.h.advance(2 * HOUR);
  plant.measure();
  plant.reboot(60 * SECOND, 0);
  plant.measure();
  plant.tellHubTime();
  deepEqual(plant.deliver(), ["3600?", "3600?", "0"]);
});

test("a clock that the hub has found wrong is still known as wrong after a restart", () => {
  const plant = measured(-HOUR);
  plant.tellHubTime();
  plant.restart("stop", 2 * HOUR);
  plant.measure();
  deepEqual(plant.deliver(), ["0", "-3600?"]);
});

test("a clock that falls back to 1970 changes no time", () => {
  const plant = measured();
  plant.setClock(-plant.now);
  plant.measure();
  plant.setClock(0);
  plant.measure();
  deepEqual(plant.deliver(), ["0", "0", "0"]);
});

test("a suspend that ends with a setting of the clock corrects only by that setting", () => {
  const plant = measured(-HOUR);
  plant.suspend(DAY);
  plant.setClock(0);
  plant.measure();
  deepEqual(plant.deliver(), ["0", "0"]);
});

test("a page takes a jump forward for a suspend, and a jump back for a correction", () => {
  const plant = new Plant({}, 1, HOUR);
  plant.h.uptime = null;
  plant.restart("stop", 0);
  plant.measure();
  plant.suspend(DAY);
  plant.measure();
  plant.setClock(0);
  deepEqual(plant.deliver(), ["0", "0"]);
});

test("the hub corrects only an error above 2 s plus the round trip", () => {
  for (const [roundTrip, expected] of [
    [2100, "4"],
    [1900, "0"],
  ] as const) {
    const plant = measured(4000);
    plant.tellHubTime(roundTrip);
    deepEqual(plant.deliver(), [expected]);
  }
});

test("a slow receipt does not undo the correction from a fast one", () => {
  const plant = measured(-10 * SECOND);
  plant.tellHubTime();
  // The receipt has waited 18 s behind a download, so the estimate is early by half of that.
  plant.h.spool.times?.clock.told(plant.now - 9 * SECOND, 18 * SECOND);
  plant.measure();
  deepEqual(plant.deliver(), ["0", "0"]);
});

test("a clock that is slewed to the right time is no longer reported", () => {
  const plant = measured(-2500);
  plant.tellHubTime();
  for (const error of [-1500, -500, 0]) {
    plant.setClock(error);
    plant.measure();
  }
  equal(plant.h.spool.times?.clock.fault, "3s behind");
  plant.tellHubTime(2000);
  equal(plant.h.spool.times?.clock.fault, "");
});

test("a corrected reading is sent only when a power failure cannot undo the correction", () => {
  for (const delay of [0, 100, 400, 3000]) {
    const plant = measured(-HOUR, { sync: "always" });
    const times = new Set<string>();
    plant.onSend = (message) => times.add(readingOf(message).time);
    plant.h.advance(SECOND);
    plant.h.disk.syncDelay = 500;
    plant.setClock(0);
    plant.connect();
    plant.hub.step();
    plant.h.advance(delay);
    if (delay === 0) equal(times.size, 0);
    plant.restart("powerOff", SECOND);
    plant.deliver();
    equal(times.size, 1);
  }
});

test("a disk that cannot be written holds back no reading", (t) => {
  const plant = measured(-HOUR);
  t.mock.method(plant.h.disk, "write", (...args: unknown[]) =>
    (args.at(-1) as (error: Error) => void)(new StorageError("io", "read-only")),
  );
  plant.setClock(0);
  deepEqual(plant.deliver(), ["0"]);
});

test("bursts at the same date after each reboot share no time", () => {
  const plant = new Plant();
  const start = plant.now;
  for (let boot = 0; boot < 4; boot++) {
    plant.measure(600);
    plant.deliver();
    plant.restart("powerOff", 0, start - plant.now);
  }
  equal(new Set(timesOf(plant)).size, 2400);
});

test("a million readings a second get rising times that stay close to the clock", () => {
  const plant = new Plant();
  const clock = plant.h.spool.times?.clock;
  ok(clock);
  let last = 0;
  for (let n = 0; n < 2e6; n++) {
    if (n % 100_000 === 0) plant.h.advance(100);
    const time = Math.round(clock.next() * 1000);
    ok(time > last);
    last = time;
  }
  ok(last / 1000 - plant.now < 500);
});

test("a fleet's backlog waits for the hub's time, but not for ever, and an alarm does not wait", () => {
  const plant = measured(0, { hasFleet: true });
  plant.measure(1, "t.alarm");
  plant.connect();
  plant.hub.run(1500);
  deepEqual(
    plant.hub.arrived.map(({ subject }) => subject),
    ["t.alarm"],
  );
  plant.hub.run(1000);
  equal(plant.hub.stored.length, 2);
});

test("contacts that are shorter than the wait for the hub's time deliver in the end", () => {
  const plant = measured(0, { hasFleet: true });
  for (let contact = 0; contact < 21; contact++) {
    plant.connect();
    plant.hub.run(SECOND);
    plant.hub.cut();
  }
  equal(plant.hub.stored.length, 1);
});

test("a backlog from before the option gets rising times, and no shift of other readings", () => {
  const plant = measured(-HOUR);
  plant.tellHubTime();
  plant.h.reload({ timestamp: "off" });
  plant.setClock(0);
  plant.measure(3);
  plant.h.reload({ timestamp: "json" });
  deepEqual(plant.deliver(), ["0", "0", "0", "0"]);
  deepEqual([...new Set(timesOf(plant))].toSorted(), timesOf(plant));
});

test("readings that a tab takes over from a closed one keep their times", () => {
  const [closed, open] = [measured(-HOUR), new Plant({}, 2, DAY)];
  closed.tellHubTime();
  closed.measure(2);
  copyOldest(closed.h.spool.queue, open.h.spool);
  open.setClock(0);
  for (const plant of [closed, open]) plant.deliver();
  equal(open.hub.stored.length, 3);
  deepEqual(open.hub.stored, closed.hub.stored);
});

test("the saved clock does not grow with reboots, nor with corrections of delivered readings", () => {
  const plant = new Plant();
  const size = (): number => plant.h.spool.queue.log.getNote("times")?.length ?? NaN;
  for (let boot = 0; boot < 60; boot++) {
    plant.reboot(DAY, boot < 30 ? 0 : -HOUR);
    plant.measure();
    plant.setClock(0);
    if (boot >= 30) plant.deliver();
    ok(size() < 100, `${size()} bytes`);
  }
});

test("a spool with publish times of format version 1 sends the times that it was saved with", () => {
  const fixture = repoUrl("test/unit/spool/time/format-1.json");
  const { files, sent } = JSON.parse(readFileSync(fixture, "utf8")) as {
    files: Record<string, string>;
    sent: string[];
  };
  const plant = new Plant();
  const { h } = plant;
  h.restart("stop", DAY, () => {
    h.host.wait((done) => h.disk.remove("s", done));
    for (const [path, data] of Object.entries(files))
      h.host.wait((done) => h.disk.write(path, 0, Buffer.from(data, "base64"), done));
  });
  plant.deliver();
  deepEqual(plant.hub.stored, sent);
});
