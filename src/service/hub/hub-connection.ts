/** Connects the service to its hub, in process or over the network. */
import { readFileSync } from "node:fs";
import type { Authenticator, NatsConnection } from "@nats-io/transport-node";
import { type Crypto, sections, signNonce } from "../../auth/index.ts";
import { connectOverTcp } from "../../server/node/client-transport.ts";
import { connectInProcess } from "../../server/node/connect.ts";
import type { InProcessConnector } from "../../leaf/program/in-process.ts";
import { systemRoots, trustAnchors } from "../../transports/node/index.ts";
import type { ServiceFolder } from "../setup/folder.ts";

const TIMEOUT = 5000;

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
  if (/^wss?:/i.test(hub)) throw new Error("the hub's URL must start with nats:// or tls://");
  const tls = /^tls:/i.test(hub) && { tls: {} };
  const roots = (): string[] => trustedRoots(folder);
  return connectOverTcp({ ...options, servers: hub, timeout: TIMEOUT, ...tls }, { roots });
}

/** The system's roots, and the service's own certificate, which its hub often has as well. */
function trustedRoots({ certificate, hub }: ServiceFolder): string[] {
  const caFile = hub.options.tls?.caFile;
  const own = [caFile ? readFileSync(caFile, "utf8") : "", certificate?.cert ?? ""];
  return [...systemRoots(), ...trustAnchors(Buffer.from(own.join("\n")))];
}
