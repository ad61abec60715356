/** Rows for a hub and its leaves: messages both ways, compression, a storm of leaves. */
import { freePort, natsSide } from "../lib/servers.mjs";
import { cpuTime, rate, startLeafPair } from "./row.mjs";

/** @typedef {import("./row.mjs").Row} Row */

const SIZES = { "120 B": 120, "3.5 KB": 3500 };

/**
 * Each side is a leaf below a nats-server hub, over TLS. Only the leaf's CPU time counts.
 * @param {"leaf to hub" | "hub to leaf"} direction
 * @param {string} compression
 * @param {keyof typeof SIZES} size
 * @param {number} [atLeast]
 * @returns {Row}
 */
function across(direction, compression, size, atLeast) {
  const name = `${direction}, ${compression}, ${size}`;
  const metrics = rate(name, atLeast);
  if (direction === "leaf to hub")
    metrics["writtenBytes"] = { label: `${name}: wire`, unit: "B", better: "lower", atLeast: 0.97 };
  return {
    name,
    metrics,
    run: async (context) => {
      const { hub, leaf } = await startLeafPair(context, compression, true, natsSide());
      const [from, to] = direction === "leaf to hub" ? [leaf, hub] : [hub, leaf];
      return context.load("throughput", {
        publishPort: from.port,
        subscribePort: to.port,
        pids: [leaf.pid],
        payloadBytes: SIZES[size],
        // With more in flight, a nats-server in `s2_best` takes seconds to finish.
        ...(compression === "s2_best" && { windowBytes: 2 * 1024 * 1024 }),
      });
    },
  };
}

/**
 * The fixed cost of one small read and one small write.
 * @param {string} name
 * @param {boolean} isAcross
 * @returns {Row}
 */
function trickle(name, isAcross) {
  return {
    name,
    metrics: { cpuMicros: cpuTime(name, 1) },
    mostlyWaits: true,
    run: async (context) => {
      const pair = isAcross ? await startLeafPair(context, "s2_fast", true, natsSide()) : null;
      const { port, pid } = pair?.leaf ?? (await context.start(""));
      const ports = { publishPort: port, subscribePort: pair?.hub.port ?? port };
      const load = { publishers: 50, perSecond: 1000, warmupSeconds: 15, seconds: 8 };
      return context.load("trickle", { ...ports, pid, ...load });
    },
  };
}

const LEAVES = 1000;

/** @type {Row} */
const storm = {
  name: `${LEAVES} leaves storm`,
  metrics: {
    connectMs: {
      label: `${LEAVES} leaves, 10 subs each: all connected`,
      unit: "ms",
      better: "lower",
    },
    convergedMs: { label: `${LEAVES} leaves: all interest told`, unit: "ms", better: "lower" },
    kilobytesEach: { label: `${LEAVES} leaves: memory each`, unit: "KB", better: "lower" },
    publishMs: { label: `${LEAVES} leaves: 100 x 128 B to all`, unit: "ms", better: "lower" },
  },
  run: async ({ start, load, quick }) => {
    const leafPort = await freePort();
    const hub = await start(`leafnodes { host: 127.0.0.1, port: ${leafPort}, compression: off }`);
    const leaves = quick ? 100 : LEAVES;
    const shape = { leaves, subscriptions: 10, messages: 100, payloadBytes: 128, settleSeconds: 2 };
    return load("leaf-storm", { leafPort, clientPort: hub.port, pid: hub.pid, ...shape });
  },
};

/** @type {Row[]} */
export const leafRows = [
  across("leaf to hub", "s2_fast", "120 B", 2),
  across("leaf to hub", "s2_better", "120 B", 1.6),
  across("leaf to hub", "s2_best", "120 B", 2),
  across("leaf to hub", "s2_fast", "3.5 KB", 1.1),
  across("leaf to hub", "s2_better", "3.5 KB", 1.1),
  across("hub to leaf", "s2_fast", "120 B", 1.5),
  across("hub to leaf", "s2_fast", "3.5 KB", 1),
  across("leaf to hub", "s2_auto", "120 B", 2),
  trickle("50 publishers to the hub, s2_fast", true),
  trickle("50 publishers on one server", false),
  storm,
];
