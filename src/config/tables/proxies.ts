/** The option table of `proxies`, which lists the public keys of trusted proxies. */
import { isPublicNkey } from "../checks/nkey-format.ts";
import { quote, typeName } from "../language/value.ts";
import type { ProxiesOptions } from "../options.ts";
import { text } from "./value-readers.ts";
import { defineSchema, type Kind } from "./rows.ts";

const trustedProxies: Kind<readonly string[]> = {
  label: "list of `{key}`",
  read(node, reading) {
    if (node.value.kind !== "array") {
      const expected = "expected proxies' trusted field to be an array";
      return reading.error(node, `${expected}, got ${typeName(node)}`);
    }
    const keys: string[] = [];
    for (const item of node.value.items) {
      if (item.value.kind === "string" && item.path !== null) keys.push(item.value.text);
      else if (item.value.kind !== "map") {
        const expected = "expected proxies' trusted entry to be a map/struct";
        reading.error(item, `${expected}, got ${typeName(item)}`);
      } else {
        for (const [name, child] of item.value.entries) {
          if (!["key", "public_key", "publickey"].includes(name.toLowerCase())) {
            if (!child.usedVariable) reading.error(child, `unknown field ${quote(name)}`);
            continue;
          }
          const key = text.read(child, reading, name);
          if (key === undefined) continue;
          if (isPublicNkey(key)) keys.push(key);
          else reading.error(child, `invalid proxy key ${quote(key)}`);
        }
      }
    }
    return keys;
  },
};

export const PROXIES = defineSchema<ProxiesOptions>({
  name: "proxies",
  computed: {},
  notMap: (node) => `expected proxies to be a map/struct, got ${typeName(node)}`,
  rows: {
    trusted: {
      aliases: [],
      kind: trustedProxies,
      fallback: [],
      reload: "hot",
      doc: "Public keys of the trusted proxies.",
    },
  },
});
