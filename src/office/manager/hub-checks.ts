/** What an ordinary login can learn about a hub's version and shape. */
import { atLeast } from "../../core/index.ts";
import { type Problem, problemOf } from "../../fleet/contract/problems.ts";
import type { JetStreamApi, StreamConfig } from "./api.ts";
import type { HubHealth } from "./health/hub-health.ts";

/** In the metadata of the command stream. `init` sets it, so that a list need not ask every server. */
export const SUPER_CLUSTER_KEY = "frond.super_cluster";
export const SUPER_CLUSTER = problemOf(
  "super_cluster",
  "The hub is a super-cluster, where a wildcard subscriber such as fleet.> can stop a device's commands or make it look online",
);
/** Another cluster may be on another continent. */
const ANSWER_TIME = 750;

interface Connz {
  readonly server?: {
    readonly name?: string;
    readonly cluster?: string;
    readonly tags?: readonly string[];
  };
  readonly data?: { readonly connections?: readonly { kind?: string; name?: string }[] };
}

interface Shape {
  /** Null if the login may not ask. */
  readonly isSuper: boolean | null;
  /** The `server_tags` of all servers that have answered. */
  readonly tags: readonly string[];
}

/** Every server reports an account's connections to its users. */
export async function readShape({ nc }: JetStreamApi): Promise<Shape> {
  const own = nc.info?.cluster;
  if (!own) return { isSuper: false, tags: [] };
  const answers: Connz[] = [];
  try {
    const maxWait = ANSWER_TIME + (await nc.rtt());
    for await (const msg of await nc.requestMany("$SYS.REQ.ACCOUNT.PING.CONNZ", "", { maxWait }))
      answers.push({ ...msg.json<Connz>() });
  } catch {
    return { isSuper: null, tags: [] };
  }
  // Servers beyond a leaf link answer too, and are no part of the hub.
  const links = answers.flatMap(({ data }) => data?.connections ?? []);
  const leaves = new Set(links.filter(({ kind }) => kind === "Leafnode").map(({ name }) => name));
  const servers = answers.flatMap(({ server }) => server ?? []);
  const known = new Set([
    own,
    ...servers.filter(({ name }) => leaves.has(name)).map(({ cluster }) => cluster),
  ]);
  const isSuper = servers.some(({ cluster }) => cluster && !known.has(cluster));
  return {
    isSuper: servers.length === 0 ? null : isSuper,
    tags: servers.flatMap(({ tags }) => tags ?? []),
  };
}

export interface AccountInfo {
  readonly storage: number;
  readonly reserved_storage?: number;
  readonly limits: { readonly max_storage: number; readonly max_consumers: number };
  readonly tiers?: Readonly<Record<string, AccountInfo>>;
  readonly api?: { readonly level?: number };
  readonly frond?: HubHealth;
}

/** Null if the login may not ask. */
export const readAccount = (api: JetStreamApi): Promise<AccountInfo | null> =>
  api.call<AccountInfo>("INFO", { frond: true }).catch(() => null);

/** Before 2.12, nats-server does not load a stream that allows more consumers than its account. */
export const loadsAnyConsumerLimit = ({ nc }: JetStreamApi, account: AccountInfo | null): boolean =>
  account === null
    ? !/^2\.(9|10|11)\./.test(nc.info?.version ?? "")
    : (account.api?.level ?? 0) > 1;

/** An older nats-server does not load a stream whose limit on consumers exceeds its account's. */
export function consumerLimitProblems(
  api: JetStreamApi,
  account: AccountInfo | null,
  config: StreamConfig,
): Problem[] {
  const { max_consumers: own = -1, num_replicas, name } = config;
  const allowed = (account?.tiers?.[`R${num_replicas}`] ?? account)?.limits.max_consumers ?? -1;
  if (allowed <= 0 || own <= allowed || loadsAnyConsumerLimit(api, account)) return [];
  return [
    problemOf(
      "consumer_limit",
      `${name} allows ${own} consumers and its account only ${allowed}, so this nats-server will not load the stream after a restart`,
    ),
  ];
}

/** From API level 1, a hub refuses `Nats-TTL` unless the stream allows it. Older hubs ignore the header. */
export async function hasMessageTtl(api: JetStreamApi): Promise<boolean> {
  const account = await readAccount(api);
  return account === null
    ? !isBetween(api.nc.info?.version ?? "", "2.9.0", "2.11.0")
    : (account.api?.level ?? 0) > 0;
}

/** Whether this nats-server checks all messages from a leaf node against its publish permissions. */
export function checksLeafPermissions(version: string): boolean {
  return !isBetween(version, "2.0.0", "2.11.16") && !isBetween(version, "2.12.0", "2.12.7");
}

const isBetween = (version: string, first: string, end: string): boolean =>
  atLeast(version, first) && !atLeast(version, end);

export function hubWarnings({ nc }: JetStreamApi, { metadata }: StreamConfig): string[] {
  const version = metadata?.["_nats.ver"] ?? nc.info?.version ?? "";
  return [
    !checksLeafPermissions(version) &&
      `Below nats-server ${version}, a device's login can bypass its permissions, command other devices and purge streams. Upgrade the hub to 2.11.16, 2.12.7, 2.14 or later (see docs/server/security.md#a-stolen-device-login)`,
    metadata?.[SUPER_CLUSTER_KEY] !== undefined && `${SUPER_CLUSTER.text}. ${SUPER_CLUSTER.remedy}`,
  ].filter((warning) => warning !== false);
}
