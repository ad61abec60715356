/** One intact half of `key` or `key-copy` opens an encrypted store, and nothing else does. */
import { deepEqual, equal, match, throws } from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { test } from "node:test";
import { openDataKey, readFile, SimulatedDisk } from "../../../src/storage/index.ts";
import { nodeEncryption } from "../../../src/storage/node/index.ts";
import { VirtualHost } from "./virtual-host.ts";

function store() {
  const host = new VirtualHost();
  const disk = new SimulatedDisk(host);
  const warnings: string[] = [];
  const open = (key = "secret", prevKey = "") =>
    host.finish(
      openDataKey(disk, "key", nodeEncryption({ key, prevKey }), (text) => warnings.push(text)),
    );
  const sealed = open()?.seal("test", Buffer.from("text")) ?? Buffer.alloc(0);
  const get = (path: string) => Buffer.from(readFile(disk, path) ?? []);
  return {
    disk,
    warnings,
    get,
    whole: get("key"),
    read: (...keys: string[]) => Buffer.from(open(...keys)?.open("test", sealed) ?? []).toString(),
    put(path: string, bytes: Uint8Array | null) {
      disk.remove(path, () => {});
      if (bytes !== null) disk.write(path, 0, bytes, () => {});
    },
  };
}

const DAMAGE: Record<string, (whole: Buffer) => Uint8Array> = {
  empty: () => Buffer.alloc(0),
  "cut short": (whole) => whole.subarray(0, 40),
  zeroed: (whole) => Buffer.alloc(whole.length),
  random: (whole) => randomBytes(whole.length),
  "changed in both halves": (whole) =>
    whole.map((byte, i) => (i % (whole.length / 2) === 30 ? ~byte : byte)),
};

for (const [name, damage] of Object.entries(DAMAGE)) {
  test(`a key file that is ${name} is restored from the other one`, () => {
    for (const path of ["key", "key-copy"]) {
      const it = store();
      const damaged = Buffer.from(damage(it.whole));
      it.put(path, damaged);
      throws(() => it.read("wrong"), /neither key nor prev_key/);
      it.disk.isReadOnly = true;
      deepEqual([it.read(), it.get(path)], ["text", damaged]);
      it.disk.isReadOnly = false;
      deepEqual([it.read(), it.read(), it.get(path)], ["text", "text", it.whole]);
      match(it.warnings.join("\n"), /^.* is damaged, and cannot be .*\n.* and was restored .*$/);
    }
  });
}

test("a change of the key also works with a damaged file, and leaves none under the old key", () => {
  const it = store();
  it.put("key", Buffer.alloc(0));
  deepEqual([it.read("new", "secret"), it.read("new")], ["text", "text"]);
  deepEqual(it.get("key-copy"), it.get("key"));
});

test("a copy under the old key does not make that key valid again", () => {
  const it = store();
  it.read("new", "secret");
  it.put("key-copy", it.whole);
  throws(() => it.read("secret"), /neither key nor prev_key/);
  equal(it.read("new"), "text");
  deepEqual(it.get("key-copy"), it.get("key"));
});

test("without an intact file, no new data key is created", () => {
  const empty = Buffer.alloc(0);
  for (const [key, copy] of [
    [empty, empty],
    [empty, null],
    [null, empty],
  ]) {
    const it = store();
    it.put("key", key ?? null);
    it.put("key-copy", copy ?? null);
    throws(() => it.read(), /neither key nor prev_key/);
    equal(it.disk.usedBytes, 0);
  }
  const it = store();
  it.put("key", null);
  it.disk.breakSector("key-copy", 0);
  throws(() => it.read(), /input\/output error/);
  deepEqual(it.disk.paths(), ["key-copy"]);
});
