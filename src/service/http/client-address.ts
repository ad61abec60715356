/** Where a request comes from, so that limits count people: not their proxies, ports or spare addresses. */
import { partyAt } from "../../auth/index.ts";

/** The last address that no trusted proxy wrote down for itself: what stands before it anybody may have written. */
export function originOf(peer: string, forwarded: string, proxies: readonly string[]): string {
  let address = peer;
  const chain = forwarded.split(",").map((each) => plainAddress(each.trim()));
  while (proxies.includes(address)) {
    const next = chain.pop() ?? "";
    if (partyAt(next) === null) break;
    address = next;
  }
  return partyAt(address) ?? address;
}

/** Without the port that some proxies add; IPv4 as itself also where the socket speaks IPv6. */
export function plainAddress(text: string): string {
  const address = text.replace(/^\[(.*)\](?::\d+)?$/, "$1").replace(/^([\d.]+):\d+$/, "$1");
  return address.replace(/^::ffff:(?=\d+\.)/i, "");
}
