/** The formats of a configuration change: the signed text, the serial, and the journal of added files. */
import { deepEqual, equal, ok, throws } from "node:assert/strict";
import { fstatSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { signatureFault } from "../../../../src/auth/index.ts";
import {
  type Change,
  readChange,
  serialOf,
  withSerial,
} from "../../../../src/fleet/contract/change.ts";
import { NodeCrypto } from "../../../../src/platform/crypto/crypto.ts";
import { ConfigFolder } from "../../../../src/server/fleet/config-folder.ts";
import { directory } from "../../../../src/testing/servers/directory.ts";
import { Random } from "../../../../src/testing/simulator/random.ts";
import { seedsOf } from "../../../support/seeds.ts";
import { type Files, readFiles, watchWrites, writeFiles } from "./files.ts";
import { repoUrl } from "../../../support/root.ts";

const CRYPTO = new NodeCrypto();
const FIXTURE = readFileSync(repoUrl("test/simulated/lines/fleet-config/change-1.txt"));
const CHANGE = {
  serial: 7,
  key: "UBOQ5IS6GXX6WVYHETZHWQYQP6SO2C467WYFRYAE6XDEQX7JAX4MBMYK",
  config: "debug: true # Zürich\n",
  files: { "ca2.pem": "second\n" },
};

const read = (payload: Uint8Array): Change =>
  readChange(
    payload,
    [CHANGE.key],
    (key, nonce, signature) =>
      signatureFault(CRYPTO, key, signature, { nonce, kind: "client" }) === null,
  );
/** Reads what the office's key could sign with another program. */
const readTrusted = (payload: Uint8Array): Change => readChange(payload, [CHANGE.key], () => true);
const plain = (change: Change): Change => ({ ...change, files: { ...change.files } });

test("a change of version 1 is read, also with a byte order mark and CRLF", () => {
  deepEqual(plain(read(FIXTURE)), CHANGE);
  deepEqual(plain(read(Buffer.from(`\uFEFF${String(FIXTURE).replaceAll("\n", "\r\n")}`))), CHANGE);
});

test("a signed change needs a known version, a serial and plain file names", () => {
  const refuses = (members: object, reason: RegExp): void =>
    throws(
      () => readTrusted(Buffer.from(`${JSON.stringify({ version: 1, ...CHANGE, ...members })}\nx`)),
      reason,
    );
  refuses({ version: 2, files: [] }, /version 2/);
  for (const serial of [0, -1, 1.5, 2 ** 53, "1", null]) refuses({ serial }, /serial|malformed/);
  for (const name of [
    "",
    ".",
    "..",
    "../a",
    "/a",
    "a/b",
    "a\\b",
    "c:a",
    ".a",
    "a\n",
    "a\0",
    "__proto__",
    "a".repeat(101),
  ])
    refuses({ files: { [name]: "" } }, /not a plain file name/);
  refuses(
    { files: Object.fromEntries(Array.from({ length: 33 }, (_, i) => [i, ""])) },
    /at most 32/,
  );
  refuses({ files: { a: "-----BEGIN EC PRIVATE KEY-----" } }, /secret key/);
  refuses({ files: { a: 1 } }, /malformed/);
});

for (const seed of seedsOf(1)) {
  test(`a mutated change is refused with a reason, or is harmless (seed ${seed})`, () => {
    const random = new Random(seed);
    const below = (limit: number): number => Math.floor(random.next() * limit);
    const pieces = [
      "",
      '"',
      "\\",
      "\\ud800",
      "\n",
      "../",
      "null",
      "1e999",
      "-",
      "{",
      '"a":' + "[".repeat(20_000),
    ];
    for (let i = 0; i < 1000; i++) {
      const at = below(FIXTURE.length);
      const piece = random.chance(0.5)
        ? random.bytes(below(4))
        : Buffer.from(pieces[below(pieces.length)] ?? "");
      const payload = Buffer.concat([
        FIXTURE.subarray(0, at),
        piece,
        FIXTURE.subarray(at + below(8)),
      ]);
      for (const reader of [read, readTrusted]) {
        try {
          const change = reader(payload);
          if (reader === read) deepEqual(plain(change), CHANGE);
          ok(
            change.serial > 0 && Object.keys(change.files).every((name) => !/^\.|[/\\]/.test(name)),
          );
        } catch (error) {
          // A refusal is a plain Error, unlike a failed assertion or a fault in the reader.
          if (!(error instanceof Error) || error.name !== "Error") throw error;
        }
      }
    }
  });
}

test("the serial is the last line, and replaces an earlier one", () => {
  equal(withSerial("a: 1", 7), "a: 1\n# serial: 7\n");
  equal(withSerial("a: 1\r\n# serial: 9\r\n", 7), "a: 1\r\n# serial: 7\n");
  deepEqual(["a: 1", "# serial: 7\r\n", "# serial: 7\ndebug: true"].map(serialOf), [0, 7, 7]);
});

function recovered(files: Files): Files {
  const folder = directory();
  writeFiles(folder, files);
  new ConfigFolder(join(folder, "device.conf")).cleanUp();
  return readFiles(folder);
}

test("a journal of version 1 removes the files of an unfinished change, except those in use", () => {
  const kept = {
    "device.conf": 'ca_file: "b.pem", cert_file: "/etc/a.pem" # not a.pem\n# serial: 6\n',
    "b.pem": "",
  };
  const journal = '{"version":1,"serial":7,"files":["a.pem","b.pem"]}\n';
  deepEqual(recovered({ ...kept, "a.pem": "", ".device.conf.journal": journal }), kept);
});

test("a power cut at any write leaves the old files or the new ones, whichever unsynced writes it loses", () => {
  const old = { "device.conf": "old\n" };
  const next = { "device.conf": withSerial("new", 1), "a.pem": "first", "b.pem": "second" };
  const folder = directory();
  writeFiles(folder, old);
  const inodeOf = (name: string): number => statSync(join(folder, name)).ino;
  const synced = new Set([inodeOf("device.conf")]);
  const onDisk = (): Files =>
    Object.fromEntries(
      Object.entries(readFiles(folder)).map(([name, text]) => [
        name,
        synced.has(inodeOf(name)) ? text : text.slice(0, 3),
      ]),
    );
  let durable = onDisk();
  const images = new Map<string, Files>();
  const stop = watchWrites((call, fd) => {
    for (const image of mixtures(durable, onDisk())) images.set(JSON.stringify(image), image);
    if (call !== "fsyncSync") return;
    const stats = fstatSync(Number(fd));
    if (stats.isDirectory()) durable = onDisk();
    else synced.add(stats.ino);
  });
  try {
    const config = new ConfigFolder(join(folder, "device.conf"));
    config.stage(next["device.conf"], new Map(Object.entries(next).slice(1)));
    config.commit();
    config.cleanUp();
  } finally {
    stop();
  }
  ok(images.size > 10);
  for (const image of images.values())
    deepEqual(recovered(image), image["device.conf"] === old["device.conf"] ? old : next);
  deepEqual(recovered(durable), next);
});

/** All folders in which each name is as in one of the two. */
function mixtures(a: Files, b: Files): Files[] {
  let all: Files[] = [{}];
  for (const name of Object.keys({ ...a, ...b }))
    all = all.flatMap((files) =>
      [a[name], b[name]].map((text) => (text === undefined ? files : { ...files, [name]: text })),
    );
  return all;
}
