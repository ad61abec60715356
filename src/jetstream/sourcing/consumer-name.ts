/** The name of the consumer that a mirror or source creates at its origin. */
import { accountHash } from "../../core/index.ts";
import type { Origin } from "./origin.ts";
import type { NamedTarget } from "./target.ts";

/** The name that nats-server would choose. `isRepeated`: another source has the same origin name. */
export function consumerName(target: NamedTarget, origin: Origin, isRepeated: boolean): string {
  const { name, bus, domain } = target;
  const hash = accountHash(`${name} ${bus.accountName}${domain === "" ? "" : ` ${domain}`}`);
  if (origin.kind === "mirror") return `JS_MIRROR_${hash}`;
  return `JS_SRC_${accountHash(isRepeated ? `${hash} ${origin.key}` : hash)}`;
}
