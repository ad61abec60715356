/**
 * What a row of the table is. A row starts the servers it needs, applies one load and answers with numbers;
 * those named in `metrics` become lines, the others are kept as details in the results file.
 *
 * To add one: put an object like these into a list in this folder (and a new list into `index.mjs`).
 */
import { makeCertificates } from "../../dist/test/unit/transports/certificates.js";
import { freePort } from "../lib/servers.mjs";

/**
 * @typedef {import("../lib/statistics.mjs").Metric} Metric
 * @typedef {import("../lib/servers.mjs").Server} Server
 * @typedef {{ side: import("../lib/servers.mjs").Side, quick: boolean,
 *   start: (config: string, side?: import("../lib/servers.mjs").Side) => Promise<Server>,
 *   load: (name: string, job: object) => Promise<Record<string, number>>,
 *   loadInFrondsNode: (name: string, job: object) => Promise<Record<string, number>>,
 *   whileIdle: <T>(wait: () => Promise<T>) => Promise<T>,
 *   skip: (reason: string) => Record<string, number> }} Context
 * @typedef {{ name: string, metrics: Record<string, Metric>, frondOnly?: boolean, mostlyWaits?: boolean,
 *   sidesTogether?: boolean, sharesCore?: boolean, ownsCore?: boolean, usesAllCores?: boolean, idles?: boolean, isUsual?: true,
 *   timeoutMs?: number, run: (context: Context) => Promise<Record<string, number>> }} Row
 *   Rows that mostly wait run at the same time, with both sides, after all others. `timeoutMs` replaces
 *   the time limits of a measurement and of each of its loads. A row that `idles` spends minutes in
 *   `whileIdle`, during which other rows run. All its rounds start at the beginning of the run.
 *   With `sidesTogether`, both sides of a light row run at the same time, and no other row does.
 *   With `sharesCore`, their servers also share one core. With `ownsCore`, each side has that core to itself.
 *   A row that `isUsual` runs without `--all`, although the docs do not show it.
 *   With `usesAllCores`, the sides alternate and nothing is pinned.
 */

/** For the `jetstream` block of both sides. By default, only Frond would sync before it acknowledges. */
export const SAME_INTERVAL = 'sync_interval: "2m"';

/**
 * The rate, and beside it the servers' CPU time for each message.
 * @param {string} label
 * @param {number} [atLeast] the target for nats-server's CPU time divided by Frond's
 * @returns {Record<string, Metric>}
 */
export function rate(label, atLeast) {
  return { rate: { label, unit: "msgs/s", better: "higher" }, cpuMicros: cpuTime(label, atLeast) };
}

/** @param {string} label @param {number} [atLeast] @returns {Metric} */
export function cpuTime(label, atLeast) {
  const target = atLeast === undefined ? {} : { atLeast };
  return { label: `${label}: CPU`, unit: "us", better: "lower", ...target };
}

/** Only V8 needs a long warm-up before round trips are measured. @param {Context} context */
export const roundTripShape = ({ side }) => ({
  payloadBytes: 16,
  seconds: 1.5,
  warmupSeconds: side.name === "nats-server" ? 1 : 4,
});

/**
 * @param {string} name
 * @param {number} [atLeast] the target ratio of the median
 * @returns {Record<string, Metric>}
 */
export function percentiles(name, atLeast = 1) {
  return {
    p50: { label: `${name}: p50`, unit: "us", better: "lower", atLeast },
    p99: { label: `${name}: p99`, unit: "us", better: "lower", atLeast: 1 },
  };
}

/** @type {ReturnType<typeof makeCertificates> | undefined} */
let made;
export const certificates = () => (made ??= makeCertificates());

/** The `tls` blocks of a hub and of a leaf that verifies the hub's certificate. */
export function tlsBlocks() {
  const { ca, serverCert, serverKey } = certificates();
  return [
    `tls { cert_file: "${serverCert}", key_file: "${serverKey}", timeout: 60 }`,
    `tls { ca_file: "${ca}" }`,
  ];
}

/**
 * Starts a hub and a leaf, and joins them.
 * @param {Context} context
 * @param {string} compression "" leaves the default
 * @param {boolean} [hasTls]
 * @param {import("../lib/servers.mjs").Side} [hubSide] by default the leaf's
 * @returns {Promise<{ hub: Server, leaf: Server }>}
 */
export async function startLeafPair({ start }, compression, hasTls = false, hubSide) {
  const leafPort = await freePort();
  const mode = compression === "" ? "" : `compression: ${compression}`;
  const [hubTls, leafTls] = hasTls ? tlsBlocks() : ["", ""];
  const hub = await start(
    `server_name: hub\nleafnodes { host: 127.0.0.1, port: ${leafPort}\n ${mode}\n ${hubTls} }`,
    hubSide,
  );
  const remote = `url: "nats-leaf://127.0.0.1:${leafPort}"\n ${mode}\n ${leafTls}`;
  const leaf = await start(`server_name: leaf\nleafnodes { remotes: [ { ${remote} } ] }`);
  return { hub, leaf };
}
