/**
 * Binds a listener as Go does: a wildcard address of either family accepts both IPv4 and IPv6, and
 * a name resolves to one address, preferably IPv4.
 */
import net, { isIP, type Server } from "node:net";
import { isWildcard } from "../../address-format.ts";
import { lookUp } from "../dns/lookup.ts";

export interface BindOptions {
  readonly host: string;
  /** 0: any free port. */
  readonly port: number;
  readonly backlog?: number;
}

/** The address that was bound. A wildcard gives `0.0.0.0` on a machine without IPv6. */
export interface BoundAddress {
  readonly host: string;
  readonly port: number;
}

/** Binds; rejects with node's error (`EADDRINUSE`, ...) if it cannot. */
export async function bind(server: Server, options: BindOptions): Promise<BoundAddress> {
  const { host, port, backlog = 1024 } = options;
  // Without an address node takes `::`, or `0.0.0.0` on a machine without IPv6.
  const place = isWildcard(host) ? { port } : placeOf(await addressOf(host), port);
  return new Promise((resolve, reject) => {
    server.once("error", reject);
    // Without `exclusive`, workers of node:cluster (PM2) would share one port.
    server.listen({ ...place, backlog, exclusive: true }, () => {
      server.removeListener("error", reject);
      const address = server.address();
      // Only other kinds of servers return null or a path.
      const isBound = address !== null && typeof address === "object";
      resolve(isBound ? { host: address.address, port: address.port } : { host, port });
    });
  });
}

/** Whether `bind` would choose this address for the host. A name that does not resolve gives false. */
export async function isBoundTo(bound: BoundAddress, host: string): Promise<boolean> {
  if (isWildcard(host) || isWildcard(bound.host)) return isWildcard(host) && isWildcard(bound.host);
  const address = await addressOf(host).catch(() => host);
  if (isIP(address) === 0) return false;
  const family = isIP(address) === 6 ? "ipv6" : "ipv4";
  // The bound address has the shortest spelling, and a link-local one names its interface.
  return new net.SocketAddress({ address, family }).address === bound.host.split("%")[0];
}

async function addressOf(host: string): Promise<string> {
  if (isIP(host) !== 0) return host;
  const all = await lookUp(host);
  return (all.find((one) => one.family === 4) ?? all[0])?.address ?? host;
}

/**
 * Binds synchronously on newer versions of Node. Passing an address to `listen` triggers a lookup,
 * which takes 10 ms the first time.
 */
function placeOf(host: string, port: number): { host: string; port: number } | { handle: object } {
  const BoundSocket: unknown = Reflect.get(net, "BoundSocket");
  if (typeof BoundSocket !== "function") return { host, port };
  const handle: unknown = Reflect.construct(BoundSocket, [{ host, port }]);
  return typeof handle === "object" && handle !== null ? { handle } : { host, port };
}
