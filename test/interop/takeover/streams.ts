/** The JetStream data that an old server writes for a takeover, and what clients see of it afterwards. */
import { equal } from "node:assert/strict";
import { execFile } from "node:child_process";
import { createHash } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { jetstream } from "@nats-io/jetstream";
import { Kvm } from "@nats-io/kv";
import type { NatsConnection } from "@nats-io/transport-node";
import { natsHeaders } from "../mqtt/clients.ts";
import { PATIENT, until } from "../../support/until.ts";
import { natsCli } from "../servers.ts";

interface Scene {
  readonly nc: NatsConnection;
  readonly dir: string;
  /** The minor version of the server that writes, or has written. */
  readonly minor: number;
}

type Loose = ReturnType<typeof JSON.parse>;

const SECOND = 1e9;
/** A delivery keeps its stored subject, so it needs an inbox of its own. */
const PULL = { ...PATIENT, noMux: true };

/** A request that has created a stream or a consumer. */
export type Creation = readonly [subject: string, body: string];

async function api(nc: NatsConnection, action: string, body?: object): Promise<Loose> {
  const reply = await nc.request(`$JS.API.${action}`, body ? JSON.stringify(body) : "", PATIENT);
  const answer = reply.json<Loose>();
  equal(answer.error, undefined, action);
  return answer;
}

const addStream = (nc: NatsConnection, name: string, config: object = {}) =>
  api(nc, `STREAM.CREATE.${name}`, { name, subjects: [`${name}.>`], ...config });

const addConsumer = (nc: NatsConnection, stream: string, name: string, config: object = {}) =>
  api(nc, `CONSUMER.DURABLE.CREATE.${stream}.${name}`, {
    stream_name: stream,
    action: "create",
    config: { durable_name: name, ack_policy: "explicit", ack_wait: SECOND, ...config },
  });

async function put(nc: NatsConnection, subject: string, data = "", ...lines: [string, string][]) {
  const headers = lines.length === 0 ? {} : { headers: natsHeaders(...lines) };
  return (await nc.request(subject, data, { ...PATIENT, ...headers })).json<Loose>();
}

/** Publishes on the subjects `a`, `b` and `c` of a stream in turn. */
async function fill(nc: NatsConnection, stream: string, count: number, size = 0): Promise<void> {
  for (let i = 0; i < count; i++)
    await put(nc, `${stream}.${"abc"[i % 3]}`, `${stream} ${i}`.padEnd(size, "."));
}

/** Takes a message for each letter, and acknowledges those with an `a`. */
async function take(nc: NatsConnection, consumer: string, answers: string): Promise<void> {
  const taken = [];
  const pull = `$JS.API.CONSUMER.MSG.NEXT.${consumer}`;
  while (taken.length < answers.length) taken.push(await nc.request(pull, "1", PULL));
  for (const [i, { reply = "" }] of taken.entries())
    if (answers[i] !== "-") await nc.request(reply, answers[i] === "a" ? "+ACK" : "+TERM", PATIENT);
}

async function cli({ nc, dir }: Scene, ...args: string[]): Promise<string> {
  const options = { cwd: dir, env: { HOME: dir } };
  const all = ["-s", nc.getServer(), "--timeout", "60s", ...args];
  return (await promisify(execFile)(natsCli.command[0] ?? "", all, options)).stdout;
}

const stateOf = async (nc: NatsConnection, name: string): Promise<Loose> =>
  (await api(nc, `STREAM.INFO.${name}`)).state;

async function untilStored(nc: NatsConnection, name: string, subject: string, data: string) {
  const request = JSON.stringify({ last_by_subj: subject });
  await until(
    () => `${data} in ${name}`,
    async () => {
      const reply = await nc.request(`$JS.API.STREAM.MSG.GET.${name}`, request, PATIENT);
      return reply.json<Loose>().message?.data === btoa(data);
    },
  );
}

async function writeRemovals(nc: NatsConnection): Promise<void> {
  await addStream(nc, "LOG", { description: "Größe", duplicate_window: 3600 * SECOND });
  await fill(nc, "LOG", 30);
  await put(nc, "LOG.ü", "", ["Nats-Msg-Id", "once"], ["Twice", "1"], ["Twice", "2"]);
  await put(nc, "LOG.last", "deleted");
  await api(nc, "STREAM.PURGE.LOG", { seq: 4 });
  await api(nc, "STREAM.PURGE.LOG", { filter: "LOG.c", keep: 2 });
  await api(nc, "STREAM.MSG.DELETE.LOG", { seq: 7 });
  for (const seq of [10, 32]) await api(nc, "STREAM.MSG.DELETE.LOG", { seq, no_erase: true });
  await addStream(nc, "EMPTY");
  await addStream(nc, "PURGED");
  await fill(nc, "PURGED", 5);
  await addConsumer(nc, "PURGED", "READER");
  await take(nc, "PURGED.READER", "aa");
  await api(nc, "STREAM.PURGE.PURGED");
  // A small `max_bytes` gives small blocks.
  await addStream(nc, "BLOCKS", { max_bytes: 100_000 });
  await fill(nc, "BLOCKS", 40, 5000);
  await api(nc, "STREAM.MSG.DELETE.BLOCKS", { seq: 30, no_erase: true });
  // The limit that has removed messages no longer applies.
  const { config } = await addStream(nc, "RAISED", { max_msgs: 3 });
  await fill(nc, "RAISED", 8);
  await api(nc, "STREAM.UPDATE.RAISED", { ...config, max_msgs: 100 });
  const sealed = await addStream(nc, "SEALED");
  await fill(nc, "SEALED", 2);
  await api(nc, "STREAM.UPDATE.SEALED", { ...sealed.config, sealed: true });
  await addStream(nc, "MEMORY", { storage: "memory" });
}

async function writeConsumers(nc: NatsConnection): Promise<void> {
  await addConsumer(nc, "LOG", "PENDING");
  await addConsumer(nc, "LOG", "FILTERED", { filter_subject: "LOG.b", ack_policy: "all" });
  await addConsumer(nc, "LOG", "UNUSED", {
    deliver_policy: "by_start_sequence",
    opt_start_seq: 20,
  });
  await addConsumer(nc, "LOG", "UNACKED", { deliver_subject: "plain", ack_policy: "none" });
  await addConsumer(nc, "LOG", "LAST", {
    deliver_policy: "last_per_subject",
    filter_subject: "LOG.>",
  });
  await addConsumer(nc, "LOG", "NEW", { deliver_policy: "new" });
  await addConsumer(nc, "LOG", "PUSH", { deliver_subject: "push", deliver_group: "workers" });
  await addStream(nc, "WORK", { retention: "workqueue" });
  await addConsumer(nc, "WORK", "WORKER");
  await fill(nc, "WORK", 8);
  await addStream(nc, "DONE", { retention: "workqueue" });
  await addConsumer(nc, "DONE", "WORKER");
  await fill(nc, "DONE", 3);
  await addStream(nc, "WANTED", { retention: "interest" });
  await addConsumer(nc, "WANTED", "READER", { filter_subject: "WANTED.a" });
  await fill(nc, "WANTED", 9);
  await Promise.all([
    take(nc, "LOG.PENDING", "a-at-a"),
    take(nc, "LOG.FILTERED", "-a-"),
    take(nc, "WORK.WORKER", "aa-a-"),
    take(nc, "DONE.WORKER", "aaa"),
    take(nc, "WANTED.READER", "-a"),
  ]);
}

async function writeCopies({ nc, minor }: Scene): Promise<void> {
  await addStream(nc, "ORIGIN", { republish: { src: "ORIGIN.>", dest: "again.>" } });
  await fill(nc, "ORIGIN", 6);
  await addStream(nc, "MIRROR", { subjects: undefined, mirror: { name: "ORIGIN" } });
  const sources = [{ name: "ORIGIN", filter_subject: "ORIGIN.a" }];
  await addStream(nc, "SOURCED", { subjects: undefined, sources });
  await untilStored(nc, "MIRROR", "ORIGIN.c", "ORIGIN 5");
  await untilStored(nc, "SOURCED", "ORIGIN.a", "ORIGIN 3");
  if (minor < 10) return;
  await addStream(nc, "PACKED", {
    compression: "s2",
    max_bytes: 100_000,
    first_seq: 1000,
    metadata: { owner: "office" },
    subject_transform: { src: "PACKED.a", dest: "PACKED.z" },
  });
  await fill(nc, "PACKED", 30, 5000);
  await addConsumer(nc, "PACKED", "TWO", { filter_subjects: ["PACKED.z", "PACKED.b"] });
  await take(nc, "PACKED.TWO", "a-a");
  if (minor < 15) return;
  await addStream(nc, "TIMED", { allow_msg_ttl: true, allow_msg_schedules: true });
  await put(nc, "TIMED.a", "kept", ["Nats-TTL", "1h"]);
  const target: [string, string] = ["Nats-Schedule-Target", "TIMED.b"];
  await put(nc, "TIMED.job", "later", ["Nats-Schedule", "@every 1h"], target);
  await addStream(nc, "COUNTER", { allow_msg_counter: true });
  await put(nc, "COUNTER.a", "", ["Nats-Incr", "+41"]);
}

async function writeBuckets(scene: Scene): Promise<void> {
  const kv = await new Kvm(jetstream(scene.nc, PATIENT)).create("config", { history: 3 });
  for (let i = 0; i < 15; i++) await kv.put(["kept", "deleted", "purged"][i % 3] ?? "", `${i}`);
  await kv.delete("deleted");
  await kv.purge("purged");
  await cli(scene, "object", "add", "files");
  for (const [i, name] of ["firmware", "old", "firmware"].entries()) {
    writeFileSync(join(scene.dir, name), Buffer.alloc(300_000, `${name} ${i}`));
    await cli(scene, "object", "put", "files", name, "--force", "--no-progress");
  }
  await cli(scene, "object", "rm", "files", "old", "--force");
}

export async function writeStreams(scene: Scene): Promise<Creation[]> {
  const creations: Creation[] = [];
  const watchers = ["STREAM.CREATE.*", "CONSUMER.DURABLE.CREATE.*.*"].map((subject) =>
    scene.nc.subscribe(`$JS.API.${subject}`, {
      callback: (_, message) => void creations.push([message.subject, message.string()]),
    }),
  );
  await writeRemovals(scene.nc);
  await Promise.all([writeCopies(scene), writeBuckets(scene)]);
  await writeConsumers(scene.nc);
  // 2.9 removes an acknowledged message after its answer.
  await until(
    () => "an empty work queue",
    async () => (await stateOf(scene.nc, "DONE")).messages === 0,
  );
  for (const watcher of watchers) watcher.unsubscribe();
  return creations;
}

const digest = (data: string | Buffer): string => createHash("sha256").update(data).digest("hex");

/** The `_nats.` metadata names the server that answers. 2.9 stores no `name` for a durable consumer. */
function ownSettings({ metadata = {}, ...config }: Loose): Loose {
  const own = Object.entries(metadata).filter(([key]) => !key.startsWith("_"));
  return { name: config.durable_name, ...config, metadata: own };
}

async function readStream(nc: NatsConnection, name: string): Promise<Loose> {
  const { config, state, created } = await api(nc, `STREAM.INFO.${name}`);
  const messages = [];
  for (let seq = 0; ;) {
    const request = JSON.stringify({ seq: seq + 1, next_by_subj: ">" });
    const reply = await nc.request(`$JS.API.STREAM.MSG.GET.${name}`, request, PATIENT);
    const { message } = reply.json<Loose>();
    if (message === undefined) break;
    messages.push({ ...message, data: digest(message.data ?? "") });
    seq = message.seq;
  }
  const { bytes, last_seq, num_subjects } = state;
  // For a stream that has never had a message, nats-server reports 0 or 1.
  const first_seq = state.first_seq || 1;
  const counts = { messages: state.messages, bytes, first_seq, last_seq, num_subjects };
  return { config: ownSettings(config), created, counts, messages };
}

/** Reads a pull consumer to its end, which includes the messages that were pending. */
async function readConsumer(nc: NatsConnection, info: Loose): Promise<Loose> {
  const { stream_name, name, config, created, num_pending, num_ack_pending } = info;
  const deliveries: string[] = [];
  const count = config.deliver_subject ? 0 : num_pending + num_ack_pending;
  const replies = [];
  // An acknowledgement could cover a message that is not yet due again, so all come first.
  while (deliveries.length < count) {
    const pull = `$JS.API.CONSUMER.MSG.NEXT.${stream_name}.${name}`;
    const { subject, reply = "" } = await nc.request(pull, "1", PULL);
    const delivery = `${reply.split(".").at(-4)} ${subject}`;
    if (!deliveries.includes(delivery)) deliveries.push(delivery);
    replies.push(reply);
  }
  for (const reply of replies) await nc.request(reply, "+ACK", PATIENT);
  const progress = { num_pending, num_ack_pending, sent: info.delivered.consumer_seq };
  return { config: ownSettings(config), created, progress, deliveries: deliveries.sort() };
}

/** What clients see, by a name for each part. It consumes what is pending, and publishes more. */
export async function readStreams(
  scene: Scene,
  creations: Creation[],
): Promise<Record<string, Loose>> {
  const { nc, dir } = scene;
  const seen: Record<string, Loose> = {};
  const all: string[] = (await api(nc, "STREAM.NAMES")).streams;
  const names = all.filter((name) => !name.startsWith("$MQTT")).sort();
  for (const name of names) seen[`stream ${name}`] = await readStream(nc, name);
  for (const name of names)
    for (const info of (await api(nc, `CONSUMER.LIST.${name}`)).consumers)
      if (info.config.durable_name)
        seen[`consumer ${name} ${info.name}`] = await readConsumer(nc, info);
  const kv = await new Kvm(jetstream(nc, PATIENT)).open("config");
  const history = (seen["bucket"] = [] as string[]);
  for await (const entry of await kv.history())
    history.push(`${entry.revision} ${entry.operation} ${entry.key} ${entry.string()}`);
  await cli(scene, "object", "get", "files", "firmware", "-O", "got", "--force", "--no-progress");
  seen["object"] = digest(readFileSync(join(dir, "got")));
  seen["objects"] = await cli(scene, "object", "ls", "files", "--names");
  seen["duplicate"] = await put(nc, "LOG.a", "again", ["Nats-Msg-Id", "once"]);
  for (const name of ["LOG", "EMPTY", "PURGED", "DONE", "WANTED", "SEALED", "ORIGIN"])
    seen[`next message of ${name}`] = await put(nc, `${name}.a`, "after");
  for (const name of ["MIRROR", "SOURCED"]) {
    await untilStored(nc, name, "ORIGIN.a", "after");
    seen[`copies in ${name}`] = (await stateOf(nc, name)).messages;
  }
  // Programs create their streams and consumers at each start.
  for (const [subject, body] of creations)
    seen[`repeated ${subject}`] = (await nc.request(subject, body, PATIENT)).json<Loose>().error;
  if (scene.minor >= 15) seen["counter"] = await put(nc, "COUNTER.a", "", ["Nats-Incr", "+1"]);
  return seen;
}
