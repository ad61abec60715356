/**
 * Determines a request's client address for rate limits, ignoring proxies and the host part of
 * IPv6.
 */
import { networkOf, parseAddress, plainAddress } from "../../core/index.ts";

/** The last address in the chain that is not a trusted proxy. Earlier entries could be forged. */
export function originOf(peer: string, forwarded: string, proxies: readonly string[]): string {
  let address = peer;
  const chain = forwarded.split(",").map((each) => plainAddress(each.trim()));
  while (proxies.includes(address)) {
    const next = chain.pop() ?? "";
    if (parseAddress(next) === null) break;
    address = next;
  }
  return networkOf(address);
}
