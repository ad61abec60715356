/** Finds the members of a cluster that do not store the fleet's streams. The others carry on, so nothing else shows it. */
import { type Problem, problemOf } from "../../../fleet/contract/problems.ts";
import { NANOS } from "../../../fleet/contract/settings.ts";
import {
  ApiError,
  CODES,
  hasCode,
  type JetStreamApi,
  type Replica,
  type StreamInfo,
} from "../api.ts";
import { FleetError } from "../errors.ts";
import { someOf } from "../words.ts";
import { servers } from "./servers.ts";

/** A replica answers its leader every second, also while it lags. nats-server gives up a quorum after this long. */
const MAX_SILENCE = 10_000;
/** nats-server writes such a sentence for a member that it has not met since its own start. */
const NO_NAME = /^Server name unknown/;

interface Members {
  /** The names of the members that store the streams. */
  readonly working: readonly string[];
  readonly problems: readonly Problem[];
}

const namesOf = (replicas: readonly Replica[]): string[] =>
  replicas.flatMap(({ name = "" }) => (NO_NAME.test(name) ? [] : name));

/**
 * `offline` is set at once only after an orderly stop. It takes minutes after a crash, and a member
 * with a full disk never has it. A new leader has not heard from every replica yet.
 */
function isSilent({ offline, pending, active = 0 }: Replica, { cluster, ts }: StreamInfo): boolean {
  if (offline === true) return true;
  if (pending === true) return false;
  const led = Date.parse(ts ?? "") - Date.parse(cluster?.leader_since ?? "");
  if (active === 0) return led > MAX_SILENCE;
  return active / NANOS > MAX_SILENCE && (Number.isNaN(led) || led > MAX_SILENCE);
}

/**
 * Write errors can stop two copies of one stream, while the others work. The remaining member then
 * votes for itself every few seconds, and hears from nobody. In an election, another one answers at once.
 */
function leaderlessProblems({ cluster, config }: StreamInfo): Problem[] {
  const { leader, replicas = [] } = cluster ?? {};
  const heard = replicas.filter(({ active = 0 }) => active > 0 && active / NANOS <= MAX_SILENCE);
  const [candidate] = heard;
  if (leader || replicas.length < 2 || heard.length > 1 || candidate?.current !== true) return [];
  const silent = namesOf(replicas.filter((replica) => replica !== candidate));
  const text = `The stream ${config.name} has no leader, because ${someOf(namesOf(heard))} gets no vote from ${someOf(silent) || "any other member"}`;
  return [problemOf("no_quorum", text, silent)];
}

/** Each stream counts, because a write error can stop a member's copy of only one. */
export function membersOf(streams: readonly StreamInfo[]): Members {
  const working = new Set<string>();
  /** By member, the streams that lack it. */
  const missing = new Map<string, Set<string>>();
  for (const stream of streams) {
    const { leader, replicas = [] } = stream.cluster ?? {};
    if (!leader) continue;
    working.add(leader);
    for (const replica of replicas) {
      const [name = ""] = namesOf([replica]);
      if (!isSilent(replica, stream)) working.add(name);
      else missing.getOrInsertComputed(name, () => new Set()).add(stream.config.name);
    }
  }
  const names = [...working].filter((name) => name !== "" && !missing.has(name)).toSorted();
  // One leader may know the name that another lacks.
  if (missing.size > 1) missing.delete("");
  const problems = [...missing].map(([name, lacking]) => {
    const who =
      name === "" ? `A member other than ${someOf(names)}` : `The member ${someOf([name])}`;
    const text = `${who} does not keep its copy of ${someOf([...lacking].toSorted())}`;
    return problemOf("member_missing", text, name === "" ? [] : [name]);
  });
  const newest = new Map(streams.map((stream) => [stream.config.name, stream]));
  const leaderless = [...newest.values()].flatMap(leaderlessProblems);
  return { working: names, problems: [...leaderless, ...problems] };
}

/** The fleet cannot be read, and this problem is the cause. */
export class NoQuorum extends FleetError {
  readonly problem: Problem;

  constructor(problem: Problem, cause: unknown) {
    const lead = cause instanceof ApiError ? `${cause.reason}. ` : "";
    super("UNAVAILABLE", `${lead}${problem.text}. ${problem.remedy}`, cause);
    this.problem = problem;
  }
}

/**
 * Rejects if the office's member reaches no majority. Without a leader, a stream's answer does not
 * tell who is missing, so this asks who is there. A majority answers during an ordinary election,
 * but also with full disks. That counts only if `cause` shows that the calls' retries have failed too.
 */
export async function checkQuorum(
  api: JetStreamApi,
  stream: StreamInfo | ApiError,
  cause?: unknown,
): Promise<void> {
  const { cluster: own, server_name: asked = "" } = api.nc.info ?? {};
  const info = stream instanceof ApiError ? null : stream;
  const { name, leader, replicas = [] } = info?.cluster ?? {};
  // With a domain or an import, the error may come from another cluster than the office's own.
  const isOwnError = api.prefix === "$JS.API" && hasCode(stream, CODES.unavailable);
  const isLeaderless = info ? name === own && !leader : isOwnError;
  if (!own || !isLeaderless) return;
  // Whatever its size, a cluster needs two members for a majority.
  const majority = Math.max(2, Math.floor((info?.config.num_replicas ?? 0) / 2) + 1);
  const isStuck = info !== null && hasCode(cause, CODES.unavailable);
  const present = new Set<string>();
  for await (const { name: member = "", cluster, jetstream } of servers(api)) {
    if (cluster === own && jetstream === true) present.add(member);
    if (present.size >= majority && !isStuck) return;
  }
  if (!present.has(asked)) return;
  const absent = namesOf(replicas).filter((member) => !present.has(member));
  const others = absent.length > 0 ? someOf(absent) : "any other member";
  const text =
    present.size >= majority
      ? `The members ${someOf([...present].toSorted())} answer, but have elected no leader`
      : `The member ${someOf([asked])} cannot reach ${others}, so its streams have no leader`;
  // The problem has no `servers`, because either side of a partition may be the faulty one.
  throw new NoQuorum(problemOf("no_quorum", text), cause);
}
