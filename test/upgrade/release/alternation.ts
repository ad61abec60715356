/**
 * Rollbacks and upgrades of a large stream. An earlier release and this one take turns on one simulated
 * disk, so this one finds index files that the other has left outdated. `scripts/checks/rollback.mjs` runs it.
 */
import { deepEqual, ok } from "node:assert/strict";
import { finish, type Latin1 } from "../../../src/core/index.ts";
import { type MessageStore, StreamCatalog } from "../../../src/jetstream/store/index.ts";
import { SimulatedDisk, TableCache } from "../../../src/storage/index.ts";
import { checkIndex, contents, type Plain, put } from "../../unit/jetstream/store/messages.ts";
import { Random, VirtualHost } from "../../unit/storage/virtual-host.ts";
import { seedsOf } from "../../support/seeds.ts";

const RUNS = 14;

/** Leaves unused space at the end of the last segment. */
function syncOften(store: MessageStore, host: VirtualHost): void {
  for (let n = 0; n < 40; n++) {
    put(store, "s.0", "x".repeat(60));
    host.wait((done) => store.sync(done));
  }
}

function change(store: MessageStore, host: VirtualHost, random: Random): void {
  const kind = random.below(100);
  // Erasing the only message of a subject changes the checkpoint in place.
  if (kind < 10) put(store, `once.${store.lastSeq + 1}`, "x".repeat(60));
  else if (kind < 60) put(store, `s.${random.below(random.pick([3, 40]))}`, "x".repeat(60));
  else if (kind < 88) {
    const from = random.chance(0.3) ? 0 : random.below(store.lastSeq);
    store.remove(store.nextSeq(null, from), random.chance(0.1));
  } else if (kind < 90) {
    const seq = store.nextSeq(store.filter(["once.>" as Latin1]), random.below(store.lastSeq));
    store.remove(seq, true);
  } else if (kind < 91)
    finish(store.purge({ filter: store.filter([`s.${random.below(3)}` as Latin1]) }));
  else if (kind < 92) syncOften(store, host);
  else host.run(random.pick([0, 5, 1100]), random.between(1, 80));
}

/** Returns how often the earlier release has started beside table files. */
function runHistory(seed: number, Earlier: typeof StreamCatalog): number {
  const random = new Random(seed);
  let host = new VirtualHost(random);
  const disk = new SimulatedDisk(host);
  let expected = new Map<number, Plain>();
  let rollbacks = 0;
  // Only a segment of more than one block gets unused space.
  const segmentBytes = random.pick([1500, 1500, 12_000]);
  for (let run = 0; run < RUNS; run++) {
    const Catalog = random.chance(0.3) ? Earlier : StreamCatalog;
    const catalog = new Catalog({ host, disk, segmentBytes, tables: new TableCache(2000) });
    const store = catalog.recover("A")[0]?.store ?? catalog.create("A", "S", "file", "{}");
    const where = `seed ${seed}, run ${run}`;
    deepEqual([contents(store), store.lost, host.lines], [expected, null, []], where);
    checkIndex(store, expected);
    if (Catalog === Earlier && disk.paths().some((path) => path.endsWith(".idx"))) rollbacks++;
    for (let left = random.below(250); left > 0; left--) change(store, host, random);
    expected = contents(store);
    if (random.chance(0.4)) host.wait((done) => catalog.close(done));
    else store.flush();
    host = new VirtualHost(random);
    disk.kill(host);
  }
  return rollbacks;
}

/** Returns the number of rollbacks. */
export function alternate(Earlier: typeof StreamCatalog): number {
  let rollbacks = 0;
  for (const seed of seedsOf(40)) rollbacks += runHistory(seed, Earlier);
  ok(rollbacks > 0, "no stream became large enough for table files");
  return rollbacks;
}
