/** Reads a configuration tree as it was written, before the option tables have filled in defaults. */
import type { ConfigNode } from "../language/value.ts";

export const entriesOf = (node: ConfigNode | null): [string, ConfigNode][] =>
  node?.value.kind === "map" ? [...node.value.entries] : [];

export const memberOf = (node: ConfigNode | null, key: RegExp): ConfigNode | null =>
  entriesOf(node).findLast(([name]) => key.test(name))?.[1] ?? null;

/** A single value stands for a list of one. */
export const itemsOf = (node: ConfigNode | null): readonly ConfigNode[] =>
  node === null ? [] : node.value.kind === "array" ? node.value.items : [node];

export const textOf = (node: ConfigNode | null): string | null =>
  node?.value.kind === "string" ? node.value.text : null;

export const isEmpty = (node: ConfigNode): boolean =>
  textOf(node) === "" || itemsOf(node).length === 0;

export const isOn = (node: ConfigNode | null): boolean =>
  node !== null && (!("value" in node.value) || Boolean(node.value.value));

export const isSet = (node: ConfigNode | null): boolean =>
  node !== null && isOn(node) && !isEmpty(node);

export const hasValue = (block: ConfigNode | null, key: RegExp): boolean =>
  entriesOf(block).some(([name, node]) => key.test(name) && isSet(node));
