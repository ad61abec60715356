/** `STREAM.SNAPSHOT` and `STREAM.RESTORE`. */
import { deepEqual, equal, match, ok } from "node:assert/strict";
import { test } from "node:test";
import { Random } from "../../storage/virtual-host.ts";
import { Harness } from "../harness.ts";
import { checkStream } from "./recorded.ts";
import { BACKUP, CONFIG, joined, pack, receive, restore, sendChunk, unpack } from "./transfers.ts";
import { seedsOf } from "../../../support/seeds.ts";

test("a backup of nats-server is restored with its holes, times, consumers and message ids", () => {
  const h = new Harness();
  const events = h.subscribe("$JS.EVENT.ADVISORY.STREAM.*.LOG");
  const config = { ...CONFIG, duplicate_window: 1e18 };
  equal(restore(h, BACKUP, config).state.messages, 67);
  deepEqual(
    events.map(({ subject }) => subject.split(".")[4]),
    ["RESTORE_CREATE", "CREATED", "RESTORE_COMPLETE"],
  );
  equal(h.publish("log.x", "", { "Nats-Msg-Id": "id3" }).duplicate, true);
  h.updateStream({ duplicate_window: CONFIG.duplicate_window }, "LOG");
  h.restart({ kill: true });
  checkStream(h, "LOG");
  equal(restore(h, BACKUP).error.err_code, 10130);
});

test("a snapshot holds the same message entries as that of nats-server, and restores", () => {
  const h = new Harness();
  restore(h, BACKUP);
  const chunks = receive(h);
  h.api("STREAM.SNAPSHOT.LOG", { deliver_subject: "backup" });
  h.advance(10);
  const messagesOf = (archive: Buffer): Buffer =>
    archive.subarray(archive.indexOf("log.2line 2") - 13);
  deepEqual(messagesOf(unpack(joined(chunks))), messagesOf(unpack(BACKUP)));
  const other = new Harness();
  restore(other, joined(chunks), CONFIG, 7);
  checkStream(other, "LOG");
});

test("a snapshot waits for its own subscription, and then for acknowledgements", () => {
  const h = new Harness();
  restore(h, BACKUP);
  h.publish("log.large", Buffer.from(new Random(1).bytes(9000)).toString("hex"));
  const swallowed = receive(h, "*");
  h.api("STREAM.SNAPSHOT.LOG", { deliver_subject: "backup", chunk_size: 1024, window_size: 1024 });
  h.advance(500);
  equal(swallowed.length, 0);
  const chunks = receive(h);
  h.advance(500);
  deepEqual(
    chunks.map(({ body }) => body.length),
    [1024],
  );
  h.send(chunks[0]?.reply ?? "");
  h.advance(4000);
  equal(chunks.length, 2);
  h.advance(2000);
  deepEqual(
    [chunks.at(-1)?.header, h.js.accounts.get("A")?.transfers.size],
    ["NATS/1.0 408 No Flow Response\r\n\r\n", 0],
  );
});

test("a snapshot is not sent to a reserved or invalid subject", () => {
  const h = new Harness();
  h.addStream();
  for (const subject of ["", "a.*", "a b", "$JS.API.STREAM.DELETE.S"]) {
    equal(h.api("STREAM.SNAPSHOT.S", { deliver_subject: subject }).error.err_code, 10015, subject);
  }
});

test("a failed restore names the cause and leaves nothing behind", () => {
  const archive = unpack(BACKUP);
  const replaced = (from: string, to: string) =>
    pack(Buffer.from(archive.toString("latin1").replace(from, to), "latin1"));
  const cases: [Buffer, RegExp][] = [
    [BACKUP.subarray(0, -10), /backup was truncated/],
    [pack(archive.subarray(0, -5)), /backup was truncated/],
    [Buffer.from("plain text"), /s2: corrupt input/],
    [pack(Buffer.from("meta.inf".padEnd(512, "\0"))), /format of nats-server before 2\.15/],
    [replaced("state.json", "other.json"), /expected state\.json first/],
    [replaced('"last_seq":70', '"last_seq":68'), /sequence 69 out of order/],
    [replaced("log.2line 2", "l\r\n 2line 2"), /sequence 2 has an invalid subject/],
    [replaced('"durable_name":"READER"', '"durable_name":"RE.DER"'), /failed to add consumer/],
  ];
  for (const [backup, reason] of cases) {
    const h = new Harness();
    const { error } = restore(h, backup);
    match(error.description, reason);
    h.advance(100);
    deepEqual(
      [error.err_code, h.api("INFO").streams, h.api("INFO").storage, h.disk.paths()],
      [10062, 0, 0, []],
    );
  }
});

test("account limits hold even if the backup understates its size", () => {
  const small = pack(
    Buffer.from(
      unpack(BACKUP)
        .toString("latin1")
        .replace(/"bytes":\d{5}/, '"bytes":1    '),
      "latin1",
    ),
  );
  for (const backup of [BACKUP, small]) {
    const h = new Harness({ accounts: { A: { maxStorage: 10_000 } } });
    equal(restore(h, backup, { ...CONFIG, max_bytes: -1 }).error.err_code, 10047);
    equal(h.api("INFO").storage, 0);
  }
});

test("a restore that stalls or is killed leaves no stream", () => {
  for (const end of [(h: Harness) => h.advance(6000), (h: Harness) => h.restart({ kill: true })]) {
    const h = new Harness();
    const subject = h.api("STREAM.RESTORE.LOG", { config: CONFIG }).deliver_subject;
    equal(sendChunk(h, subject, pack(unpack(BACKUP).subarray(0, 9000))), "");
    end(h);
    h.advance(100);
    deepEqual([h.api("INFO").streams, h.disk.paths()], [0, []]);
  }
});

test("fuzz: a mangled archive is restored or refused, and never throws", () => {
  for (const seed of seedsOf(15)) {
    const random = new Random(seed);
    const archive = unpack(BACKUP);
    for (let i = random.between(1, 4); i > 0; i--) {
      archive.set(
        random.bytes(random.between(1, 10)),
        random.below(random.pick([1500, archive.length - 10])),
      );
    }
    const h = new Harness();
    const { error } = restore(h, pack(archive), CONFIG, 5000);
    ok([undefined, 10062, 10047].includes(error?.err_code), `seed ${seed}: ${error?.description}`);
    equal(h.api("INFO").streams, error === undefined ? 1 : 0, `seed ${seed}`);
  }
});

test("a restore refuses a source whose filter is not a subject", () => {
  const config = { name: "S", sources: [{ name: "O", filter_subject: "a\r\nb" }] };
  equal(new Harness().api("STREAM.RESTORE.S", { config }).error?.err_code, 10145);
});
