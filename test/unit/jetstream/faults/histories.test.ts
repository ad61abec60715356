/** Random histories of a work queue and its consumer, with disk faults, crashes and wrong dates. */
import { deepEqual, ok } from "node:assert/strict";
import { test } from "node:test";
import { messageOf } from "../../../../src/core/index.ts";
import { Random } from "../../storage/virtual-host.ts";
import { SECOND, START } from "../harness.ts";
import { addConsumer, fetch, filled } from "./steps.ts";
import { seedsOf } from "../../../support/seeds.ts";

const DAY = 86_400_000;

class History {
  /** No history takes an hour, so only a wrong date could expire a message. */
  readonly h = filled({ retention: "workqueue", max_age: 3600 * SECOND }, 0);
  readonly random: Random;
  /** The bodies of the acknowledged messages that the consumer has not processed, with sequences. */
  readonly owed = new Map<string, number>();
  readonly lost = new Set<number>();
  published = 0;
  dateError = 0;
  hasBadSector = false;

  constructor(seed: number) {
    this.random = new Random(seed);
    addConsumer(this.h);
    this.h.advance(2000);
  }

  step(): void {
    const { h, random } = this;
    const kind = random.below(100);
    if (kind < 55) this.publish();
    else if (kind < 70) this.consume(random.between(1, 5), 0.7);
    else if (kind < 82) h.advance(random.pick([10, 3000]));
    else if (kind < 92) this.changeFault();
    else if (kind < 96) h.setClock(this.changeDate());
    else {
      this.noteLosses();
      h.restart({ kill: random.chance(0.7), downFor: this.changeDate() });
    }
  }

  publish(): void {
    const body = `${++this.published}`.padEnd(this.random.pick([10, 300, 2000]));
    const ack = this.h.requestMany("s.a", body)[0]?.json;
    if (ack !== undefined && ack.error === undefined) this.owed.set(body, ack.seq);
  }

  consume(batch: number, ackChance: number): void {
    for (const { body, reply } of fetch(this.h, batch)) {
      if (!this.random.chance(ackChance)) continue;
      this.owed.delete(body);
      this.h.send(reply);
    }
  }

  changeDate(): number {
    const before = this.dateError;
    this.dateError = this.random.pick([0, 0, before, before === 0 ? -DAY : 0, -START]);
    return this.dateError - before;
  }

  changeFault(kind = this.random.below(10)): void {
    const { disk } = this.h;
    disk.capacity = kind === 0 ? disk.usedBytes : Infinity;
    disk.maxFiles = kind === 1 ? disk.paths().length : Infinity;
    disk.isReadOnly = kind === 2;
    disk.readDelay = kind === 3 ? 5 : 0;
    if (kind !== 4 || this.hasBadSector) return;
    const path = this.random.pick(disk.paths());
    // On a full disk, the mark may be the only file of an empty stream.
    if (path.endsWith("mark")) return;
    disk.breakSector(path, this.random.below(disk.size(path)));
    this.hasBadSector = true;
  }

  noteLosses(): void {
    const stream = this.h.js.accounts.get("A")?.streams.get("S");
    ok(stream, "the stream is online");
    if (this.hasBadSector) for (const seq of stream.store.lost?.msgs ?? []) this.lost.add(seq);
  }

  finish(): void {
    this.changeFault(-1);
    this.h.advance(15_000);
    this.consume(1000, 1);
    this.noteLosses();
    deepEqual(
      [...this.owed.values()].filter((seq) => !this.lost.has(seq)),
      [],
    );
  }
}

test("every acknowledged message is delivered or counted as lost", () => {
  for (const seed of seedsOf(15)) {
    try {
      const history = new History(seed);
      for (let i = 0; i < 200; i++) history.step();
      history.finish();
    } catch (cause) {
      throw new Error(`seed ${seed}: ${messageOf(cause)}`, { cause });
    }
  }
});
