/** One stream at the origin and its follower at the target: what was published, and what has arrived. */
import { setTimeout as sleep } from "node:timers/promises";
import type { NatsConnection } from "@nats-io/transport-node";
import type { Scenario } from "./scenarios.ts";
import { IMPORTED } from "./topology.ts";

const SECOND = 1e9;
const REQUEST_TIMEOUT = 3000;
const RETRY_PAUSE = 500;
/** In seconds, and longer than three faults in a row. */
const RETRY_TIMEOUT = 150;
const NO_MESSAGE = 10_037;
const NO_STREAM = 10_059;
/** The body of a message that is not counted. */
const FILLER = "-";

const BUCKET = { max_msgs_per_subject: 1, discard: "new", allow_direct: true, deny_delete: true };
const NAMED = { name: "C", deliver_subject: `${IMPORTED.deliver}.named` };

interface Kind {
  readonly stream: string;
  /** The stream takes the subjects below this one. */
  readonly prefix: string;
  readonly origin?: object;
  readonly target: (origin: object) => object;
  /** Each numbered message is followed by a filler on this subject, which leaves gaps in the sequence. */
  readonly filler?: string;
}

const KINDS = {
  mirror: { stream: "PLANS", prefix: "plans", target: (mirror) => ({ mirror }) },
  "filtered source": {
    stream: "EVENTS",
    prefix: "events",
    target: (origin) => ({ sources: [{ ...origin, filter_subject: "events.n.>" }] }),
    filler: "events.other",
  },
  "work queue": {
    stream: "ORDERS",
    prefix: "orders",
    origin: { retention: "workqueue" },
    target: (origin) => ({ sources: [origin] }),
  },
  "named consumer": {
    stream: "JOBS",
    prefix: "jobs",
    origin: { retention: "workqueue" },
    target: (origin) => ({ sources: [{ ...origin, consumer: NAMED }] }),
  },
  bucket: {
    stream: "KV_config",
    prefix: "$KV.config",
    origin: BUCKET,
    target: (mirror) => ({ ...BUCKET, mirror, mirror_direct: true }),
    filler: "$KV.config.overwritten",
  },
} satisfies Record<string, Kind>;

export type FollowerName = keyof typeof KINDS;

/** Such an origin has no named consumers for followers, and its work queues delete what they send. */
const isOld = ({ origin }: Scenario): boolean => ["2.10", "2.11", "2.12"].includes(origin);

export function followersOf(scenario: Scenario): FollowerName[] {
  return (Object.keys(KINDS) as FollowerName[]).filter(
    (name) => !isOld(scenario) || name !== "named consumer",
  );
}

export interface Outcome {
  /** The numbers that the origin has acknowledged, except those that a deletion or a restore may have taken. */
  readonly due: readonly number[];
  /** The numbers that the target has at the end, in its order. */
  readonly stored: readonly number[];
  /** For each due number that has arrived, the seconds since it was published. */
  readonly delays: ReadonlyMap<number, number>;
  /** Whether the follower had copied a message before the first fault. */
  readonly hadStarted: boolean;
  /** What the target's stream info says at the end. */
  readonly error: string;
  /** A mirror says that it has diverged, after its origin was recreated or restored. It then must stop. */
  readonly hasDiverged?: boolean;
  /** A store was restored, and no known limit excuses a loss or a repeat, whatever the previous release does. */
  readonly mustBeExact?: boolean;
}

interface Response {
  error?: { err_code: number; description: string };
  message?: { seq: number; data?: string };
  cluster?: { leader?: string };
  mirror?: Response;
  sources?: Response[];
}

export class Copy {
  readonly name: FollowerName;
  hasStarted = false;
  hasDiverged = false;
  /** The last number that was published. */
  published = 0;
  /** The highest number that the target has had. */
  newestArrived = 0;
  readonly #kind: Kind;
  readonly #scenario: Scenario;
  readonly #origin: NatsConnection;
  readonly #target: NatsConnection;
  /** By number: the time of each acknowledged publish, and when the target first had that number or a later one. */
  readonly #acknowledged = new Map<number, number>();
  readonly #arrived = new Map<number, number>();
  /** The ranges of numbers that a deleted stream or a restored store may have taken with it. */
  readonly #deleted: { after: number; last: number }[] = [];
  #hadStarted = false;
  #mayDiverge = false;
  #wasRestored = false;

  constructor(
    name: FollowerName,
    scenario: Scenario,
    origin: NatsConnection,
    target: NatsConnection,
  ) {
    this.name = name;
    this.#kind = KINDS[name];
    this.#scenario = scenario;
    this.#origin = origin;
    this.#target = target;
  }

  get hasCaughtUp(): boolean {
    return this.hasDiverged || this.#due().every((number) => number <= this.newestArrived);
  }

  async createOrigin(seconds = RETRY_TIMEOUT): Promise<void> {
    const { stream, prefix, origin } = this.#kind;
    const placed = { num_replicas: 3, placement: { cluster: "origin" } };
    const replicas = this.#scenario.place.includes("cluster") ? placed : {};
    const config = { name: stream, subjects: [`${prefix}.>`], ...origin, ...replicas };
    await retried(this.#origin, `STREAM.CREATE.${stream}`, config, { seconds });
    if (this.name !== "named consumer") return;
    const flow = { ack_policy: "flow_control", flow_control: true, idle_heartbeat: SECOND };
    await retried(this.#origin, `CONSUMER.CREATE.${stream}.${NAMED.name}`, {
      stream_name: stream,
      config: { ...NAMED, durable_name: NAMED.name, ...flow },
    });
  }

  async createTarget(): Promise<void> {
    const { stream: name, target } = this.#kind;
    const external = this.#scenario.place === "import" ? IMPORTED : { api: "$JS.origin.API" };
    await retried(this.#target, `STREAM.CREATE.${name}`, { name, ...target({ name, external }) });
  }

  async recreateOrigin(): Promise<void> {
    const range = { after: this.newestArrived, last: Infinity };
    this.#deleted.push(range);
    this.#mayDiverge = true;
    await retried(this.#origin, `STREAM.DELETE.${this.#kind.stream}`, undefined, {
      expected: NO_STREAM,
    });
    await this.createOrigin();
    range.last = this.published;
  }

  /**
   * Returns the function to call after the restore. An origin loses what it has stored since the copy.
   * A target loses only what it has confirmed to a work queue, and fetches the rest again.
   */
  storeIsCopied(side: "origin" | "target"): () => void {
    const range = { after: this.newestArrived, last: Infinity };
    if (side === "origin" || this.#isWorkQueue) this.#deleted.push(range);
    this.#mayDiverge ||= side === "origin";
    this.#wasRestored = true;
    return () => (range.last = this.published);
  }

  get #isWorkQueue(): boolean {
    return this.name === "work queue" || this.name === "named consumer";
  }

  /** The name of the member that leads the origin stream, if one answers. */
  async leader(): Promise<string | undefined> {
    return (await call(this.#origin, `STREAM.INFO.${this.#kind.stream}`)).cluster?.leader;
  }

  /** 2.10 takes no preferred member, and chooses any. */
  async stepDown(preferred?: string): Promise<void> {
    const isFree = preferred === undefined || this.#scenario.origin === "2.10";
    const body = isFree ? undefined : { placement: { preferred } };
    await call(this.#origin, `STREAM.LEADER.STEPDOWN.${this.#kind.stream}`, body);
  }

  publishFiller(subject = `${this.#kind.prefix}.n.0`): void {
    this.#origin.publish(subject, FILLER);
  }

  /** No publish is repeated, so a number without an acknowledgement may arrive or not, but never twice. */
  async publish(number: number): Promise<void> {
    const { prefix, filler } = this.#kind;
    const now = performance.now();
    if (number === 1) this.#hadStarted = this.hasStarted;
    this.published = number;
    const answer = request(this.#origin, `${prefix}.n.${number}`, String(number));
    if (filler !== undefined) this.publishFiller(filler);
    if ((await answer).error === undefined) this.#acknowledged.set(number, now);
  }

  /** Notes the time of the target's newest message. */
  async poll(): Promise<void> {
    const { stream, prefix } = this.#kind;
    if (this.#mayDiverge) {
      const { mirror } = await call(this.#target, `STREAM.INFO.${stream}`);
      this.hasDiverged = mirror?.error?.description.includes("has diverged") === true;
    }
    const body = { last_by_subj: `${prefix}.n.*` };
    const { message } = await call(this.#target, `STREAM.MSG.GET.${stream}`, body);
    if (message === undefined) return;
    this.hasStarted = true;
    const number = numberOf(message) ?? 0;
    while (this.newestArrived < number) this.#arrived.set(++this.newestArrived, performance.now());
  }

  /** Reads every message of the target. */
  async outcome(): Promise<Outcome> {
    const { stream, prefix } = this.#kind;
    const due = this.#due();
    const stored: number[] = [];
    for (let seq = 1; ;) {
      const [api, body] = [`STREAM.MSG.GET.${stream}`, { seq, next_by_subj: `${prefix}.n.*` }];
      const { message } = await retried(this.#target, api, body, { expected: NO_MESSAGE });
      if (message === undefined) break;
      seq = message.seq + 1;
      const number = numberOf(message);
      if (number !== null) stored.push(number);
    }
    const delays = new Map<number, number>();
    for (const number of due.filter((one) => stored.includes(one))) {
      const [sent = 0, arrived] = [this.#acknowledged.get(number), this.#arrived.get(number)];
      if (arrived !== undefined) delays.set(number, (arrived - sent) / 1000);
    }
    const { mirror, sources } = await retried(this.#target, `STREAM.INFO.${stream}`);
    const error = (mirror ?? sources?.[0])?.error?.description ?? "";
    const hasDiverged = this.#mayDiverge && error.includes("has diverged");
    const mustBeExact = this.#wasRestored && !(this.#isWorkQueue && isOld(this.#scenario));
    return { due, stored, delays, hadStarted: this.#hadStarted, error, hasDiverged, mustBeExact };
  }

  #due(): number[] {
    return [...this.#acknowledged.keys()]
      .filter(
        (number) => !this.#deleted.some(({ after, last }) => number > after && number <= last),
      )
      .sort((a, b) => a - b);
  }
}

function numberOf({ data = "" }: { data?: string }): number | null {
  const body = Buffer.from(data, "base64").toString();
  return body === FILLER ? null : Number(body);
}

async function request(client: NatsConnection, subject: string, body: string): Promise<Response> {
  try {
    return (await client.request(subject, body, { timeout: REQUEST_TIMEOUT })).json<Response>();
  } catch (error) {
    return { error: { err_code: 0, description: String(error) } };
  }
}

function call(client: NatsConnection, api: string, body?: object): Promise<Response> {
  return request(client, `$JS.API.${api}`, body === undefined ? "" : JSON.stringify(body));
}

/** Repeats a call until it succeeds, or has the expected error. */
async function retried(
  client: NatsConnection,
  api: string,
  body?: object,
  { expected, seconds = RETRY_TIMEOUT }: { expected?: number; seconds?: number } = {},
): Promise<Response> {
  for (const end = performance.now() + seconds * 1000; ; await sleep(RETRY_PAUSE)) {
    const response = await call(client, api, body);
    const { error } = response;
    if (error === undefined || error.err_code === expected) return response;
    if (performance.now() > end || client.isClosed())
      throw new Error(`${api}: ${error.description}`);
  }
}
