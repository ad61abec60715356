/** Sends the queue's results over one link, and removes each when the hub's stream has acknowledged it. */
import {
  appendHeader,
  type IntakePort,
  json,
  type Latin1,
  latin1ToUtf8,
  type Link,
  type Millis,
  nuidOf,
  sha256,
  utf8Bytes,
} from "../../core/index.ts";
import { inboxPrefix, RESULTS_STREAM, resultSubject } from "../contract/names.ts";
import type { DeviceProblem } from "../contract/status.ts";
import type { ConsumerHealth, OutageGrace } from "./full-queue/outage-grace.ts";
import { cutResult, headerBytes } from "./headers.ts";
import { hasInterest, isCluster, UNAVAILABLE } from "./link-checks.ts";
import type { CommandQueue, Entry } from "./queue.ts";
import type { SizeLimit } from "./size-limit.ts";

const [WINDOW_RESULTS, WINDOW_BYTES] = [32, 16 * 1024];
/** The stream has this long to answer, besides the line's own time. */
const ACK_TIMEOUT: Millis = 5000;
/** Each failure doubles the pause before the next try. */
const [MIN_PAUSE, MAX_PAUSE]: readonly [Millis, Millis] = [1000, 600_000];
/** A lasting fault may cost 10 bytes a second, so a large result waits longer. */
const PAUSE_PER_BYTE: Millis = 100;
/** Isolation hides a stream that works, so one that the hub does not announce is tried this rarely. */
const UNANNOUNCED_PAUSE: Millis = 3_600_000;
/** The election of a stream's leader causes fewer failures in a row. */
const LASTING_FAILURES = 3;
/** Results give way to commands only after a problem has lasted this long, and if it is no outage. */
const EVICTION_DELAY: Millis = 10_000;
/** While results hold up commands in an outage, the pause between tries grows no further. */
const BLOCKING_PAUSE: Millis = 30_000;
/** JetStream's errors that tell of an outage: no leader, not the leader, stream offline, a copy still awaits its quorum, too many requests. */
const OUTAGE_ERRORS: ReadonlySet<number> = new Set([UNAVAILABLE, 10_009, 10_118, 10_158, 10_167]);
/** JetStream's error for a message above the stream's `max_msg_size`. */
const TOO_LARGE = 10_054;
/** A stream that refuses a larger result may have room for smaller ones, which then pass this many. */
const [LARGE_BYTES, MAX_PASSED] = [1024, 256];
/** The hub adds headers when the office reads a result, which may be through a leaf link too. */
const READER_BYTES = 1024;
const ID_LENGTH = 12;

export const STREAM_ACK = json.struct("ack", {
  seq: json.int,
  duplicate: json.bool,
  error: json.struct("error", { err_code: json.int, description: json.string }),
});

type AckError = NonNullable<json.ValueOf<typeof STREAM_ACK>["error"]>;

const isRefusal = (error: AckError | undefined): boolean =>
  error !== undefined && !OUTAGE_ERRORS.has(error.err_code ?? 0);

export interface ResultRoute {
  readonly port: IntakePort;
  readonly name: string;
  readonly link: Link;
  readonly sizes: SizeLimit;
  readonly grace: OutageGrace;
  /** The start of the reply subjects, or null if the login has no inbox. */
  inbox(): Latin1 | null;
}

interface Flight {
  readonly size: number;
  readonly hasAnswer: boolean;
  /** Where it ends in the link's output. */
  readonly position: number;
  deadline: Millis;
}

/** The failures since the last acknowledgement of a result with at least `minSize` bytes. */
interface Failure {
  readonly count: number;
  /** "" if the hub did not answer. */
  readonly refusal: string;
  /** The stream works, and does not take the result. */
  readonly isRefused: boolean;
  /** It happened in what may be an outage, so it does not show that the stream is still failing. */
  readonly isExcused: boolean;
  readonly retryAt: Millis;
  /** Applies instead while results hold up commands. */
  readonly urgentRetryAt: Millis;
  readonly minSize: number;
}

export class ResultSender {
  readonly #route: ResultRoute;
  readonly #queue: CommandQueue;
  readonly #flights = new Map<number, Flight>();
  #failed: Failure | null = null;
  #stream: "unannounced" | "announced" | "hidden" = "unannounced";
  #problemSince: Millis = Infinity;
  #maxSize = Infinity;
  /** A stream may remember the ID of a message that it has refused, so each refusal changes all IDs. */
  #refusals = 0;
  #consumer: ConsumerHealth = "unknown";
  #checkedAt: Millis = Infinity;

  constructor(route: ResultRoute, queue: CommandQueue) {
    this.#route = route;
    this.#queue = queue;
  }

  /** Why results cannot reach the hub. Null if none waits. */
  get problem(): DeviceProblem | null {
    const [oldest] = this.#queue.results.values();
    const { name, link } = this.#route;
    if (oldest === undefined) return null;
    const denied = (what: string): DeviceProblem => ({
      code: "results_denied",
      text: `cannot report results: it may not ${what}`,
    });
    if (link.leaf?.sendFilter?.allows(oldest.subject) === false)
      return denied(`publish to ${resultSubject(name, ">")}`);
    if (this.#route.inbox() === null) return denied(`subscribe to ${inboxPrefix(name)}*`);
    const { count = 0, refusal = "" } = this.#failed ?? {};
    const isMissing = this.#stream === "unannounced";
    if (count < (isMissing ? 1 : LASTING_FAILURES)) return null;
    const silence =
      isMissing && !this.#mayBeOutage
        ? `the hub has no stream ${RESULTS_STREAM}`
        : `the stream ${RESULTS_STREAM} does not answer`;
    return { code: "results_not_stored", text: `cannot report results: ${refusal || silence}` };
  }

  /** Whether results wait, and nothing suggests that the hub will not take them. */
  get isSending(): boolean {
    return this.#queue.results.size > 0 && this.#failed === null && this.problem === null;
  }

  /** Runs before each flush. After a failure, it sends one result at a time. */
  run(now: Millis): void {
    const [queue, flights, failed] = [this.#queue, this.#flights, this.#failed];
    const { problem } = this;
    this.#problemSince = problem === null ? Infinity : Math.min(this.#problemSince, now);
    const isLasting = problem?.code === "results_denied" || this.#isFailureLasting;
    if (isLasting && now >= this.#problemSince + EVICTION_DELAY) queue.evictResults();
    const retryAt = (queue.isFullOfResults ? failed?.urgentRetryAt : failed?.retryAt) ?? 0;
    const pausedFrom = failed !== null && now < retryAt ? failed.minSize : Infinity;
    if (problem?.code === "results_denied" || pausedFrom === 0) return;
    let [bytes, passed] = [0, 0];
    for (const result of queue.results.values()) {
      if (result.size >= pausedFrom) {
        if (++passed > MAX_PASSED) return;
        continue;
      }
      const isFull =
        flights.size >= (failed === null ? WINDOW_RESULTS : 1) || bytes >= WINDOW_BYTES;
      if (isFull || !queue.isSettled(result)) return;
      if (!flights.has(result.seq)) this.#send(result, now);
      bytes += result.size;
    }
  }

  /** Call it every few seconds. */
  check(now: Millis, consumer: ConsumerHealth): void {
    const { port, link, name, grace } = this.#route;
    this.#lookForStream();
    const isFailing = this.#failed !== null && this.#queue.results.size > 0;
    grace.observe(Math.max(0, now - this.#checkedAt), consumer, isFailing);
    [this.#consumer, this.#checkedAt] = [consumer, now];
    if (!grace.hasSeenStream && isCluster(link) && hasInterest(link, resultSubject(name, "0")))
      grace.streamWorks();
    for (const flight of this.#flights.values()) {
      if (now < flight.deadline) continue;
      if ((link.paced?.confirmed(false) ?? 0) >= flight.position)
        return this.#fail(flight, undefined, now);
      // On a slow line the result may still be on its way. A PONG shows that the hub has read it.
      port.confirmMessages(link, true);
      flight.deadline = now + (link.paced?.line.answerTime ?? 0);
    }
  }

  /** `token` is the end of the reply subject. */
  answered(
    token: string,
    { seq: storedAt = 0, duplicate, error }: json.ValueOf<typeof STREAM_ACK>,
    now: Millis,
  ): void {
    const seq = Number.parseInt(token, 36);
    const [flight, result] = [this.#flights.get(seq), this.#queue.results.get(seq)];
    if (error === undefined && storedAt === 0) return;
    if (duplicate === true && token !== this.#tokenOf(seq)) return;
    if (isRefusal(error)) this.#refusals++;
    this.#lookForStream();
    if (this.#stream === "unannounced") this.#stream = "hidden";
    this.#flights.delete(seq);
    if (flight !== undefined) this.#route.sizes.passed(flight.size);
    if (error === undefined) {
      this.#route.grace.streamWorks();
      if (result !== undefined) this.#queue.remove(result);
      if ((result?.size ?? 0) >= (this.#failed?.minSize ?? 0) || this.#queue.results.size === 0)
        [this.#failed, this.#problemSince] = [null, Infinity];
    } else if (error.err_code === TOO_LARGE && flight?.hasAnswer === true)
      this.#maxSize = Math.min(this.#maxSize, flight.size >> 1);
    else if (flight !== undefined) this.#fail(flight, error, now);
  }

  get #mayBeOutage(): boolean {
    // A single server announces each stream that it has.
    const isAbsent = this.#stream === "unannounced" && !isCluster(this.#route.link);
    return this.#consumer !== "up" || this.#route.grace.lasts(isAbsent);
  }

  /** An announcement would have ended the failure, so a stream without one needs no further try. */
  get #isFailureLasting(): boolean {
    const failed = this.#failed;
    if (failed === null) return false;
    if (failed.isRefused) return true;
    return !this.#mayBeOutage && (!failed.isExcused || this.#stream === "unannounced");
  }

  /** A stream's leader subscribes to its subjects, so new interest ends the pause. */
  #lookForStream(): void {
    const [oldest] = this.#queue.results.values();
    if (oldest === undefined || this.#stream === "hidden") return;
    const isAnnounced = hasInterest(this.#route.link, latin1ToUtf8(oldest.subject));
    if (isAnnounced && this.#stream === "unannounced") this.#failed = null;
    this.#stream = isAnnounced ? "announced" : "unannounced";
  }

  #tokenOf(seq: number): string {
    return seq.toString(36) + (this.#refusals === 0 ? "" : `-${this.#refusals}`);
  }

  #send(result: Entry, now: Millis): void {
    const { port, link, sizes } = this.#route;
    const read = link.state === "active" ? this.#queue.read(result) : null;
    if (read === null || link.paced === null) return;
    const reply = `${this.#route.inbox()}${this.#tokenOf(result.seq)}`;
    // A leader without a quorum does not answer, and may yet store the result. No other device can guess the ID.
    const id = isCluster(link) ? nuidOf(sha256(utf8Bytes(reply))).slice(0, ID_LENGTH) : "";
    const stored =
      id === "" ? read : { ...read, header: appendHeader(read.header, "Nats-Msg-Id", id) };
    const [whole, announced] = [
      stored.header.length + stored.payload.length,
      link.leaf?.peerMaxPayload || Infinity,
    ];
    const fitting = whole <= announced ? whole : Math.max(announced / 2, announced - READER_BYTES);
    const { header, payload } = cutResult(
      stored,
      sizes.forResult(Math.min(this.#maxSize, fitting)),
    );
    sizes.sent(header.length + payload.length);
    port.sendToPeer(link, { subject: result.subject, reply, header: headerBytes(header), payload });
    this.#flights.set(result.seq, {
      size: header.length + payload.length,
      hasAnswer: payload.length > 0,
      position: link.paced.position(link, false),
      deadline: now + ACK_TIMEOUT + link.paced.line.answerTime,
    });
  }

  #fail({ size, hasAnswer }: Flight, error: AckError | undefined, now: Millis): void {
    const refusal = error?.description ?? "";
    const isRefused = isRefusal(error);
    const isExcused = !isRefused && this.#mayBeOutage;
    const count = (this.#failed?.count ?? 0) + 1;
    const longest = Math.max(MAX_PAUSE, size * PAUSE_PER_BYTE);
    const pause =
      this.#stream === "unannounced"
        ? Math.max(longest, UNANNOUNCED_PAUSE)
        : Math.min(longest, MIN_PAUSE * 2 ** (count - 1));
    this.#flights.clear();
    // The stream refuses even a result without its answer, so the next try needs a raised limit anyway.
    if (!hasAnswer) this.#maxSize = Infinity;
    const minSize = refusal !== "" && size > LARGE_BYTES ? size / 2 : 0;
    const isUrgent = isExcused && this.#stream !== "unannounced";
    const urgentPause = isUrgent ? Math.max(BLOCKING_PAUSE, size * PAUSE_PER_BYTE) : pause;
    const [retryAt, urgentRetryAt] = [now + pause, now + Math.min(pause, urgentPause)];
    this.#failed = { count, refusal, isRefused, isExcused, retryAt, urgentRetryAt, minSize };
  }
}
