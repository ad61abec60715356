/**
 * Random histories of a stream on a disk that is slow, runs out of space or inodes, turns read-only,
 * gets unreadable sectors and loses power.
 */
import { deepEqual, equal, ok } from "node:assert/strict";
import { finish, messageOf, type Latin1 } from "../../../../src/core/index.ts";
import { StreamCatalog } from "../../../../src/jetstream/store/index.ts";
import type { ConsumerStore, MessageStore } from "../../../../src/jetstream/store/index.ts";
import { SimulatedDisk, TableCache, type Cipher } from "../../../../src/storage/index.ts";
import { nodeEncryption } from "../../../../src/storage/node/index.ts";
import { Random, VirtualHost } from "../../storage/virtual-host.ts";
import { checkIndex, contents, put, type Plain } from "./messages.ts";
import { slowTest } from "../../../support/slow.ts";
import { seedsOf } from "../../../support/seeds.ts";

const encryption = nodeEncryption({ key: "secret" });
const CIPHER = encryption.openKey(encryption.createKey())?.cipher ?? null;

/** About four small pages. */
const TWO_TABLES = 2000;

/** `stored` and `removed` are the numbers of the operations that did so. */
interface Entry {
  readonly message: Plain;
  readonly stored: number;
  removed: number;
  readonly group: number;
}

class History {
  readonly random: Random;
  readonly disk: SimulatedDisk;
  readonly always: boolean;
  readonly compress: boolean;
  readonly cipher: Cipher | null;
  readonly entries = new Map<number, Entry>();
  host: VirtualHost;
  catalog: StreamCatalog;
  store: MessageStore;
  consumer: ConsumerStore;
  operations = 0;
  /** Operations up to these numbers were acknowledged. */
  committed = 0;
  synced = 0;
  /** The consumer's journal counts up. These are the last values appended and acknowledged. */
  journal = { appended: 0, committed: 0, synced: 0 };
  hasErased = false;
  /** The last operation that purged all subjects. */
  lastPurge = 0;
  readonly mayBreakSectors: boolean;
  hasBadSector = false;
  isOffline = false;
  /** The sequences that the store has reported as lost, in any run. */
  readonly reported = new Set<number>();

  /** The stream keeps enough messages for table files and checkpoints, and those get damaged too. */
  readonly isLarge: boolean;
  checkpointsFound = 0;

  constructor(seed: number, isLarge: boolean) {
    this.isLarge = isLarge;
    const random = (this.random = new Random(seed));
    this.host = new VirtualHost(random);
    this.disk = new SimulatedDisk(this.host);
    this.always = random.chance(0.5);
    this.compress = random.chance(0.25);
    this.cipher = random.chance(0.1) ? CIPHER : null;
    this.mayBreakSectors = random.chance(0.3);
    this.catalog = this.openCatalog();
    this.store = this.catalog.create("A", "S", "file", "meta");
    this.store.configure({ compress: this.compress, isAsync: false });
    this.consumer = this.store.createConsumer("C", "config", false);
    equal(
      this.host.wait((done) => this.store.whenCommitted(done)),
      null,
    );
    this.host.run(10_000);
  }

  openCatalog(): StreamCatalog {
    const { host, disk, cipher } = this;
    const syncInterval = this.always ? "always" : 3000;
    const segmentBytes = this.isLarge ? 1000 : 3000;
    const tables = new TableCache(TWO_TABLES);
    return new StreamCatalog({ host, disk, cipher, syncInterval, segmentBytes, tables });
  }

  step(): void {
    const { random, store, disk } = this;
    const kind = random.below(100);
    this.operations++;
    if (this.isLarge && random.chance(0.4)) this.publish(`kept.${random.below(9)}`, 0);
    else if (this.isLarge && kind < 8) this.publish(`once.${this.operations}`, 0);
    else if (this.isLarge && kind < 12) this.remove(["once.*"], 1);
    else if (kind < 30) this.publish(`log.${random.below(4)}`, 0);
    else if (kind < 45) this.replace(`kv.${random.below(5)}`);
    else if (kind < 49)
      store.atomically(() => [1, 2, 3].map(() => this.publish("batch", this.operations)));
    else if (kind < 62) this.remove();
    else if (kind < 64) this.purge();
    else if (kind < 65) store.skipTo(store.lastSeq + random.between(1, 5));
    else if (kind < 70) this.appendToJournal();
    else if (kind < 82) this.acknowledge();
    else if (kind < 93) this.host.run(random.pick([0, 1, 5, 1500]), random.between(1, 40));
    else if (kind < 95) disk.writeDelay = random.pick([0, 0, 3]);
    else if (kind < 98) this.changeFault();
    else this.restart(random.pick(["kill", "power", "power", "close"]));
  }

  changeFault(): void {
    const { random, disk } = this;
    const kind = random.below(10);
    this.repair();
    if (kind < 3) disk.capacity = disk.usedBytes + random.below(500);
    else if (kind < 4) disk.maxFiles = disk.paths().length;
    else if (kind < 5) disk.isReadOnly = true;
    else if (kind < 7 && this.mayBreakSectors && !this.hasBadSector) {
      const paths = disk.paths().filter((one) => !one.includes("consumers"));
      if (paths.length === 0) return;
      const path = random.pick(paths);
      disk.breakSector(path, random.below(disk.size(path)));
      this.hasBadSector = true;
    } else if (kind > 7 && this.isLarge) this.damageIndex();
  }

  damageIndex(): void {
    const { random, disk } = this;
    const paths = disk.paths().filter((one) => /(\.idx|\/index)$/.test(one) && disk.size(one) > 0);
    if (paths.length === 0) return;
    const path = random.pick(paths);
    if (random.chance(0.2)) disk.remove(path, () => {});
    else disk.flipBit(path, random.below(disk.size(path)));
  }

  repair(): void {
    this.disk.capacity = this.disk.maxFiles = Infinity;
    this.disk.isReadOnly = false;
  }

  noteLosses(): void {
    for (const seq of this.store.lost?.msgs ?? []) this.reported.add(seq);
  }

  publish(subject: string, group: number): number {
    const size = this.random.pick([0, 10, 100, 100, 700]);
    const payload = `${this.operations} `.repeat(size).slice(0, size);
    const header = this.random.chance(0.2) ? "NATS/1.0\r\nA: b\r\n\r\n" : "";
    const message = { subject, header, payload, time: this.operations, nanos: 7 };
    const seq = put(this.store, subject, payload, message);
    if (seq !== 0)
      this.entries.set(seq, { message, stored: this.operations, removed: Infinity, group });
    return seq;
  }

  replace(subject: string): void {
    const old = this.store.previousSeq(this.store.filter([subject as Latin1]), this.store.lastSeq);
    if (this.publish(subject, 0) !== 0 && this.store.remove(old)) this.noteRemoved(old);
  }

  remove(patterns = ["log.*", "batch", "kept.*"], erasedShare = 0.05): void {
    const from = this.random.chance(0.6) ? 0 : this.random.below(this.store.lastSeq);
    const seq = this.store.nextSeq(this.store.filter(patterns as Latin1[]), from);
    const erase = this.random.chance(erasedShare);
    this.hasErased ||= erase;
    if (this.store.remove(seq, erase)) this.noteRemoved(seq);
  }

  purge(): void {
    const widest = this.isLarge && this.random.chance(0.8) ? "kept.1" : ">";
    const filter = this.store.filter([this.random.pick(["log.1", "log.*", widest]) as Latin1]);
    const before = [...this.entries.keys()].filter((seq) => this.store.has(seq));
    finish(this.store.purge({ filter, keep: this.random.below(3) }));
    for (const seq of before) if (!this.store.has(seq)) this.noteRemoved(seq);
    if (filter === null) this.lastPurge = this.operations;
  }

  noteRemoved(seq: number): void {
    (this.entries.get(seq) as Entry).removed = this.operations;
  }

  appendToJournal(): void {
    const value = ++this.journal.appended;
    const bytes = new TextEncoder().encode(String(value));
    if (this.random.chance(0.3)) this.consumer.replace(bytes);
    else this.consumer.append(bytes, 0, bytes.length);
    this.consumer.whenCommitted((error) => {
      if (error !== null) return;
      this.journal.committed = value;
      if (this.always) this.journal.synced = value;
    });
  }

  acknowledge(): void {
    const upTo = this.operations;
    const isSync = this.random.chance(0.2);
    const done = (error: Error | null): void => {
      if (error !== null) return;
      this.committed = Math.max(this.committed, upTo);
      if (isSync || this.always) this.synced = Math.max(this.synced, upTo);
    };
    if (isSync) this.store.sync(done);
    else this.store.whenCommitted(done);
    this.store.flush();
  }

  restart(how: string): void {
    const { disk, journal } = this;
    const promisedSeq = how === "power" ? this.store.syncedSeq : this.store.committedSeq;
    if (how === "close") {
      this.repair();
      this.host.run(1000);
      this.host.wait((done) => this.catalog.close(done));
      this.committed = this.synced = this.operations;
      journal.committed = journal.synced = journal.appended;
    }
    this.noteLosses();
    this.host = new VirtualHost(this.random);
    if (how === "kill") disk.kill(this.host);
    else disk.powerOff(this.host);
    if (disk.paths().some((path) => path.endsWith("/index"))) this.checkpointsFound++;
    this.catalog = this.openCatalog();
    const [found] = this.catalog.recover("A");
    // On a full disk, the mark may hold the only copy of an emptied stream's metadata.
    this.isOffline = found?.store === null && found.reason.endsWith("mark is unreadable");
    if (this.isOffline) {
      const acknowledged = how === "kill" ? this.committed : this.synced;
      for (const [seq, { stored, removed }] of this.entries)
        ok(stored > acknowledged || removed < Infinity, `${seq} is lost`);
      return;
    }
    ok(found?.store, "the stream is online");
    this.store = found.store;
    this.store.configure({ compress: this.compress, isAsync: false });
    equal(this.store.meta, "meta");
    ok(this.store.lastSeq >= promisedSeq, "no sequence is assigned twice");
    this.checkMessages(how === "kill" ? this.committed : this.synced);
    this.checkJournal(how === "kill" ? journal.committed : journal.synced);
    this.committed = this.operations;
    if (how !== "kill") this.synced = this.operations;
    journal.synced = Math.min(journal.synced, journal.appended);
  }

  checkMessages(acknowledged: number): void {
    const found = contents(this.store);
    this.noteLosses();
    // A message that was lost together with its row leaves its subject's figures in a deferred task.
    if (this.isLarge) this.host.run(0, 1);
    checkIndex(this.store, found);
    for (const [seq, message] of found)
      deepEqual(message, this.entries.get(seq)?.message, `${seq}`);
    const groups = new Map<number, boolean>();
    for (const [seq, entry] of this.entries) {
      const { stored, removed, group, message } = entry;
      const exists = found.has(seq);
      const isCounted = this.hasBadSector && this.reported.has(seq);
      if (stored <= acknowledged && removed === Infinity) ok(exists || isCounted, `${seq} is lost`);
      // A torn erasure looks like damage, which cancels the removals of that record's batch.
      if (removed <= acknowledged && !this.hasErased && !this.hasBadSector)
        ok(!exists, `${seq} is back`);
      if (
        stored <= acknowledged &&
        message.subject.startsWith("kv.") &&
        stored > this.lastPurge &&
        !this.hasBadSector
      ) {
        const isCurrent = [...found].some(([at, m]) => at >= seq && m.subject === message.subject);
        ok(isCurrent, `${message.subject} has lost both ${seq} and its replacement`);
      }
      if (group > 0 && !isCounted && removed === Infinity) {
        equal(exists, groups.get(group) ?? exists, `the batch with ${seq} is incomplete`);
        groups.set(group, exists);
      }
      if (exists) entry.removed = Infinity;
      else if (removed === Infinity || seq > this.store.lastSeq) this.entries.delete(seq);
      else if (stored > acknowledged) this.entries.set(seq, { ...entry, stored: Infinity });
    }
  }

  checkJournal(acknowledged: number): void {
    const [found] = this.store.recoverConsumers();
    ok(found?.store, "the consumer is online");
    this.consumer = found.store;
    const last = Number(new TextDecoder().decode(this.consumer.read().at(-1)));
    ok(last >= acknowledged, `the journal is at ${last}, not ${acknowledged}`);
    this.journal.committed = this.journal.appended = last;
  }
}

function run(seed: number, isLarge: boolean, steps: number): History {
  try {
    const history = new History(seed, isLarge);
    for (let i = 0; i < steps && !history.isOffline; i++) history.step();
    if (!history.isOffline) history.restart("power");
    return history;
  } catch (cause) {
    throw new Error(`seed ${seed}: ${messageOf(cause)}`, { cause });
  }
}

slowTest("an acknowledged message survives crashes and disk faults, or is counted as lost", () => {
  for (const seed of seedsOf(12)) run(seed, false, 400);
});

slowTest("the same holds with table files, checkpoints and a cache of two tables", () => {
  const seeds = [...seedsOf(12)];
  ok(seeds.map((seed) => run(seed, true, 900).checkpointsFound).some((count) => count > 0));
});
