/**
 * Compares two `leafnodes` blocks for a reload. TLS, compression and the remotes may change. A
 * changed remote reconnects only its own link.
 */
import { formatDuration } from "../../core/index.ts";
import type { CompressionOptions, LeafNodesOptions, LeafRemoteOptions } from "../options.ts";
import {
  diffBlock,
  type OptionChange,
  type OptionsDiff,
  same,
  UNSUPPORTED,
  type Wording,
} from "./block.ts";
import { authorizationDifference } from "./format.ts";
import { LEAFNODES } from "../tables/leaf/leafnodes.ts";
import { remoteIdentity, remoteName } from "../remote-options.ts";
import { REMOTE } from "../tables/leaf/remotes.ts";

const WORDING: Wording<LeafNodesOptions> = {
  // nats-server shows no host if there is no listener.
  host: { show: (o) => (o.port === 0 ? "" : o.host) },
  reconnect: { field: "ReconnectInterval" },
  compression: { show: (o) => showCompression(o.compression) },
};

const LOGIN_ADVICE =
  "A change of leafnodes.authorization needs a restart. A reload can change the users of the top-level authorization or of an account";

export function diffLeafNodes(before: LeafNodesOptions, after: LeafNodesOptions): OptionsDiff {
  const changes: OptionChange[] = [];
  const log: string[] = [];
  const refusals: string[] = [];
  const [old, next] = [before.tls?.handshakeFirst, after.tls?.handshakeFirst];
  if (!same(old, next)) {
    log.push(`Reloaded: LeafNode TLS HandshakeFirst value is: ${next?.enabled ?? false}`);
    const delay = formatDuration(next?.fallback ?? 0);
    log.push(`Reloaded: LeafNode TLS HandshakeFirstFallback value is: ${delay}`);
  }
  for (const one of diffBlock(LEAFNODES, before, after, WORDING)) {
    if (!one.isHot) {
      const what =
        one.member === "authorization"
          ? `${authorizationDifference(before.authorization, after.authorization)}. ${LOGIN_ADVICE}`
          : `field "${one.field}": old=${one.old}, new=${one.next}`;
      refusals.push(`${UNSUPPORTED} LeafNode: ${what}`);
    } else if (one.member === "spools") {
      log.push("Reloaded: LeafNode Spools");
    } else if (one.member !== "tls" && one.member !== "remotes") {
      log.push(`Reloaded: LeafNode ${one.field} value is: ${one.next}`);
    }
  }
  if (log.length > 0 || after.tls !== null) changes.push({ name: "leafnodes", log });
  return { changes: [...changes, ...diffRemotes(before.remotes, after.remotes)], refusals };
}

function diffRemotes(
  before: readonly LeafRemoteOptions[],
  after: readonly LeafRemoteOptions[],
): OptionChange[] {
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
  return changes;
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
  if (!same(old.fleet, next.fleet)) lines.push(`${prefix} Fleet`);
  if (old.disabled !== next.disabled) lines.push(`${prefix} Disabled value is: ${next.disabled}`);
  for (const one of diffBlock(REMOTE, old, next)) {
    if (!CUSTOM_LOGGED.has(one.member)) lines.push(`${prefix} ${one.field} value is: ${one.next}`);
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
  "fleet",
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

/** Formats a compression mode and its thresholds as nats-server logs them. */
function showCompression({ mode, rttThresholds }: CompressionOptions): string {
  const defaults = mode === "s2_auto" && rttThresholds.length === 0 ? [10, 50, 100] : rttThresholds;
  return `{${mode} [${defaults.map(formatDuration).join(" ")}]}`;
}
