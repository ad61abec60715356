/** A disk fault at the start ends by itself, and the office learns of one that does not. */
import { deepEqual, equal, match } from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { setImmediate as realTurn } from "node:timers/promises";
import { finished, FleetSite } from "./fleet-site.ts";
import { MINUTE, SECOND, Site } from "./site.ts";
import { run } from "./virtual-time.ts";

const { MemoryDisk, StorageError } = await import("../../../src/storage/index.ts");
const { FolderRetries } = await import("../../../src/server/spool/folder-retries.ts");
const { ProgramClients } = await import("../../../src/runtime/program/clients.ts");
const { LogMessageStore } = await import("../../../src/jetstream/store/log-message-store.ts");

/** A disk whose next `failures` listings fail. */
class Card extends MemoryDisk {
  override readonly isVolatile = false;
  failures = 0;

  override list(folder: string): string[] {
    if (this.failures-- > 0) throw new StorageError("io", "input/output error");
    return super.list(folder);
  }

  close(): void {}
}

/** A leaf node that starts with a backlog of three messages and a fault. Its line is off. */
async function restarted(t: TestContext, failures: number, spool = "", remote = "", up = 1000) {
  const card = new Card();
  const site = await Site.start(t, {
    up,
    roundTrip: 100,
    remote,
    stream: { allow_batched: true },
    spool: `store: file, dir: spool\n${spool}`,
    openDisk: () => Promise.resolve(card),
  });
  site.line.isOn = false;
  site.publish(3);
  await run(SECOND);
  await finished(site.leaf.stop());
  card.failures = failures;
  await finished(site.startLeaf());
  return { site, card };
}

const skipWait = (t: TestContext): void =>
  void t.mock.method(FolderRetries.prototype, "atStart", () => Promise.resolve());

for (const failures of [1, 3])
  test(`a spool has its backlog when the server is ready, after ${failures} I/O errors`, async (t) => {
    const { site } = await restarted(t, failures);
    deepEqual([site.spool.msgs, site.spool.error], [3, ""]);
  });

/** An owner whose folder opens at a certain attempt. */
function ownerOpeningAt(last: number) {
  const owner = {
    attempts: 0,
    get hasFailedFolders(): boolean {
      return owner.attempts < last;
    },
    reopen: () => Promise.resolve(void owner.attempts++),
  };
  return owner;
}

function retriesWith(now: () => number) {
  const timers: unknown[] = [];
  const at = (deadline: number) => (timers.push(deadline), () => {});
  const platform = { clock: { now, at, soon: () => () => {} } };
  return { timers, retries: new FolderRetries({ platform, isStopping: false, log() {} }) };
}

test("all folders share one wait at the start, which a lasting fault does not prolong", async () => {
  const owners = [ownerOpeningAt(Infinity), ownerOpeningAt(2), ownerOpeningAt(Infinity)];
  // Each round takes a second.
  const { retries } = retriesWith(() => SECOND * (owners[0]?.attempts ?? 0));
  for (const owner of owners) retries.watch(owner);
  await finished(retries.atStart());
  deepEqual(
    owners.map(({ attempts }) => attempts),
    [3, 2, 3],
  );
});

test("a healthy start waits for no timer, and sets none", async () => {
  const { retries, timers } = retriesWith(() => 0);
  const turn = realTurn("waited");
  deepEqual([await Promise.race([retries.atStart(), turn]), timers], [undefined, []]);
});

test("a spool returns to its folder once its stand-in can send, and uses no ID twice", async (t) => {
  skipWait(t);
  const { site, card } = await restarted(t, Infinity, "confirm: stream");
  site.publish(2);
  card.failures = 0;
  await run(MINUTE);
  deepEqual([site.spool.msgs, site.spool.error === ""], [2, false]);
  site.line.isOn = true;
  await site.timeUntil("the backlog", () => site.seen.count === 5, 5 * MINUTE);
  site.publish(3);
  await site.drain(MINUTE);
  // The stream would drop a message with a repeated ID.
  deepEqual([await site.stored(), site.seen.count, site.spool.error], [8, 8, ""]);
});

for (const spool of ["", "confirm: stream, batch: true, timestamp: json"])
  test(`a spool with "${spool}" returns to its folder while a sensor keeps its stand-in busy`, async (t) => {
    skipWait(t);
    const { site, card } = await restarted(t, Infinity, spool);
    site.line.isOn = true;
    await site.connect();
    for (let n = 0; n < 400; n++) {
      if (n === 100) card.failures = 0;
      site.publish();
      await run(50);
    }
    equal(site.spool.error, "");
    await site.drain(MINUTE);
    deepEqual([await site.stored(), site.seen.count], [site.published, site.published]);
  });

test("a stand-in whose confirmations do not come keeps its messages, and goes on", async (t) => {
  skipWait(t);
  const { site, card } = await restarted(t, Infinity);
  site.line.isOn = true;
  await site.connect();
  await site.warmUp();
  site.line.isOn = false;
  site.publish(2);
  card.failures = 0;
  await run(25 * SECOND);
  deepEqual([site.spool.msgs, site.spool.error === ""], [2, false]);
  site.line.isOn = true;
  site.publish();
  await site.timeUntil("the new messages", () => site.seen.count >= 4, MINUTE);
  await site.timeUntil("the backlog", () => site.seen.count === 7, 5 * MINUTE);
});

test("a spool keeps the counts of what its stand-in has discarded", async (t) => {
  skipWait(t);
  const { site, card } = await restarted(t, Infinity, "max_msgs: 3");
  site.publish(5);
  card.failures = 0;
  site.line.isOn = true;
  await site.timeUntil("the backlog", () => site.seen.count === 6, 5 * MINUTE);
  deepEqual([site.spool.discarded.maxMsgs, site.spool.error], [2, ""]);
  deepEqual(
    site.leaf.spools.service?.discards().map(({ count }) => count),
    [2],
  );
});

for (const limit of ["max_msgs: 200", "max_bytes: 20000"])
  test(`a stand-in sends its messages before it returns to a folder that has reached ${limit}`, async (t) => {
    skipWait(t);
    const { site, card } = await restarted(t, 0, limit, "", 20);
    site.publish(200);
    await run(SECOND);
    const inFolder = site.spool.msgs;
    await finished(site.leaf.stop());
    card.failures = Infinity;
    await finished(site.startLeaf());
    site.publish(inFolder - 10);
    card.failures = 0;
    site.line.isOn = true;
    await site.timeUntil("the folder", () => site.spool.error === "", 5 * MINUTE);
    await site.drain(5 * MINUTE);
    equal(site.seen.count, 2 * inFolder - 10);
  });

test("a spool returns to its full folder while a sensor keeps its stand-in busy", async (t) => {
  skipWait(t);
  const { site, card } = await restarted(t, 0, "max_msgs: 50");
  site.publish(50);
  await finished(site.leaf.stop());
  card.failures = Infinity;
  await finished(site.startLeaf());
  site.line.isOn = true;
  await site.connect();
  for (let n = 0; n < 400; n++) {
    if (n === 100) card.failures = 0;
    site.publish();
    await run(50);
  }
  equal(site.spool.error, "");
});

test("with sync: always, a flush that waits for a stand-in ends with it", async (t) => {
  skipWait(t);
  const { site, card } = await restarted(t, Infinity, "sync: always");
  const program = new ProgramClients(site.leaf, () => true).of();
  site.line.isOn = true;
  program.publish("t.a", site.body(++site.published));
  const flush = { hasEnded: false };
  void program.flush().then(() => (flush.hasEnded = true));
  await site.timeUntil("the new message", () => site.seen.count === 1, 5 * MINUTE);
  equal(flush.hasEnded, false);
  card.failures = 0;
  await site.timeUntil("the flush", () => flush.hasEnded, 5 * MINUTE);
});

for (const when of ["before", "after"])
  test(`with sync: always, a flush ${when} the end of a stand-in waits until the folder has its messages`, async (t) => {
    skipWait(t);
    const { site, card } = await restarted(t, Infinity, "sync: always", "linger: 30s");
    const program = new ProgramClients(site.leaf, () => true).of();
    const syncs: (() => void)[] = [];
    const { mock } = t.mock.method(card, "sync", (_: string, done: (error: null) => void) => {
      syncs.push(() => done(null));
    });
    site.line.isOn = true;
    await site.connect();
    program.publish("t.a", site.body(++site.published));
    const flush = { hasEnded: false };
    const startFlush = (): void => void program.flush().then(() => (flush.hasEnded = true));
    if (when === "before") startFlush();
    card.failures = 0;
    await site.timeUntil("the folder", () => site.spool.error === "", MINUTE);
    if (when === "after") startFlush();
    await run(SECOND);
    equal(flush.hasEnded, false);
    mock.restore();
    for (const sync of syncs) sync();
    await site.timeUntil("the flush", () => flush.hasEnded, MINUTE);
  });

test("with sync: always, a flush ends if its stand-in and the folder are both empty", async (t) => {
  skipWait(t);
  const { site, card } = await restarted(t, 0, "sync: always");
  site.line.isOn = true;
  await site.drain(5 * MINUTE);
  await finished(site.leaf.stop());
  card.failures = Infinity;
  await site.startLeaf();
  const program = new ProgramClients(site.leaf, () => true).of();
  program.publish("t.a", site.body(++site.published));
  const flush = { hasEnded: false };
  void program.flush().then(() => (flush.hasEnded = true));
  await site.drain(5 * MINUTE);
  deepEqual([site.seen.count, flush.hasEnded], [4, false]);
  card.failures = 0;
  await site.timeUntil("the flush", () => flush.hasEnded, 5 * MINUTE);
});

test("the office lists a device whose own stream refuses writes, until that ends", async (t) => {
  const site = await FleetSite.online(t, { device: "jetstream {}" });
  const problems = async () => (await finished(site.manager.list())).devices[0]?.problems ?? [];
  site.program.publish("$JS.API.STREAM.CREATE.LOCAL", '{"name":"LOCAL"}', { reply: "created" });
  const { length } = site.statuses;
  await run(10 * MINUTE);
  deepEqual([site.statuses.length, await problems()], [length, []]);
  const { mock } = t.mock.getter(
    LogMessageStore.prototype,
    "failure",
    function (this: { name: string }) {
      return this.name === "LOCAL" ? new StorageError("io", "input/output error") : null;
    },
  );
  await run(10 * MINUTE);
  const [problem] = await problems();
  deepEqual([problem?.code, site.statuses.length], ["stream_failed", length + 1]);
  match(problem?.text ?? "", /LOCAL.*input\/output error/);
  mock.restore();
  await run(MINUTE);
  deepEqual(await problems(), []);
});
