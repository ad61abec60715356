/** Rejects the nats-server options that Frond does not implement, unless they are turned off. */
import type { Kind, Reading } from "./rows.ts";
import type { ConfigNode } from "../language/value.ts";

export const refuse = (key: string, node: ConfigNode, reading: Reading): undefined =>
  reading.isForNatsServer ? undefined : reading.error(node, `${key} is not supported yet`);

const OFF_WORDS = ["", "false", "off", "disable", "disabled", "none", "never"];

/** Whether a value is off or empty: `false`, 0, "", an empty list, or a block of such values. */
function isOff({ value }: ConfigNode): boolean {
  switch (value.kind) {
    case "boolean":
      return !value.value;
    case "integer":
      return value.value === 0n;
    case "string":
      return OFF_WORDS.includes(value.text.toLowerCase());
    case "array":
      return value.items.length === 0;
    case "map":
      return [...value.entries.values()].every(isOff);
    default:
      return false;
  }
}

/** By block: the member that enables it, then the members that have no effect while it is off. */
const SWITCHED: Readonly<Record<string, readonly string[]>> = {
  ocsp: ["mode", "url", "urls"],
  ocsp_cache: ["type", "local_store", "preserve_revoked", "save_interval"],
  ocsp_peer: [
    "verify",
    "allowed_clockskew",
    "ca_timeout",
    "cache_ttl_when_next_update_unset",
    "warn_only",
    "unknown_is_good",
    "allow_when_ca_unreachable",
  ],
};

/** Whether the option `key` is off. An unknown member counts as on, as it may be a typo. */
export function isSwitchedOff(key: string, node: ConfigNode): boolean {
  const { value } = node;
  if (key === "prof_block_rate" && value.kind === "integer") return value.value <= 0n;
  const [first, ...idle] = SWITCHED[key] ?? [];
  if (value.kind !== "map" || isOff(node)) return isOff(node);
  const deciding = [...value.entries].filter(([name]) => !idle.includes(name.toLowerCase()));
  // Without its enabling member, only `ocsp_peer` defaults to off.
  if (deciding.length === 0) return key === "ocsp_peer";
  return deciding.every(([name, child]) => name.toLowerCase() === first && isOff(child));
}

/** An unsupported option that is accepted only when turned off. */
export const onlyOff = <T>(key: string, off: T): Kind<T> => ({
  label: "`false` or empty",
  read: (node, reading) => (isSwitchedOff(key, node) ? off : refuse(key, node, reading)),
});
