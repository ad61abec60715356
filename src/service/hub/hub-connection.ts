/** Connects the service to its hub, in process or over the network. */
import { readFileSync } from "node:fs";
import type { NatsConnection } from "@nats-io/transport-node";
import { asksForTls } from "../../config/tables/server-url.ts";
import { connectOverTcp } from "../../platform/clients/client-transport.ts";
import { failuresBefore } from "../../platform/clients/connect-errors.ts";
import { connectInProcess } from "../../platform/clients/connect.ts";
import type { InProcessConnector } from "../../runtime/program/in-process.ts";
import { systemRoots, trustAnchors } from "../../transports/node/index.ts";
import type { ServiceFolder } from "../setup/folder.ts";
import { credsAuthenticator } from "../../platform/clients/authenticators.ts";

const TIMEOUT = 5000;
/** Two unanswered PINGs end the connection, so a member that dies silently is left within 12 s. */
const PINGS = { pingInterval: 4000, maxPingOut: 2 };
/** How many announced addresses are remembered. */
const MAX_MEMBERS = 32;

/** As in the other commands, one URL whose scheme is not listed as clear text requires TLS for all. */
const needsTls = (urls: string): boolean =>
  urls.split(",").some((url) => asksForTls(/^\s*(.*?):\/\//.exec(url)?.[1]?.toLowerCase() ?? ""));

/** Logs in with `sys.creds`; `hub` is a server of this process or URLs with commas. */
export async function connectToHub(
  folder: ServiceFolder,
  hub: InProcessConnector | string,
  certificateName?: string,
): Promise<NatsConnection> {
  // Requests are cheaper without async stack traces.
  const options = {
    authenticator: credsAuthenticator(folder.creds),
    reconnect: false,
    name: "frond service",
    noAsyncTraces: true,
  };
  if (typeof hub !== "string") {
    return connectInProcess(hub, options);
  }
  if (/^wss?:/i.test(hub)) throw new Error("the hub's URL must start with nats:// or tls://");
  const tls = needsTls(hub) && { tls: {} };
  const roots = (): string[] => trustedRoots(folder);
  const network = { servers: hub.split(","), timeout: TIMEOUT, ...PINGS, ...tls };
  return connectOverTcp({ ...options, ...network }, { roots, name: certificateName }).catch(
    namingEachServer,
  );
}

/** The client throws the last server's error. An unreachable one must not hide another's refusal. */
function namingEachServer(error: unknown): never {
  const reasons = [...failuresBefore(error)].map(
    ([server, one]) => [server, one instanceof Error ? one.message : String(one)] as const,
  );
  if (new Set(reasons.map(([, reason]) => reason)).size < 2) throw error;
  throw new Error(reasons.map((one) => one.join(": ")).join("; "), { cause: error });
}

/** Returns a function that connects to `urls`, or else to a member that the hub has announced. */
export function hubConnector(
  urls: string,
  dial: (url: string, name?: string) => Promise<NatsConnection>,
): () => Promise<NatsConnection> {
  // The network can forge an announcement, so a member's certificate must name the configured host.
  const [, ipv6, host] = /^(?:[^,]*?:\/\/)?(?:[^,]*@)?(?:\[(.*?)\]|([^:/,]*))/.exec(urls) ?? [];
  const scheme = needsTls(urls) ? "tls://" : "";
  let cluster: string | undefined;
  let known: readonly string[] = [];
  const followUpdates = async (hub: NatsConnection): Promise<void> => {
    const updates = hub.status()[Symbol.asyncIterator]();
    cluster = hub.info?.cluster ?? cluster;
    // A member that has left stays listed, because it may be the first to return.
    do known = [...new Set([...(hub.info?.connect_urls ?? []), ...known])].slice(0, MAX_MEMBERS);
    while ((await updates.next()).done !== true);
  };
  const dialMember = async (address: string): Promise<NatsConnection> => {
    const member = await dial(scheme + address, ipv6 ?? host);
    if (member.info?.cluster === cluster) return member;
    await member.close();
    throw new Error("a server of another cluster has that address");
  };
  return async () => {
    const configured = dial(urls);
    // The members are dialled together, because each unreachable one takes the whole timeout.
    const attempts = (await configured.catch(() => null)) ? [configured] : known.map(dialMember);
    const hub = await Promise.any(attempts).catch(() => configured);
    for (const one of attempts)
      one.then((it) => (it === hub ? followUpdates(it) : it.close())).catch(() => undefined);
    return hub;
  };
}

/** The system's roots, and the service's own certificate, which its hub often has as well. */
function trustedRoots({ certificate, hub }: ServiceFolder): string[] {
  const caFile = hub.options.tls?.caFile;
  const own = [caFile ? readFileSync(caFile, "utf8") : "", certificate?.cert ?? ""];
  return [...systemRoots(), ...trustAnchors(Buffer.from(own.join("\n")))];
}
