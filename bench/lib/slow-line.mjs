/**
 * An edge server and a hub, joined by TLS through a proxy that counts and limits the bytes. The two
 * are NATS servers or Mosquitto brokers, behind one interface.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "@nats-io/transport-node";
import { FaultProxy } from "../../dist/src/testing/index.js";
import { makeCertificates } from "../../dist/test/unit/transports/certificates.js";
import { Client, publishPacket } from "../load/mqtt/client.mjs";
import { withMosquitto } from "./mosquitto.mjs";
import { freePort, startServer } from "./servers.mjs";

/**
 * @typedef {import("./servers.mjs").Side} Side
 * @typedef {{ proxy: FaultProxy, publish: (subject: string, payload: Buffer) => void,
 *   flush?: () => Promise<unknown>, arrived: (firstToken: string) => number }} Line
 *   `flush` is a round trip to the leaf. A bridge needs none, because it sends the same messages either way.
 * @typedef {(line: Line) => Promise<number>} Scenario
 * @typedef {{ hasSpool?: boolean, hasStream?: boolean, delay?: number, config?: string }} Setup
 */

const PATIENCE_MS = 120_000;
const TOKENS = ["telemetry", "alarm", "state"];

/** @type {ReturnType<typeof makeCertificates> | undefined} */
let certificates;

/** @param {() => boolean} holds @param {number} [every] */
export async function until(holds, every = 5) {
  for (let waited = 0; !holds(); waited += every) {
    if (waited > PATIENCE_MS) throw new Error(`never true: ${String(holds)}`);
    await sleep(every);
  }
}

/**
 * Runs `use` with a folder and a list of clean-up steps, which run in reverse order.
 * @param {(folder: string, ends: (() => unknown)[]) => Promise<number>} use
 */
async function scoped(use) {
  const folder = mkdtempSync(join(tmpdir(), "frond-bench-line-"));
  /** @type {(() => unknown)[]} */
  const ends = [() => rmSync(folder, { recursive: true, force: true })];
  try {
    return await use(folder, ends);
  } finally {
    for (const end of ends.toReversed()) await end();
  }
}

/**
 * Waits until messages cross and the first pings have passed, then plays the scenario.
 * @param {Omit<Line, "arrived">} line
 * @param {string[]} arrivals the first token of each message that reaches the hub's subscriber
 * @param {Scenario} scenario
 */
async function play(line, arrivals, scenario) {
  await until(() => {
    line.publish("alarm.ready", Buffer.of());
    return arrivals.length > 0;
  }, 200);
  await sleep(2000);
  arrivals.length = 0;
  return scenario({ ...line, arrived: (token) => arrivals.filter((one) => one === token).length });
}

/**
 * A Frond leaf gets the options for slow links, so `--against` needs a commit that has them.
 * @param {Side} leafSide @param {Side} hubSide @param {Setup} setup @param {Scenario} scenario
 */
export function overLeafLink(leafSide, hubSide, setup, scenario) {
  const { hasSpool = false, hasStream = false, delay = 0, config = "" } = setup;
  const { ca, serverCert, serverKey } = (certificates ??= makeCertificates());
  return scoped(async (folder, ends) => {
    const port = await freePort();
    const tls = `tls { cert_file: "${serverCert}", key_file: "${serverKey}", timeout: 10 }`;
    const listener = `listen: "127.0.0.1:${port}", no_advertise: true, ${tls}`;
    const store = hasStream ? `jetstream { store_dir: "${folder}/hub" }` : "";
    const hub = await startServer(hubSide, `${config}\n${store}\nleafnodes { ${listener} }`);
    const proxy = await FaultProxy.start({ port, delay, passGossip: true });
    ends.push(hub.stop, () => proxy.close());
    const isFrond = leafSide.name !== "nats-server";
    const subjects = JSON.stringify(TOKENS.map((token) => `${token}.>`));
    const spool = `subjects: ${subjects}, dir: "${folder}/edge", latest: "state.>"`;
    const remote = [
      `url: "tls://127.0.0.1:${proxy.port}", tls { ca_file: "${ca}", timeout: 10 }`,
      isFrond ? 'urgent: "alarm.>", linger: 5s' : "",
      hasSpool && isFrond ? `spool { ${spool} }` : "",
    ].join("\n");
    const leaf = await startServer(leafSide, `${config}\nleafnodes { remotes: [{ ${remote} }] }`);
    ends.push(leaf.stop);
    const [near, far] = [await connect({ port: leaf.port }), await connect({ port: hub.port })];
    ends.push(() => Promise.all([near.close(), far.close()]));
    if (hasStream)
      await far.request("$JS.API.STREAM.CREATE.T", '{"name":"T","subjects":["telemetry.>"]}', {
        timeout: PATIENCE_MS,
      });
    /** @type {string[]} */
    const arrivals = [];
    for (const token of TOKENS)
      far.subscribe(`${token}.>`, { callback: () => void arrivals.push(token) });
    const line = { proxy, publish: near.publish.bind(near), flush: () => near.flush() };
    return play(line, arrivals, scenario);
  });
}

/**
 * A persistent bridge at QoS 1 stands in for a spool.
 * @param {Setup} setup @param {Scenario} scenario
 */
export function overBridge({ hasSpool = false }, scenario) {
  const { ca, serverCert, serverKey } = (certificates ??= makeCertificates());
  return scoped(async (folder, ends) => {
    const [port, hubPort, edgePort] = [await freePort(), await freePort(), await freePort()];
    const proxy = await FaultProxy.start({ port, passGossip: true });
    ends.push(() => proxy.close());
    const listener = [
      `listener ${port} 127.0.0.1`,
      `certfile ${serverCert}`,
      `keyfile ${serverKey}`,
    ];
    const bridge = [
      "connection hub",
      `address 127.0.0.1:${proxy.port}`,
      `bridge_cafile ${ca}`,
      `topic # out ${hasSpool ? 1 : 0}`,
      "notifications false",
      "restart_timeout 1",
    ];
    const run = async () => {
      const near = await Client.open(edgePort, "near", false);
      const far = await Client.open(hubPort, "far", false);
      await far.subscribe("#", 0);
      near.onChunk = () => {};
      let count = 0;
      /** @type {Line["publish"]} */
      const publish = (subject, payload) =>
        void near.socket.write(
          publishPacket(subject.replaceAll(".", "/"), payload, hasSpool ? ++count : 0),
        );
      return play({ proxy, publish }, topicsOf(far), scenario).finally(() => {
        for (const { socket } of [near, far]) socket.removeAllListeners("close").destroy();
      });
    };
    const edge = () => withMosquitto(edgePort, mkdtempSync(join(folder, "edge")), run, bridge);
    return withMosquitto(hubPort, folder, edge, listener);
  });
}

/**
 * Collects the first topic level of each PUBLISH. They are all shorter than 16 KiB.
 * @param {Client} client
 */
function topicsOf(client) {
  /** @type {string[]} */
  const topics = [];
  let rest = Buffer.of();
  client.onChunk = (chunk) => {
    rest = Buffer.concat([rest, chunk]);
    while (rest.length >= 3) {
      const [, low = 0, high = 0] = rest;
      const [start, length] = low < 128 ? [2, low] : [3, low - 128 + high * 128];
      if (rest.length < start + length) return;
      topics.push(rest.toString("latin1", start + 2, rest.indexOf("/", start + 2)));
      rest = rest.subarray(start + length);
    }
  };
  return topics;
}
