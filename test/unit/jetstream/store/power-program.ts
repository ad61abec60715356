/**
 * Changes a stream at random until `test/power` cuts the power. Its segments are small, and its cache
 * holds two tables. It takes a folder and a seed, and prints one JSON line for each of these events:
 * `found` at the start, `removing` before a removal, and `synced` with the newly stored sequences.
 */
import { equal, ok } from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { promisify } from "node:util";
import { StreamCatalog } from "../../../../src/jetstream/store/index.ts";
import { TableCache } from "../../../../src/storage/index.ts";
import { nodeHost, openNodeDisk } from "../../../../src/storage/node/index.ts";
import { Random } from "../../storage/virtual-host.ts";
import { checkIndex, contents, put } from "./messages.ts";

const MAX_MESSAGES = 1500;
const [folder = "", seed] = process.argv.slice(2);
const random = new Random(Number(seed));
const print = (event: string, seqs: number[]): void =>
  writeFileSync(1, `${JSON.stringify([event, seqs])}\n`);
const payloadOf = (seq: number): string => String(seq).padEnd(80);

const catalog = new StreamCatalog({
  host: nodeHost(() => {}),
  disk: await openNodeDisk(folder),
  segmentBytes: 4096,
  tables: new TableCache(4000),
});
const [found] = catalog.recover("A");
const store = found === undefined ? catalog.create("A", "S", "file", "{}") : found.store;
ok(store, "the stream is online");
const messages = contents(store);
for (const [seq, { payload }] of messages) equal(payload, payloadOf(seq));
checkIndex(store, messages);
print("found", [...messages.keys()]);

for (;;) {
  const stored = Array.from({ length: random.between(1, 60) }, () =>
    put(store, `s.${random.below(random.pick([3, 200]))}`, payloadOf(store.lastSeq + 1)),
  );
  let seq = store.messages > MAX_MESSAGES ? 0 : random.between(store.firstSeq, store.lastSeq);
  for (let left = seq === 0 ? 100 : random.below(30); left > 0; left--) {
    seq = store.nextSeq(null, seq);
    print("removing", [seq]);
    store.remove(seq);
  }
  await promisify(store.sync.bind(store))();
  print("synced", stored);
}
