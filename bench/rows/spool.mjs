/** Rows for a leaf link with a spool: a healthy link, and the replay of a backlog. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { freePort } from "../lib/servers.mjs";
import { cpuTime } from "./row.mjs";

/**
 * @typedef {import("./row.mjs").Row} Row
 * @typedef {import("../lib/servers.mjs").Server} Server
 */

/**
 * Runs `use` with a hub and a leaf whose spool is in a folder that is removed afterwards.
 * @param {import("./row.mjs").Context} context
 * @param {(hub: Server, leaf: Server) => Promise<Record<string, number>>} use
 */
async function withSpool({ start }, use, hubConfig = (/** @type {string} */ _dir) => "") {
  const dir = mkdtempSync(join(tmpdir(), "frond-bench-spool-"));
  const port = await freePort();
  const spool = `spool { subjects: "orders.>", dir: ${JSON.stringify(dir)}, max_bytes: 2GB }`;
  const remote = `url: "nats-leaf://127.0.0.1:${port}", compression: off, ${spool}`;
  const hub = await start(`leafnodes { host: 127.0.0.1, port: ${port} }\n${hubConfig(dir)}`);
  const leaf = await start(`leafnodes { remotes: [ { ${remote} } ] }`);
  try {
    return await use(hub, leaf);
  } finally {
    await leaf.stop();
    await hub.stop();
    rmSync(dir, { recursive: true, force: true });
  }
}

const HEALTHY = "spool, leaf to hub, 120 B";
const ACKNOWLEDGED = "spool, backlog to a stream with acknowledgements, 120 B";
const BACKLOG = "spool, backlog of 1 GB";

/** @type {Row[]} */
export const spoolRows = [
  {
    name: HEALTHY,
    frondOnly: true,
    metrics: {
      rate: { label: HEALTHY, unit: "msgs/s", better: "higher", above: 500_000 },
      cpuMicros: cpuTime(HEALTHY),
    },
    run: (context) =>
      withSpool(context, (hub, leaf) =>
        context.load("throughput", {
          publishPort: leaf.port,
          subscribePort: hub.port,
          // The subscriber counts bytes, and the spool's IDs grow in length.
          subscribeAs: { headers: false, no_responders: false },
          pids: [leaf.pid],
        }),
      ),
  },
  {
    name: ACKNOWLEDGED,
    frondOnly: true,
    metrics: {
      rate: { label: ACKNOWLEDGED, unit: "msgs/s", better: "higher", above: 250_000 },
      cpuMicros: cpuTime(ACKNOWLEDGED),
    },
    run: (context) =>
      withSpool(
        context,
        (hub, leaf) =>
          context.load("backlog", {
            publishPort: leaf.port,
            subscribePort: hub.port,
            pid: leaf.pid,
            messages: context.quick ? 10_000 : 500_000,
            toStream: true,
          }),
        (dir) => `jetstream { store_dir: ${JSON.stringify(join(dir, "hub"))} }`,
      ),
  },
  {
    name: BACKLOG,
    frondOnly: true,
    metrics: {
      storeRate: { label: `${BACKLOG}: store`, unit: "msgs/s", better: "higher" },
      rate: { label: `${BACKLOG}: replay`, unit: "msgs/s", better: "higher" },
      peakMegabytes: { label: `${BACKLOG}: peak memory`, unit: "MB", better: "lower" },
    },
    run: (context) =>
      withSpool(context, (hub, leaf) =>
        context.load("backlog", {
          publishPort: leaf.port,
          subscribePort: hub.port,
          pid: leaf.pid,
          messages: context.quick ? 10_000 : 3_600_000,
        }),
      ),
  },
];
