/** Connects the service to its hub, in process or over the network. */
import { AsyncLocalStorage } from "node:async_hooks";
import { subscribe, unsubscribe } from "node:diagnostics_channel";
import { readFileSync } from "node:fs";
import { isIP, type Socket } from "node:net";
import { type Authenticator, connect, type NatsConnection } from "@nats-io/transport-node";
import { type Crypto, sections, signNonce } from "../../auth/index.ts";
import { connectInProcess, type InProcessConnector } from "../../server/program/in-process.ts";
import { systemRoots } from "../../transports/node/index.ts";
import type { ServiceFolder } from "../setup/folder.ts";

const TIMEOUT = 5000;
const NEW_SOCKETS = "net.client.socket";

/** Logs in with `sys.creds`; `hub` is a server of this process or a URL. */
export async function connectToHub(
  folder: ServiceFolder,
  hub: InProcessConnector | string,
  crypto: Crypto,
): Promise<NatsConnection> {
  const [jwt = "", seed = ""] = sections(folder.creds);
  // The client signs in JavaScript, which would take much of the start time.
  const authenticator: Authenticator = (nonce = "") => {
    return { jwt, nkey: "", sig: signNonce(crypto, seed, nonce) ?? "" };
  };
  // Requests are cheaper without async stack traces.
  const options = {
    authenticator,
    reconnect: false,
    name: "frond service",
    noAsyncTraces: true,
  };
  if (typeof hub !== "string") {
    return connectInProcess(hub, options);
  }
  const secure = /^(tls|wss):/.test(hub);
  // Without `host`, Node 20 to 24 check the certificate of an IP address against "localhost".
  const host = secure && URL.canParse(hub) ? new URL(hub).hostname.replaceAll(/[[\]]/g, "") : "";
  const tls = secure && { tls: { ca: trustedRoots(folder), ...(isIP(host) !== 0 && { host }) } };
  return leavingNoSocket(() => connect({ ...options, servers: hub, timeout: TIMEOUT, ...tls }));
}

/**
 * The client times out on a hub that sends no INFO, but leaves the socket open. This closes every
 * socket of a dial except the one that connected.
 */
export async function leavingNoSocket<T>(dial: () => Promise<T>): Promise<T> {
  const ours = new AsyncLocalStorage<Socket[]>();
  const sockets: Socket[] = [];
  const note = (made: unknown): void =>
    void ours.getStore()?.push((made as { socket: Socket }).socket);
  subscribe(NEW_SOCKETS, note);
  try {
    const connection = await ours.run(sockets, dial);
    sockets.splice(sockets.findLastIndex((socket) => !("encrypted" in socket)));
    return connection;
  } finally {
    unsubscribe(NEW_SOCKETS, note);
    ours.disable();
    for (const socket of sockets) socket.destroy();
  }
}

/** The system's roots, and the service's own certificate, which its hub often has as well. */
function trustedRoots({ certificate, hub }: ServiceFolder): string {
  const caFile = hub.options.tls?.caFile;
  const own = [caFile ? readFileSync(caFile, "utf8") : "", certificate?.cert ?? ""];
  return [...systemRoots(), ...own].join("\n");
}
