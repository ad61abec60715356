/** Power cuts between the files of a stream, its consumers and MQTT's sessions. */
import { deepEqual, equal, ok } from "node:assert/strict";
import { test } from "node:test";
import { folderName, Log, readFile, StorageError } from "../../../../src/storage/index.ts";
import { Fixture, seen } from "../consumer/fixture.ts";

const SYNC_INTERVAL = 121_000;
const STREAM = /\/S-\w+\/[^/]+$/;
const CONSUMER = /\/consumers\//;
const CHANGES = /\/consumer-changes\//;
const ignore = (): void => {};

/** Returns a power cut that takes the matching files back to their present content. */
function unsynced(f: Fixture, files: RegExp): () => void {
  const paths = (): string[] => f.disk.paths().filter((path) => files.test(path));
  const contents = paths().map((path) => [path, readFile(f.disk, path)] as const);
  return () => {
    for (const path of paths()) f.disk.remove(path, ignore);
    for (const [path, bytes] of contents) if (bytes) f.disk.write(path, 0, bytes, ignore);
    f.restart({ kill: true });
  };
}

function cutPower(f: Fixture): void {
  f.disk.powerOff();
  f.restart({ kill: true });
}

const bodies = (f: Fixture): string[] => f.fetch(99).map(({ body }) => body);

const startAt = (seq: number) => ({ deliver_policy: "by_start_sequence", opt_start_seq: seq });
const FOLDER = `frond.store/streams/${folderName("A")}/${folderName("S")}/consumers/${folderName("C")}`;
const META = '{"version":1,"created":"2027-01-15T12:00:00Z","config":{"durable_name":"C"}}';

const POSITIONS: Record<string, (f: Fixture) => unknown> = {
  "has acknowledged everything": (f) => {
    for (const message of f.add().fetch(9)) f.ackSync(message);
  },
  "waits for acknowledgements": (f) => f.add().fetch(9),
  "starts with new messages": (f) => f.add({ deliver_policy: "new" }),
  "starts with the last message": (f) => f.add({ deliver_policy: "last" }),
  "starts with each subject's last message": (f) =>
    f.add({ deliver_policy: "last_per_subject", filter_subject: "s.>" }),
  "starts at a sequence": (f) => f.add(startAt(4)),
  "has read from a sequence": (f) => f.add(startAt(4)).fetch(9),
  "has read from a sequence that was ahead": (f) => f.add(startAt(7)).fill(3).fetch(9),
  "was reset": (f) => f.add().api("CONSUMER.RESET.S.C", { seq: 5 }),
  "was moved by a purge": (f) => f.add().api("STREAM.PURGE.S"),
  "has a new filter": (f) => [f.add().fetch(9), f.add({ filter_subject: "s.*" })],
};

for (const [position, reach] of Object.entries(POSITIONS))
  for (const lost of ["the stream", "the consumer", "the stream and then the consumer"])
    test(`a consumer that ${position} gets all new messages after ${lost} lost its end`, () => {
      const f = new Fixture();
      const cut = unsynced(f, lost === "the consumer" ? CONSUMER : STREAM);
      reach(f.fill(5, ["s.old"]));
      f.advance(100);
      const cutAgain = unsynced(f, CONSUMER);
      cut();
      f.fill(7, ["s.new"]);
      if (lost.includes("then")) cutAgain();
      equal(bodies(f).filter((body) => body === "s.new").length, 7);
    });

test("a start that a client has set beyond the stream's end survives a restart", () => {
  const f = new Fixture().add({ deliver_policy: "by_start_sequence", opt_start_seq: 4 }, "D");
  f.add().api("CONSUMER.RESET.S.C", { seq: 5 });
  f.restart();
  f.fill(5);
  deepEqual([seen(f.fetch(9, "D")), seen(f.fetch(9))], [[4, 5], [5]]);
});

test("each confirmed change of a consumer survives a power cut, before and after its own sync", () => {
  const f = new Fixture({ retention: "interest" });
  for (let round = 0; round < 30; round++) {
    const cut = (): void => {
      f.advance([0, 10_001, 11_000][round % 3]);
      cutPower(f);
    };
    f.add({ filter_subject: "s.a" });
    cut();
    equal(f.info().config.filter_subject, "s.a");
    f.add({ filter_subject: "s.b" });
    cut();
    ok(bodies(f.fill(1, ["s.b"])).includes("s.b"));
    f.api("CONSUMER.DELETE.S.C");
    f.advance(10);
    cut();
    deepEqual(f.api("CONSUMER.NAMES.S").consumers, []);
  }
});

test("a restored consumer keeps its later acknowledgements in the next crash", () => {
  const f = new Fixture().fill(3);
  const cut = unsynced(f, CONSUMER);
  f.add();
  cut();
  f.ackSync(f.fetch(1)[0]);
  f.restart({ kill: true });
  deepEqual(seen(f.fetch(9)), [2, 3]);
});

test("a new stream does not get the consumers of a deleted one", () => {
  const f = new Fixture().add();
  f.api("STREAM.DELETE.S");
  f.addStream();
  f.restart({ kill: true });
  deepEqual(f.api("CONSUMER.NAMES.S").consumers, []);
});

test("consumers that are created together share their syncs, and an unchanged one needs none", () => {
  const f = new Fixture();
  const answers = f.subscribe("answers");
  const syncsToCreate = (): number => {
    const before = f.disk.counts.syncs;
    for (let i = 0; i < 200; i++) {
      const body = JSON.stringify({ stream_name: "S", config: { durable_name: `C${i}` } });
      f.send(`$JS.API.CONSUMER.CREATE.S.C${i}`, body, "", "answers");
    }
    f.advance(100);
    return f.disk.counts.syncs - before;
  };
  ok(syncsToCreate() < 10);
  equal(syncsToCreate(), 0);
  equal(answers.filter(({ json }) => json.error === undefined).length, 400);
  cutPower(f);
  equal(f.state().consumer_count, 200);
  f.restart();
  equal(f.state().consumer_count, 200);
  ok(!f.disk.paths().some((path) => CHANGES.test(path)));
});

test("an MQTT session's record is synced before its consumer is confirmed", () => {
  const f = new Fixture({ name: "$MQTT_msgs" });
  f.addStream({ name: "$MQTT_sess", subjects: ["sess.>"] });
  for (let count = 1; count <= 10; count++) {
    f.publish(`sess.key${count}`, "{}");
    const request = { stream_name: "$MQTT_msgs", config: { durable_name: `C${count}` } };
    f.api(`CONSUMER.CREATE.$MQTT_msgs.C${count}`, request);
    cutPower(f);
    deepEqual(
      [f.state("$MQTT_sess").messages, f.state("$MQTT_msgs").consumer_count],
      [count, count],
    );
  }
});

for (const [subject, record, next] of [
  ["key", '{"floor":9,"sent":null,"latest":1.5}', 10],
  ["key", '{"floor":9000000000,"filters":[null],"copies":[null]}', 1],
  ["key", '{"floor":1,"sent":9}', 10],
  ["key", '{"filters":[{"since":9}]}', 10],
  ["key", '{"copies":[[9,0,70]]}', 10],
  ["key", '{"floor":1e300,"filters":[null],"copies":7}', 1],
  ["key", "damaged", 1],
  ["key.5", '{"floor":9}', 1],
] as const)
  test(`MQTT's messages continue at ${next} after the record ${record} on ${subject}`, () => {
    const f = new Fixture({ name: "$MQTT_msgs" });
    f.addStream({ name: "$MQTT_sess", subjects: ["sess.>"] });
    f.publish(`sess.${subject}`, record);
    f.advance(SYNC_INTERVAL);
    cutPower(f);
    equal(f.publish("s.x").seq, next);
  });

const ACCOUNT = `frond.store/streams/${folderName("A")}`;

/** Logs a change of a consumer that has acknowledged two messages. `head` is the version and any witness. */
function logChange(f: Fixture, head: number[], name = "C"): void {
  const fields = [FOLDER.replace(folderName("C"), folderName(name)), name, META.replace("C", name)];
  const texts = fields.flatMap((text) => [text.length, ...Buffer.from(text)]);
  const place = { disk: f.disk, host: f.clock, folder: "frond.store/consumer-changes" };
  const log = new Log({ ...place, label: "", syncInterval: "always" });
  log.append(Uint8Array.of(...head, 1, ...texts, 0, 1, 0, 2, 0, 2, 3, 0));
  log.flush();
}

for (const head of [[1], [2, 77], [2, 0]])
  test(`a change that begins with ${head.join(" ")} restores its consumer`, () => {
    const f = new Fixture().fill(3);
    logChange(f, head);
    f.disk.write(`${ACCOUNT}/deleted.witness-77`, 0, new Uint8Array(), ignore);
    f.restart({ kill: true });
    equal(f.counts().left, 1);
  });

const configs = (f: Fixture): string[] =>
  f
    .api("CONSUMER.LIST.S")
    .consumers.map(
      ({ name, config }: { name: string; config: { description?: string } }) =>
        `${name} ${config.description}`,
    );

test("a change is void if the witness that it names is gone", () => {
  const f = new Fixture().fill(3);
  logChange(f, [2, 77]);
  f.restart({ kill: true });
  deepEqual(configs(f), []);
});

test("changes in format version 1 are void once a consumer's files are newer", () => {
  const f = new Fixture().add().add({ filter_subject: "s.a" });
  f.add({ filter_subject: "s.b", description: "later" }).restart();
  for (const name of ["B", "C"]) logChange(f, [1], name);
  f.restart({ kill: true });
  deepEqual(configs(f), ["C later"]);
});

const putNamed = (f: Fixture, config: object) =>
  f.api("CONSUMER.CREATE.S.N", {
    stream_name: "S",
    config: { name: "N", inactive_threshold: 300e9, ...config },
  });

test("a consumer with neither a durable name nor acknowledgements needs no sync", () => {
  const f = new Fixture();
  const before = f.disk.counts.syncs;
  equal(putNamed(f, { ack_policy: "none" }).name, "N");
  f.advance(100);
  equal(f.disk.counts.syncs, before);
});

test("a logged change does not undo the change that made its consumer temporary", () => {
  const f = new Fixture();
  putNamed(f, { ack_policy: "explicit" });
  putNamed(f, { ack_policy: "explicit", inactive_threshold: 5e9, description: "later" });
  f.restart({ kill: true });
  deepEqual(configs(f), ["N later"]);
});

test("a start beyond the stream's end survives the loss of the consumer's files", () => {
  const f = new Fixture();
  const cut = unsynced(f, CONSUMER);
  f.add(startAt(4));
  cut();
  deepEqual(seen(f.fill(5).fetch(9)), [4, 5]);
});

test("a consumer that 0.5 has reset beyond the stream's end keeps its position", () => {
  const f = new Fixture().fill(1);
  const log = new Log({
    disk: f.disk,
    host: f.clock,
    folder: FOLDER,
    label: "",
    syncInterval: "always",
  });
  log.setNote("name", "C");
  log.setNote("meta", META);
  log.append(Uint8Array.of(1, 1, 0, 4, 0, 4, 5, 0));
  log.flush();
  f.restart();
  f.api("STREAM.PURGE.S");
  f.restart();
  equal(f.fill(5).counts().left, 2);
});

/** Fails the next `count` reads of the matching files. Returns a function that ends the fault. */
function failReads({ disk }: Fixture, files: RegExp, count: number): () => void {
  const read = disk.read.bind(disk);
  let left = count;
  disk.read = (path, position, into) => {
    if (files.test(path) && left-- > 0) throw new StorageError("io", "input/output error");
    return read(path, position, into);
  };
  return () => void (left = 0);
}

function failSyncs({ disk, clock }: Fixture, files: RegExp): void {
  const sync = disk.sync.bind(disk);
  disk.sync = (path, done) => {
    if (files.test(path)) clock.defer(() => done(new StorageError("io", "input/output error")));
    else sync(path, done);
  };
}

test("a temporary read error in the log of changes loses no consumer", () => {
  const f = new Fixture();
  const cut = unsynced(f, CONSUMER);
  failReads(f.add(), CHANGES, 2);
  cut();
  equal(f.state().consumer_count, 1);
});

for (const isDeleted of [false, true])
  test(`the change of an offline consumer is ${isDeleted ? "deleted with it" : "kept"}`, () => {
    const f = new Fixture().add();
    const cut = unsynced(f, CONSUMER);
    const repair = failReads(f.add({ description: "new" }), CONSUMER, Infinity);
    cut();
    equal(f.api("CONSUMER.INFO.S.C").error.err_code, 10195);
    if (isDeleted) f.api("CONSUMER.DELETE.S.C");
    repair();
    f.restart();
    equal(f.api("CONSUMER.INFO.S.C").config?.description, isDeleted ? undefined : "new");
  });

test("new consumers sync their own files while the log of changes fails", () => {
  const f = new Fixture();
  failSyncs(f, CHANGES);
  cutPower(f.add().add({}, "D"));
  equal(f.state().consumer_count, 2);
});

test("with sync_interval always, a consumer needs no log of changes", () => {
  const f = new Fixture({}, { syncInterval: "always" }).add();
  ok(!f.disk.paths().some((path) => CHANGES.test(path)));
  cutPower(f);
  equal(f.state().consumer_count, 1);
});

test("an MQTT consumer is not confirmed if its session cannot be synced", () => {
  const f = new Fixture({ name: "$MQTT_msgs" });
  f.addStream({ name: "$MQTT_sess", subjects: ["sess.>"] });
  f.publish("sess.key", "{}");
  failSyncs(f, /MQTT_sess/);
  const request = { stream_name: "$MQTT_msgs", config: { durable_name: "C" } };
  ok(f.api("CONSUMER.CREATE.$MQTT_msgs.C", request).error);
});
