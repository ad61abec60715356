/** Builds the startup banner of the log: versions, names, and warnings about the configuration. */
import { mistakeWarnings, type Options, type OptionsOrigin } from "../../config/index.ts";
import { accountHash, type EngineOptions, type LogLevel } from "../../core/index.ts";
import { decodeOperator } from "../../platform/host.ts";
import { FROND_VERSION, NATS_VERSION, RUNTIME_VERSION } from "../../runtime/version.ts";

/** A log line without a connection label. */
export interface BannerLine {
  readonly level: LogLevel;
  readonly text: string;
}

/** The banner lines, in the same order as nats-server's. */
export function bannerLines(
  options: Options,
  origin: OptionsOrigin,
  { serverId, clusterName }: Pick<EngineOptions, "serverId" | "clusterName">,
): readonly BannerLine[] {
  const notice = (text: string): BannerLine => ({ level: "notice", text });
  const lines = [
    notice("Starting nats-server"),
    notice(`  Version:  ${NATS_VERSION}`),
    notice("  Git:      [not set]"),
    notice(`  Frond:    ${FROND_VERSION}`),
    { level: "debug", text: `  Runtime:  ${RUNTIME_VERSION}` } as const,
    ...(clusterName === "" ? [] : [notice(`  Cluster:  ${clusterName}`)]),
    notice(`  Name:     ${options.serverName ?? serverId}`),
    ...(options.jetstream.enabled
      ? [notice(`  Node:     ${accountHash(options.serverName ?? serverId)}`)]
      : []),
    notice(`  ID:       ${serverId}`),
    ...featureLines(options.featureFlags).map(notice),
  ];
  const warn = (when: boolean, text: string): void => {
    if (when) lines.push({ level: "warn", text });
  };
  warn(origin.plaintextPasswords, "Plaintext passwords detected, use nkeys or bcrypt");
  if (origin.file !== null) {
    lines.push(notice(`Using configuration file: ${origin.file} (${origin.digest})`));
  }
  lines.push(...operatorLines(options.operator).map(notice));
  warn(
    options.operator.length > 0 && options.systemAccount === null && !namesSystemAccount(options),
    "Trusted Operators should utilize a System Account",
  );
  warn(options.maxPayload > LARGE_PAYLOAD, LARGE_PAYLOAD_TEXT);
  warn(Object.keys(options.defaultJsDomain).length > 0, JS_DOMAIN_TEXT);
  warn(options.mqtt?.port === 0 && !origin.explicit.has("mqtt.port"), mqttOffText(options));
  for (const text of mistakeWarnings(origin.places)) lines.push({ level: "warn", text });
  return lines;
}

function operatorLines(jwts: readonly string[]): readonly string[] {
  if (jwts.length === 0) return [];
  const blocks = jwts.map((jwt) => {
    const operator = decodeOperator(jwt);
    if (!operator.ok) return [];
    const { audience, name, issuedAt, expires } = operator.claims;
    return [
      `  System  : "${audience}"`,
      `  Operator: "${name}"`,
      `  Issued  : ${unixTime(issuedAt)}`,
      `  Expires : ${expires === 0 ? "Never" : unixTime(expires)}`,
    ];
  });
  return ["Trusted Operators", ...blocks.flat()];
}

function namesSystemAccount({ operator }: Options): boolean {
  return operator.map(decodeOperator).some((one) => one.ok && one.claims.systemAccount !== "");
}

/** Formats a time as Go does in UTC: `2026-11-24 17:15:51 +0000 UTC`. */
function unixTime(seconds: number): string {
  const [day = "", time = ""] = new Date(seconds * 1000).toISOString().split("T");
  return `${day} ${time.slice(0, 8)} +0000 UTC`;
}

/** Names only what is missing, because a second `store_dir` or `jetstream` block is a mistake. */
function mqttOffText({ jetstream, storeDir }: Options): string {
  const block = storeDir === null ? 'jetstream { store_dir: "<folder>" }' : "jetstream: enabled";
  return `MQTT is off: it needs mqtt { port: 1883 }${jetstream.enabled ? "" : ` and ${block}`}, or --mqtt`;
}

const LARGE_PAYLOAD = 8 * 1024 * 1024;
const LARGE_PAYLOAD_TEXT =
  "Maximum payloads over 8.00 MB are generally discouraged and could lead to poor performance";
const JS_DOMAIN_TEXT =
  "The option `default_js_domain` is a temporary backwards compatibility measure and will be removed";

/** The feature flags of nats-server, with their defaults. */
const FEATURES: ReadonlyMap<string, boolean> = new Map([
  ["js_ack_fc_v2", false],
  ["js_api_reply_v2", false],
  ["js_raft_delete_range", true],
  ["js_snapshot_sources", false],
]);

function featureLines(flags: Options["featureFlags"]): readonly string[] {
  const names = Object.keys(flags).sort();
  if (names.length === 0) return [];
  const configured = names.flatMap((name) => {
    const usual = FEATURES.get(name);
    if (usual === undefined) return [];
    const on = flags[name] === true;
    const word = on === usual ? (on ? "enabled" : "disabled") : on ? "opt-in" : "opt-out";
    return [`${name} (${word})`];
  });
  const unknown = names.filter((name) => !FEATURES.has(name));
  return [
    "  Feature flags:",
    `    Configured:    ${configured.join(", ") || "none"}`,
    ...(unknown.length > 0 ? [`    Unsupported:   ${unknown.join(", ")}`] : []),
  ];
}
