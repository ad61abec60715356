/** The hub's JetStream API, as far as a spool needs it, and whether that API can be relied on. */
import {
  isValidLiteral,
  isValidSubject,
  json,
  type Latin1,
  latin1ToUtf8,
  type Millis,
  utf8ToLatin1,
} from "../../core/index.ts";
import type { HubContext } from "./connection.ts";
import { API_ERROR } from "./requests.ts";

const ANSWER_WAIT: Millis = 1000;
/** For a cluster member without JetStream, whose cluster probably has none. */
const SHORT_ANSWER_WAIT: Millis = 200;
/**
 * A cluster is silent both for an account without JetStream and in its first 10 seconds without a
 * leader. After those, it answers with `UNAVAILABLE`.
 */
const CLUSTER_SILENCE: Millis = 15_000;
const UNAVAILABLE = 10008;
const NOT_FOUND = 10059;
/** An offset beyond the last stream makes the answer hold only their number. */
const NO_NAMES = 1_000_000_000;

/** `unavailable`: the hub has said that it cannot answer yet. `silent`: it is not expected to. */
type ApiState = "unknown" | "answering" | "unavailable" | "silent";

const CONFIG = json.struct("StreamConfig", {
  subjects: json.listOf(json.string),
  no_ack: json.bool,
  sealed: json.bool,
  storage: json.string,
  num_replicas: json.int,
  discard: json.string,
  discard_new_per_subject: json.bool,
  allow_rollup_hdrs: json.bool,
  max_msgs: json.int,
  max_bytes: json.int,
  max_msg_size: json.int,
  max_msgs_per_subject: json.int,
});
const STATE = json.struct("StreamState", {
  messages: json.uint64,
  bytes: json.uint64,
  last_seq: json.uint64,
  subjects: json.sortedMapOf(json.uint64),
});
const USAGE = {
  memory: json.uint64,
  storage: json.uint64,
  limits: json.struct("JetStreamAccountLimits", { max_memory: json.int, max_storage: json.int }),
};
const RESPONSE = { type: json.string, error: json.nullable(API_ERROR) };
const ACCOUNT = json.struct("AccountInfoResponse", {
  ...RESPONSE,
  ...USAGE,
  tiers: json.sortedMapOf(json.struct("JetStreamTier", USAGE)),
});
/** The members of both `STREAM.NAMES` and `STREAM.INFO`. */
const ANSWER = json.struct("ApiResponse", {
  ...RESPONSE,
  total: json.int,
  streams: json.listOf(json.string),
  config: CONFIG,
  state: STATE,
  cluster: json.nullable(json.struct("ClusterInfo", { leader: json.string })),
});
type Answer = json.ValueOf<typeof ANSWER>;

export interface StreamFacts {
  readonly subjects: readonly Latin1[];
  readonly acknowledges: boolean;
  readonly hasLeader: boolean;
  readonly maxMessageSize: number;
  /** The bytes that the account's limit leaves for the stream, or Infinity if that is not known. */
  readonly accountRoom: number;
  readonly config: json.ValueOf<typeof CONFIG>;
  readonly state: json.ValueOf<typeof STATE>;
}

/**
 * What the API says about a subject. A stream without `facts` exists but does not answer.
 * `unavailable`: ask again later. `unknown`: the API cannot tell.
 */
export type Finding =
  | { readonly kind: "stream"; readonly facts: StreamFacts | null }
  | { readonly kind: "none" | "unavailable" | "unknown" };

export const UNKNOWN: Finding = { kind: "unknown" };

/** Each `done` is called once, and again if an answer follows its timeout. */
export class StreamApi {
  state: ApiState = "unknown";
  readonly #hub: HubContext;
  /** The first request without an answer since the API was last heard. */
  #silentSince: Millis = Infinity;

  constructor(hub: HubContext) {
    this.#hub = hub;
  }

  get isPermitted(): boolean {
    const { link } = this.#hub;
    return link.apiPrefix !== "" && link.mayRequest(`${link.apiPrefix}STREAM.NAMES`);
  }

  /** Asks for the stream that stores a literal subject. */
  find(subject: Latin1, done: (finding: Finding) => void): void {
    this.#names(
      { subject: latin1ToUtf8(subject) },
      (answer) => {
        const name = answer.streams?.[0];
        if (name === undefined) return done({ kind: "none" });
        this.describe(name, null, (found) =>
          done(found.kind === "unknown" ? { kind: "stream", facts: null } : found),
        );
      },
      done,
    );
  }

  /** Calls `done` with whether no stream stores any subject of the pattern. */
  isUnstored(pattern: Latin1, done: (isUnstored: boolean) => void): void {
    const body = { subject: latin1ToUtf8(pattern), offset: NO_NAMES };
    this.#names(
      body,
      ({ total = 0 }) => done(total === 0),
      () => done(false),
    );
  }

  /** With `subject`, the facts include the number of its messages. */
  describe(name: string, subject: Latin1 | null, done: (finding: Finding) => void): void {
    const { link } = this.#hub;
    const api = `STREAM.INFO.${name}`;
    const isValid = isValidLiteral(utf8ToLatin1(name)) && name.length < 256;
    if (!isValid || link.apiPrefix === "" || !link.mayRequest(link.apiPrefix + api))
      return done(UNKNOWN);
    const body = subject === null ? null : { subjects_filter: latin1ToUtf8(subject) };
    this.#request(api, body, ANSWER, (answer) => {
      if (answer?.config !== undefined) done({ kind: "stream", facts: factsOf(answer) });
      else done(answer?.error?.err_code === NOT_FOUND ? { kind: "none" } : UNKNOWN);
    });
  }

  /** Adds `accountRoom` to the facts of a stream. */
  withAccountRoom(facts: StreamFacts, done: (facts: StreamFacts) => void): void {
    const { link } = this.#hub;
    if (!link.mayRequest(`${link.apiPrefix}INFO`)) return done(facts);
    this.#request("INFO", null, ACCOUNT, (answer) =>
      done(answer === null ? facts : { ...facts, accountRoom: accountRoomOf(answer, facts) }),
    );
  }

  #names(body: object, answered: (answer: Answer) => void, failed: (why: Finding) => void): void {
    const { link, now } = this.#hub;
    const received = link.bytesAheadOfAnswers;
    this.#silentSince = Math.min(this.#silentSince, now);
    this.#request("STREAM.NAMES", body, ANSWER, (answer) => {
      const error = answer?.error?.err_code;
      if (answer !== null || link.bytesAheadOfAnswers > received) this.#silentSince = Infinity;
      if (answer !== null && error === undefined) {
        this.state = "answering";
        return answered(answer);
      }
      if (error === UNAVAILABLE) this.state = "unavailable";
      else if (answer !== null || !this.#mayAnswerLater) this.state = "silent";
      failed(this.state === "silent" ? UNKNOWN : { kind: "unavailable" });
    });
  }

  get #mayAnswerLater(): boolean {
    const { link, now } = this.#hub;
    if (this.state === "silent") return false;
    if (this.#silentSince === Infinity) return link.hasJetStream;
    const mayBeStarting = link.hasJetStream && link.isClustered;
    return (mayBeStarting || this.state !== "unknown") && now - this.#silentSince < CLUSTER_SILENCE;
  }

  /** `done` gets null at the timeout. */
  #request<T extends Pick<Answer, "type" | "error">>(
    api: string,
    body: object | null,
    type: json.JsonType<T>,
    done: (answer: T | null) => void,
  ): void {
    const { link, requests } = this.#hub;
    let isAnswered = false;
    requests.send(link.apiPrefix + api, body, type, (answer) => {
      if (isAnswered || answer.type?.startsWith("io.nats.jetstream") !== true) return;
      // Another member of a cluster may still give a full answer.
      isAnswered = answer.error?.err_code !== UNAVAILABLE;
      cancelTimeout();
      done(answer);
    });
    const wait = link.hasJetStream ? ANSWER_WAIT : SHORT_ANSWER_WAIT;
    const cancelTimeout = requests.timeout(wait, () => done(null));
  }
}

/** The usage of a tier counts every replica, and its limit counts one. */
function accountRoomOf(answer: json.ValueOf<typeof ACCOUNT>, { config }: StreamFacts): number {
  const replicas = Math.max(1, config.num_replicas ?? 1);
  const tier = answer.tiers?.get(`R${replicas}`);
  const { memory = 0, storage = 0, limits = {} } = tier ?? answer;
  const [used, limit = 0] =
    config.storage === "memory" ? [memory, limits.max_memory] : [storage, limits.max_storage];
  return limit > 0 ? limit - used / (tier === undefined ? 1 : replicas) : Infinity;
}

function factsOf({ config = {}, state = {}, cluster }: Answer): StreamFacts {
  const { max_msg_size: size = 0 } = config;
  return {
    subjects: (config.subjects ?? []).map(utf8ToLatin1).filter((one) => isValidSubject(one)),
    acknowledges: config.no_ack !== true,
    hasLeader: cluster === undefined || Boolean(cluster.leader),
    maxMessageSize: size > 0 ? size : Infinity,
    accountRoom: Infinity,
    config,
    state,
  };
}
