/** The limits that nats-server refuses to reload. Frond reloads them if `reload_bounds` is set. */
import type { Options } from "../options.ts";
import { BOUNDS } from "../tables/limits.ts";
import { snakeCase } from "../tables/rows.ts";
import { showMillis, showOption } from "./format.ts";

const SHOWN: Readonly<Record<string, (options: Options) => string>> = {
  max_pending: (o) => showOption(o.maxPending),
  max_sub_tokens: (o) => showOption(o.maxSubTokens),
  max_subscriptions: (o) => showOption(o.maxSubscriptions),
  "tls connection_rate_limit": (o) => showOption(o.tls?.connectionRateLimit ?? 0),
  "leafnodes write_deadline": (o) => showMillis(o.leafnodes.writeDeadline),
  "leafnodes authorization timeout": (o) => showMillis(o.leafnodes.authorization?.timeout),
  "websocket handshake_timeout": (o) => showMillis(o.websocket?.handshakeTimeout),
  "websocket authorization timeout": (o) => showMillis(o.websocket?.authorization?.timeout),
};

/** Returns a log line for each of these limits that changed. */
export function startupLimitsLog(before: Options, after: Options): string[] {
  return Object.entries(SHOWN)
    .filter(([, show]) => show(before) !== show(after))
    .map(([name, show]) => `Reloaded: ${name} = ${show(after).replace(/^0s?$/, "default")}`);
}

/** Returns a log line for each change in the `bounds` block, which can always be reloaded. */
export function advancedLimitsLog(after: Options, before: Options): string[] {
  return [...BOUNDS.members]
    .filter(([name]) => after.bounds[name] !== before.bounds[name])
    .map(([name, { kind }]) => {
      const show = kind.label === "duration" ? showMillis : showOption;
      return `Reloaded: bounds ${snakeCase(name)} = ${show(after.bounds[name])}`;
    });
}

/** Clears these limits, so that a comparison ignores them. */
export function withoutStartupLimits(options: Options): Options {
  const { tls, leafnodes, websocket } = options;
  return {
    ...options,
    maxPending: 0,
    maxSubTokens: 0,
    maxSubscriptions: 0,
    tls: tls && { ...tls, connectionRateLimit: 0 },
    leafnodes: { ...untimed(leafnodes), writeDeadline: null },
    websocket: websocket && { ...untimed(websocket), handshakeTimeout: 0 },
  };
}

const untimed = <T extends { readonly authorization: object | null }>(block: T): T => ({
  ...block,
  authorization: block.authorization && { ...block.authorization, timeout: null },
});
