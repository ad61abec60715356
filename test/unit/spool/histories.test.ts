/**
 * Random histories of publishes, cuts, stalls, crashes, reloads, and faults of the hub, the disk and the
 * clock. Each move of a message must be in `MESSAGE_STATES`.
 */
import { deepEqual, equal, ok } from "node:assert/strict";
import { slowTest } from "../../support/slow.ts";
import { accounted } from "../../support/spool-books.ts";
import { Harness } from "./harness.ts";
import { MoveWatcher } from "./move-watcher.ts";
import { type Arrival, FULL, idOf, SimulatedHub } from "./simulated-hub.ts";
import { seedsOf } from "../../support/seeds.ts";

const SUBJECTS = ["t.s.a", "t.s.b", "t.c"];
const STEPS = 150;
const DAY = 86_400_000;

const numberOf = (body: string): number => Number.parseInt(body, 10);

class History {
  readonly h: Harness;
  readonly hub: SimulatedHub;
  readonly moves: MoveWatcher;
  readonly isAlways: boolean;
  /** The hub wants everything all the time and has no stream, so the order holds across subjects. */
  readonly isSimple: boolean;
  /** Otherwise no message may be lost at all. */
  readonly hasBadSectors: boolean;
  /** The stream loses only messages of batches, so it must also store each subject in order. */
  readonly hasSteadyStream: boolean;
  /** Publishers omit the first token of most subjects, and the spool adds it. */
  readonly hasPrefix: boolean;
  /** The subject of each message, by number. */
  readonly subjects = [""];
  /** The messages that must arrive, and the flushes that are not answered yet. */
  readonly promised = new Set<number>();
  unflushed: { number: number; seq: number }[] = [];
  /** The promised messages that a power failure may still take. */
  unsynced: { number: number; seq: number }[] = [];
  readonly ids = new Map<number, string>();
  readonly newest = new Map<string, number>();
  counted = 0;
  /** The messages that this run of the spool has recovered or was given. */
  taken = 0;
  /** How far the date is behind. */
  lag = 0;

  constructor(seed: number, batch: boolean, moves: MoveWatcher) {
    this.moves = moves;
    this.isAlways = seed % 2 === 0;
    this.isSimple = seed % 9 === 0;
    this.hasBadSectors = seed % 11 < 3;
    const confirm = seed % 9 === 1 ? "stream" : "auto";
    const limits = {
      rate: seed % 5 === 0 ? 200 : 0,
      maxAge: DAY / 2,
      maxMsgs: seed % 13 === 0 ? 20 : 0,
    };
    this.hasSteadyStream = seed % 19 < 8;
    this.hasPrefix = seed % 4 > 1;
    const prefix = this.hasPrefix ? "t" : "";
    const latest = seed % 17 < 5 ? ["t.s.b", this.local("t.s.b")] : [];
    this.h = new Harness(
      { sync: this.isAlways ? "always" : 50, confirm, latest, prefix, batch, ...limits },
      seed,
    );
    moves.open(this.h.spool, false);
    this.h.disk.writeDelay = seed % 7 < 3 ? 3 : 0;
    this.h.disk.readDelay = seed % 7 > 4 ? 2 : 0;
    this.h.disk.syncDelay = 4;
    this.hub = new SimulatedHub(this.h);
    this.hub.streamSubject = seed % 3 === 0 ? "" : confirm === "stream" ? "t.>" : "t.s.*";
    this.hub.hasJetStream = !this.isSimple;
    this.hub.isCrowded = seed % 23 < 8;
    this.hub.drops = (message) => message.batch !== undefined && this.below(100) === 0;
    this.hub.onArrival = (message) => this.receive(message);
    if (this.isSimple) this.hub.subscribe("t.>");
  }

  below(limit: number): number {
    return Math.floor(this.h.random.next() * limit);
  }

  local(subject: string): string {
    return this.hasPrefix && subject !== "t.s.a" ? subject.slice("t.".length) : subject;
  }

  /** A device may also lose its name for a while. */
  reload(subject: string): void {
    const prefix = this.hasPrefix ? (this.below(3) === 0 ? null : "t") : "";
    this.h.reload({ urgent: this.isSimple ? [] : [this.local(subject)], prefix });
  }

  step(): void {
    const { h, hub } = this;
    const dice = this.below(100);
    const subject = SUBJECTS[this.below(3)] as string;
    if (dice < 22) this.publish();
    else if (dice < 52) hub.step(this.below(12), this.below(8), this.below(12));
    else if (dice < 58) hub.run(100);
    else if (dice < 61) hub.stall();
    else if (dice < 68) this.connect();
    else if (dice < 70) this.loseLink();
    else if (dice < 74) hub.subscribe(subject);
    else if (dice < 76 && hub.subscribed.delete(subject)) hub.announce();
    else if (dice < 84) this.hubFault();
    else if (dice < 88) this.crash(dice < 86 ? "kill" : "powerOff");
    else if (dice < 94) this.diskFault();
    else if (dice < 97) h.advance(3100);
    else if (dice < 99) this.reload(subject);
    else this.changeDate();
    h.advance(this.below(6));
    this.checkInvariants();
    const { log } = h.spool.queue;
    const durable = this.isAlways ? log.syncedSeq : log.committedSeq;
    const flushed = this.unflushed.filter(({ seq }) => seq <= durable);
    for (const { number } of flushed) this.promised.add(number);
    this.unflushed = this.unflushed.filter(({ seq }) => seq > durable);
    this.unsynced = [...this.unsynced, ...flushed].filter(({ seq }) => seq > log.syncedSeq);
  }

  checkInvariants(): void {
    this.moves.check();
    const { flying, state, queue } = this.h.spool;
    equal(new Set(flying).size, flying.length, "no message is in flight twice");
    if (this.hasBadSectors) return;
    ok(
      flying.every((seq) => queue.has(seq)),
      "the messages in flight are stored",
    );
    equal(state.inFlight, flying.length);
    // A message that a limit removes in flight is counted when its fate is known.
    const { maxMsgs, latest } = this.h.settings;
    if (this.hub.line !== null && maxMsgs + latest.length > 0) ok(accounted(state) <= this.taken);
    else
      equal(accounted(state), this.taken, `each message is counted once: ${JSON.stringify(state)}`);
  }

  publish(): void {
    const isBacklog = this.h.settings.batch && this.hub.line === null;
    for (let left = 1 + this.below(isBacklog ? 50 : 4); left > 0; left--) {
      const subject = SUBJECTS[this.below(3)] as string;
      const number = this.subjects.push(subject) - 1;
      const header = this.below(4) === 0 ? "NATS/1.0\r\nA: b\r\n\r\n" : "";
      this.taken++;
      if (!this.h.publish(this.local(subject), `${number} ${"x".repeat(this.below(60))}`, header))
        continue;
      const seq = this.h.spool.queue.log.lastSeq;
      this.unflushed.push({ number, seq });
      this.moves.add(seq, this.local(subject));
    }
  }

  receive(message: Arrival): void {
    const [number, id] = [numberOf(message.body), idOf(message)];
    equal(message.subject, this.subjects[number]);
    // A Frond stream stores an unmarked repeat twice.
    if (this.hub.stream.has(id)) ok(message.isMarked, `repeat ${number} has a mark`);
    if (this.ids.has(number)) return equal(id, this.ids.get(number), "a resent message's ID");
    ok(id !== "" && ![...this.ids.values()].includes(id), `message ${number} has a new ID`);
    this.ids.set(number, id);
    // A crash can bring back a message that was evicted or replaced.
    const { maxMsgs, latest } = this.h.settings;
    if (maxMsgs > 0 || latest.includes(message.subject)) return;
    const order = this.isSimple ? "all" : message.subject;
    ok(number > (this.newest.get(order) ?? 0), `message ${number} arrives in order`);
    this.newest.set(order, number);
  }

  connect(): void {
    if (this.hub.line === null) this.hub.connect(1 + this.below(20));
  }

  loseLink(): void {
    this.hub.cut();
  }

  hubFault(): void {
    const { hub } = this;
    if (this.hasSteadyStream) return hub.run(200);
    const dice = this.below(8);
    hub.refuse = () => (dice === 0 ? FULL : null);
    if (dice === 1)
      hub.refuse = ({ body }) => (numberOf(body) % 5 === 0 ? { ...FULL, code: 400 } : null);
    hub.setLeader(dice < 5);
    if (dice !== 7) return;
    // An orderly restart: the hub answers PINGs after its stream has stopped.
    hub.step();
    hub.cut();
    hub.setLeader(true);
  }

  diskFault(): void {
    const { disk } = this.h;
    const dice = this.below(9);
    this.repairDisk();
    if (dice === 0) disk.capacity = disk.usedBytes + this.below(300);
    else if (dice === 1) disk.isReadOnly = true;
    else if (dice === 2) disk.maxFiles = disk.paths().length;
    else if (dice === 3) disk.failsSyncs = true;
    else if (dice === 4 && this.hasBadSectors) {
      // If the mark failed too, the log would take it for a failure of the whole device.
      const paths = disk.paths().filter((one) => !one.endsWith("/mark"));
      const path = paths[this.below(paths.length)];
      if (path !== undefined) disk.breakSector(path, 0);
    }
  }

  repairDisk(): void {
    Object.assign(this.h.disk, {
      capacity: Infinity,
      maxFiles: Infinity,
      isReadOnly: false,
      failsSyncs: false,
    });
  }

  count(): void {
    const { damaged, discarded } = this.h.spool.state;
    equal(discarded.maxAge, 0, "no fresh message expires");
    this.counted += discarded.maxMsgs + (this.hasBadSectors ? damaged : 0);
  }

  crash(how: "stop" | "kill" | "powerOff", downFor = this.below(5000)): void {
    this.hub.cut();
    this.count();
    this.unflushed = [];
    if (how === "powerOff") for (const { number } of this.unsynced) this.promised.delete(number);
    this.h.restart(how, downFor);
    this.moves.open(this.h.spool, true);
    this.taken = accounted(this.h.spool.state);
  }

  /** Boots in 1970 and later with the right date again, or sets the date while running. */
  changeDate(): void {
    const { h } = this;
    // The record of a jump must reach the disk, or the jump looks like downtime.
    if (this.hasBadSectors) return;
    this.repairDisk();
    h.advance(3000);
    const jump = this.lag === 0 ? -h.epoch : this.lag;
    this.lag -= jump;
    if (this.below(2) === 0) this.crash("stop", jump);
    else h.epoch += jump;
    h.spool.queue.checkClock();
    h.host.wait((done) => h.spool.queue.log.sync(done));
  }

  checkStoredOrder(): void {
    const { maxMsgs, latest } = this.h.settings;
    if (!this.hasSteadyStream || maxMsgs > 0) return;
    for (const subject of SUBJECTS.filter((one) => !latest.includes(one))) {
      const stored = this.hub.stored.map(numberOf).filter((one) => this.subjects[one] === subject);
      deepEqual(
        stored,
        stored.toSorted((a, b) => a - b),
        `${subject} is stored in order`,
      );
    }
  }

  finish(): void {
    const { h, hub } = this;
    this.repairDisk();
    if (h.settings.prefix === null) h.reload({ prefix: "t" });
    hub.refuse = () => null;
    hub.setLeader(true);
    this.connect();
    for (const subject of SUBJECTS) hub.subscribe(subject);
    for (let round = 0; round < 600 && h.spool.queue.count > 0; round++) hub.run(100);
    hub.run(100);
    const { msgs, bytes, inFlight } = h.spool.state;
    equal(msgs + bytes + inFlight, 0, "the spool is empty");
    hub.cut();
    this.count();
    const stored = new Set(hub.stored.map(numberOf));
    const hasArrived = (number: number): boolean =>
      (hub.isStored(this.subjects[number] ?? "") ? stored : this.ids).has(number);
    const isReplaced = (number: number): boolean =>
      h.settings.latest.includes(this.subjects[number] ?? "") &&
      this.subjects.some(
        (one, later) =>
          later > number &&
          one === this.subjects[number] &&
          (hasArrived(later) || this.counted > 0),
      );
    const expected = [...this.promised, ...this.unflushed.map(({ number }) => number)];
    const missing = expected.filter((number) => !hasArrived(number) && !isReplaced(number));
    ok(
      missing.length <= this.counted,
      `messages ${missing.join()} are lost, and ${this.counted} counted`,
    );
  }
}

for (const batch of [false, true])
  slowTest(
    `every flushed message arrives in order and under one ID, or is counted as lost (batch: ${batch})`,
    (t) => {
      let batched = 0;
      let delivered = 0;
      const seeds = seedsOf(100);
      const moves = new MoveWatcher();
      for (const seed of seeds) {
        const history = new History(seed, batch, moves);
        try {
          moves.during(() => {
            for (let step = 0; step < STEPS; step++) history.step();
            history.finish();
          });
          history.checkStoredOrder();
        } catch (cause) {
          throw new Error(`seed ${seed}: ${String(cause)}`, { cause });
        }
        batched += history.hub.arrived.filter((one) => one.batch).length;
        delivered += history.ids.size;
      }
      ok(delivered > seeds.length);
      if (seeds.length >= 100) equal(batched > seeds.length, batch);
      t.diagnostic(
        `${seeds.length} histories delivered ${delivered} messages, ${batched} in batches, with ${moves.seen.size} kinds of moves`,
      );
    },
  );
