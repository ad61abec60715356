/** Rows for a publisher who waits for nobody: how much arrives, how fast, and what it costs others. */
import { startLeafPair } from "./row.mjs";

/**
 * @typedef {import("./row.mjs").Row} Row
 * @typedef {import("./row.mjs").Context} Context
 */

/** All of them; a receiver that misses one is below. */
const ALL = 99.9999;

/**
 * The port to publish to, and the one to subscribe to: of one server, or of a leaf and its hub.
 * @param {Context} context
 * @param {boolean} isAcross
 */
async function ports(context, isAcross) {
  if (!isAcross) {
    const { port } = await context.start("");
    return { publishPort: port, subscribePort: port };
  }
  const { hub, leaf } = await startLeafPair(context, "off");
  return { publishPort: hub.port, subscribePort: leaf.port };
}

/**
 * @param {string} name
 * @param {boolean} isAcross
 * @returns {Row}
 */
function burst(name, isAcross) {
  return {
    name,
    metrics: {
      rate: { label: name, unit: "msgs/s", better: "higher", atLeast: 1 },
      arrived: { label: `${name}: arrived`, unit: "%", better: "higher", above: ALL },
    },
    run: async (context) => {
      const job = { messages: context.quick ? 10_000 : 300_000, receiver: "javascript" };
      return context.load("burst", { ...(await ports(context, isAcross)), ...job });
    },
  };
}

/**
 * Round trips while another client publishes all it can to a raw reader.
 * @param {string} name
 * @param {boolean} isAcross
 * @returns {Row}
 */
function latencyBeside(name, isAcross) {
  return {
    name,
    metrics: {
      p50: { label: `${name}: p50`, unit: "us", better: "lower", below: 5000 },
      worst: { label: `${name}: worst`, unit: "us", better: "lower", atLeast: 1 },
    },
    run: async (context) => {
      const { publishPort, subscribePort } = await ports(context, isAcross);
      const messages = context.quick ? 100_000 : 10_000_000;
      const flood = context.load("burst", {
        publishPort,
        subscribePort,
        messages,
        receiver: "raw",
      });
      const trips = await context.load("latency", {
        requestPort: publishPort,
        respondPort: subscribePort,
        payloadBytes: 16,
        pids: [],
        seconds: 3,
        warmupSeconds: 1,
      });
      const { arrived } = await flood;
      return { ...trips, arrived: Number(arrived) };
    },
  };
}

/** @type {Row[]} */
export const burstRows = [
  burst("burst to a JavaScript client, 120 B", false),
  burst("burst to a JavaScript client behind a leaf", true),
  latencyBeside("request-reply beside a burst", false),
  latencyBeside("request-reply over a leaf link that a burst fills", true),
];
