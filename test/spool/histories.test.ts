/**
 * Random histories of publishes, cuts, late subscribers, crashes, power failures, full disks and
 * clock jumps. FROND_SPOOL_HISTORIES sets their number, and FROND_STORAGE_SEED the first seed.
 */
import { equal, ok } from "node:assert/strict";
import { seedsOf } from "../storage/virtual-host.ts";
import { Harness, type Sent } from "./harness.ts";
import { slowTest } from "../support/slow.ts";

const SUBJECTS = ["t.a", "t.b", "t.c"];
const STEPS = 80;

class History {
  readonly h: Harness;
  readonly isAlways: boolean;
  /** Otherwise the hub wants everything all the time, and the order holds across subjects. */
  readonly hasLateInterest: boolean;
  /** The messages that must arrive, and the flushes that are not answered yet. */
  readonly promised = new Set<number>();
  unflushed: { number: number; seq: number }[] = [];
  readonly ids = new Map<number, string>();
  readonly newest = new Map<string, number>();
  published = 0;
  processed = 0;
  isUp = false;

  constructor(seed: number) {
    this.isAlways = seed % 2 === 0;
    this.hasLateInterest = seed % 3 > 0;
    const rate = seed % 5 === 0 ? 200 : 0;
    this.h = new Harness({ sync: this.isAlways ? "always" : 50, rate, maxAge: 3_600_000 }, seed);
    this.h.disk.writeDelay = seed % 7 < 3 ? 3 : 0;
    this.h.disk.syncDelay = 4;
  }

  below(limit: number): number {
    return Math.floor(this.h.random.next() * limit);
  }

  step(): void {
    const { h } = this;
    const dice = this.below(100);
    const subject = SUBJECTS[this.below(3)] as string;
    if (dice < 35) this.publish();
    else if (dice < 50) this.process(this.below(8));
    else if (dice < 68) h.confirm(this.processed);
    else if (dice < 76) this.connect();
    else if (dice < 80) this.cut();
    else if (dice < 86) h.subscribe(subject);
    else if (dice < 89 && this.hasLateInterest) h.peer.wanted.delete(subject);
    else if (dice < 92) this.crash("kill");
    else if (dice < 95) this.crash("powerOff");
    else if (dice < 96) h.disk.capacity = h.disk.usedBytes + this.below(300);
    else if (dice < 98) h.disk.capacity = Infinity;
    else if (dice < 99) h.advance(1500);
    else this.jumpClock();
    h.advance(this.below(6));
    const { log } = h.spool.queue;
    const durable = this.isAlways ? log.syncedSeq : log.committedSeq;
    for (const { number, seq } of this.unflushed) if (seq <= durable) this.promised.add(number);
    this.unflushed = this.unflushed.filter(({ seq }) => seq > durable);
  }

  publish(): void {
    for (let left = 1 + this.below(4); left > 0; left--) {
      const number = ++this.published;
      const body = `${number} ${"x".repeat(this.below(60))}`;
      const header = this.below(4) === 0 ? "NATS/1.0\r\nA: b\r\n\r\n" : "";
      ok(this.h.publish(SUBJECTS[this.below(3)] as string, body, header));
      this.unflushed.push({ number, seq: this.h.spool.queue.log.lastSeq });
    }
  }

  /** The hub takes messages from the line, and drops those whose ID it knows. */
  process(count: number): void {
    if (!this.isUp) return;
    for (const sent of this.h.peer.sent.slice(this.processed, this.processed + count)) {
      this.processed++;
      this.receive(sent);
    }
  }

  receive({ subject, header, body }: Sent): void {
    const number = Number.parseInt(body, 10);
    const id = /Nats-Msg-Id: (\w+)\r\n\r\n$/.exec(header)?.[1] ?? "";
    if (this.ids.has(number)) return equal(id, this.ids.get(number), "a resent message's ID");
    ok(id !== "" && ![...this.ids.values()].includes(id), `message ${number} has a new ID`);
    this.ids.set(number, id);
    const order = this.hasLateInterest ? subject : "all";
    ok(number > (this.newest.get(order) ?? 0), `message ${number} arrives in order`);
    this.newest.set(order, number);
  }

  connect(): void {
    if (this.isUp) return;
    const wanted = SUBJECTS.filter(() => !this.hasLateInterest || this.below(2) === 0);
    this.h.connect(...wanted).window = 1 + this.below(20);
    this.processed = 0;
    this.isUp = true;
  }

  cut(): void {
    this.process(this.below(8));
    this.h.spool.disconnect();
    this.isUp = false;
  }

  crash(how: "kill" | "powerOff"): void {
    this.process(this.below(8));
    this.isUp = false;
    this.unflushed = [];
    if (how === "powerOff" && !this.isAlways) {
      // Only what was synced is promised.
      const { queue } = this.h.spool;
      for (const { seq, payload } of queue.peek(Infinity)) {
        const number = Number.parseInt(String.fromCharCode(...payload), 10);
        if (seq > queue.log.syncedSeq) this.promised.delete(number);
      }
    }
    this.h.restart(how, this.below(5000));
  }

  /** The jump is recorded before the next fault: between two runs, it would look like downtime. */
  jumpClock(): void {
    const { h } = this;
    h.disk.capacity = Infinity;
    h.advance(600);
    h.epoch += (this.below(2) === 0 ? -1 : 1) * 86_400_000;
    h.spool.queue.checkClock();
    h.host.wait((done) => h.spool.queue.log.sync(done));
  }

  finish(): void {
    const { h } = this;
    h.disk.capacity = Infinity;
    this.connect();
    for (const subject of SUBJECTS) h.subscribe(subject);
    for (let round = 0; round < 2000 && h.spool.queue.count > 0; round++) {
      this.process(Infinity);
      h.confirm(this.processed);
      h.advance(10);
    }
    const { msgs, bytes, inFlight, discarded } = h.spool.state;
    equal(msgs + bytes + inFlight + discarded.maxAge, 0, "the spool is empty, without discards");
    for (const { number } of this.unflushed) this.promised.add(number);
    for (const number of this.promised) ok(this.ids.has(number), `message ${number} arrives`);
  }
}

slowTest("every flushed message arrives, in order and under one ID", (t) => {
  let delivered = 0;
  const seeds = seedsOf("FROND_SPOOL_HISTORIES", 40);
  for (const seed of seeds) {
    const history = new History(seed);
    try {
      for (let step = 0; step < STEPS; step++) history.step();
      history.finish();
    } catch (cause) {
      throw new Error(`seed ${seed}: ${String(cause)}`, { cause });
    }
    delivered += history.ids.size;
  }
  ok(delivered > seeds.length);
  t.diagnostic(`${seeds.length} histories delivered ${delivered} messages`);
});
