/** Finds the protections that a `reload` would remove only because its options leave them out. */
import type { LoadedOptions, Options } from "../../config/index.ts";
import type { StartOptions } from "./start-options.ts";

type Path = readonly string[];

interface Protection {
  readonly name: string;
  /** Whether a server with these options has it. `hasCheck`: `authenticate` is set. */
  holds(options: Options, hasCheck: boolean): boolean;
  /** The options that can provide it. */
  readonly paths: readonly Path[];
}

/** The keys of a block that make a login necessary. A password without a user does not. */
const CREDENTIALS = /^(?:users?|username|token|nkeys?|auth_?callout)$/i;

const isSet = (value: unknown): boolean =>
  Array.isArray(value) ? value.length > 0 : Boolean(value);

function hasCredentials(block: object | null | undefined): boolean {
  return Object.entries(block ?? {}).some(
    ([name, value]) => CREDENTIALS.test(name) && isSet(value),
  );
}

function verifies(tls: Options["tls"] | undefined): boolean {
  return tls?.verify === true || tls?.verifyAndMap === true;
}

/** Leaf nodes and WebSocket clients fall back on these users too. */
function hasUsers(options: Options, hasCheck: boolean): boolean {
  const accounts = options.accounts ?? [];
  // With no account but the system account, anonymous clients are admitted to $G.
  const isOpen =
    options.authorization === null &&
    accounts.every(({ name }) => name === (options.systemAccount ?? "$SYS"));
  return (
    hasCheck ||
    options.operator.length + options.trustedKeys.length > 0 ||
    hasCredentials(options.authorization) ||
    (!isOpen && accounts.some(hasCredentials))
  );
}

const USER_PATHS: readonly Path[] = [["authorization"], ["accounts"], ["operator"]];

const listener = (block: "leafnodes" | "websocket" | "mqtt", who: string): Protection => ({
  name: `authentication of ${who}`,
  holds: (options, hasCheck) =>
    (options[block]?.port ?? 0) === 0 ||
    hasCredentials(options[block]?.authorization) ||
    verifies(options[block]?.tls) ||
    hasUsers(options, hasCheck),
  paths: [[block, "authorization"], [block, "tls", "verify"], ...USER_PATHS],
});

const encryption = (
  block: "leafnodes" | "websocket" | "mqtt" | "cluster" | "gateway",
  who: string,
): Protection => ({
  name: `TLS for ${who}`,
  holds: (options) => (options[block]?.port ?? 0) === 0 || options[block]?.tls !== null,
  paths: [[block, "tls"]],
});

const PROTECTIONS: readonly Protection[] = [
  {
    name: "authentication of clients",
    holds: (options, hasCheck) => hasUsers(options, hasCheck) || verifies(options.tls),
    paths: [...USER_PATHS, ["tls", "verify"]],
  },
  listener("leafnodes", "leaf nodes"),
  listener("websocket", "WebSocket clients"),
  listener("mqtt", "MQTT clients"),
  {
    name: "authentication of routes",
    holds: ({ cluster }) =>
      (cluster?.port ?? 0) === 0 || hasCredentials(cluster?.authorization) || cluster?.tls !== null,
    paths: [["cluster", "authorization"]],
  },
  { name: "TLS for clients", holds: ({ tls }) => tls !== null, paths: [["tls"]] },
  encryption("leafnodes", "leaf nodes"),
  encryption("websocket", "WebSocket clients"),
  encryption("mqtt", "MQTT clients"),
  encryption("cluster", "routes"),
  encryption("gateway", "gateways"),
];

/** The error text if `input` removes authentication or TLS without saying so; else null. */
export function omittedProtections(
  before: LoadedOptions,
  after: Options,
  input: StartOptions,
  hasCheck: boolean,
): string | null {
  const isOmitted = (path: Path): boolean => {
    const source = before.origin.places.node(...path);
    if (source === null || isDeliberate(input, path)) return false;
    // Removing it from the configuration file counts as deliberate, as with nats-server.
    const [block = ""] = path;
    const isReplaced = block !== "cluster" && Reflect.get(input, block) !== undefined;
    return source.path !== null || input.configFile === undefined || isReplaced;
  };
  const lost = PROTECTIONS.filter(
    (one) => one.holds(before.options, hasCheck) && !one.holds(after, hasCheck),
  ).map(({ name, paths }) => {
    const provided = paths.filter((path) => provides(before.options, path));
    return { name, omitted: provided.filter(isOmitted) };
  });
  const refused = lost.filter(({ omitted }) => omitted.length > 0);
  if (refused.length === 0) return null;
  const settings = new Set(refused.flatMap(({ omitted }) => omitted.map(offSetting)));
  return (
    `reload replaces all options, and these would turn off ` +
    `${refused.map(({ name }) => name).join(" and ")}. Nothing was changed. ` +
    `To change single options, use server.update(changes). ` +
    `To turn the protection off on purpose, pass ${[...settings].join(" and ")}.`
  );
}

function valueAt(options: unknown, path: Path): unknown {
  let value = options;
  for (const step of path) {
    if (typeof value !== "object" || value === null) return value === null ? null : undefined;
    value = Reflect.get(value, step);
  }
  return value;
}

/** Accounts without users and an `authorization` with only a timeout protect nothing. */
function provides(options: Options, path: Path): boolean {
  const value = valueAt(options, path);
  if (path.at(-1) === "accounts") return (options.accounts ?? []).some(hasCredentials);
  if (path.at(-1) === "authorization") return hasCredentials(value as object | null);
  return Boolean(value);
}

/** `null`, `false`, an empty block, or a block that clears its users, such as `{ users: [] }`. */
function isDeliberate(input: StartOptions, path: Path): boolean {
  const value = valueAt(input, path);
  if (typeof value !== "object" || value === null) return value !== undefined;
  if (Object.keys(value).length === 0) return true;
  if (path.at(-1) !== "accounts") return clearsUsers(value);
  // If only the system account is left, `authorization: null` admits anonymous clients.
  return input.authorization === null || Object.values(value).some(clearsUsers);
}

function clearsUsers(block: unknown): boolean {
  return Object.entries(block ?? {}).some(
    ([name, value]) => CREDENTIALS.test(name) && value !== undefined && !isSet(value),
  );
}

function offSetting([first, ...rest]: Path): string {
  if (rest.length > 0) return `${first}: { ${offSetting(rest)} }`;
  return `${first}: ${first === "verify" ? "false" : first === "operator" ? "[]" : "null"}`;
}
