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

/** May say that it is off. */
export const onlyOff = <T>(key: string, off: T): Kind<T> => ({
  label: "`false` or empty",
  read: (node, reading) => (isOff(node) ? off : refuse(key, node, reading)),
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
