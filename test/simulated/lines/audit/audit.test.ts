/** What an audit says after each kind of loss, and what a repair brings back. */
import { deepEqual, equal, match, ok } from "node:assert/strict";
import { test } from "node:test";
import { DAY, HOUR, MINUTE, SECOND } from "../fleet-site.ts";
import { run } from "../virtual-time.ts";
import { Audited, filesOf } from "./audited.ts";

const byValue = (a: { value: number }, b: { value: number }): number => a.value - b.value;

test("a restored hub has a gap, and two repairs bring each reading back once, with its ID and time", async (t) => {
  const a = await Audited.start(t);
  await a.deliver(20);
  const backup = await a.restartHub();
  await a.deliver(40, ["level", "alarm"]);
  equal(await a.summary(), "complete");
  const original = await a.stored();
  await a.restartHub(backup);
  await a.deliver(10);
  await run(10 * MINUTE);
  equal((await a.stored()).length, 30, "nothing is sent unasked");
  const { gaps } = await a.audit();
  equal(await a.summary(), "gaps, 40 missing_at_hub");
  const [from, to] = [Date.parse(gaps[0]?.from ?? ""), Date.parse(gaps[0]?.to ?? "")];
  const dateOf = (value: number): number => a.readings[value]?.date ?? NaN;
  ok(
    dateOf(19) - 2 <= from &&
      from <= dateOf(20) + 2 &&
      dateOf(59) - 2 <= to &&
      to <= dateOf(60) + 2,
  );
  await a.cut();
  for (let n = 0; n < 2; n++) equal((await a.audit({ repair: true })).repair?.state, "waiting");
  await a.mend();
  await run(10 * MINUTE);
  equal((await a.audit({ repair: true })).repair, undefined);
  deepEqual((await a.stored()).sort(byValue).slice(0, -10), original.sort(byValue));
});

test("a device that sleeps through a restore gets a repair for what it had delivered, and not for its backlog", async (t) => {
  const a = await Audited.start(t);
  await a.deliver(20);
  const backup = await a.restartHub();
  await a.deliver(40);
  await a.cut();
  await a.publish(15);
  await a.site.stopDevice();
  await a.restartHub(backup);
  equal(await a.summary({ repair: true }), "unknown, no_contact");
  equal(await a.summary({ until: new Date(a.readings[18]?.date ?? 0) }), "complete");
  await run(HOUR);
  await a.site.startDevice();
  await a.mend();
  equal(await a.summary(), "complete");
  equal((await a.stored()).length, 75);
  equal(a.spool.state.confirmed?.stream, 55);
});

test("a sleeping device also sends the readings again whose repair the hub has lost", async (t) => {
  const a = await Audited.start(t);
  const empty = await a.restartHub();
  await a.deliver(10);
  await a.restartHub(empty);
  await a.drained();
  await a.audit();
  const backup = await a.restartHub();
  await a.drained();
  await a.audit({ repair: true });
  await a.deliver(5);
  await a.cut();
  await a.restartHub(backup);
  equal(await a.summary({ repair: true }), "gaps, 10 missing_at_hub, no_contact");
  await a.mend();
  deepEqual([await a.summary(), (await a.stored()).length], ["complete", 15]);
});

test("discards and purges keep their causes and times over a power cut, and a backlog waits", async (t) => {
  const a = await Audited.start(t, "max_msgs: 30");
  await a.deliver(5);
  await a.cut();
  await a.publish(100);
  await run(MINUTE);
  equal(a.spool.spool.purge(), 30);
  await a.publish(8, ["level", "door"]);
  equal(a.spool.spool.purge("door"), 4);
  await run(SECOND);
  await a.site.cutPower();
  await a.site.startDevice();
  await a.mend();
  const { gaps } = await a.audit();
  equal(await a.summary(), "gaps, 70 discarded, 30 purged, 4 purged");
  for (const [date, at] of [
    [gaps[0]?.from, 5],
    [gaps[0]?.to, 74],
  ] as const)
    ok(Math.abs(Date.parse(date ?? "") - (a.readings[at]?.date ?? 0)) <= 2);
  deepEqual(a.site.statuses.at(-1)?.status["discards"], { max_msgs: 70 });
  const since = new Date(Date.now());
  await a.site.editStream("READINGS", { max_msgs: 9, discard: "new" });
  await a.publish(3);
  equal(await a.summary({ since }), "gaps, 3 waiting");
});

test("replaced values and a publisher's own IDs are no gaps, and hide none", async (t) => {
  const a = await Audited.start(t);
  const mix = ["level", "state", "own", "state"];
  await a.deliver(40, mix);
  await a.cut();
  await a.publish(40, mix);
  await a.mend();
  const row = await a.audit();
  deepEqual([row.state, row.unchecked], ["complete", 20]);
  const backup = await a.restartHub();
  await a.deliver(9, ["level", "own"]);
  await a.restartHub(backup);
  await a.drained();
  equal(await a.summary({ repair: true }), "gaps, 5 missing_at_hub");
  await a.drained();
  equal(await a.summary(), "complete");
  deepEqual(
    (await a.stored()).slice(-9).map(({ value }) => value),
    [80, 81, 82, 83, 84, 85, 86, 87, 88],
  );
});

test("the time of a replaced or restored card is unknown, and later time is not", async (t) => {
  for (const isRestored of [false, true]) {
    const a = await Audited.start(t);
    await a.deliver(10);
    await a.site.stopDevice();
    const image = filesOf(a.site.disk);
    await a.site.wake();
    await a.deliver(10);
    await a.cut();
    await a.publish(5);
    await a.site.stopDevice();
    await run(HOUR);
    a.site.disk = await a.diskWith(isRestored ? image : new Map());
    await a.site.startDevice();
    await run(SECOND);
    const since = new Date(Date.now());
    await a.publish(30);
    await a.mend();
    equal(await a.summary(), "unknown, other_disk");
    equal(await a.summary({ since: new Date(since.getTime() - MINUTE) }), "unknown, other_disk");
    equal(await a.summary({ since }), "complete");
    await a.site.stopDevice();
  }
});

test("power cuts that lose no reading leave the record complete", async (t) => {
  const a = await Audited.start(t);
  for (let n = 0; n < 5; n++) {
    await a.deliver(3);
    equal(await a.summary(), "complete");
    await a.site.cutPower();
    await run(10 * SECOND);
    await a.site.wake();
  }
});

test("a status costs a second sync only after a power cut, which then causes no doubt", async (t) => {
  const a = await Audited.start(t);
  await a.deliver(3);
  await run(HOUR);
  const [{ syncs }, { length }] = [a.site.disk.counts, a.site.statuses];
  await run(3 * HOUR);
  deepEqual([a.site.disk.counts.syncs - syncs, a.site.statuses.length - length], [3, 3]);
  for (let n = 0; n < 3; n++) {
    await a.site.cutPower();
    await run(10 * SECOND);
    const { length: before } = a.site.statuses;
    await a.site.wake();
    await a.site.until("a status", () => a.site.statuses.length > before, MINUTE);
  }
  await a.drained();
  equal(await a.summary(), "complete");
});

test("an audit leaves the parser of a program's connection alone", async (t) => {
  const a = await Audited.start(t);
  await a.deliver(300);
  const { api } = a.site.manager;
  const { parser } = (api.nc as unknown as { protocol: { parser: object } }).protocol;
  for (const isOwned of [false, true]) {
    api.ownsConnection = isOwned;
    deepEqual([await a.summary(), Object.hasOwn(parser, "parse")], ["complete", isOwned]);
  }
});

test("a card that has sent only a status leaves its time unknown too", async (t) => {
  const a = await Audited.start(t);
  await a.cut();
  await a.publish(5);
  await a.site.stopDevice();
  a.site.swapCard();
  await a.site.startDevice();
  await a.mend();
  equal(await a.summary(), "unknown, other_disk");
});

test("a restored card says so within its first short contact", async (t) => {
  const a = await Audited.start(t);
  await a.deliver(3);
  await a.site.stopDevice();
  const image = filesOf(a.site.disk);
  await a.site.wake();
  await run(5 * SECOND);
  await a.cut();
  await a.publish(5);
  await a.site.stopDevice();
  const until = new Date(Date.now());
  await run(HOUR);
  a.site.disk = await a.diskWith(image);
  a.site.line.isHubDown = false;
  await a.site.wake();
  await run(SECOND);
  await a.site.stopDevice();
  equal(await a.summary({ until }), "unknown, other_disk");
});

test("readings that a start hides because of their age are discarded, and no repair asks for them", async (t) => {
  const a = await Audited.start(t, "max_age: 1h");
  await a.deliver(3);
  await a.cut();
  await a.publish(10);
  await a.site.stopDevice();
  await run(3 * HOUR);
  await a.site.startDevice();
  await a.publish(2);
  await a.mend();
  for (const hidden of [10, undefined]) {
    if (hidden === undefined) await run(20 * MINUTE);
    const { gaps, repair } = await a.audit({ repair: true });
    equal(a.spool.spool.queue.hidden?.count, hidden);
    deepEqual(
      [gaps.map(({ count, cause }) => [count, cause]), repair],
      [[[10, "discarded"]], undefined],
    );
  }
});

test("what the stream has evicted is expired, and only a purged stream is filled again", async (t) => {
  const a = await Audited.start(t, "", {}, { max_age: HOUR * 1e6 });
  await a.deliver(20);
  await run(2 * HOUR);
  await a.deliver(10);
  equal(await a.summary({ since: HOUR }), "complete");
  const row = await a.audit({ repair: true });
  deepEqual([row.gaps[0]?.count, row.gaps[0]?.cause, row.repair], [20, "expired", undefined]);
  await run(5 * MINUTE);
  await a.site.api("STREAM.PURGE.READINGS");
  equal(await a.summary({ since: HOUR, repair: true }), "gaps, 10 expired");
  await a.drained();
  equal(await a.summary({ since: HOUR }), "complete");
  equal((await a.stored()).length, 10);
});

test("many starts with a wrong clock leave the record complete, also while the device sleeps", async (t) => {
  const a = await Audited.start(t);
  for (let n = 0; n < 30; n++) {
    await a.site.stopDevice();
    await run(10 * MINUTE);
    a.site.clockError = n % 3 === 1 ? -3 * DAY : 0;
    await a.site.startDevice();
    await a.deliver(3);
  }
  equal(await a.summary(), "complete");
  await a.site.stopDevice();
  const until = new Date(a.readings.at(-1)?.date ?? 0);
  await run(HOUR);
  equal(await a.summary({ until }), "complete");
  equal(await a.summary(), "unknown, no_contact");
});

test("the first status with a loss goes out although a flapping link has used up the budget", async (t) => {
  const a = await Audited.start(t, "max_msgs: 3");
  for (let n = 0; n < 30; n++) {
    await a.site.stopDevice();
    await a.site.wake();
    await run(5 * SECOND);
  }
  const { length } = a.site.statuses;
  for (const total of [7, 14]) {
    for (let n = 0; n < 15; n++) await a.cut().then(() => a.mend());
    await a.cut();
    await a.publish(10);
    await a.mend();
    deepEqual(a.site.statuses.at(-1)?.status["discards"], { max_msgs: total });
  }
  ok(a.site.statuses.length - length < 15, "the other links get no status");
});

test("restarts do not renew the four daily statuses beyond the budget, and a day does", async (t) => {
  const a = await Audited.start(t, "max_msgs: 3");
  const reportsLoss = async (): Promise<boolean> => {
    const { length } = a.site.statuses;
    await a.cut();
    await a.publish(4);
    await a.mend();
    return a.site.statuses.length > length;
  };
  const useUpBudget = async (): Promise<void> => {
    for (let n = 0; await reportsLoss(); n++) ok(n < 14);
  };
  await useUpBudget();
  await a.site.stopDevice();
  await a.site.wake();
  await a.drained();
  equal(await reportsLoss(), false);
  await a.site.stopDevice();
  await run(DAY);
  await a.site.wake();
  await a.drained();
  const { length } = a.site.statuses;
  await useUpBudget();
  ok(a.site.statuses.length - length >= 10, "the budget alone has room for eight");
});

test("a device without keep_delivered says why it cannot repair", async (t) => {
  const a = await Audited.start(t, "keep_delivered: 0");
  const backup = await a.restartHub();
  await a.deliver(5);
  await a.restartHub(backup);
  await a.drained();
  const { repair } = await a.audit({ repair: true });
  equal(repair?.state, "failed");
  match(repair.text, /needs keep_delivered/);
});
