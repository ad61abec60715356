/** Starting on the store directory of a nats-server. */
import { deepEqual, equal, match, ok } from "node:assert/strict";
import { test } from "node:test";
import { StorageError } from "../../../../src/storage/index.ts";
import { Random } from "../../storage/virtual-host.ts";
import { withFolder } from "./folder.ts";
import { checkStream, RECORDED } from "./recorded.ts";
import { seedsOf } from "../../../support/seeds.ts";

const NAMES = Object.keys(RECORDED.streams);
const STREAMS = "$G/streams";

test("streams keep their identity, messages and consumers, and the originals stay untouched", () => {
  const { h, start, isUntouched } = withFolder();
  const log = start();
  match(log, /Imported 67 messages and 1 consumers for stream 'A > LOG'/);
  ok(!/warn|error/.test(log), log);
  for (const name of NAMES) {
    checkStream(h, name);
    equal(h.api(`STREAM.INFO.${name}`).created, RECORDED.streams[name].created);
  }
  equal(h.publish("emptied", "new").seq, 6);
  ok(isUntouched());
});

test("without the index of nats-server, tombstones and limits give the same messages", () => {
  const { h, start } = withFolder((files) =>
    NAMES.forEach((name) => files.delete(`${STREAMS}/${name}/msgs/index.db`)),
  );
  start();
  for (const name of ["KEYS", "EMPTIED", "COPY"]) checkStream(h, name);
  // The time of its erased last message was only in the index.
  deepEqual({ ...h.state("LOG"), last_ts: "" }, { ...RECORDED.streams.LOG.state, last_ts: "" });
});

test("a consumer without a usable state file starts where it did at its creation", () => {
  const reader = `${STREAMS}/LOG/obs/READER`;
  const created = RECORDED.streams.LOG.messages[40 - 2].time;
  for (const [deliver_policy, first] of Object.entries({ all: 2, new: 40, last: 39 }))
    for (const state of [null, Buffer.alloc(0), Buffer.alloc(20)]) {
      const { h, start } = withFolder((files) => {
        const meta = JSON.parse(String(files.get(`${reader}/meta.inf`)));
        const changed = { ...meta, deliver_policy, Created: created };
        files.set(`${reader}/meta.inf`, Buffer.from(JSON.stringify(changed)));
        if (state === null) files.delete(`${reader}/o.dat`);
        else files.set(`${reader}/o.dat`, state);
      });
      start();
      const waiting = h.seqs("LOG").filter((seq) => seq >= first).length;
      equal(h.api("CONSUMER.INFO.LOG.READER").num_pending, waiting, deliver_policy);
      h.request("$JS.API.CONSUMER.MSG.NEXT.LOG.READER");
      h.restart();
      const { delivered, num_pending, num_ack_pending } = h.api("CONSUMER.INFO.LOG.READER");
      deepEqual([delivered.stream_seq, num_pending, num_ack_pending], [first, waiting - 1, 1]);
    }
});

test("a stream is imported once, even if it is deleted afterwards", () => {
  const { h, start } = withFolder();
  start();
  h.api("STREAM.DELETE.LOG");
  h.publish("key.new", "kept");
  ok(!start().includes("Import"));
  deepEqual([h.api("STREAM.INFO.LOG").error.err_code, h.state("KEYS").last_seq], [10059, 21]);
  h.disk.write("A/streams/KEYS/msgs/9.blk", 0, new Uint8Array(1), () => {});
  match(start(), /KEYS has changed since its import/);
});

test("a damaged record is skipped and logged, and the others are imported", () => {
  const { h, start } = withFolder((files) => {
    const block = files.get(`${STREAMS}/KEYS/msgs/1.blk`);
    block?.write("V", block.indexOf("value 19"));
  });
  match(start(), /error: +Import of stream 'A > KEYS' skips \d+ damaged bytes/);
  deepEqual(h.seqs("KEYS"), [2, 18, 20]);
});

test("the server does not start over data that it cannot import", () => {
  const encrypted = withFolder((files) => files.set(`${STREAMS}/LOG/meta.key`, Buffer.alloc(72)));
  match(encrypted.start(), /^refused: .* in A\/streams\/LOG: it is encrypted.*nats backup/);
  const damaged = withFolder((files) => files.set(`${STREAMS}/LOG/meta.inf`, Buffer.alloc(0)));
  match(damaged.start(), /^refused: .*LOG\/meta.inf is damaged/);
});

/** Fails each listing and each `stat` at or below a path, as a folder without permission does. */
function forbid({ disk }: ReturnType<typeof withFolder>["h"], folder: string) {
  const [list, size] = [disk.list.bind(disk), disk.size.bind(disk)];
  const check = (path: string) => {
    if (`${path}/`.startsWith(`${folder}/`)) throw new StorageError("io", "permission denied");
    return path;
  };
  disk.list = (path) => list(check(path));
  disk.size = (path) => size(check(path));
}

test("the damaged leftover of an imported stream does not stop the start", () => {
  for (const fault of ["zeroed", "deleted", "forbidden"]) {
    const { h, start } = withFolder();
    start();
    h.api("STREAM.DELETE.KEYS");
    for (const name of ["LOG", "KEYS"]) {
      const meta = `A/streams/${name}/meta.inf`;
      if (fault === "zeroed") h.disk.write(meta, 0, new Uint8Array(100), () => {});
      else if (fault === "deleted") h.disk.remove(meta, () => {});
      else forbid(h, `A/streams/${name}`);
    }
    match(start(), /warn: +A\/streams\/KEYS is ignored.*\n.*A\/streams\/LOG is ignored/);
    checkStream(h, "LOG");
    equal(h.api("STREAM.INFO.KEYS").error.err_code, 10059);
  }
});

test("unreadable receipts do not stop the start while Frond has each of the old streams", () => {
  const { h, start } = withFolder();
  start();
  forbid(h, "frond.store/imported");
  match(start(), /^(?!refused)[^]*LOG is ignored/);
  checkStream(h, "LOG");
  h.api("STREAM.DELETE.KEYS");
  match(start(), /^refused: .*streams\/KEYS: permission denied/);
});

test("a lost receipt that cannot be written again does not stop the start", () => {
  const { h, start } = withFolder();
  start();
  h.disk.remove("frond.store/imported", () => {});
  h.disk.isReadOnly = true;
  match(start(), /^(?!refused)[^]*Cannot record the import of stream 'A > LOG'/);
  checkStream(h, "LOG");
});

test("the unreadable folder of an imported account does not stop the start", () => {
  for (const account of ["A", "A".repeat(56)]) {
    const { h, start } = withFolder();
    if (account !== "A") h.disk.rename("A", account);
    start();
    forbid(h, account);
    match(start(), /^(?!refused)[^]*A is ignored/);
    h.disk.write(`${account}B/streams/S/meta.inf`, 0, new Uint8Array(1), () => {});
    forbid(h, `${account}B`);
    match(start(), /^refused: permission denied/);
  }
});

test("the receipt of another stream does not excuse a damaged one, however long the names are", () => {
  for (const account of ["A", "A".repeat(56)]) {
    const { h, start } = withFolder();
    if (account !== "A") h.disk.rename("A", account);
    start();
    for (const path of h.disk.paths().filter((one) => one.includes("/LOG-")))
      h.disk.remove(path, () => {});
    h.disk.remove(`${account}/streams/LOG/meta.inf`, () => {});
    match(start(), /^(?!refused)[^]*LOG is ignored/);
    h.disk.write(`${account}/streams/LO/msgs/1.blk`, 0, new Uint8Array(50), () => {});
    match(start(), /^refused: .*LO\/meta.inf is damaged/);
  }
});

test("a volume's lost+found is skipped, but another folder that cannot be read stops the start", () => {
  const { h, start } = withFolder();
  for (const folder of ["lost+found", "A/streams/lost+found"]) {
    h.disk.write(`${folder}/#12`, 0, new Uint8Array(1), () => {});
    forbid(h, folder);
  }
  ok(!/refused|warn|error/.test(start()));
  checkStream(h, "LOG");
  h.disk.write("B/streams/S/meta.inf", 0, new Uint8Array(1), () => {});
  forbid(h, "B");
  match(start(), /^refused: permission denied/);
});

test("an import that runs out of space leaves no partial stream, and succeeds with more room", () => {
  const { h, start, isUntouched } = withFolder();
  h.disk.capacity = h.disk.usedBytes + 7000;
  const name = /^refused: .*\/(\w+): no space left on device/.exec(start())?.[1];
  ok(name !== undefined);
  equal(h.api(`STREAM.INFO.${name}`).error.err_code, 10059);
  h.disk.capacity = Infinity;
  start();
  checkStream(h, "LOG");
  ok(isUntouched());
});

test("fuzz: mangled files are refused, or give only messages that were stored", () => {
  for (const seed of seedsOf(6)) {
    const random = new Random(seed);
    const { h, start } = withFolder((files) => {
      const binary = [...files].filter(([path]) => !path.includes("meta."));
      for (let i = 0; i < 6; i++) {
        const [path, bytes] = random.pick(binary);
        const at = random.below(bytes.length);
        if (random.chance(0.2)) files.set(path, bytes.subarray(0, at));
        else bytes.set(random.bytes(Math.min(random.between(1, 12), bytes.length - at)), at);
      }
    });
    if (start().startsWith("refused")) continue;
    for (const { seq, body } of h.messages("KEYS")) equal(body, `value ${seq}`, `seed ${seed}`);
    const { message } = h.api("STREAM.MSG.GET.LOG", { seq: 2, next_by_subj: ">" });
    if (message !== undefined)
      ok(atob(message.data).startsWith(`line ${message.seq} `), `seed ${seed}`);
  }
});
