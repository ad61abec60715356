/** Options that are known but not built yet: refused by name, but for the forms that ask for nothing. */
import type { Kind, Reading } from "./rows.ts";
import type { ConfigNode } from "../language/value.ts";

export const refuse = (key: string, node: ConfigNode, reading: Reading): undefined =>
  reading.error(node, `${key} is not supported yet`);

const OFF_WORDS = ["", "false", "off", "disable", "disabled", "none", "never"];

/** Whether a value says no, or nothing: `false`, 0, an empty text, list or block, a block of such. */
export function isOff({ value }: ConfigNode): boolean {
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

/** The member that switches a block, and whether the block is off without it. Its other members then mean nothing. */
const SWITCHES: Readonly<Record<string, readonly [member: string, isOffWithout: boolean]>> = {
  ocsp: ["mode", false],
  ocsp_cache: ["type", false],
  ocsp_peer: ["verify", true],
};

/** The same for the option of this name. */
export function isSwitchedOff(key: string, node: ConfigNode): boolean {
  const { value } = node;
  if (key === "prof_block_rate" && value.kind === "integer") return value.value <= 0n;
  const [member, isOffWithout = false] = SWITCHES[key] ?? [];
  if (member === undefined || value.kind !== "map") return isOff(node);
  const found = [...value.entries].find(([name]) => name.toLowerCase() === member)?.[1];
  return found === undefined ? isOffWithout || isOff(node) : isOff(found);
}

/** May say that it is off. */
export const onlyOff = <T>(key: string, off: T): Kind<T> => ({
  label: "`false` or empty",
  read: (node, reading) => (isSwitchedOff(key, node) ? off : refuse(key, node, reading)),
});

/** An empty block switches JetStream on, so only a plain no will do. */
export const jetstream: Kind<boolean> = {
  label: "`false`",
  read(node, reading) {
    const { value } = node;
    const word = value.kind === "string" ? value.text.toLowerCase() : null;
    if (word !== null && !/^(enabled?|disabled?)$/.test(word)) {
      const expected = "Expected 'enabled' or 'disabled' for string value";
      return reading.error(node, `${expected}, got '${word}'`);
    }
    const asked =
      value.kind === "map"
        ? [...value.entries].find(([name]) => /^enabled?$/i.test(name))?.[1]
        : node;
    return asked !== undefined && isOff(asked) ? false : refuse("jetstream", node, reading);
  },
};
