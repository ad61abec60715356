/** Rows for the operations in which Frond is weakest, so that `--against` notices if one becomes slower. */
import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { freePort } from "../lib/servers.mjs";
import { withStore } from "./jetstream.mjs";
import { certificates, cpuTime, tlsBlocks } from "./row.mjs";

/** @typedef {import("./row.mjs").Row} Row */

const QUICK_SIZE = 100;
const STARTS = 11;

/**
 * @param {string} title
 * @param {import("../load/operations.mjs").Job["operation"]} operation
 * @param {number} size
 * @param {(otherPort: number) => string} [config] what the server needs beside JetStream
 * @returns {Row}
 */
function operationRow(title, operation, size, config = () => "") {
  const name = `operation: ${title}`;
  return {
    name,
    isUsual: true,
    metrics: { cpuMicros: cpuTime(name, 1) },
    async run(context) {
      const { quick, side } = context;
      const otherPort = await freePort();
      const start = (/** @type {string} */ store) =>
        context.start(`${store}\n${config(otherPort)}`);
      const shape = quick
        ? { size: QUICK_SIZE, warmUpSeconds: 0, seconds: 0 }
        : { size, warmUpSeconds: side.name === "nats-server" ? 0.3 : 3, seconds: 0.5 };
      return withStore({ ...context, start }, async (started) => {
        const { port, pid } = await started();
        const job = { port, pid, otherPort, caFile: certificates().ca, operation, ...shape };
        return context.load("operations", job);
      });
    },
  };
}

const PUB = "operation: frond pub of one message";

/** @type {Row} */
const pubStart = {
  name: PUB,
  frondOnly: true,
  isUsual: true,
  metrics: {
    ms: { label: PUB, unit: "ms", better: "lower" },
    bareMs: { label: `${PUB}: bare Node`, unit: "ms", better: "lower" },
  },
  async run({ start, side, quick }) {
    const { port } = await start("");
    const pub = [
      join(side.root, "dist/bin/frond.js"),
      "-s",
      `127.0.0.1:${port}`,
      "pub",
      "-q",
      "a",
      "b",
    ];
    const median = (/** @type {string[]} */ args) => {
      const times = Array.from({ length: quick ? 1 : STARTS }, () => {
        const before = performance.now();
        execFileSync(side.command, args);
        return performance.now() - before;
      });
      return Number(times.sort((a, b) => a - b)[times.length >> 1]);
    };
    return { ms: median(pub), bareMs: median(["-e", "0"]) };
  },
};

const connz = (/** @type {number} */ port) => `http: "127.0.0.1:${port}"`;

/** @type {Row[]} */
export const operationRows = [
  pubStart,
  operationRow("/connz of 20 clients", "connz", 20, connz),
  operationRow("/connz of 2,000 clients", "connz", 2000, connz),
  operationRow("a login with TLS", "tlsLogin", 0, () => String(tlsBlocks()[0])),
  operationRow(
    "WebSocket deflate of 16 KB",
    "deflate",
    16_384,
    (port) => `websocket { listen: "127.0.0.1:${port}", no_tls: true, compression: true }`,
  ),
  operationRow("a get of 16 KB", "messageGet", 16_384),
  operationRow("store and read a chunk of 128 KB", "chunks", 131_072),
  operationRow("create and delete a durable consumer", "durableConsumer", 1000),
  operationRow("a stream's info with 50,000 subjects", "streamInfo", 50_000),
  operationRow(
    "2,000 retained MQTT messages",
    "retained",
    2000,
    (port) => `server_name: bench\nmqtt { listen: "127.0.0.1:${port}" }`,
  ),
];
