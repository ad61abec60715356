/**
 * JetStream loads: publish, consume, work queue, mirror, source, key-value put and get. Each moves a fixed
 * number of messages, counts the answers or deliveries that arrive, and checks the stream's state.
 */
import { performance } from "node:perf_hooks";
import { setTimeout as sleep } from "node:timers/promises";
import { cpuSeconds } from "../../lib/processes.mjs";
import { frameOf, Traffic } from "../traffic.mjs";
import { JetStreamClient } from "./client.mjs";

/**
 * @typedef {{ port: number, pid: number, work: keyof typeof WORK, storage: "file" | "memory",
 *   messages: number, payloadBytes: number, window: number, warmUp: boolean }} Job
 *   `window`: requests that may be unanswered; 1 means one request at a time.
 * @typedef {{ job: Job, name: string, count: number, client: JetStreamClient }} Run
 */

const DEFAULTS = { payloadBytes: 120, window: 4000, warmUp: true };
/** The share of the measured messages that a warm-up moves through a stream of its own. */
const WARM_UP_SHARE = 0.3;
const KEYS = 10_000;
const [DEVICES, SENSORS] = [100, 20];
const BATCH = 1000;
const OPEN_PULLS = 4;
const POLL_MS = 10;
/** The payloads that a publisher sends before it repeats them. */
const CYCLE_BYTES = 2 * 1024 * 1024;
const CLOSING_BRACE = 125;
const ACK_END = Buffer.from(" 0\r\n\r\n");
const PUB = Buffer.from("PUB ");

/**
 * Each kind of work prepares its stream and returns the part that is timed.
 * @satisfies {Record<string, (run: Run) => Promise<() => Promise<void>>>}
 */
const WORK = {
  async publish(run) {
    await createStream(run, {});
    const publish = publisher(run, run.job.window);
    return async () => {
      await publish();
      await expectMessages(run, run.count);
    };
  },
  async readings(run) {
    const { client, name, count, job } = run;
    await createStream(run, {});
    const frames = Array.from({ length: DEVICES * SENSORS }, (_, i) =>
      client.frame(
        `${name}.pump-${i % DEVICES}.sensor.s${Math.floor(i / DEVICES)}`,
        `{"value":${i}}`.padEnd(job.payloadBytes),
      ),
    );
    return async () => {
      await requests(client, frames, count, job.window, () => isStored(client))();
      await expectMessages(run, count);
    };
  },
  async pull(run) {
    await createStream(run, {});
    await publisher(run, DEFAULTS.window)();
    await createConsumer(run);
    return () => consume(run);
  },
  async workQueue(run) {
    await createStream(run, { retention: "workqueue" });
    await createConsumer(run);
    const producer = { ...run, client: await JetStreamClient.open(run.job.port) };
    const publish = publisher(producer, run.job.window);
    return async () => {
      await Promise.all([publish(), consume(run)]);
      await expectMessages(run, 0);
    };
  },
  mirror: (run) => copy(run, (origin) => ({ mirror: origin })),
  source: (run) => copy(run, (origin) => ({ sources: [origin] })),
  async put(run) {
    await createBucket(run);
    const put = putter(run, run.count, run.job.window);
    return async () => {
      await put();
      await expectMessages(run, Math.min(KEYS, run.count));
    };
  },
  async get(run) {
    const { client, name, count, job } = run;
    await createBucket(run);
    await putter(run, KEYS, DEFAULTS.window)();
    const frames = keysOf(name).map((key) => client.frame(`$JS.API.DIRECT.GET.${name}.${key}`, ""));
    // A status would have a space behind `NATS/1.0`.
    const isValue = () => client.hasHeaders && client.bytes[client.payloadStart + 8] === 13;
    return requests(client, frames, count, job.window, isValue);
  },
};

/**
 * @param {Partial<Job> & Pick<Job, "port" | "pid" | "work" | "storage" | "messages">} given
 * @returns {Promise<Record<string, number>>}
 */
export async function run(given) {
  const job = { ...DEFAULTS, ...given };
  const client = await JetStreamClient.open(job.port);
  if (job.warmUp) {
    const count = Math.ceil(job.messages * WARM_UP_SHARE);
    await (
      await WORK[job.work]({ job, client, name: "WARM", count })
    )();
    await client.api("STREAM.DELETE.WARM");
  }
  const timed = await WORK[job.work]({ job, client, name: "BENCH", count: job.messages });
  const serverBefore = cpuSeconds(job.pid);
  const generatorBefore = process.cpuUsage();
  const began = performance.now();
  await timed();
  const seconds = (performance.now() - began) / 1000;
  const serverSeconds = cpuSeconds(job.pid) - serverBefore;
  const { user, system } = process.cpuUsage(generatorBefore);
  return {
    rate: job.messages / seconds,
    cpuMicros: (serverSeconds * 1e6) / job.messages,
    serverCpu: serverSeconds / seconds,
    generatorCpu: (user + system) / 1e6 / seconds,
  };
}

/**
 * @param {Run} run
 * @param {object} config
 */
function createStream({ client, name, job }, config) {
  const subjects = [`${name}.>`];
  return client.api(`STREAM.CREATE.${name}`, { name, subjects, storage: job.storage, ...config });
}

/**
 * Fills another stream. The returned function creates this one, and waits until it has every message.
 * @param {Run} run
 * @param {(origin: { name: string }) => object} configOf
 * @returns {Promise<() => Promise<void>>}
 */
async function copy(run, configOf) {
  const { client, name, count } = run;
  const origin = { ...run, name: `${name}_ORIGIN` };
  await createStream(origin, {});
  await publisher(origin, DEFAULTS.window)();
  return async () => {
    await createStream(run, { subjects: [], ...configOf({ name: origin.name }) });
    while ((await client.api(`STREAM.INFO.${name}`))["state"].last_seq < count)
      await sleep(POLL_MS);
    await expectMessages(run, count);
  };
}

/** @param {Run} run */
function createBucket(run) {
  const config = { max_msgs_per_subject: 1, discard: "new", allow_direct: true };
  return createStream(run, { ...config, allow_rollup_hdrs: true, deny_delete: true });
}

/** @param {Run} run */
function createConsumer({ client, name }) {
  const config = { durable_name: "C", ack_policy: "explicit", max_ack_pending: 10 * BATCH };
  return client.api(`CONSUMER.CREATE.${name}.C`, { stream_name: name, config });
}

/**
 * @param {Run} run
 * @param {number} expected
 */
async function expectMessages({ client, name }, expected) {
  const { state } = await client.api(`STREAM.INFO.${name}`);
  if (state.messages !== expected) throw new Error(`${state.messages} stored, not ${expected}`);
}

/** @param {string} name */
function keysOf(name) {
  return Array.from({ length: KEYS }, (_, i) => `${name}.device.${(i * 7919) % KEYS}`);
}

/**
 * @param {Run} run
 * @param {number} window
 */
function publisher({ client, name, job, count }, window) {
  const traffic = new Traffic({ payloadBytes: job.payloadBytes, prefix: name });
  const length = Math.min(count, Math.ceil(CYCLE_BYTES / job.payloadBytes));
  const frames = Array.from({ length }, () => frameOf(traffic.next(), "PUB", client.inbox));
  return requests(client, frames, count, window, () => isStored(client));
}

/**
 * @param {Run} run
 * @param {number} count
 * @param {number} window
 */
function putter({ client, name, job }, count, window) {
  const traffic = new Traffic({ payloadBytes: job.payloadBytes });
  const frames = keysOf(name).map((key) => client.frame(key, traffic.next().payload));
  return requests(client, frames, count, window, () => isStored(client));
}

/**
 * An acknowledgement starts with `{"stream"` and an error with `{"error"`.
 * @param {JetStreamClient} client
 */
function isStored(client) {
  return !client.hasHeaders && client.bytes[client.payloadStart + 2] === 115;
}

/**
 * Returns a function that sends the frames in a cycle until `count` of them are answered.
 * @param {JetStreamClient} client
 * @param {string[]} frames
 * @param {number} count
 * @param {number} window
 * @param {() => boolean} isGood checks the current answer
 * @returns {() => Promise<void>}
 */
function requests(client, frames, count, window, isGood) {
  const block = Buffer.from(frames.join(""), "latin1");
  const starts = [0];
  for (const frame of frames) starts.push(Number(starts.at(-1)) + frame.length);
  let [sent, answered] = [0, 0];
  return () =>
    new Promise((resolve) => {
      client.onFrame = () => {
        if (!isGood()) throw new Error(`request ${answered + 1} failed: ${client.text()}`);
        answered++;
      };
      client.onBatchEnd = () => {
        if (answered === count) resolve();
        const limit = Math.min(count, answered + window);
        while (sent < limit) {
          const first = sent % frames.length;
          const last = Math.min(frames.length, first + limit - sent);
          client.socket.write(block.subarray(starts[first], starts[last]));
          sent += last - first;
        }
      };
      client.onBatchEnd();
    });
}

/**
 * Pulls all messages in batches, then waits until the consumer's ack floor has reached the last.
 * @param {Run} run
 */
async function consume({ client, name, count }) {
  const next = `$JS.API.CONSUMER.MSG.NEXT.${name}.C`;
  const acks = Buffer.alloc(2 * BATCH * OPEN_PULLS * 128);
  let [requested, received, ackBytes] = [0, 0, 0];
  await new Promise((resolve) => {
    client.onFrame = () => {
      const { bytes, sizesAt, payloadEnd } = client;
      if (bytes[payloadEnd - 1] !== CLOSING_BRACE) {
        throw new Error(`delivery ${received + 1} is wrong: ${client.text()}`);
      }
      received++;
      let at = client.lineStart;
      while (bytes[at] !== 36) at++;
      for (const byte of PUB) acks[ackBytes++] = byte;
      while (at < sizesAt) acks[ackBytes++] = Number(bytes[at++]);
      for (const byte of ACK_END) acks[ackBytes++] = byte;
    };
    client.onBatchEnd = () => {
      while (requested < count && requested - received <= (OPEN_PULLS - 1) * BATCH) {
        const batch = Math.min(BATCH, count - requested);
        ackBytes += acks.write(client.frame(next, `{"batch":${batch}}`), ackBytes, "latin1");
        requested += batch;
      }
      if (ackBytes > 0) client.socket.write(Buffer.from(acks.subarray(0, ackBytes)));
      ackBytes = 0;
      if (received === count) resolve(undefined);
    };
    client.onBatchEnd();
  });
  while ((await client.api(`CONSUMER.INFO.${name}.C`))["ack_floor"].stream_seq < count);
}
