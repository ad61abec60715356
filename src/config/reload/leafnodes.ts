/**
 * Compares two `leafnodes` blocks for a reload. TLS, compression and the remotes may change. A
 * changed remote reconnects only its own link.
 */
import { formatDuration } from "../../core/index.ts";
import type { CompressionOptions, LeafNodesOptions, LeafRemoteOptions } from "../options.ts";
import { authorizationDifference, showMillis, showOption } from "./format.ts";
import { snakeCase } from "../tables/rows.ts";
import { LEAFNODES } from "../tables/leafnodes.ts";
import { remoteIdentity, remoteName } from "../remote-options.ts";
import { REMOTE } from "../tables/remotes.ts";

export interface OptionChange {
  /** The member of `Options`, or a dotted name below one. */
  readonly name: string;
  /** The lines to log once the change is applied. */
  readonly log: readonly string[];
}

export interface OptionsDiff {
  readonly changes: readonly OptionChange[];
  /** The reasons why the reload is refused, the most relevant first. Empty if it is allowed. */
  readonly refusals: readonly string[];
}

/** The caller prefixes each refusal with "config reload not supported for LeafNode". */
export function diffLeafNodes(before: LeafNodesOptions, after: LeafNodesOptions): OptionsDiff {
  const changes: OptionChange[] = [];
  const log: string[] = [];
  const refusals = frozenDifferences(before, after);
  const [old, next] = [before.tls?.handshakeFirst, after.tls?.handshakeFirst];
  if (!same(old, next)) {
    log.push(`Reloaded: LeafNode TLS HandshakeFirst value is: ${next?.enabled ?? false}`);
    const delay = formatDuration(next?.fallback ?? 0);
    log.push(`Reloaded: LeafNode TLS HandshakeFirstFallback value is: ${delay}`);
  }
  if (!same(before.compression, after.compression)) {
    const value = showCompression(after.compression);
    log.push(`Reloaded: LeafNode Compression value is: ${value}`);
  }
  for (const member of ["maxPending", "pendingPolicy", "maxLag"] as const)
    if (before[member] !== after[member])
      log.push(`Reloaded: LeafNode ${goName(member)} value is: ${showMember(member, after)}`);
  if (!same(before.spools, after.spools)) log.push("Reloaded: LeafNode Spools");
  const remotes = diffRemotes(before.remotes, after.remotes);
  if (log.length > 0 || after.tls !== null) changes.push({ name: "leafnodes", log });
  return {
    changes: [...changes, ...remotes.changes],
    refusals: [...refusals, ...remotes.refusals],
  };
}

function diffRemotes(
  before: readonly LeafRemoteOptions[],
  after: readonly LeafRemoteOptions[],
): OptionsDiff {
  const changes: OptionChange[] = [];
  const log: string[] = [];
  const known = new Map(before.map((remote) => [remoteIdentity(remote), remote]));
  const kept = new Set(after.map(remoteIdentity));
  for (const remote of before) {
    if (!kept.has(remoteIdentity(remote))) {
      log.push(`Reloaded: LeafNode Remote ${remoteName(remote)} removed`);
    }
  }
  for (const remote of after) {
    const old = known.get(remoteIdentity(remote));
    if (old === undefined) continue;
    log.push(...remoteLines(old, remote, remoteName(remote)));
  }
  const ids = (list: readonly LeafRemoteOptions[]): string => list.map(remoteIdentity).join("\n");
  if (log.length > 0 || ids(before) !== ids(after) || after.some((remote) => remote.tls)) {
    changes.push({ name: "leafnodes.remotes", log });
  }
  return { changes, refusals: [] };
}

function remoteLines(old: LeafRemoteOptions, next: LeafRemoteOptions, name: string): string[] {
  const lines: string[] = [];
  const prefix = `Reloaded: LeafNode Remote ${name}`;
  const first = next.tls?.handshakeFirst.enabled ?? false;
  if ((old.tls?.handshakeFirst.enabled ?? false) !== first) {
    lines.push(`${prefix} TLS HandshakeFirst value is: ${first}`);
  }
  if (!same(old.compression, next.compression)) {
    lines.push(`${prefix} Compression value is: ${showCompression(next.compression)}`);
  }
  if (!same(old.spool, next.spool)) lines.push(`${prefix} Spool`);
  if (old.disabled !== next.disabled) lines.push(`${prefix} Disabled value is: ${next.disabled}`);
  for (const member of REMOTE.members.keys()) {
    if (CUSTOM_LOGGED.has(member) || same(old[member], next[member])) continue;
    lines.push(`${prefix} ${goName(member)} value is: ${showOption(next[member])}`);
  }
  return lines;
}

/** Members without a generic log line: they have their own, or contain a password (`proxy`). */
const CUSTOM_LOGGED = new Set<keyof LeafRemoteOptions>([
  "tls",
  "compression",
  "disabled",
  "proxy",
  "spool",
]);

/** The options that are fixed when a link is set up, so changing one needs a reconnect. */
const NEEDS_RECONNECT: readonly (keyof LeafRemoteOptions)[] = [
  "hub",
  "denyImports",
  "denyExports",
  "allowImports",
  "allowExports",
  "wsCompression",
  "wsNoMasking",
  "isolateLeafnodeInterest",
  "requestIsolation",
  "compression",
  "proxy",
  "maxPending",
  "pendingPolicy",
  "maxLag",
];

/** Whether a remote must reconnect to apply its new options. */
export function needsNewLink(old: LeafRemoteOptions, next: LeafRemoteOptions): boolean {
  return (
    old.filter !== next.filter || NEEDS_RECONNECT.some((member) => !same(old[member], next[member]))
  );
}

/** `denyImports` as nats-server names it: `DenyImports`. */
const goName = (member: string): string =>
  snakeCase(member)
    .split("_")
    .map((word) => word.charAt(0).toUpperCase() + word.slice(1))
    .join("");

/** Describes each changed member that cannot be reloaded. */
function frozenDifferences(before: LeafNodesOptions, after: LeafNodesOptions): string[] {
  const found: string[] = [];
  for (const [member, { reload }] of LEAFNODES.members) {
    if (reload === "hot" || same(before[member], after[member])) continue;
    if (member === "authorization") {
      found.push(authorizationDifference(before.authorization, after.authorization));
      continue;
    }
    const name = FIELDS[member] ?? goName(member);
    found.push(
      `field "${name}": old=${showMember(member, before)}, new=${showMember(member, after)}`,
    );
  }
  return found;
}

/** The members whose Go field name in nats-server differs from their option name. */
const FIELDS: Partial<Record<keyof LeafNodesOptions, string>> = { reconnect: "ReconnectInterval" };

function showMember(member: keyof LeafNodesOptions, options: LeafNodesOptions): string {
  switch (member) {
    case "host":
      // nats-server shows no host if there is no listener.
      return options.port === 0 ? "" : options.host;
    case "reconnect":
    case "dialTimeout":
    case "pingInterval":
    case "maxLag":
    case "writeDeadline":
      return showMillis(options[member]);
    default:
      return showOption(options[member]);
  }
}

/** Formats a compression mode and its thresholds as nats-server logs them. */
function showCompression({ mode, rttThresholds }: CompressionOptions): string {
  const defaults = mode === "s2_auto" && rttThresholds.length === 0 ? [10, 50, 100] : rttThresholds;
  return `{${mode} [${defaults.map(formatDuration).join(" ")}]}`;
}

const same = (a: unknown, b: unknown): boolean => JSON.stringify(a) === JSON.stringify(b);
