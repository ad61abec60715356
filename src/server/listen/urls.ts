/**
 * Lists the URLs at which a listener can be reached. A wildcard host expands to all of the
 * machine's addresses.
 */
import { readFileSync } from "node:fs";
import { SocketAddress } from "node:net";
import os, { type NetworkInterfaceInfo } from "node:os";
import { isWildcard, joinHostPort } from "../../transports/address-format.ts";
import { type BoundAddress } from "../../transports/node/index.ts";
import { querySystem } from "../../platform/system-query.ts";

type Interface = Pick<NetworkInterfaceInfo, "address" | "family" | "internal">;

/** Used where the interfaces cannot be listed: on Android, or when systemd blocks netlink. */
const LOOPBACK: Readonly<Record<string, Interface[] | undefined>> = {
  lo: [{ address: "127.0.0.1", family: "IPv4", internal: true }],
};

/** For a wildcard host, 127.0.0.1 comes first because it always works. */
export function urlsOf(scheme: string, listener: BoundAddress | null): string[] {
  if (listener === null) return [];
  const { host, port } = listener;
  const hosts = isWildcard(host) ? ownAddresses(host === "::") : [host];
  return hosts.map((one) => `${scheme}://${joinHostPort(one, port)}`);
}

/** An address of this machine that others can reach. */
export function reachableAddress(): string | null {
  return reachableAddresses()[0] ?? null;
}

export function reachableAddresses(): string[] {
  return interfaces(true)
    .filter((one) => !one.internal)
    .map((one) => one.address);
}

/** Every address by which this machine reaches itself, as `host:port`. */
export function addressesToSelf(port: number): ReadonlySet<string> {
  return new Set(interfaces(true).map((one) => joinHostPort(one.address, port)));
}

/** Skips link-local IPv6 addresses: they need a zone, which a URL does not carry. */
function interfaces(withIpv6: boolean): Interface[] {
  return Object.values(querySystem(() => os.networkInterfaces(), LOOPBACK))
    .flatMap((list) => list ?? [])
    .filter((one) => one.family === "IPv4" || (withIpv6 && !/^fe[89ab].:/.test(one.address)));
}

/**
 * Linux's `IFA_F_TENTATIVE`, `IFA_F_DADFAILED` and `IFA_F_OPTIMISTIC`. An optimistic address works
 * while it is still tentative.
 */
const [TENTATIVE, FAILED, OPTIMISTIC] = [0x40, 0x08, 0x04];

/**
 * IPv6 addresses that are unusable because duplicate address detection is running or has failed.
 */
export function unreadyAddresses(table = addressTable()): string[] {
  return [...table.matchAll(/^([\da-f]{32})(?: +\w+){3} +(\w+)/gm)].flatMap(
    ([, hex = "", word = ""]) => {
      const flags = Number.parseInt(word, 16);
      if ((flags & FAILED) === 0 && (flags & (TENTATIVE | OPTIMISTIC)) !== TENTATIVE) return [];
      return [
        new SocketAddress({ address: hex.replaceAll(/.{4}(?!$)/g, "$&:"), family: "ipv6" }).address,
      ];
    },
  );
}

function addressTable(): string {
  return querySystem(() => readFileSync("/proc/net/if_inet6", "latin1"), "");
}

function ownAddresses(withIpv6: boolean): string[] {
  const unready = withIpv6 ? unreadyAddresses() : [];
  const all = interfaces(withIpv6).filter(({ address }) => !unready.includes(address));
  const local = all.filter((one) => one.internal && one.address !== "127.0.0.1");
  const others = all.filter((one) => !one.internal);
  return ["127.0.0.1", ...[...local, ...others].map((one) => one.address)];
}
