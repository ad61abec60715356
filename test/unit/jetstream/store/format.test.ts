/** Files of format version 1 must always open. Never change the fixture; add one for a new version. */
import { deepEqual, equal, ok } from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { gunzipSync } from "node:zlib";
import { openStorage } from "../../../../src/jetstream/index.ts";
import type { StreamStorage } from "../../../../src/jetstream/store/index.ts";
import { SimulatedDisk } from "../../../../src/storage/index.ts";
import { nodeEncryption } from "../../../../src/storage/node/index.ts";
import { VirtualHost } from "../../storage/virtual-host.ts";
import { LargeStream } from "./large-stream.ts";
import { checkIndex, contents } from "./messages.ts";
import { repoUrl } from "../../../support/root.ts";

const PATH = repoUrl("test/unit/jetstream/store/format-1.json.gz");

/** Each store has several segments, with every kind of frame, and a consumer. */
const STORES: Record<string, { key?: string; files: Record<string, string>; expected: unknown }> =
  JSON.parse(gunzipSync(readFileSync(PATH)).toString());

for (const [name, { key, files, expected }] of Object.entries(STORES)) {
  for (const hasIndex of [true, false]) {
    test(`a store of version 1 opens: ${name}, ${hasIndex ? "with" : "without"} its index`, () => {
      const host = new VirtualHost();
      const disk = new SimulatedDisk(host);
      for (const [path, data] of Object.entries(files)) {
        if (hasIndex || !path.endsWith("/index"))
          disk.write(path, 0, Buffer.from(data, "base64"), () => {});
      }
      const encryption = key === undefined ? null : nodeEncryption({ key });
      const storage = host.wait<object>((done) =>
        openStorage({ host, disk, syncInterval: 1000, encryption }, done),
      ) as StreamStorage;
      const store = storage.recover("Account")[0]?.store;
      const consumer = store?.recoverConsumers()[0]?.store;
      const found = {
        state: [store?.meta, store?.firstSeq, store?.lastSeq, store?.bytes, store?.getNote("note")],
        messages: store && [...contents(store)],
        consumer: [consumer?.meta, consumer?.read().map((entry) => [...entry])],
      };
      deepEqual([found, host.lines], [expected, []]);
    });
  }
}

/**
 * A checkpoint with its tables, which have gaps and removed rows, and later records. That of version 3
 * has an erased name.
 */
for (const version of [2, 3]) {
  const path = new URL(`index-${version}.json.gz`, PATH);
  const stores: typeof STORES = JSON.parse(gunzipSync(readFileSync(path)).toString());
  for (const [name, { key, files, expected }] of Object.entries(stores)) {
    test(`a store opens from a checkpoint of version ${version}: ${name}`, () => {
      const it = new LargeStream();
      const wrapped = Buffer.from(key ?? "", "base64");
      it.cipher = nodeEncryption({ key: "secret" }).openKey(wrapped)?.cipher ?? null;
      it.restart("stop", () => {
        it.disk.remove("frond.store", () => {});
        for (const [file, data] of Object.entries(files))
          it.disk.write(file, 0, Buffer.from(data, "base64"), () => {});
      });
      equal(it.disk.pathsRead.has(it.files(".log")[0] ?? ""), false);
      const found = contents(it.store);
      deepEqual([[...found], it.host.lines], [expected, []]);
      checkIndex(it.store);

      for (const [seq, { subject }] of found) if (subject === "d4.s0") it.store.remove(seq, true);
      ok(it.store.messages < found.size);
      it.host.run(5000);
      equal(it.bytesOf(it.files("index")[0] ?? "").includes("d4.s0"), false);
      it.survives("kill");
    });
  }
}
