/** The listeners that Frond does not implement. Their blocks are accepted if they open no port. */
import { type ConfigNode, typeName } from "../language/value.ts";
import { parseInteger, splitHostPort } from "./value-readers.ts";
import type { Kind } from "./rows.ts";
import { tlsBlock } from "./tls.ts";
import { isOff, refuse } from "./unsupported.ts";

/** Accepts a listener block that has no port. Its TLS files are still checked. */
function listenerOnly<T>(
  key: string,
  off: T,
  tls: Kind<unknown>,
  others: readonly string[] = [],
): Kind<T> {
  const active = ["port", "listen", ...others];
  return {
    label: "block without a port",
    read(node, reading) {
      const { value } = node;
      if (value.kind !== "map") {
        return reading.error(node, `Expected ${key} to be a map, got ${typeName(node)}`);
      }
      const isOn = [...value.entries].some(
        ([name, child]) =>
          active.includes(name.toLowerCase()) && !isOff(child) && !hasNoPort(name, child),
      );
      for (const [name, child] of value.entries)
        if (!isOn && name.toLowerCase() === "tls" && !isOff(child)) tls.read(child, reading, name);
      return isOn ? refuse(key, node, reading) : off;
    },
  };
}

function hasNoPort(name: string, { value }: ConfigNode): boolean {
  if (name.toLowerCase() !== "listen" || value.kind !== "string") return false;
  return parseInteger(splitHostPort(value.text)?.port ?? "") === 0;
}

export const mqtt: Kind<null> = listenerOnly("mqtt", null, tlsBlock);
