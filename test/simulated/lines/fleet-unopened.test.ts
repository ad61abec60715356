/** A device whose command queue cannot be opened. */
import { deepEqual, equal, ok, rejects } from "node:assert/strict";
import { beforeEach, test, type TestContext } from "node:test";
import { finished, FleetSite, MINUTE, SECOND } from "./fleet-site.ts";
import { run } from "./virtual-time.ts";

const { StorageError } = await import("../../../src/storage/index.ts");
const { FolderRetries } = await import("../../../src/server/spool/folder-retries.ts");

// `passing-faults.test.ts` tests the wait at the start.
beforeEach((t) => {
  (t as TestContext).mock.method(FolderRetries.prototype, "atStart", () => Promise.resolve());
});

/** Starts the stopped device on a disk that cannot be listed. The result restarts it on a sound one. */
async function startDamaged(
  t: TestContext,
  site: FleetSite,
  error: Error = new StorageError("io", "damaged"),
) {
  const { mock } = t.mock.method(site.disk, "list", () => {
    throw error;
  });
  const { writes } = site.disk.counts;
  await site.wake();
  site.subscribe();
  return async () => {
    await site.stopDevice();
    equal(site.disk.counts.writes, writes);
    mock.restore();
    await site.wake();
    site.subscribe();
  };
}

const problems = async (site: FleetSite) =>
  (await finished(site.manager.list())).devices[0]?.problems.map(({ code }) => code);

for (const error of [new StorageError("io", "input/output error"), new TypeError("a bug")]) {
  test(`each command runs once, although "${error.message}" keeps the queue from opening`, async (t) => {
    const site = await FleetSite.online(t);
    site.send("valve", "stored");
    await run(10 * SECOND);
    await site.stopDevice();
    site.send("valve", "waiting");
    const repair = await startDamaged(t, site, error);
    deepEqual(await site.received(1), ["valve waiting"]);
    deepEqual(await problems(site), ["store_failed"]);
    // A stop right after the handover must not leave the command at the hub.
    site.send("valve", "last");
    await site.until("the last command", () => site.got.length === 1, MINUTE);
    await repair();
    deepEqual(await site.received(2), ["valve last", "valve stored"]);
    equal(await site.waiting(), 0);
  });
}

test("finished commands do not fill the stand-in of a small queue", async (t) => {
  const site = await FleetSite.online(t, { fleet: "max_bytes: 1000" });
  await site.stopDevice();
  await startDamaged(t, site);
  const bodies = Array.from({ length: 20 }, (_, n) => `${n}`);
  for (const body of bodies) site.send("valve", body);
  deepEqual(
    await site.received(bodies.length),
    bodies.map((body) => `valve ${body}`),
  );
  deepEqual([await site.waiting(), await problems(site)], [0, ["store_failed"]]);
});

test("a command that the unopened queue may hold stays at the hub", async (t) => {
  const site = await FleetSite.online(t);
  site.send("valve", "unacknowledged");
  await site.until("the delivery", () => site.queue.msgs === 1, MINUTE);
  site.line.forget();
  await run(SECOND);
  await site.cutPower();
  equal(await site.waiting(), 1);
  const repair = await startDamaged(t, site);
  await run(5 * MINUTE);
  deepEqual([site.got, await site.waiting()], [[], 1]);
  await repair();
  deepEqual(await site.received(1), ["valve unacknowledged"]);
});

test("a command that has no subscriber yet survives the end of the stand-in", async (t) => {
  const site = await FleetSite.online(t);
  await site.stopDevice();
  const { mock } = t.mock.method(site.disk, "list", () => {
    throw new StorageError("io", "damaged");
  });
  await site.wake();
  site.send("valve", "open");
  await run(MINUTE);
  await site.stopDevice();
  mock.restore();
  await site.wake();
  site.subscribe();
  deepEqual(await site.received(1), ["valve open"]);
});

test("the office does not call a request lost while its queue cannot be opened", async (t) => {
  const site = await FleetSite.online(t);
  await site.request("valve", "old", { noAnswer: true });
  await run(10 * SECOND);
  await site.stopDevice();
  const repair = await startDamaged(t, site);
  await site.request("valve", "new", { noAnswer: true });
  await run(5 * MINUTE);
  deepEqual([site.got, await site.states("old")], [[], ["unknown"]]);
  await repair();
  deepEqual(await site.received(2), ["valve old", "valve new"]);
  deepEqual(await site.states("old", "new"), ["done", "done"]);
});

/** Restarts the device on a disk that cannot be listed, until the result is called. */
async function restartWithFault(t: TestContext, site: FleetSite): Promise<() => void> {
  await site.stopDevice();
  const { mock } = t.mock.method(site.disk, "list", () => {
    throw new StorageError("io", "damaged");
  });
  await site.wake();
  return () => mock.restore();
}

test("a queue opens by itself after its fault has passed, and runs each command once", async (t) => {
  const site = await FleetSite.online(t);
  await site.request("valve", "old", { noAnswer: true });
  await run(10 * SECOND);
  const repair = await restartWithFault(t, site);
  site.subscribe();
  for (const body of ["1", "2", "3"]) site.send("valve", body);
  await site.request("valve", "new", { noAnswer: true });
  deepEqual(await site.received(3), ["valve 1", "valve 2", "valve 3"]);
  repair();
  deepEqual(await site.received(2), ["valve old", "valve new"]);
  deepEqual([await site.states("old", "new"), await problems(site)], [["done", "done"], []]);
  deepEqual([site.queue.delivered, site.device.remotes.all[0]?.flaps], [5, 0]);
});

test("a command that a stand-in has finished does not run again if its acknowledgement is lost", async (t) => {
  const site = await FleetSite.online(t);
  const repair = await restartWithFault(t, site);
  site.subscribe();
  site.send("valve", "once");
  await site.until("the command", () => site.got.length === 1, MINUTE);
  site.line.isOn = false;
  site.line.forget();
  repair();
  await site.until("the queue", () => !site.device.fleet.devices?.all[0]?.isStandIn, MINUTE);
  equal(await site.waiting(), 1);
  site.line.isOn = true;
  await run(10 * MINUTE);
  deepEqual([site.got, await site.waiting()], [["valve once"], 0]);
});

test("a stand-in stays until its program has finished a command", async (t) => {
  const site = await FleetSite.online(t);
  const repair = await restartWithFault(t, site);
  site.program.subscribe("commands.pump.>", async (m) => {
    site.got.push(m.string());
    await new Promise((resolve) => setTimeout(resolve, MINUTE));
  });
  site.send("valve", "slow");
  await site.until("the command", () => site.got.length === 1, MINUTE);
  repair();
  await run(5 * MINUTE);
  deepEqual([site.got, await site.waiting(), await problems(site)], [["slow"], 0, []]);
});

test("a lasting fault is logged once, and tried about once a minute", async (t) => {
  const site = await FleetSite.online(t);
  await site.stopDevice();
  await startDamaged(t, site);
  await run(10 * MINUTE);
  const { mock } = t.mock.method(site.disk, "list");
  await run(10 * MINUTE);
  ok(mock.callCount() >= 5 && mock.callCount() <= 10, `${mock.callCount()} attempts`);
  equal(site.log.filter((line) => line.includes("Cannot open")).length, 1);
});

test("a queue of a newer format stops the start", async (t) => {
  const site = await FleetSite.online(t);
  await site.stopDevice();
  const newer = new StorageError("version", "it was written by a newer Frond");
  await rejects(startDamaged(t, site, newer), { code: "STORE_FAILED" });
});
