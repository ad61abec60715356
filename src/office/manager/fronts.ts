/** What an ordinary login can learn about a fleet's fronts: whether the cluster has any, and which of them answer. */
import { FRONT } from "../../config/index.ts";
import { COMMANDS_STREAM } from "../../fleet/contract/names.ts";
import { type Problem, problemOf } from "../../fleet/contract/problems.ts";
import { MAX_CONSUMERS } from "../../fleet/contract/settings.ts";
import type { JetStreamApi, StreamConfig } from "./api.ts";
import { certificateProblems, type HubCertificate } from "./health/hub-certificates.ts";
import { someOf } from "./words.ts";

/** In the `server_tags` of each member whose `default_max_consumers` is -1. No API shows that option itself to an account. */
export const BEHIND_FRONTS_TAG = "behind-fronts";
/** Every server of a cluster answers this to the users of an account. */
export const ACCOUNT_PING = "$SYS.REQ.ACCOUNT.PING.STATZ";
/** In the metadata of the command stream: the fronts' server names, separated by spaces. */
const FRONTS_KEY = "frond.fronts";
/** A front that is down must not hold up the list for a whole timeout. */
const MAX_ANSWER_TIME = 3000;

interface Server {
  readonly name?: string;
  readonly cluster?: string;
  readonly tags?: readonly string[];
  readonly metadata?: Readonly<Record<string, string>>;
  /** Only a front tells the rest, and one of 1.0.0 does not. */
  readonly expires: number;
  readonly members: number | undefined;
  readonly revocations: number | undefined;
}

interface Answer {
  readonly server?: Omit<Server, "expires" | "members" | "revocations">;
  readonly data?: {
    readonly tls_cert_not_after?: string;
    readonly front_members?: number;
    readonly front_revocations?: number;
  };
}

/** Yields each server of the cluster as it answers, and none if the login may not ask. */
async function* servers({ nc, timeout }: JetStreamApi): AsyncGenerator<Server> {
  try {
    const maxWait = Math.min(timeout, MAX_ANSWER_TIME) + (await nc.rtt());
    const request = JSON.stringify({ include_unused: true });
    for await (const msg of await nc.requestMany(ACCOUNT_PING, request, { maxWait })) {
      const { server, data } = msg.json<Answer>();
      const expires = Date.parse(data?.tls_cert_not_after ?? "");
      yield {
        ...server,
        expires,
        members: data?.front_members,
        revocations: data?.front_revocations,
      };
    }
  } catch {
    // The caller goes on with the answers so far.
  }
}

/**
 * Every member that answers must have the tag, because one with its former archive would allow only
 * 1,000 consumers. The members advertise their addresses, which tells how many answers to wait for.
 */
export async function isBehindFronts(api: JetStreamApi): Promise<boolean> {
  const { cluster: own, connect_urls: members = [] } = api.nc.info ?? {};
  if (!own) return false;
  let tagged = 0;
  for await (const { cluster, tags, metadata } of servers(api)) {
    if (cluster !== own || metadata?.[FRONT] !== undefined) continue;
    if (tags?.includes(BEHIND_FRONTS_TAG) !== true) return false;
    if (++tagged >= members.length) break;
  }
  return tagged > 0;
}

/**
 * The change of the command stream behind fronts. With any limit, nats-server counts the existing
 * consumers for each new one. A limit that the user has chosen stays.
 */
export const withoutConsumerLimit = ({ max_consumers }: StreamConfig): Partial<StreamConfig> =>
  max_consumers === MAX_CONSUMERS ? { max_consumers: -1 } : {};

/** Null if the stream keeps its limit, or has none. */
export async function limitRemoval(
  api: JetStreamApi,
  config: StreamConfig,
): Promise<Partial<StreamConfig> | null> {
  const change = withoutConsumerLimit(config);
  return "max_consumers" in change && (await isBehindFronts(api)) ? change : null;
}

export const frontNames = ({ metadata }: StreamConfig): string[] =>
  metadata?.[FRONTS_KEY]?.split(" ") ?? [];

/** Tells the lists of all logins which fronts to expect. */
export async function recordFronts(api: JetStreamApi, names: readonly string[]): Promise<void> {
  const { config } = await api.existingStream(COMMANDS_STREAM);
  const wanted = {
    ...config,
    ...(await limitRemoval(api, config)),
    metadata: { ...config.metadata, [FRONTS_KEY]: names.join(" ") },
  };
  if (JSON.stringify(wanted) !== JSON.stringify(config)) await api.updateStream(wanted);
}

export async function frontProblems(
  api: JetStreamApi,
  config: StreamConfig,
  now: number,
): Promise<Problem[]> {
  const names = frontNames(config);
  if (names.length === 0) return [];
  const missing = new Set(names);
  // The members that the office's own member reaches, so one that is down does not count.
  // Without `client_advertise`, a member has an address for each of its interfaces.
  const all = Math.min(api.nc.info?.connect_urls?.length ?? 0, config.num_replicas);
  const problems: Problem[] = [];
  let mayAsk = false;
  const certificates: HubCertificate[] = [];
  const revoked = new Map<string, number>();
  for await (const { name = "", expires, members = all, revocations } of servers(api)) {
    mayAsk = true;
    if (!missing.delete(name)) continue;
    certificates.push({ isAuthority: false, name, expires });
    if (revocations !== undefined) revoked.set(name, revocations);
    const text = `The front ${name} reaches only ${members} of ${all} members`;
    if (members < all) problems.push(problemOf("front_missing", text));
    if (missing.size === 0) break;
  }
  problems.push(...certificateProblems(certificates, now), ...revocationProblems(revoked));
  if (!mayAsk || missing.size === 0) return problems;
  const which = someOf([...missing]);
  const text = missing.size === 1 ? `The front ${which} does` : `The fronts ${which} do`;
  const left = `${names.length - missing.size} of ${names.length}`;
  return [problemOf("front_missing", `${text} not answer, which leaves ${left}`), ...problems];
}

/** A front that was down during `revoke`, or has an older archive, admits a device that the others refuse. */
function revocationProblems(counts: ReadonlyMap<string, number>): Problem[] {
  const most = Math.max(...counts.values());
  const behind = [...counts].filter(([, count]) => count < most).map(([name]) => name);
  const text = `Another front has more revocations than ${someOf(behind)}, which may admit a revoked device`;
  return behind.length === 0 ? [] : [problemOf("front_lacks_revocations", text)];
}
