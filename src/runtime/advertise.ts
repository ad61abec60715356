/**
 * Parses and checks the `advertise` options: a `host[:port]` that peers dial instead of the listen
 * address.
 */
import type { Options } from "../config/index.ts";
import { redactedUrl } from "../core/index.ts";
import { StartError } from "./start-error.ts";

export interface Advertised {
  readonly host: string;
  readonly port: number;
}

/**
 * A missing port, 0 or -1 selects `defaultPort`. Returns Go's error text for an invalid address.
 */
export function parseAdvertise(text: string, defaultPort: number): Advertised | string {
  const bracketed = /^\[([^\]]*)\](?::(.*))?$/.exec(text);
  const plain = /^([^:[\]]*)(?::([^:[\]]*))?$/.exec(text);
  const match = bracketed ?? plain;
  if (match === null) {
    const many = text.split(":").length > 2 && !text.startsWith("[");
    return `address ${text}: ${many ? "too many colons in address" : "missing ']' in address"}`;
  }
  const host = (match[1] ?? "").trim();
  const digits = match[2]?.trim();
  if (digits === undefined) return { host, port: defaultPort };
  if (!/^[+-]?\d+$/.test(digits)) {
    return `strconv.Atoi: parsing ${JSON.stringify(digits)}: invalid syntax`;
  }
  const port = Number(digits);
  return { host, port: port === 0 || port === -1 ? defaultPort : port };
}

/** Throws a StartError if an advertised address is invalid. */
export function checkAdvertised({
  clientAdvertise,
  leafnodes,
  websocket,
  cluster,
  gateway,
}: Options): void {
  const fault = (text: string | null, inUse: boolean): string => {
    return text === null || text === "" || !inUse ? "" : faultOf(text);
  };
  const ofWebsocket = fault(websocket?.advertise ?? null, (websocket?.port ?? 0) !== 0);
  if (ofWebsocket !== "") throw bad(`Unable to get websocket connect URLs: ${ofWebsocket}`);
  const ofLeaves = fault(leafnodes.advertise, leafnodes.port !== 0);
  if (ofLeaves !== "") {
    const value = `LeafNode.Advertise value of ${shown(leafnodes.advertise)}`;
    throw bad(`Error setting leafnode INFO with ${value}, err=${ofLeaves}`);
  }
  const ofRoutes = fault(cluster?.advertise ?? null, (cluster?.port ?? 0) !== 0);
  if (ofRoutes !== "") {
    const value = `Cluster.Advertise value of ${shown(cluster?.advertise ?? null)}`;
    throw bad(`Error setting route INFO with ${value}, err=${ofRoutes}`);
  }
  const ofGateways = fault(gateway?.advertise ?? null, (gateway?.port ?? 0) !== 0);
  if (ofGateways !== "") {
    const value = `Gateway.Advertise value of ${shown(gateway?.advertise ?? null)}`;
    throw bad(`Error setting gateway INFO with ${value}, err=${ofGateways}`);
  }
  const ofClients = fault(clientAdvertise, true);
  if (ofClients !== "") {
    const value = `ClientAdvertise value of ${shown(clientAdvertise)}`;
    throw bad(`Error setting server INFO with ${value}, err=${ofClients}`);
  }
}

/** Checks the advertised client address, which is the only one that a reload may change. */
export function checkReloadedAdvertise({ clientAdvertise }: Options): void {
  if (clientAdvertise === null || clientAdvertise === "") return;
  const fault = faultOf(clientAdvertise);
  if (fault === "") return;
  throw bad(`invalid ClientAdvertise value of ${shown(clientAdvertise)}, err=${fault}`);
}

/** Why an address is invalid; "" if it is valid. */
function faultOf(address: string): string {
  const parsed = parseAdvertise(address, 0);
  if (typeof parsed !== "string") return "";
  return address.includes("@") ? `address ${shown(address)}: not a host and a port` : parsed;
}

/** Redacts the address, because the user may have written a URL with a password. */
function shown(address: string | null): string {
  return redactedUrl(address ?? "");
}

function bad(text: string): StartError {
  return new StartError("BAD_OPTIONS", text);
}
