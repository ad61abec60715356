/** Finds the protections that a `reload` would remove only because its options leave them out. */
import type { Admission, AdmissionTable } from "../../auth/index.ts";
import type { LoadedOptions, Options, PlaceStep } from "../../config/index.ts";
import type { ConnectionType } from "../../core/index.ts";
import { admissionTable } from "../login/auth-options.ts";
import type { StartOptions } from "./start-options.ts";

type Path = readonly PlaceStep[];

interface Protection {
  readonly name: string;
  /** Whether a server with these options has it. */
  holds(options: Options, table: AdmissionTable): boolean;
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

const authenticates = ({ hasLogin, tls }: Admission): boolean => hasLogin || tls?.verifies === true;

const USER_PATHS: readonly Path[] = [["authorization"], ["accounts"], ["operator"]];

const listener = (
  block: "leafnodes" | "websocket" | "mqtt",
  type: ConnectionType,
  who: string,
): Protection => ({
  name: `authentication of ${who}`,
  holds: (options, table) => (options[block]?.port ?? 0) === 0 || authenticates(table.of(type)),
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
    holds: (_, table) => authenticates(table.of("STANDARD")),
    paths: [...USER_PATHS, ["tls", "verify"]],
  },
  listener("leafnodes", "LEAFNODE", "leaf nodes"),
  listener("websocket", "WEBSOCKET", "WebSocket clients"),
  listener("mqtt", "MQTT", "MQTT clients"),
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

/** Only a further MQTT port with `allow_anonymous` can lose its protection. */
function furtherPorts({ mqtt }: Options): Protection[] {
  return (mqtt?.listeners ?? []).map(({ port }, i) => ({
    name: `authentication of MQTT clients at port ${port}`,
    holds: (options, table) =>
      options.mqtt?.listeners[i]?.allowAnonymous !== true ||
      authenticates(table.of("MQTT", false, i + 1)),
    paths: [["mqtt", "authorization"], ["mqtt", "listeners", i, "tls", "verify"], ...USER_PATHS],
  }));
}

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
  const [was, is] = [admissionTable(before.options, hasCheck), admissionTable(after, hasCheck)];
  const protections = [...PROTECTIONS, ...furtherPorts(before.options)];
  const lost = protections
    .filter((one) => one.holds(before.options, was) && !one.holds(after, is))
    .map(({ name, paths }) => {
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
  if (typeof rest[0] === "number") return `${first}: [{ ${offSetting(rest.slice(1))} }]`;
  if (rest.length > 0) return `${first}: { ${offSetting(rest)} }`;
  return `${first}: ${first === "verify" ? "false" : first === "operator" ? "[]" : "null"}`;
}
