/**
 * Reads the claims of an account JWT. `account-check.ts` validates them, and `account-view.ts`
 * converts them to the form of a configured account.
 */
import type { SharingKind } from "./sharing-kind.ts";
import type { NatsOf } from "./schemas.ts";
import { ClaimsError, type CommonClaims, type Jwt } from "./jwt.ts";
import { readPermissions, readRights, type PermissionClaims, type UserRights } from "./user.ts";
import { idAmong, type KeysById, principalOf } from "./ml-dsa-claims.ts";

/**
 * Descriptive fields. The server does not use them, but invalid values make the account invalid.
 */
export interface InfoClaims {
  readonly description: string;
  readonly infoUrl: string;
}

export interface ImportClaim {
  readonly kind: SharingKind | "";
  readonly name: string;
  readonly subject: string;
  readonly account: string;
  readonly token: string;
  readonly to: string;
  readonly localSubject: string;
  readonly share: boolean;
  readonly allowTrace: boolean;
}

export interface ExportClaim extends InfoClaims {
  readonly kind: SharingKind | "";
  readonly name: string;
  readonly subject: string;
  readonly tokenRequired: boolean;
  /** By importing account (or `*`), the Unix time up to which its activations are revoked. */
  readonly revocations: ReadonlyMap<string, number>;
  readonly responseType: string;
  /** Nanoseconds; 0 where absent. */
  readonly responseThreshold: number;
  readonly latency: { readonly sampling: number | "headers"; readonly results: string } | null;
  readonly accountTokenPosition: number;
  readonly allowTrace: boolean;
}

/** The limits of an account. -1 means unlimited, and an absent limit is 0. */
interface AccountLimitClaims {
  readonly subscriptions: number;
  readonly data: number;
  readonly payload: number;
  readonly imports: number;
  readonly exports: number;
  readonly wildcardExports: boolean;
  readonly disallowBearer: boolean;
  readonly connections: number;
  readonly leafnodes: number;
}

/** A signing key whose users have exactly the rights of its template. */
export interface UserScope {
  readonly key: string;
  readonly role: string;
  readonly template: UserRights;
}

interface MappingDestination {
  readonly subject: string;
  /** 1 to 100. */
  readonly weight: number;
  readonly cluster: string;
}

interface ExternalAuthorization {
  /** The public keys of users that bypass the callout. An empty list disables auth callout. */
  readonly authUsers: readonly string[];
  readonly allowedAccounts: readonly string[];
  readonly xkey: string;
}

/** The two sizes are unlimited at -1; the other numbers are unlimited at 0 or below. */
interface JetStreamClaim {
  readonly maxMemory: number;
  readonly maxStorage: number;
  readonly maxStreams: number;
  readonly maxConsumers: number;
  readonly maxAckPending: number;
  readonly memoryMaxStreamBytes: number;
  readonly storageMaxStreamBytes: number;
  readonly maxBytesRequired: boolean;
}

export interface AccountClaims extends CommonClaims, InfoClaims {
  readonly imports: readonly ImportClaim[];
  readonly exports: readonly ExportClaim[];
  readonly limits: AccountLimitClaims;
  /** By tier, or under "" without tiers. Null if the account may store nothing. */
  readonly jetStream: ReadonlyMap<string, JetStreamClaim> | null;
  /** The ID of the account's own key: its subject, unless it has moved to an ML-DSA key. */
  readonly principal: string;
  /** Users must be signed by a signing key, never by the account's own. */
  readonly strictSigningKeyUsage: boolean;
  /** The ID of each signing key with its scope, or null if it is unscoped. */
  readonly signingKeys: ReadonlyMap<string, UserScope | null>;
  readonly revocations: ReadonlyMap<string, number>;
  readonly defaultPermissions: PermissionClaims;
  readonly mappings: ReadonlyMap<string, readonly MappingDestination[]>;
  readonly authorization: ExternalAuthorization;
  readonly trace: { readonly dest: string; readonly sampling: number } | null;
  readonly clusterTraffic: string;
}

type AccountNats = NatsOf<"account">;
type ItemOf<Member extends "imports" | "exports"> = NonNullable<AccountNats[Member]>[number];

export function readAccount(jwt: Jwt): AccountClaims {
  if (jwt.kind !== "account") throw new ClaimsError("not account claim");
  const { kind: _kind, version, issuerAccount: _account, nats, ...common } = jwt;
  const { limits = {}, authorization = {}, trace } = nats;
  return {
    ...common,
    ...readInfo(nats),
    imports: (nats.imports ?? []).map(readImport),
    exports: (nats.exports ?? []).map(readExport),
    limits: readLimits(limits, version === 1 ? -1 : 0),
    jetStream: readJetStream(limits),
    principal: principalOf(jwt),
    strictSigningKeyUsage: nats.strict_signing_key_usage ?? false,
    signingKeys: readSigningKeys(nats.signing_keys ?? [], jwt.keys),
    revocations: mapFrom(nats.revocations),
    defaultPermissions: readPermissions(nats.default_permissions ?? {}),
    mappings: readMappings(nats.mappings ?? {}),
    authorization: {
      authUsers: authorization.auth_users ?? [],
      allowedAccounts: authorization.allowed_accounts ?? [],
      xkey: authorization.xkey ?? "",
    },
    trace: trace === undefined ? null : { dest: trace.dest ?? "", sampling: trace.sampling ?? 0 },
    clusterTraffic: nats.cluster_traffic ?? "",
  };
}

type InfoMembers = Pick<AccountNats, "description" | "info_url">;

function readInfo({ description = "", info_url: infoUrl = "" }: InfoMembers): InfoClaims {
  return { description, infoUrl };
}

function mapFrom(entries: AccountNats["revocations"]): ReadonlyMap<string, number> {
  return new Map(Object.entries(entries ?? {}));
}

function readImport(item: ItemOf<"imports">): ImportClaim {
  return {
    kind: item.type ?? "",
    name: item.name ?? "",
    subject: item.subject ?? "",
    account: item.account ?? "",
    token: item.token ?? "",
    to: item.to ?? "",
    localSubject: item.local_subject ?? "",
    share: item.share ?? false,
    allowTrace: item.allow_trace ?? false,
  };
}

function readExport(item: ItemOf<"exports">): ExportClaim {
  const latency = item.service_latency;
  return {
    ...readInfo(item),
    kind: item.type ?? "",
    name: item.name ?? "",
    subject: item.subject ?? "",
    tokenRequired: item.token_req ?? false,
    revocations: mapFrom(item.revocations),
    responseType: item.response_type ?? "",
    responseThreshold: item.response_threshold ?? 0,
    latency:
      latency === undefined
        ? null
        : { sampling: latency.sampling || "headers", results: latency.results ?? "" },
    accountTokenPosition: item.account_token_position ?? 0,
    allowTrace: item.allow_trace ?? false,
  };
}

type Limits = NonNullable<AccountNats["limits"]>;

function readLimits(limits: Limits, absent: number): AccountLimitClaims {
  return {
    subscriptions: limits.subs ?? absent,
    data: limits.data ?? absent,
    payload: limits.payload ?? absent,
    imports: limits.imports ?? absent,
    exports: limits.exports ?? absent,
    wildcardExports: limits.wildcards ?? false,
    disallowBearer: limits.disallow_bearer ?? false,
    connections: limits.conn ?? absent,
    leafnodes: limits.leaf ?? absent,
  };
}

function limitOrNone(limit = 0): number {
  return limit > 0 ? limit : -1;
}

/** With limits for tiers, the plain ones do not count. */
function readJetStream(limits: Limits): AccountClaims["jetStream"] {
  const tiered = limits.tiered_limits ?? {};
  if (Object.hasOwn(tiered, "")) {
    throw new ClaimsError('Tiered JetStream Limits can not contain a blank "" tier name');
  }
  const given = Object.keys(tiered).length > 0 ? tiered : { "": limits };
  const tiers = Object.entries(given).map(([name, tier]): [string, JetStreamClaim] => [
    name,
    {
      maxMemory: tier.mem_storage ?? 0,
      maxStorage: tier.disk_storage ?? 0,
      maxStreams: tier.streams ?? 0,
      maxConsumers: tier.consumer ?? 0,
      maxAckPending: limitOrNone(tier.max_ack_pending),
      memoryMaxStreamBytes: limitOrNone(tier.mem_max_stream_bytes),
      storageMaxStreamBytes: limitOrNone(tier.disk_max_stream_bytes),
      maxBytesRequired: tier.max_bytes_required ?? false,
    },
  ]);
  const mayStore = tiers.some(([, tier]) => tier.maxMemory !== 0 || tier.maxStorage !== 0);
  return mayStore ? new Map(tiers) : null;
}

function readSigningKeys(
  items: NonNullable<AccountNats["signing_keys"]>,
  held: KeysById | undefined,
): ReadonlyMap<string, UserScope | null> {
  const keys = new Map<string, UserScope | null>();
  for (const item of items) {
    const isPlain = typeof item === "string";
    const { key = "", role = "", template = {} } = isPlain ? { key: item } : item;
    const id = idAmong(held, key);
    // Whichever entry came last would otherwise decide whether the scope applies.
    if (keys.has(id) && (keys.get(id) === null) !== isPlain)
      throw new ClaimsError(`duplicate signing key "${key}"`);
    // Only in a template do absent numbers mean "no limit".
    keys.set(id, isPlain ? null : { key: id, role, template: readRights(template, -1) });
  }
  return keys;
}

function readMappings(mappings: NonNullable<AccountNats["mappings"]>): AccountClaims["mappings"] {
  return new Map(
    Object.entries(mappings).map(([source, destinations]) => [
      source,
      destinations.map(({ subject = "", weight = 0, cluster = "" }) => ({
        subject,
        weight: weight === 0 ? 100 : weight,
        cluster,
      })),
    ]),
  );
}
