/**
 * Rows that compare a spool with its alternative: a nats-server leaf with a local stream, which a
 * stream at the hub sources. Both devices are below a nats-server hub, unless a row says otherwise.
 */
import { randomInt } from "node:crypto";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "@nats-io/transport-node";
import { FaultProxy } from "../../dist/src/testing/index.js";
import { exactCpuSeconds } from "../lib/processes.mjs";
import { freePort, natsSide } from "../lib/servers.mjs";
import { until } from "../lib/slow-line.mjs";
import { cpuTime, tlsBlocks } from "./row.mjs";

/**
 * @typedef {import("./row.mjs").Row} Row
 * @typedef {import("./row.mjs").Context} Context
 * @typedef {import("@nats-io/transport-node").NatsConnection} Client
 */

const ROUND_TRIP_MS = 80;
const USUAL_LINE = { roundTripMs: ROUND_TRIP_MS, hasOwnHub: false };
const LONG_LINE = { roundTripMs: 600, hasOwnHub: true };
const PATIENCE_MS = 120_000;
/** A nats-server drops plain messages that overflow its stream's queue. */
const BURST = 5000;
/** 2 Mbit/s. */
const LIMITED_BYTES_A_SECOND = 250_000;
const STREAM = { name: "T", subjects: ["telemetry.>"] };
const SOURCING = { name: "T", sources: [{ name: "T", external: { api: "$JS.edge.API" } }] };

/** Returns the number of messages in the stream. @param {Client} client @param {string} verb @param {object} [body] */
async function stream(client, verb, body = {}) {
  const subject = `$JS.API.STREAM.${verb}.T`;
  const answer = await client.request(subject, JSON.stringify(body), { timeout: PATIENCE_MS });
  const { state } = JSON.parse(answer.string());
  if (state === undefined) throw new Error(`${subject} failed: ${answer.string()}`);
  return Number(state.messages);
}

class Device {
  published = 0;
  /** Whether a reading is a bare number, as from a simple sensor. */
  isBare = false;

  /** @param {number} pid @param {number} hubPid @param {FaultProxy} proxy @param {Client} near @param {Client} far */
  constructor(pid, hubPid, proxy, near, far) {
    this.pid = pid;
    this.hubPid = hubPid;
    this.proxy = proxy;
    this.near = near;
    this.far = far;
  }

  /** Publishes about 80 bytes, with a time and two noisy values. */
  publish() {
    const values = `"temp":21.${randomInt(10, 100)},"pressure":101.${randomInt(10)}`;
    const body = `{"device":"pump-0017","n":${++this.published},"ts":${Date.now()},${values}}`;
    this.near.publish("telemetry.site7.pump17", this.isBare ? `21.${randomInt(10, 100)}` : body);
  }

  /** Each reading has its own write, also after a late timer. @param {number} perSecond @param {number} seconds */
  async publishFor(perSecond, seconds) {
    const began = performance.now();
    for (let i = 1; i <= perSecond * seconds && performance.now() < began + 1000 * seconds; i++) {
      this.publish();
      await sleep(Math.max(1, began + (1000 * i) / perSecond - performance.now()));
    }
  }

  /** Waits until a stream, by default the hub's, has exactly the published readings. */
  async stored(client = this.far) {
    const deadline = performance.now() + PATIENCE_MS;
    for (let count = 0; (count = await stream(client, "INFO")) !== this.published; await sleep(20))
      if (count > this.published || performance.now() > deadline)
        throw new Error(`the stream has ${count} of ${this.published} readings`);
  }

  /** The device's CPU time and the link's bytes for each reading of `work`. @param {() => Promise<void>} work */
  async costOf(work) {
    const read = async () => {
      await this.stored();
      // The last acknowledgements are still on the line.
      await sleep(ROUND_TRIP_MS);
      const { pid, proxy, published } = this;
      return { cpu: exactCpuSeconds(pid), bytes: proxy.bytesUp + proxy.bytesDown, published };
    };
    const before = await read();
    await work();
    const after = await read();
    const count = after.published - before.published;
    return {
      cpuMicros: (1e6 * (after.cpu - before.cpu)) / count,
      bytes: (after.bytes - before.bytes) / count,
    };
  }
}

/**
 * Runs `use` once a first reading has reached the hub's stream.
 * @param {Context} context
 * @param {(device: Device) => Promise<Record<string, number>>} use
 */
async function withDevice(
  { start, side },
  use,
  spoolOptions = "",
  remoteOptions = "",
  line = USUAL_LINE,
) {
  const dir = mkdtempSync(join(tmpdir(), "frond-bench-sourcing-"));
  /** @type {(() => unknown)[]} */
  const cleanUps = [() => rmSync(dir, { recursive: true, force: true })];
  const store = (/** @type {string} */ name) => `store_dir: ${JSON.stringify(join(dir, name))}`;
  const [hubTls, leafTls] = tlsBlocks();
  const isSourced = side.name === "nats-server";
  try {
    const port = await freePort();
    const listener = `listen: "127.0.0.1:${port}", no_advertise: true, compression: s2_fast, ${hubTls}`;
    const hubConfig = `jetstream { domain: hub, ${store("hub")} }\nleafnodes { ${listener} }`;
    const hub = await start(`server_name: hub\n${hubConfig}`, line.hasOwnHub ? side : natsSide());
    const proxy = await FaultProxy.start({ port, delay: line.roundTripMs / 2, passGossip: true });
    cleanUps.push(hub.stop, () => proxy.close());
    const leaf = await start(`server_name: edge
      ${isSourced ? `jetstream { domain: edge, ${store("edge")} }` : store("edge")}
      leafnodes { remotes: [{ url: "tls://127.0.0.1:${proxy.port}", compression: s2_fast, ${leafTls}
        ${isSourced ? "" : `${remoteOptions}\nspool { subjects: "telemetry.>", sync: 2m\n${spoolOptions} }`} }] }`);
    const [near, far] = [await connect({ port: leaf.port }), await connect({ port: hub.port })];
    cleanUps.push(leaf.stop, () => Promise.all([near.close(), far.close()]));
    if (isSourced) await stream(near, "CREATE", STREAM);
    // A source whose first request finds no link pauses for seconds.
    const link = near.subscribe("ready", { callback: () => {} });
    await until(() => {
      far.publish("ready");
      return link.getReceived() > 0;
    }, 50);
    await stream(far, "CREATE", isSourced ? SOURCING : { ...STREAM, allow_batched: true });
    const device = new Device(leaf.pid, hub.pid, proxy, near, far);
    device.publish();
    await device.stored();
    return await use(device);
  } finally {
    for (const cleanUp of cleanUps.toReversed()) await cleanUp();
  }
}

/**
 * Stores readings during an outage, and sends them. The outage lasts until all are stored, and at least `outageMs`.
 * @param {Context} context @param {Device} device
 */
async function backlog({ quick, side }, device, readings = 200_000, outageMs = 0) {
  const { proxy, near } = device;
  let [dialMs, sendMs, leafCpuMs, hubCpuMs] = [0, 0, 0, 0];
  const cpuMs = (/** @type {number} */ pid) => 1000 * exactCpuSeconds(pid);
  const cost = await device.costOf(async () => {
    proxy.refuse(true);
    proxy.cut();
    const outage = sleep(quick ? 0 : outageMs);
    for (let left = quick ? Math.min(readings, BURST) : readings; left > 0; left -= BURST) {
      for (let i = 0; i < Math.min(left, BURST); i++) device.publish();
      await (side.name === "nats-server" ? device.stored(near) : near.flush());
    }
    await outage;
    const [{ connections }, returned] = [proxy, performance.now()];
    proxy.refuse(false);
    await until(() => proxy.connections > connections);
    const began = performance.now();
    dialMs = began - returned;
    const [leafBefore, hubBefore] = [cpuMs(device.pid), cpuMs(device.hubPid)];
    await device.stored();
    sendMs = performance.now() - began;
    [leafCpuMs, hubCpuMs] = [cpuMs(device.pid) - leafBefore, cpuMs(device.hubPid) - hubBefore];
  });
  return { ...cost, sendMs, leafCpuMs, hubCpuMs, totalMs: dialMs + sendMs };
}

/** The costs at 500 readings a second, and then at 10. @param {Context} context @param {Device} device */
async function liveCosts({ quick }, device) {
  const [warmUp, seconds] = quick ? [0, 0.2] : [15, 10];
  await device.publishFor(500, warmUp);
  const busy = await device.costOf(() => device.publishFor(500, seconds));
  // V8 compacts its heap once after the start, as soon as the load falls.
  await device.publishFor(10, warmUp);
  return { busy, steady: await device.costOf(() => device.publishFor(10, seconds)) };
}

/** @param {string} label @returns {import("./row.mjs").Metric} */
const sendTime = (label, target = {}) => ({
  label: `${label}: time to send`,
  unit: "ms",
  better: "lower",
  ...target,
});

/** @param {string} label @returns {import("./row.mjs").Metric} */
const bytesOf = (label, target = {}) => ({
  label: `${label}: bytes`,
  unit: "B",
  better: "lower",
  ...target,
});

const NAME = "spool or sourcing";
const LINGER = "linger: 1s";
const LINGERING = `${NAME}, 10 a second, linger 1s`;
const BUSY = `${NAME}, 500 a second, default linger`;
const STEADY = `${NAME}, 10 a second`;
const SPARSE = `${NAME}, one in 5 s`;
const BACKLOG = `${NAME}, backlog of 200,000`;
const SECOND_BACKLOG = `${NAME}, second backlog`;

/**
 * What `timestamp: json` adds to the cost of two backlogs, and to the bytes of live readings.
 * @param {"numbers" | "objects"} kind
 * @returns {Row}
 */
function timestampRow(kind) {
  const name = `spool with timestamp, ${kind}`;
  /** @param {Context} context @param {string} mode */
  const measure = (context, mode) =>
    withDevice(
      context,
      async (device) => {
        device.isBare = kind === "numbers";
        const [first, second] = [await backlog(context, device), await backlog(context, device)];
        const live = await device.costOf(() => device.publishFor(500, context.quick ? 0.2 : 2));
        return {
          cpu: (first.cpuMicros + second.cpuMicros) / 2,
          bytes: second.bytes,
          live: live.bytes,
        };
      },
      `timestamp: ${mode}`,
    );
  return {
    name,
    frondOnly: true,
    metrics: {
      cpuMicros: cpuTime(`${name}, backlog`),
      cpuPercent: {
        label: `${name}, backlog: CPU against off`,
        unit: "%",
        better: "lower",
        below: 120,
      },
      bytes: bytesOf(`${name}, added to a backlog`, { below: 15 }),
      liveBytes: bytesOf(`${name}, added at 500 a second`, { below: 15 }),
    },
    async run(context) {
      const [off, on] = [await measure(context, "off"), await measure(context, "json")];
      const added = (/** @type {string} */ key) => Number(on[key]) - Number(off[key]);
      const cpuMicros = Number(on["cpu"]);
      const cpuPercent = (100 * cpuMicros) / Number(off["cpu"]);
      return { cpuMicros, cpuPercent, bytes: added("bytes"), liveBytes: added("live") };
    },
  };
}

/**
 * A first backlog with `linger: 1s` and one more option of the spool.
 * @param {string} option @param {number} [cpuTarget] @returns {Row}
 */
function lingeringBacklogRow(option, cpuTarget) {
  const name = `${NAME}, backlog with linger 1s and ${option.replace(":", "")}`;
  return {
    name,
    metrics: {
      cpuMicros: cpuTime(name, cpuTarget),
      bytes: bytesOf(name),
      sendMs: sendTime(name),
    },
    run: (context) => withDevice(context, (device) => backlog(context, device), option, LINGER),
  };
}

/** A backlog on a line with a limited rate. @param {string} name @param {number} outageMs @returns {Row} */
function limitedBacklogRow(name, outageMs) {
  return {
    name,
    metrics: {
      sendMs: sendTime(name, { atLeast: 1 }),
      // After a short outage, this would mostly show the random part of the pause before a dial.
      ...(outageMs > 0 && { totalMs: sendTime(`${name}, with the wait for a dial`) }),
    },
    run: (context) =>
      withDevice(context, (device) => {
        device.proxy.throttle(LIMITED_BYTES_A_SECOND, LIMITED_BYTES_A_SECOND);
        return backlog(context, device, 50_000, outageMs);
      }),
  };
}

/** A backlog that waits for round trips, below a hub of the same side. @param {number} readings @returns {Row} */
function longLineRow(readings) {
  const name = `${NAME}, ${readings.toLocaleString("en")} at a round trip of 600 ms`;
  return {
    name,
    isUsual: true,
    metrics: { sendMs: sendTime(name) },
    run: (context) =>
      withDevice(context, (device) => backlog(context, device, readings), "", "", LONG_LINE),
  };
}

/** @type {Row[]} */
export const sourcingRows = [
  timestampRow("numbers"),
  timestampRow("objects"),
  {
    name: `${NAME}, 500 and 10 a second, default linger`,
    metrics: {
      cpuMicros: cpuTime(BUSY, 1.3),
      bytes: bytesOf(BUSY, { atLeast: 2 }),
      steadyMicros: cpuTime(STEADY, 1.1),
      steadyBytes: bytesOf(STEADY, { below: 320 }),
    },
    sidesTogether: true,
    run: (context) =>
      withDevice(context, async (device) => {
        const { busy, steady } = await liveCosts(context, device);
        return { ...busy, steadyMicros: steady.cpuMicros, steadyBytes: steady.bytes };
      }),
  },
  {
    name: SPARSE,
    metrics: { cpuMicros: cpuTime(SPARSE, 1), bytes: bytesOf(SPARSE) },
    idles: true,
    timeoutMs: 900_000,
    run: (context) =>
      withDevice(context, (device) =>
        context.whileIdle(async () => {
          // V8 compacts its heap once after the start.
          const [perSecond, settle, seconds] = context.quick ? [10, 0, 0.2] : [0.2, 50, 120];
          await device.publishFor(perSecond, settle);
          return device.costOf(() => device.publishFor(perSecond, seconds));
        }),
      ),
  },
  {
    name: BACKLOG,
    metrics: {
      cpuMicros: cpuTime(BACKLOG, 2),
      bytes: bytesOf(BACKLOG),
      sendMs: sendTime(BACKLOG),
      leafCpuMs: { label: `${BACKLOG}: the leaf's work to send`, unit: "ms", better: "lower" },
      hubCpuMs: { label: `${BACKLOG}: the hub's work to receive`, unit: "ms", better: "lower" },
      secondMicros: cpuTime(SECOND_BACKLOG, 2),
      secondMs: sendTime(SECOND_BACKLOG),
    },
    run: (context) =>
      withDevice(context, async (device) => {
        // The first backlog includes the time in which V8 compiles the code that handles it.
        const first = await backlog(context, device);
        const second = await backlog(context, device);
        return { ...first, secondMicros: second.cpuMicros, secondMs: second.sendMs };
      }),
  },
  lingeringBacklogRow("batch: true", 1.25),
  lingeringBacklogRow("batch: false"),
  lingeringBacklogRow("confirm: hub"),
  limitedBacklogRow(`${NAME}, 50,000 at 2 Mbit/s`, 0),
  limitedBacklogRow(`${NAME}, 50,000 at 2 Mbit/s after 20 s`, 20_000),
  longLineRow(2000),
  longLineRow(100_000),
  {
    name: LINGERING,
    metrics: { cpuMicros: cpuTime(LINGERING), bytes: bytesOf(LINGERING, { atLeast: 2 }) },
    sidesTogether: true,
    run: (context) =>
      withDevice(context, async (device) => (await liveCosts(context, device)).steady, "", LINGER),
  },
];
