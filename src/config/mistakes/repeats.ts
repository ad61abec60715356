/**
 * Finds keys that replace an earlier one. The language does not merge blocks or lists: the last
 * value of a key wins.
 */
import { canonicalJson } from "../language/digest.ts";
import type { ConfigNode, ConfigValue } from "../language/value.ts";
import { LOGIN } from "./logins.ts";
import type { Mistake } from "./mistake.ts";
import { entriesOf, hasValue, isSet } from "./nodes.ts";

type Entries = ReadonlyMap<string, ConfigNode>;
type Entry = readonly [key: string, node: ConfigNode];

/** The option that sets only a port, by the option that sets a whole address. */
const PORT_OF_ADDRESS = { listen: "port", http: "http_port", https: "https_port" };
/** The most dropped keys that one message names. */
const MAX_NAMED = 5;
/** The keys that restrict who may connect, or what a connection may do. */
const RESTRICTION =
  /^(?:tls|verify\w*|pinned_certs|same_origin|allowed_(?:origins|connection_types)|(?:default_)?permissions?|pub(?:lish)?|sub(?:scribe)?|allow|deny|(?:allow|deny)_(?:im|ex)ports?|frond\.(?:confine|save_revocations))$/i;
const LISTENER = /^(?:leaf|leafnodes|websocket|ws|mqtt|cluster|gateway)$/i;

/** Checks the keys of one map. `nameOf` gives one name for all spellings of a key. */
export function repeatedKeys(entries: Entries, nameOf: (key: string) => string): Mistake[] {
  const mistakes: (Mistake | null)[] = [];
  const last = new Map<string, Entry>();
  for (const entry of entries) {
    const [key, node] = entry;
    for (const earlier of node.replaces ?? []) mistakes.push(replacement([key, earlier], entry));
    const name = nameOf(key);
    const alias = last.get(name);
    if (alias !== undefined) mistakes.push(replacement(alias, entry));
    last.set(name, entry);
  }
  for (const [address, port] of Object.entries(PORT_OF_ADDRESS))
    mistakes.push(twoPorts(entries, last.get(address), last.get(port)));
  return mistakes.flatMap((one) => (one === null ? [] : { ...one, isOmittedBesideErrors: true }));
}

function replacement([oldKey, old]: Entry, [key, node]: Entry): Mistake | null {
  // A variable may get a new value after it was used.
  if (old.usedVariable || !drops(old, node)) return null;
  const replaces = `${key} replaces ${oldKey === key ? "the one" : oldKey} ${whereIs(old, node)}`;
  const at = { place: node, ...(dropsProtection(key, old, node) && { isRefused: true as const }) };
  if (old.value.kind === "map") {
    const keys = droppedKeys(old.value.entries, node);
    const named = keys.slice(0, MAX_NAMED).join(", ") + (keys.length > MAX_NAMED ? ", …" : "");
    const fix = `merge both into one ${key} block`;
    return { ...at, problem: `${replaces} and drops its ${named}`, fix };
  }
  if (old.value.kind === "array" || node.value.kind === "array" || /^urls?$/i.test(key)) {
    const fix = `put all entries into one ${key} list`;
    return { ...at, problem: `${replaces} and drops its entries`, fix };
  }
  return { ...at, problem: `${replaces}, which has no effect`, fix: "keep only one of them" };
}

/** Whether `node` lacks a login, a restriction or a denied subject that `old` has. */
function dropsProtection(key: string, old: ConfigNode, node: ConfigNode): boolean {
  if (/^deny(?:_(?:im|ex)ports?)?$/i.test(key)) return drops(old, node);
  if (LISTENER.test(key) && !hasValue(node, /^(?:port|listen)$/i)) return false;
  if (hasLogin(old) && !hasLogin(node)) return true;
  const kept = new Map(entriesOf(node).map(([name, member]) => [name.toLowerCase(), member]));
  return entriesOf(old).some(([name, member]) => {
    if (member.usedVariable || !isSet(member)) return false;
    const successor = kept.get(name.toLowerCase());
    return successor ? dropsProtection(name, member, successor) : RESTRICTION.test(name);
  });
}

/** Lists are not searched, so the login of a remote does not count. */
const hasLogin = (block: ConfigNode): boolean =>
  hasValue(block, LOGIN) || entriesOf(block).some(([, member]) => hasLogin(member));

/** Whether something that `old` says is missing from `node`. */
function drops(old: ConfigNode, node: ConfigNode): boolean {
  const { value } = old;
  if (value.kind === "map") return droppedKeys(value.entries, node).length > 0;
  if (value.kind === "array") {
    const items = node.value.kind === "array" ? node.value.items : [node];
    const kept = new Set(items.map((item) => canonicalJson(item.value)));
    return value.items.some((item) => !kept.has(canonicalJson(item.value)));
  }
  // Overriding a single value is the purpose of a file with defaults.
  if (old.file !== node.file || value.kind === "foreign") return false;
  // A block says more than the switch before it, as in `jetstream: enabled`.
  if (node.value.kind === "map") return false;
  const items = node.value.kind === "array" ? node.value.items : [node];
  return !items.some((item) => canonicalJson(item.value) === canonicalJson(value));
}

function droppedKeys(old: Entries, { value }: ConfigNode): string[] {
  const entries = value.kind === "map" ? [...value.entries] : [];
  const kept = new Map(entries.map(([key, node]) => [key.toLowerCase(), node]));
  return [...old].flatMap(([key, node]) => {
    const successor = kept.get(key.toLowerCase());
    return node.usedVariable || (successor !== undefined && !drops(node, successor)) ? [] : key;
  });
}

function twoPorts(entries: Entries, address?: Entry, port?: Entry): Mistake | null {
  if (address === undefined || port === undefined || address[1].file !== port[1].file) return null;
  // A program's changes are merged into its earlier options, and replace a port on purpose.
  if (port[1].path !== null) return null;
  const keys = [...entries.keys()];
  const isPortLast = keys.indexOf(port[0]) > keys.indexOf(address[0]);
  const [[oldKey, old], [key, node]] = isPortLast ? [address, port] : [port, address];
  const [before, after] = [portIn(old.value), portIn(node.value)];
  if (before === undefined || after === undefined || before === after) return null;
  return {
    place: node,
    problem: `${key} sets port ${after}, which replaces port ${before} of ${oldKey} ${whereIs(old, node)}`,
    fix: `give the port only in ${address[0]}`,
  };
}

function portIn(value: ConfigValue): string | undefined {
  if (value.kind === "integer") return String(value.value);
  return value.kind === "string" ? /:(\d+)$/.exec(value.text)?.[1] : undefined;
}

function whereIs(old: ConfigNode, node: ConfigNode): string {
  if (old.path !== null) return "before it";
  return old.file === node.file ? `on line ${old.line}` : `at ${old.file}:${old.line}`;
}
