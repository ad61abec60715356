/** What a change from the office may alter. A proof covers only the link, so most other options must stay. */
import { resolve } from "node:path";
import {
  diffOptions,
  keepPorts,
  type LeafRemoteOptions,
  type LoadedOptions,
  type Options,
  queueDirectory,
  spoolDirectory,
  type SpoolOptions,
  validateOptions,
} from "../../config/index.ts";
import { hasConfigKeys } from "../../config/fleet-options.ts";
import type { ConfigNode } from "../../config/language/value.ts";
import { same } from "../../config/reload/block.ts";
import { snakeCase } from "../../config/tables/rows.ts";
import type { Millis } from "../../core/index.ts";
import type { SpoolState } from "../../spool/index.ts";

/** Below this many bytes a second, the next change could not be proved or answered. */
const MIN_BANDWIDTH = 100;
/** A lower `max_age` must leave a backlog as much time as it has waited, and this time to reconnect. */
const AGE_MARGIN: Millis = 10_000;

/** A configuration, with its remote that has `config_keys` and the absolute path of that option's file. */
export interface Managed extends Pick<LoadedOptions, "options" | "origin"> {
  readonly remote: LeafRemoteOptions;
  readonly path: string;
}

export function managedOf({ options, origin }: Pick<LoadedOptions, "options" | "origin">): Managed {
  const index = options.leafnodes.remotes.findIndex(({ fleet }) => hasConfigKeys(fleet));
  const remote = options.leafnodes.remotes[index];
  const file = origin.places.node("leafnodes", "remotes", index, "fleet", "configKeys")?.file;
  if (remote === undefined || !file)
    throw new Error("the file must keep its remote with fleet { config_keys }");
  return { options, origin, remote, path: resolve(file) };
}

/** The values that must stay, by their names in an answer. */
function fixedValues({ options, remote, path }: Managed): Map<string, unknown> {
  const { leafnodes, storeDir } = options;
  const named = (block: object, prefix: string, free: readonly string[]): [string, unknown][] =>
    Object.entries(block)
      .filter(([member]) => !free.includes(member))
      .map(([member, value]) => [prefix + snakeCase(member), value]);
  const queue = queueDirectory(remote.fleet, storeDir);
  return new Map([
    ...named(options, "", ["leafnodes", "jetstream", "authorization", "mappings", "debug"]),
    ["jetstream", { ...options.jetstream, streams: [], buckets: [], syncInterval: null }],
    ...named(leafnodes, "leafnodes.", ["remotes"]),
    ["other remotes", leafnodes.remotes.filter((other) => other !== remote)],
    ["the file that has config_keys", path],
    ["the remote's account", remote.account],
    ["the remote's option hub", remote.hub],
    ["the command queue's store or dir", queue && resolve(queue)],
    ["the command queue's max_bytes", remote.fleet?.maxBytes],
  ]);
}

function spoolPlace({ spool }: LeafRemoteOptions, { storeDir }: Options): string | undefined {
  return spool?.store === "file" ? resolve(spoolDirectory(spool, storeDir)) : spool?.store;
}

const declaresStreams = ({ value }: ConfigNode): boolean =>
  value.kind === "map" && [...value.entries.keys()].some((key) => /^(streams|buckets)$/i.test(key));

/** A later block with the same name replaces an earlier one, which then has no effect. */
function shadowFault({ origin, path }: Managed): string | undefined {
  for (const name of ["authorization", "mappings", "jetstream"]) {
    const node = origin.places.node(name);
    const isLost = (block: ConfigNode): boolean =>
      resolve(block.file) === path && (name !== "jetstream" || declaresStreams(block));
    if (node?.replaces?.some(isLost) && resolve(node.file) !== path)
      return `${name} would have no effect, because ${node.file} replaces it`;
  }
  return undefined;
}

/** Why `next`, which `key` has signed, may not replace the running configuration. */
export function optionsFault(running: Managed, next: Managed, key: string): string | undefined {
  const [before, after] = [fixedValues(running), fixedValues(next)];
  const names = new Set(before.keys()).union(after);
  const changed = [...names].filter((name) => !same(before.get(name), after.get(name)));
  if (changed.length > 0) return `a change may not alter ${changed.join(", ")}`;
  const { remote, options } = next;
  const place = spoolPlace(running.remote, running.options);
  if (place !== undefined && place !== spoolPlace(remote, options))
    return "a change may not remove the spool, or alter its store or dir";
  if (remote.fleet?.configKeys.includes(key) !== true)
    return "config_keys must keep the key that signs the change: remove it with a change that the new key signs";
  if (remote.disabled || remote.urls.length === 0)
    return "the remote must have a URL, and must not be disabled";
  if (remote.maxBandwidth > 0 && remote.maxBandwidth < MIN_BANDWIDTH)
    return `max_bandwidth must be at least ${MIN_BANDWIDTH}, or 0 for no limit`;
  const { refusals } = diffOptions(running.options, keepPorts(options, running.options));
  return validateOptions(options)[0] ?? refusals[0] ?? shadowFault(next);
}

const STRENGTH = { hub: 0, auto: 1, stream: 2 };

/** How long a message waits for a subscriber. */
function waitTime({ noInterest, confirm }: SpoolOptions): Millis {
  if (confirm === "stream" || noInterest === "keep") return Infinity;
  return noInterest === "drop" ? 0 : noInterest;
}

/** Names a new limit that would discard messages of the spool. */
export function backlogFault(
  { msgs, bytes, oldestAge, inFlight }: SpoolState,
  old: SpoolOptions,
  next: SpoolOptions,
): string | undefined {
  // Even with `discard: new`, an urgent message evicts others until it fits.
  const exceeds = (amount: number, limit: "maxMsgs" | "maxBytes"): boolean =>
    amount > (next[limit] || Infinity) &&
    (next.discard !== "new" || next[limit] < (old[limit] || Infinity));
  const [isWaiting, safeAge] = [msgs > inFlight, 2 * oldestAge + AGE_MARGIN];
  const discards = {
    max_msgs: exceeds(msgs, "maxMsgs"),
    max_bytes: exceeds(bytes, "maxBytes"),
    max_age: msgs > 0 && (next.maxAge || Infinity) < Math.min(old.maxAge || Infinity, safeAge),
    confirm: isWaiting && STRENGTH[next.confirm] < STRENGTH[old.confirm],
    no_interest: isWaiting && waitTime(next) < waitTime(old),
    prefix: isWaiting && next.prefix !== old.prefix && waitTime(next) < Infinity,
    latest: isWaiting && next.latest.some((subject) => !old.latest.includes(subject)),
  };
  const [name] = Object.entries(discards).find(([, isSo]) => isSo) ?? [];
  return name && `the spool's new ${name} could discard its backlog of ${msgs} messages`;
}
