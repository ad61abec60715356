/** Rows for a super-cluster of two servers, with the defaults of both kinds of server. */
import { freePort } from "../lib/servers.mjs";
import { across, roundTripAcross } from "./routes.mjs";

/** @type {import("./routes.mjs").StartPair} */
async function startClusters({ start }) {
  const [east, west] = [await freePort(), await freePort()];
  const list = `gateways: [
    { name: east, url: "nats://127.0.0.1:${east}" }, { name: west, url: "nats://127.0.0.1:${west}" } ]`;
  const config = (/** @type {string} */ name, /** @type {number} */ port) =>
    `server_name: ${name}, gateway { name: ${name}, listen: "127.0.0.1:${port}", ${list} }`;
  /** @type {Awaited<ReturnType<import("./routes.mjs").StartPair>>} */
  const pair = [await start(config("east", east)), await start(config("west", west))];
  // Both kinds of server dial their gateways one second after they start.
  await new Promise((resolve) => setTimeout(resolve, 1500));
  return pair;
}

/** @type {import("./row.mjs").Row[]} */
export const gatewayRows = [
  across("across a gateway, 120 B", 2, {}, startClusters),
  roundTripAcross("request-reply across a gateway", startClusters),
];
