/** Where a request comes from, so that limits count people: not their proxies, ports or spare addresses. */
import { networkOf, parseAddress, plainAddress } from "../../core/index.ts";

/** The last address that no trusted proxy wrote down for itself: what stands before it anybody may have written. */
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
