/**
 * Compares two configurations for a reload. The result lists the changes to apply with their log
 * lines, and the differences that forbid the reload, in nats-server's wording.
 *
 * Each option's table row says whether it can be reloaded.
 */
import { formatDuration, redactedUrl } from "../../core/index.ts";
import type { Options, TlsOptions } from "../options.ts";
import {
  diffBlock,
  type Difference,
  type OptionChange,
  type OptionsDiff,
  refusalOf,
  same,
  type Wording,
} from "./block.ts";
import { diffLeafNodes } from "./leafnodes.ts";
import { startupLimitsLog, advancedLimitsLog, withoutStartupLimits } from "./limits.ts";
import { diffCluster } from "./cluster.ts";
import { diffGateway, diffMqtt, diffWebSocket } from "./listeners.ts";
import { diffJetStream } from "./jetstream.ts";
import { monitoringHostChange } from "./monitoring.ts";
import { effective } from "./normalize.ts";
import { snakeCase } from "../tables/rows.ts";
import { OPTIONS } from "../tables/schema.ts";
import { allNkeys } from "../checks/validate.ts";
import { quote } from "../language/value.ts";
import { renewsOperators } from "./operators.ts";

type Member = keyof Options;

const WORDING: Wording<Options> = {
  httpPort: { field: "HTTPPort" },
  httpsPort: { field: "HTTPSPort" },
  httpBasePath: { field: "HTTPBasePath" },
  maxSubscriptions: { field: "MaxSubs" },
  allowNonTls: { field: "AllowNonTLS" },
  disableSublistCache: { field: "NoSublistCache" },
  logMaxNum: { field: "LogMaxFiles" },
  operator: { field: "TrustedOperators" },
  defaultJsDomain: { field: "JsAccDefaultDomain" },
  writeTimeout: { show: (o) => (o.writeTimeout === "default" ? "" : o.writeTimeout) },
};

/** Custom log lines. Other reloadable options log `Reloaded: <name> = <value>`. */
const LINES: Partial<Record<Member, (options: Options, before: Options) => readonly string[]>> = {
  bounds: advancedLimitsLog,
  clientAdvertise: (o) => [`Reload: client_advertise = ${o.clientAdvertise ?? ""}`],
  remoteSyslog: (o) => [`Reloaded: remote_syslog = ${redactedUrl(o.remoteSyslog ?? "")}`],
  // The block contains a secret.
  ui: () => ["Reloaded: ui"],
  operator: () => ["Reloaded: trusted operators"],
  featureFlags: ({ featureFlags: flags }, { featureFlags: before }) =>
    Object.keys({ ...before, ...flags })
      .filter((name) => (flags[name] ?? false) !== (before[name] ?? false))
      .map((name) => `Reloaded: feature_flags ${name} = ${flags[name] ?? false}`),
  serverTags: () => ["Reloaded: tags"],
  serverMetadata: () => ["Reloaded: metadata"],
  noFastProducerStall: (o) => [
    `Reloaded: fast producers will ${o.noFastProducerStall ? "not " : ""}be stalled`,
  ],
  // Applied with the accounts.
  mappings: () => [],
  resolver: () => ["Reloaded: accounts"],
  resolverTls: () => ["Reloaded: accounts"],
  resolverPreload: () => [],
  resolverPinnedAccounts: () => [],
};

/** The options that have their own comparison function. */
const SPECIAL = new Set<Member>([
  "authorization",
  "accounts",
  "tls",
  "leafnodes",
  "cluster",
  "gateway",
  "jetstream",
  "storeDir",
  "websocket",
  "mqtt",
  "proxies",
  "noAuthUser",
  "systemAccount",
]);

/** Compares all options of two configurations. */
export function diffOptions(old: Options, next: Options): OptionsDiff {
  const compared = (options: Options): Options =>
    effective(next.reloadBounds ? withoutStartupLimits(options) : options);
  const [before, after] = [compared(old), compared(next)];
  const diff = { changes: new Array<OptionChange>(), refusals: new Array<string>() };
  for (const one of diffBlock(OPTIONS, before, after, WORDING)) {
    if (!SPECIAL.has(one.member)) diffMember(one, before, after, diff);
  }
  const moved = monitoringHostChange(before, after);
  if (moved?.isOtherAddress === true) diff.refusals.push(moved.refusal);
  const log = next.reloadBounds ? startupLimitsLog(old, next) : [];
  if (log.length > 0) diff.changes.push({ name: "bounds", log });
  diffTls(before.tls, after.tls, diff);
  diffAuthorization(before, after, diff);
  diffProxies(before, after, diff);
  diffNames(before, after, diff);
  for (const block of [
    diffLeafNodes(before.leafnodes, after.leafnodes),
    diffCluster(before, after),
    diffGateway(before, after),
    diffJetStream(before, after),
    diffMqtt(before, after),
    diffWebSocket(before, after),
  ]) {
    diff.changes.push(...block.changes);
    diff.refusals.push(...block.refusals);
  }
  return diff;
}

interface Draft {
  readonly changes: OptionChange[];
  readonly refusals: string[];
}

function refuse(name: string, old: unknown, next: unknown, diff: Draft): void {
  diff.refusals.push(refusalOf(name, old, next));
}

function diffMember(one: Difference<Options>, before: Options, after: Options, diff: Draft): void {
  const name = one.member;
  // A port of 0 keeps the current port.
  if (name === "port" && after.port === 0) return;
  if (name === "resolver" && (before.resolver === null) !== (after.resolver === null)) {
    diff.refusals.push("config reload not supported for moving to or from an account resolver");
    return;
  }
  const isHot = name === "operator" ? renewsOperators(before.operator, after.operator) : one.isHot;
  if (!isHot) return refuse(one.field, one.old, one.next, diff);
  const log = LINES[name]?.(after, before) ?? [`Reloaded: ${snakeCase(name)} = ${one.next}`];
  diff.changes.push({ name, log });
}

/** TLS is always reloaded, because the certificate files may have new contents. */
function diffTls(before: TlsOptions | null, after: TlsOptions | null, diff: Draft): void {
  if (before === null && after === null) return;
  const refused = [
    ["TLSMap", before?.verifyAndMap ?? false, after?.verifyAndMap ?? false],
    ["TLSRateLimit", before?.connectionRateLimit ?? 0, after?.connectionRateLimit ?? 0],
  ] as const;
  for (const [name, old, next] of refused) if (old !== next) refuse(name, old, next, diff);
  const state = `Reloaded: tls = ${after === null ? "disabled" : "enabled"}`;
  const log = same(handshakeRules(before), handshakeRules(after)) ? [] : [state];
  const seconds = (after?.timeout ?? 2000) / 1000;
  if (seconds !== (before?.timeout ?? 2000) / 1000) log.push(`Reloaded: tls timeout = ${seconds}`);
  const pins = after?.pinnedCerts ?? [];
  if (!same(before?.pinnedCerts ?? [], pins)) log.push(`Reloaded: ${pins.length} pinned_certs`);
  const first = after?.handshakeFirst;
  const old = before?.handshakeFirst;
  if ((first?.enabled ?? false) !== (old?.enabled ?? false)) {
    log.push(`Reloaded: Client TLS handshake first: ${first?.enabled ?? false}`);
  }
  if ((first?.fallback ?? 0) !== (old?.fallback ?? 0)) {
    const delay = formatDuration(first?.fallback ?? 0);
    log.push(`Reloaded: Client TLS handshake first fallback delay: ${delay}`);
  }
  diff.changes.push({ name: "tls", log });
}

/** The TLS options that the `Reloaded: tls` line covers. The others have their own log lines. */
function handshakeRules(tls: TlsOptions | null): unknown {
  return tls && { ...tls, timeout: null, pinnedCerts: null, handshakeFirst: null };
}

/** Users and accounts are always reloaded, so every reload reauthorizes all connections. */
function diffAuthorization(before: Options, after: Options, diff: Draft): void {
  const [old, next] = [before.authorization, after.authorization];
  const callouts = [old?.authCallout ?? null, next?.authCallout ?? null] as const;
  if (!same(...callouts))
    refuse("AuthCallout", JSON.stringify(callouts[0]), JSON.stringify(callouts[1]), diff);
  const required = [old?.proxyRequired ?? false, next?.proxyRequired ?? false] as const;
  if (required[0] !== required[1]) refuse("ProxyRequired", ...required, diff);
  const log: string[] = [];
  const words = [
    ["user", "username"],
    ["password", "password"],
    ["token", "token"],
  ] as const;
  for (const [member, word] of words) {
    const isChanged = (old?.[member] ?? "") !== (next?.[member] ?? "");
    if (isChanged) log.push(`Reloaded: authorization ${word}`);
  }
  const timeout = loginTimeout(after);
  if (timeout !== loginTimeout(before)) {
    log.push(`Reloaded: authorization timeout = ${timeout / 1000}`);
  }
  log.push("Reloaded: authorization users");
  if (!same(allNkeys(before), allNkeys(after))) log.push("Reloaded: authorization nkey users");
  diff.changes.push({ name: "authorization", log });
  diff.changes.push({ name: "accounts", log: ["Reloaded: accounts"] });
}

/** The authentication timeout, with its default applied. */
function loginTimeout({ authorization, tls }: Options): number {
  return authorization?.timeout ?? (tls === null ? 2000 : (tls.timeout ?? 2000) + 1000);
}

function diffProxies(before: Options, after: Options, diff: Draft): void {
  const old = before.proxies?.trusted ?? [];
  const next = after.proxies?.trusted ?? [];
  const removed = old.filter((key) => !next.includes(key));
  const added = next.filter((key) => !old.includes(key));
  const line = (keys: readonly string[], verb: string): string[] =>
    keys.length === 0
      ? []
      : [`Reloaded: proxies trusted keys [${keys.map(quote).join(" ")}] were ${verb}`];
  const log = [...line(removed, "removed"), ...line(added, "added")];
  if (log.length > 0) diff.changes.push({ name: "proxies", log });
}

/** Compares `no_auth_user` and `system_account`. A reload can at most remove them. */
function diffNames(before: Options, after: Options, diff: Draft): void {
  const [oldUser, newUser] = [before.noAuthUser ?? "", after.noAuthUser ?? ""];
  if (oldUser !== newUser) {
    const users = [
      ...(after.authorization?.users ?? []),
      ...(after.accounts ?? []).flatMap((account) => account.users),
    ];
    const remains = users.some(({ user }) => user === oldUser);
    if (oldUser === "" || newUser !== "" || remains) refuse("NoAuthUser", oldUser, newUser, diff);
    else diff.changes.push({ name: "noAuthUser", log: [] });
  }
  const [oldSystem, newSystem] = [before.systemAccount ?? "", after.systemAccount ?? ""];
  if (oldSystem !== newSystem && (oldSystem !== "$SYS" || newSystem !== "")) {
    refuse("SystemAccount", oldSystem, newSystem, diff);
  }
}

/** Whether a reload changes which clients go to the auth callout, or what its requests contain. */
export function calloutInputsChanged(before: Options, after: Options): boolean {
  if ((after.authorization?.authCallout ?? null) === null) return false;
  return !same(calloutInputs(before), calloutInputs(after));
}

function calloutInputs(options: Options): unknown {
  const { authorization, tls, serverTags, noAuthUser, accounts } = options;
  const users = [authorization, ...(accounts ?? [])].flatMap((block) =>
    [...(block?.users ?? []), ...(block?.nkeys ?? [])].map((user) =>
      JSON.stringify(
        [block !== null && "name" in block ? block.name : "", user, ""],
        withoutPermissions,
      ),
    ),
  );
  users.sort();
  const { user, password, token, proxyRequired } = authorization ?? {};
  const certificates = [tls?.verify, tls?.verifyAndMap];
  return { serverTags, noAuthUser, user, password, token, proxyRequired, certificates, users };
}

const withoutPermissions = (member: string, value: unknown): unknown =>
  member === "permissions" ? undefined : value;
