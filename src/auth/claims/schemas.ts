/** The JSON schemas of each kind of JWT, matching the Go structs of nats-server's JWT library. */
import {
  any,
  bool,
  int,
  int64,
  listOf,
  mapOf,
  nullable,
  readParsed,
  string,
  struct,
  uint,
  uint8,
  type JsonType,
  type StructOf,
  type ValueOf,
} from "../../core/bytes/json-struct.ts";
import { JsonFault, type JsonCursor } from "../../core/bytes/json-cursor.ts";

const strings = listOf(string);

/** A string enumeration. Any other value, including "" and null, is an error. */
function oneOf<const T extends string>(what: string, texts: readonly T[]): JsonType<T | ""> {
  return {
    name: what,
    zero: () => "",
    read(json) {
      const text = string.read(json, "");
      const known = texts.find((each) => each === text);
      if (known === undefined) throw new JsonFault(`unknown ${what} "${text}"`);
      return known;
    },
  };
}

const sharing = oneOf("export type", ["stream", "service"]);

/** A list of networks, or one comma-separated string. */
const networks: JsonType<readonly string[]> = {
  ...strings,
  read(json) {
    if (json.kind() !== "string") return strings.read(json, undefined);
    const parts = json.string().toLowerCase().split(",");
    // A lone BOM is a malformed network, although `trim` would leave nothing of it.
    return parts.filter((part) => /\P{White_Space}/u.test(part)).map((part) => part.trim());
  },
};

const sampling: JsonType<number | "headers"> = {
  name: "jwt.SamplingRate",
  zero: () => 0,
  read(json) {
    if (json.kind() !== "string") return int.read(json, 0);
    if (json.string().toLowerCase() === "headers") return "headers";
    throw json.fault("int", "string");
  },
};

const permission = struct("jwt.Permission", { allow: strings, deny: strings });

const permissions = {
  pub: permission,
  sub: permission,
  resp: nullable(struct("jwt.ResponsePermission", { max: int, ttl: int64 })),
};

const PERMISSIONS = struct("jwt.Permissions", permissions);

const natsLimits = { subs: int64, data: int64, payload: int64 };

const rights = {
  ...permissions,
  ...natsLimits,
  src: networks,
  times: listOf(struct("jwt.TimeRange", { start: string, end: string })),
  times_location: string,
  bearer_token: bool,
  proxy_required: bool,
  allowed_connection_types: strings,
};

const SCOPE = struct("jwt.UserScope", {
  kind: oneOf("signing key scope", ["user_scope"]),
  key: string,
  role: string,
  template: struct("jwt.UserPermissionLimits", rights),
  description: string,
});

type SigningKey = string | ValueOf<typeof SCOPE>;

/** Signing keys, plain or scoped. A repeated member appends to the earlier list. */
const signingKeys: JsonType<readonly SigningKey[]> = {
  name: "jwt.SigningKeys",
  item: SCOPE,
  zero: () => [],
  read(json, before = []) {
    if (json.passNull()) return before;
    if (json.kind() !== "array") throw json.fault("[]interface {}");
    const keys = before as SigningKey[];
    for (json.open(); json.more();) {
      const item = any.read(json, undefined);
      if (typeof item === "string") keys.push(item);
      else if (isObject(item)) keys.push(readScope(item, json));
    }
    return keys;
  },
};

/** Like the Go library, re-encodes a scope with sorted members before decoding it as a struct. */
function readScope(item: Readonly<Record<string, unknown>>, json: JsonCursor): SigningKey {
  const { kind } = item;
  if (kind !== "user_scope")
    throw new JsonFault(`unknown signing key scope ${JSON.stringify(kind ?? "")}`);
  const scope = readParsed(JSON.stringify(inOrder(item)), SCOPE, json.rest);
  if (!scope.ok) throw new JsonFault(scope.error);
  return scope.value;
}

function inOrder(value: unknown): unknown {
  if (value === Infinity || value === -Infinity) throw new JsonFault("json: number out of range");
  if (Array.isArray(value)) return value.map(inOrder);
  if (!isObject(value)) return value;
  const names = Object.keys(value).toSorted();
  return Object.fromEntries(names.map((name) => [name, inOrder(value[name])]));
}

function isObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

const info = { description: string, info_url: string };

const revocations = mapOf(int64);

const IMPORT = struct("jwt.Import", {
  name: string,
  subject: string,
  account: string,
  token: string,
  to: string,
  local_subject: string,
  type: sharing,
  share: bool,
  allow_trace: bool,
});

const EXPORT = struct("jwt.Export", {
  ...info,
  name: string,
  subject: string,
  type: sharing,
  token_req: bool,
  revocations,
  response_type: string,
  response_threshold: int64,
  service_latency: nullable(struct("jwt.ServiceLatency", { sampling, results: string })),
  account_token_position: uint,
  advertise: bool,
  allow_trace: bool,
});

const jetStreamLimits = {
  mem_storage: int64,
  disk_storage: int64,
  streams: int64,
  consumer: int64,
  max_ack_pending: int64,
  mem_max_stream_bytes: int64,
  disk_max_stream_bytes: int64,
  max_bytes_required: bool,
};

const ACCOUNT_LIMITS = struct("jwt.OperatorLimits", {
  ...natsLimits,
  ...jetStreamLimits,
  imports: int64,
  exports: int64,
  wildcards: bool,
  disallow_bearer: bool,
  conn: int64,
  leaf: int64,
  tiered_limits: mapOf(struct("jwt.JetStreamLimits", jetStreamLimits)),
});

const MAPPING = struct("jwt.WeightedMapping", { subject: string, weight: uint8, cluster: string });

const generic = { tags: strings, type: string, version: int };

const OPERATOR = struct("jwt.Operator", {
  ...generic,
  public_key: string,
  signing_keys: strings,
  account_server_url: string,
  operator_service_urls: strings,
  system_account: string,
  assert_server_version: string,
  strict_signing_key_usage: bool,
});

const ACCOUNT = struct("jwt.Account", {
  ...generic,
  ...info,
  imports: listOf(nullable(IMPORT)),
  exports: listOf(nullable(EXPORT)),
  limits: ACCOUNT_LIMITS,
  public_key: string,
  signing_keys: signingKeys,
  strict_signing_key_usage: bool,
  revocations,
  default_permissions: PERMISSIONS,
  mappings: mapOf(listOf(MAPPING)),
  authorization: struct("jwt.ExternalAuthorization", {
    auth_users: strings,
    allowed_accounts: strings,
    xkey: string,
  }),
  trace: nullable(struct("jwt.MsgTrace", { dest: string, sampling: int })),
  cluster_traffic: string,
});

const issuerAccount = { issuer_account: string };

const USER = struct("jwt.User", { ...generic, ...rights, ...issuerAccount, public_key: string });

const ACTIVATION = struct("jwt.Activation", {
  ...generic,
  ...issuerAccount,
  subject: string,
  kind: sharing,
});

const AUTHORIZATION_RESPONSE = struct("jwt.AuthorizationResponse", {
  ...generic,
  ...issuerAccount,
  jwt: string,
  error: string,
});

/**
 * The `nats` object of each kind. The server only writes authorization requests, never reads them.
 */
const NATS = {
  operator: OPERATOR,
  account: ACCOUNT,
  user: USER,
  activation: ACTIVATION,
  authorization_request: mapOf(any),
  authorization_response: AUTHORIZATION_RESPONSE,
  generic: mapOf(any),
} as const;

export type ClaimsKind = keyof typeof NATS;

/** The decoded `nats` object of a JWT of this kind. */
export type NatsOf<Kind extends ClaimsKind> = ValueOf<(typeof NATS)[Kind]>;

const common = {
  aud: string,
  exp: int64,
  jti: string,
  iat: int64,
  iss: string,
  name: string,
  nbf: int64,
  sub: string,
};

/** The members that version 1 JWTs have at the top level. */
const old = { type: string, tags: strings, ...issuerAccount };

/** The members that identify a JWT's kind and version. */
export const IDENTIFIER = struct("jwt.identifier", {
  type: string,
  nats: struct("jwt.GenericFields", generic),
});

type Claims = StructOf<typeof common & typeof old> & { readonly nats?: object | undefined };

function claimsWith(members: typeof common): Readonly<Record<string, JsonType<Claims>>> {
  const kinds = Object.entries(NATS);
  return Object.fromEntries(
    kinds.map(([kind, nats]) => [kind, struct("jwt.Claims", { ...members, nats })]),
  );
}

const CLAIMS = claimsWith(common);
const OLD_CLAIMS = claimsWith({ ...common, ...old });

/** The schema of all claims of a JWT of this kind and version. */
export function claimsOf(kind: ClaimsKind, version: number): JsonType<Claims> {
  return (version === 1 ? OLD_CLAIMS : CLAIMS)[kind] as JsonType<Claims>;
}

/** The issuer and dates alone, for reading a JWT without verifying it. */
export const ISSUER_AND_DATES = struct("jwt.ClaimsData", { iss: string, iat: int64, exp: int64 });

export const HEADER = struct("jwt.Header", { typ: string, alg: string });
