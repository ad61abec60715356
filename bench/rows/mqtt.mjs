/**
 * Rows for MQTT: throughput at QoS 0 and 1, and the memory of idle devices. Each round of
 * nats-server also measures mosquitto, whose figure gets its own line.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { withMosquitto } from "../lib/mosquitto.mjs";
import { freePort } from "../lib/servers.mjs";
import { rate, SAME_INTERVAL } from "./row.mjs";

/**
 * @typedef {import("./row.mjs").Row} Row
 * @typedef {import("./row.mjs").Context} Context
 * @typedef {Record<string, number>} Result
 */

const DEVICES = 10_000;
const MAX_KILOBYTES_EACH = 15;
const THROUGHPUT = { seconds: 1.5, warmupSeconds: 1 };
const RATE = /** @type {const} */ ({ unit: "msgs/s", better: "higher" });
const MEMORY = /** @type {const} */ ({ unit: "KB", better: "lower" });

/**
 * Applies a load to the side's server, with file storage. `mosquitto` is the result of the same
 * load on mosquitto; on Frond's side it is Frond's result again, so that each line has both cells.
 * @param {Context} context
 * @param {string} load
 * @param {object} job
 * @returns {Promise<{ own: Result, mosquitto: Result }>}
 */
async function measure(context, load, job) {
  const folder = mkdtempSync(join(tmpdir(), "frond-bench-mqtt-"));
  const apply = (/** @type {number} */ port, /** @type {number} */ pid) =>
    context.load(`mqtt/${load}`, { ...job, port, pid });
  try {
    const port = await freePort();
    const server = await context.start(
      `jetstream { store_dir: ${JSON.stringify(folder)}, ${SAME_INTERVAL} }\nmqtt { listen: "127.0.0.1:${port}" }`,
    );
    const own = await apply(port, server.pid).finally(() => server.stop());
    if (context.side.name !== "nats-server") return { own, mosquitto: own };
    const other = await freePort();
    return { own, mosquitto: await withMosquitto(other, folder, (pid) => apply(other, pid)) };
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

/**
 * @param {Context} context
 * @param {0 | 1} qos
 */
async function throughput(context, qos) {
  const { own, mosquitto } = await measure(context, "throughput", { ...THROUGHPUT, qos });
  return { ...own, mosquitto: Number(mosquitto["rate"]) };
}

/**
 * @param {Context} context
 * @param {0 | 1} qos
 */
async function idleDevices(context, qos) {
  const size = context.quick
    ? { devices: 200, settleSeconds: 0.1 }
    : { devices: DEVICES, settleSeconds: 3 };
  const { own, mosquitto } = await measure(context, "devices", { ...size, qos });
  return { ...own, mosquitto: Number(mosquitto["kilobytesEach"]) };
}

/** @type {Row[]} */
export const mqttRows = [
  {
    name: "MQTT QoS 0",
    metrics: {
      ...rate("MQTT QoS 0, 120 B", 2),
      mosquitto: { label: "MQTT QoS 0, 120 B: against mosquitto", ...RATE },
    },
    run: (context) => throughput(context, 0),
  },
  {
    name: "MQTT QoS 1",
    metrics: {
      ...rate("MQTT QoS 1, 120 B, file", 1.5),
      mosquitto: { label: "MQTT QoS 1, 120 B: against mosquitto in memory", ...RATE },
    },
    run: (context) => throughput(context, 1),
  },
  {
    name: "MQTT idle devices",
    metrics: {
      kilobytesEach: {
        label: `${DEVICES} idle MQTT devices: memory each`,
        ...MEMORY,
        below: MAX_KILOBYTES_EACH,
      },
      mosquitto: { label: `${DEVICES} idle MQTT devices: against mosquitto`, ...MEMORY },
    },
    run: (context) => idleDevices(context, 0),
  },
  {
    name: "MQTT idle persistent sessions",
    frondOnly: true,
    metrics: {
      kilobytesEach: {
        label: `${DEVICES} idle MQTT devices, persistent: memory each`,
        ...MEMORY,
        below: MAX_KILOBYTES_EACH,
      },
    },
    run: (context) => idleDevices(context, 1),
  },
];
