/** Rows for two members of a cluster, with the defaults of both kinds of server. */
import { freePort } from "../lib/servers.mjs";
import { percentiles, rate, roundTripShape } from "./row.mjs";

/**
 * @typedef {import("./row.mjs").Row} Row
 * @typedef {import("./row.mjs").Context} Context
 * @typedef {import("../lib/servers.mjs").Server} Server
 * @typedef {(context: Context) => Promise<[Server, Server]>} StartPair
 */

const SUBSCRIPTIONS = 100_000;

/**
 * @param {string} name
 * @param {number} port
 * @param {number} [seed]
 * @param {string} [more]
 */
function member(name, port, seed, more = "") {
  const routes = seed === undefined ? "" : `routes: [ "nats-route://127.0.0.1:${seed}" ]`;
  return `server_name: ${name}, cluster { name: bench, listen: "127.0.0.1:${port}", ${routes} }\n${more}`;
}

/**
 * @param {Context} context
 * @returns {Promise<[Server, Server]>}
 */
async function startMembers({ start }) {
  const port = await freePort();
  const one = await start(member("one", port));
  return [one, await start(member("two", await freePort(), port))];
}

/**
 * @param {string} name
 * @param {number} atLeast
 * @param {object} job
 * @param {StartPair} startPair
 * @returns {Row}
 */
export function across(name, atLeast, job, startPair = startMembers) {
  return {
    name,
    metrics: rate(name, atLeast),
    run: async (context) => {
      const [one, two] = await startPair(context);
      const pids = [one.pid, two.pid];
      return context.load("throughput", {
        publishPort: one.port,
        subscribePort: two.port,
        pids,
        ...job,
      });
    },
  };
}

/**
 * @param {string} name
 * @param {StartPair} startPair
 * @returns {Row}
 */
export function roundTripAcross(name, startPair) {
  return {
    name,
    metrics: percentiles(name),
    run: async (context) => {
      const [one, two] = await startPair(context);
      const shape = roundTripShape(context);
      const ports = { requestPort: one.port, respondPort: two.port };
      return context.load("latency", { ...ports, pids: [one.pid, two.pid], ...shape });
    },
  };
}

/** @type {Row[]} */
export const routeRows = [
  across("across a route, 120 B", 2, {}),
  roundTripAcross("request-reply across a route", startMembers),
  {
    name: "join a cluster",
    metrics: {
      ms: {
        label: `a member joins a cluster with ${SUBSCRIPTIONS} subscriptions: all interest known`,
        unit: "ms",
        better: "lower",
        atLeast: 1,
      },
    },
    run: async ({ start, load, quick }) => {
      const [port, gate, http] = [await freePort(), await freePort(), await freePort()];
      const one = await start(member("one", port));
      // It dials a port that the load opens when the subscriptions are there.
      await start(member("two", await freePort(), gate, `http: "127.0.0.1:${http}"`));
      const subscriptions = quick ? 1000 : SUBSCRIPTIONS;
      return load("join", { port: one.port, routePort: port, gate, http, subscriptions });
    },
  },
];
