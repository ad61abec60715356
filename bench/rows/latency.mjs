/** Rows for the request-reply round trip, on one server and across a leaf link. */
import { percentiles, roundTripShape, startLeafPair } from "./row.mjs";

/** @typedef {import("./row.mjs").Row} Row */

/**
 * @param {string} name
 * @param {number} atLeast
 * @param {string} compression
 * @param {boolean} hasTls
 * @returns {Row}
 */
function acrossLeaf(name, atLeast, compression, hasTls) {
  return {
    name,
    metrics: percentiles(name, atLeast),
    run: async (context) => {
      const { hub, leaf } = await startLeafPair(context, compression, hasTls);
      const ports = { requestPort: leaf.port, respondPort: hub.port };
      return context.load("latency", {
        ...ports,
        pids: [hub.pid, leaf.pid],
        ...roundTripShape(context),
      });
    },
  };
}

/** @type {Row[]} */
export const latencyRows = [
  {
    name: "request-reply",
    metrics: percentiles("request-reply"),
    run: async (context) => {
      const { port, pid } = await context.start("");
      return context.load("latency", {
        requestPort: port,
        respondPort: port,
        pids: [pid],
        ...roundTripShape(context),
      });
    },
  },
  acrossLeaf("request-reply across a leaf, TLS", 1.2, "", true),
];
