/** A consumer's state across restarts, crashes and backups. */
import { deepEqual, equal, match, ok, throws } from "node:assert/strict";
import { test } from "node:test";
import { finish } from "../../../../src/core/index.ts";
import { decode } from "../../../../src/jetstream/base/codec.ts";
import {
  BackupEntryReader,
  exportConsumers,
  restoreConsumer,
} from "../../../../src/jetstream/consumer/index.ts";
import { decodeMeta, decodeState } from "../../../../src/jetstream/consumer/state/format.ts";
import type { Stream } from "../../../../src/jetstream/index.ts";
import { Random } from "../../storage/virtual-host.ts";
import { type Received, SECOND } from "../harness.ts";
import { Fixture, seen, tokensOf } from "./fixture.ts";
import { slowTest } from "../../../support/slow.ts";
import { seedsOf } from "../../../support/seeds.ts";

const streamOf = (f: Fixture): Stream => f.js.accounts.get("A")?.streams.get("S") as Stream;

test("a confirmed ack survives a kill at once, and the ack wait goes on", () => {
  const f = new Fixture().fill(5).add({ ack_wait: 10 * SECOND });
  const [first, second, third] = f.fetch(3);
  f.ack(third, "-NAK");
  f.fetch(1);
  f.ackSync(first);
  const before = f.counts();
  f.restart({ kill: true, downFor: 9000 });
  deepEqual(f.counts(), before);
  f.ackSync(second);
  f.advance(1100);
  deepEqual(f.fetch(1).map(tokensOf), [{ seq: 3, deliveries: 3, consumerSeq: 5, left: 2 }]);
});

test("with sync_interval always, an ack is confirmed after the fsync", () => {
  const f = new Fixture({}, { syncInterval: "always" }).fill(1).add();
  const [message] = f.fetch(1);
  f.disk.syncDelay = 100;
  const answers = f.subscribe("answers");
  f.send(message?.reply ?? "", "", "", "answers");
  f.advance();
  equal(answers.length, 0);
  f.advance(400);
  equal(answers.length, 1);
});

test("a consumer with mem_storage is gone after a restart", () => {
  const f = new Fixture().add({ mem_storage: true });
  f.restart();
  equal(f.info().error.err_code, 10014);
});

test("last_per_subject continues its list after a restart", () => {
  const f = new Fixture().fill(4, ["s.a", "s.b", "s.c", "s.c"]);
  f.add({ deliver_policy: "last_per_subject", filter_subject: "s.>" }).fetch(1);
  f.restart();
  f.fill(2, ["s.b"]).api("STREAM.MSG.DELETE.S", { seq: 2 });
  equal(f.counts().left, 3);
  deepEqual(seen(f.fetch(9)), [4, 5, 6]);
});

test("a restart keeps the jobs that a changed filter never delivered", () => {
  const f = new Fixture({ retention: "workqueue" })
    .fill(2, ["s.a", "s.b"])
    .add({ filter_subject: "s.b" });
  f.ackSync(f.fetch(1)[0]);
  f.add({ filter_subject: "s.*" }).restart({ kill: true });
  deepEqual(f.seqs(), [1]);
});

test("acks keep working on a full disk", () => {
  const f = new Fixture().fill(2).add();
  f.advance(100);
  f.disk.capacity = 0;
  f.ackSync(f.fetch(1)[0]);
  f.disk.capacity = Infinity;
  f.advance(5000);
  f.restart({ kill: true });
  deepEqual(f.counts().floor, [1, 1]);
});

test("a consumer of a newer format is offline, keeps its messages and can be deleted", () => {
  const f = new Fixture({ retention: "interest" }).add().fill(2);
  streamOf(f).store.recoverConsumers()[0]?.store?.saveMeta('{"version":2}');
  f.restart();
  equal(f.info().error.err_code, 10195);
  match(f.api("CONSUMER.LIST.S").offline.C, /version 2/);
  deepEqual(f.seqs(), [1, 2]);
  equal(f.api("CONSUMER.DELETE.S.C").success, true);
  deepEqual(f.api("CONSUMER.NAMES.S").consumers, []);
  deepEqual(f.seqs(), []);
});

test("format version 1 is read", () => {
  const meta = '{"version":1,"created":"2027-01-15T12:00:00Z","config":{"durable_name":"C"}}';
  equal(decodeMeta(meta).config.durable_name, "C");
  const snapshot = Uint8Array.of(1, 2, 2, 0, 0, 1, 0, 1, 1, 1, 100, 2, 1, 2, 100);
  const change = Uint8Array.of(1, 3, 2, 1, 1, 1, 0, 1, 0, 2, 2, 2, 0xac, 0x02);
  deepEqual(decodeState([snapshot, change]), {
    deliveredConsumer: 3,
    deliveredStream: 2,
    floorConsumer: 1,
    floorStream: 1,
    completeFrom: 1,
    initialEnd: 0,
    entries: new Map([[2, { deliveries: 2, consumerSequence: 2, time: 300 }]]),
  });
  throws(() => decodeState([change.subarray(0, -1)]), /truncated/);
});

test("a backup entry has the JSON of nats-server and restores the state", () => {
  const f = new Fixture().fill(4).add();
  const [first, second] = f.fetch(3);
  f.ack(first);
  f.ack(second, "-NAK");
  f.fetch(1);
  const [entry] = exportConsumers(streamOf(f));
  const { state } = JSON.parse(entry ? finish(entry.json()) : "");
  deepEqual(
    [state.pending["3"], state.redelivered],
    [{ Sequence: 3, Timestamp: f.date * 1e6 }, { 2: 1 }],
  );
  const other = new Fixture().fill(4);
  const reader = new BackupEntryReader(decode);
  reader.push(Buffer.from(entry ? finish(entry.json()) : ""));
  finish(restoreConsumer(streamOf(other), "C", finish(reader.finish())));
  other.restart();
  deepEqual(other.counts(), f.counts());
});

test("a backup's entry gives the same state wherever it is cut into pieces", () => {
  const members = (text: (seq: number) => string) =>
    Array.from({ length: 600 }, (_, i) => `"${i + 1}":${text(i + 1)}`).join(",");
  const pending = members((seq) => `{"Sequence":${seq + 1},"Timestamp":${seq}000000}`);
  const json = `{"config":{"description":"Größe"},"state":{"delivered":{"stream_seq":599},"pending":{${pending}},"redelivered":{${members(String)}}}}`;
  const bytes = Buffer.from(json);
  const expected = Array.from({ length: 599 }, (_, i) => [
    i + 1,
    { deliveries: i + 2, consumerSequence: i + 2, time: i + 1 },
  ]);
  for (const size of [1, 7, 127, 129, 5000, bytes.length]) {
    const reader = new BackupEntryReader(decode);
    for (let at = 0; at < bytes.length; at += size) reader.push(bytes.subarray(at, at + size));
    ok(reader.textSize < 300, `${reader.textSize} bytes are kept of pieces of ${size}`);
    const { config, state } = finish(reader.finish());
    deepEqual([config.description, [...state.entries]], ["Größe", expected]);
  }
});

slowTest("under random acks and kills, no job is lost and no confirmed one returns", () => {
  for (const seed of seedsOf(6)) {
    const random = new Random(seed);
    const below = (limit: number): number => Math.floor(random.next() * limit);
    const f = new Fixture({ retention: seed % 2 === 0 ? "workqueue" : "limits" });
    f.add({ ack_wait: SECOND, filter_subject: "s.a" }).fill(120, ["s.a", "s.a", "s.b"]);
    const confirmed = new Set<number>();
    let held: Received[] = [];
    const fetch = (batch: number): void => {
      for (const message of f.fetch(batch)) {
        ok(!confirmed.has(tokensOf(message).seq), `seed ${seed}: ${message.reply} came again`);
        held.push(message);
      }
    };
    const confirm = (message: Received): void => {
      f.ackSync(message);
      confirmed.add(tokensOf(message).seq);
    };
    for (let step = 0; step < 120; step++) {
      const choice = below(20);
      const [message] = held.splice(below(held.length), choice < 12 ? 1 : 0);
      if (message !== undefined && choice < 8) confirm(message);
      else if (message !== undefined) f.ack(message, ["-NAK", "+WPI", "-NAK 200ms"][below(3)]);
      else if (choice < 17) fetch(1 + below(25));
      else if (choice < 19) f.advance(below(700));
      else {
        f.restart({ kill: true });
        held = [];
      }
    }
    f.advance(2000);
    fetch(200);
    held.forEach(confirm);
    deepEqual([confirmed.size, f.counts().unacked, f.counts().left], [80, 0, 0], `seed ${seed}`);
    equal(f.state().messages, seed % 2 === 0 ? 40 : 120);
  }
});
