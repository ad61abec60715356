/**
 * Copies one origin into a stream, as a client of the origin's API.
 *
 *     unreachable -> requesting -> active
 *          ^            |  ^         |
 *          |            v  |         v
 *          +-------- retrying <------+
 *
 * A follower watches the interest in the origin's API. It becomes `unreachable` from any state when
 * that interest goes, and requests a consumer as soon as it returns.
 */
import {
  effort,
  latin1ToUtf8,
  type Millis,
  utf8ToLatin1,
  type WallTime,
} from "../../core/index.ts";
import { type ApiError, apiError } from "../base/errors.ts";
import type { Closable, Inbound, Target, Timer } from "../base/host.ts";
import { send } from "../base/messaging.ts";
import type { FollowerState } from "../stream/attachments.ts";
import { DeliveryReader } from "./delivery.ts";
import type { Origin } from "./origin.ts";
import { advanceCheckpoint, newPosition, type Position, savePosition } from "./position.ts";
import {
  API_LEVELS,
  consumerRequest,
  readResponse,
  type RemoteConsumer,
  replySubject,
} from "./request.ts";
import { SourcingSession, type SessionEnd } from "./session.ts";
import type { SourcingTarget } from "./target.ts";

/** The pause after an error grows by this much with each further one, up to the maximum. */
const RETRY_STEP: Millis = 2000;
const MAX_RETRY_PAUSE: Millis = 10_000;
/** A new origin that is out of reach counts as a failed request, as in nats-server. */
const FIRST_RETRY_PAUSE: Millis = 1500;
/** The shortest time between two requests, after a gap in the deliveries. */
const MIN_REQUEST_GAP: Millis = 500;
/** The timeout doubles, because the response may wait behind much data on a slow link. */
const FIRST_RESPONSE_TIMEOUT: Millis = 1500;
const MAX_RESPONSE_TIMEOUT: Millis = 30_000;
const MAX_RESET_TIMEOUT: Millis = 5000;
/** The origin counts as silent after this long, or after three heartbeats if that is longer. */
const MAX_SILENCE: Millis = 10_000;
const MISSED_HEARTBEATS = 3;
const MAX_SILENCE_AFTER_RECONNECT: Millis = 1300;
/** Time for a new link's interest to arrive. */
const RECONNECT_PAUSE: Millis = 100;
/** Thousands of first requests at once would time out in the origin's queue, and be repeated. */
const FOLLOWERS_PER_WAVE = 100;
const WAVE_INTERVAL: Millis = 200;
const NOT_READY_PAUSE: Millis = 50;
/** Making a follower, or one of its requests. */
export const FOLLOWER_EFFORT = 1024;
const ERR_INVALID_JSON = 10_025;
const ERR_API_LEVEL = 10_185;
const ERR_IDENTITY = 10_225;

export class Follower {
  readonly origin: Origin;
  readonly position: Position;
  state: FollowerState = "retrying";
  /** Messages that the origin has not delivered yet, as of the last delivery. */
  pending = 0;
  /** When the origin was last heard from; null if never. */
  heardAt: Millis | null = null;
  /** The error that stream info shows, until a consumer works again. */
  apiError: ApiError | null = null;
  /** The last problem of any kind. It is kept after recovery. */
  lastError: { readonly text: string; readonly at: WallTime } | null = null;
  readonly #target: SourcingTarget;
  readonly #delivery: DeliveryReader;
  readonly #timer: Timer;
  readonly #api: Target;
  readonly #apiWatch: Closable;
  readonly #notBefore: Millis;
  readonly #startDelay: Millis;
  #reply: Closable | null = null;
  #session: SourcingSession | null = null;
  #probe: Closable | null = null;
  #failures = 0;
  #maxSilence = MAX_SILENCE;
  #requestedAt: Millis = -Infinity;
  /** The session must have heard something since this time when the timer fires. */
  #checkedAt: Millis = 0;
  #subscribesEarly = false;
  #isSaveDue = false;
  /** Whether silent sessions have been logged since anything last arrived. */
  #hasWarnedOfSilence = false;

  /** `isNew`: the origin was just added to the stream. `rank`: its place among those that start. */
  constructor(
    target: SourcingTarget,
    origin: Origin,
    position: Position,
    isNew: boolean,
    rank: number,
  ) {
    this.#startDelay = Math.floor(rank / FOLLOWERS_PER_WAVE) * WAVE_INTERVAL;
    this.#target = target;
    this.origin = origin;
    this.position = position;
    this.#delivery = new DeliveryReader(origin, () => target.host.random());
    this.#timer = target.host.timer(() => this.#timeout());
    this.#api = target.bus.target(consumerRequest(target, origin, position, 4).subject);
    this.#apiWatch = this.#api.watchInterest((isThere) => {
      const pause = isThere ? this.#notBefore - target.host.now() : 0;
      if (pause > 0) this.#timer.set(pause);
      else this.#request();
    });
    this.#notBefore = isNew && !this.#api.hasInterest() ? target.host.now() + FIRST_RETRY_PAUSE : 0;
    this.#timer.set(this.#startDelay);
    this.save();
  }

  /** A leaf link has come up. It may replace a dead one without any change of interest. */
  linkUp(): void {
    if (this.state === "stopped" || this.state === "unreachable") return;
    this.#failures = 0;
    this.#checkedAt = this.#target.host.now();
    if (this.state === "active") this.#timer.set(MAX_SILENCE_AFTER_RECONNECT);
    else if (this.state === "retrying") this.#timer.set(RECONNECT_PAUSE);
    else this.#timer.set(FIRST_RESPONSE_TIMEOUT);
  }

  /** `isRemoved`: nobody will continue, so the origin may delete the consumer. */
  stop(isRemoved: boolean): void {
    this.#enter("stopped");
    this.#timer.clear();
    this.#apiWatch.close();
    const { origin, position } = this;
    if (!isRemoved || origin.config.consumer) return;
    const { bus, domain } = this.#target;
    const subject = `CONSUMER.DELETE.${origin.config.name}.${position.consumer}`;
    const reply = replySubject(this.#target, origin, position.consumer);
    send(bus, origin.apiSubject(subject, domain), "", { reply });
  }

  save(): void {
    savePosition(this.#target.store, this.origin.key, this.position);
  }

  #enter(state: FollowerState): void {
    this.state = state;
    this.#reply?.close();
    this.#session?.close();
    this.#probe?.close();
    this.#reply = this.#session = this.#probe = null;
  }

  #request(attempt = 0): void {
    const { bus, host, store } = this.#target;
    effort.steps += FOLLOWER_EFFORT;
    if (!this.#target.isReady()) {
      this.#enter("retrying");
      return this.#timer.set(NOT_READY_PAUSE + this.#startDelay);
    }
    if (!this.#api.hasInterest()) {
      this.#enter("unreachable");
      this.#timer.clear();
      this.#failures = 0;
      this.#noteError(`no server answers on "${this.origin.api}"`);
      return;
    }
    this.#enter("requesting");
    if (this.origin.kind === "mirror") this.position.seq = store.lastSeq;
    const level = API_LEVELS[this.origin.kind][attempt] ?? 0;
    const request = consumerRequest(this.#target, this.origin, this.position, level);
    this.#reply = bus.subscribe(request.reply, (message) => this.#respond(message, attempt));
    if (this.#subscribesEarly) this.#session = this.#open(request.deliverSubject);
    this.#requestedAt = host.now();
    const longest = this.origin.config.consumer ? MAX_RESET_TIMEOUT : MAX_RESPONSE_TIMEOUT;
    this.#timer.set(Math.min(FIRST_RESPONSE_TIMEOUT * 2 ** this.#failures, longest));
    send(bus, request.subject, request.body, request);
  }

  #respond(message: Inbound, attempt: number): void {
    const { kind, config } = this.origin;
    const response = readResponse(message);
    if ("deliverSubject" in response) {
      if (!config.consumer || response.needsConfirmation) this.#activate(response);
      else this.#refused(apiError(`${kind}ConsumerRequiresAckFC`));
      return;
    }
    const isTooNew = response.errCode === ERR_API_LEVEL || response.errCode === ERR_INVALID_JSON;
    if (isTooNew && attempt + 1 < API_LEVELS[kind].length) this.#request(attempt + 1);
    else if (response.errCode === ERR_IDENTITY && this.position.identity !== "") {
      this.#restart();
      this.#request();
    } else this.#refused(response);
  }

  #refused(error: ApiError): void {
    const { kind, config } = this.origin;
    const what =
      kind === "mirror"
        ? "for create mirror consumer"
        : `for stream ${this.#target.name} create source consumer ${config.name}`;
    const text = `${error.message} (${error.errCode})`;
    this.#fail(error, text, `JetStream error response ${what}: ${text}`);
  }

  /** Logs an error once, however often it repeats, and tries again after a pause. */
  #fail(error: ApiError, text: string, line: string): void {
    if (this.apiError?.message !== error.message) this.#target.host.log("warn", line);
    this.apiError = error;
    this.#noteError(text);
    this.#enter("retrying");
    this.#timer.set(Math.min(++this.#failures * RETRY_STEP, MAX_RETRY_PAUSE));
  }

  #noteError(text: string): void {
    this.lastError = { text, at: this.#target.host.date() };
  }

  /** The origin is a new stream with the old name: its sequences start again. */
  #restart(): void {
    const origin = `JetStream source stream ${JSON.stringify(this.origin.config.name)}`;
    const line = `${origin} for stream ${this.#label} was recreated, resetting source state`;
    this.#target.host.log("warn", line);
    const { consumer } = this.position;
    Object.assign(this.position, newPosition(0, this.#target.store.lastSeq), { consumer });
    this.save();
  }

  get #label(): string {
    return `'${this.#target.bus.accountName} > ${this.#target.name}'`;
  }

  #activate(consumer: RemoteConsumer): void {
    const { position, origin } = this;
    const { host } = this.#target;
    const known = position.identity;
    if (known !== "" && consumer.identity !== "" && known !== consumer.identity) {
      if (origin.kind === "source") {
        this.#restart();
        this.#request();
        return;
      }
      const text = `the origin was recreated; its messages up to sequence ${position.seq} are skipped`;
      host.log("warn", `JetStream mirror ${this.#label}: ${text}`);
      this.#noteError(text);
    }
    position.identity = consumer.identity || known;
    // Nothing before the consumer's first message will ever come.
    if (consumer.startsAfter > position.seq) {
      position.seq = consumer.startsAfter;
      if (origin.kind === "mirror") this.#target.store.skipTo(position.seq);
    }
    this.save();
    const early = this.#session?.subject === consumer.deliverSubject ? this.#session : null;
    if (early !== null) this.#session = null;
    this.#enter("active");
    this.#session = early ?? this.#open(consumer.deliverSubject);
    this.apiError = null;
    this.#failures = 0;
    this.pending = consumer.pending;
    this.heardAt = this.#checkedAt = host.now();
    this.#maxSilence = Math.max(MAX_SILENCE, MISSED_HEARTBEATS * consumer.heartbeat);
    this.#timer.set(this.#maxSilence);
    this.#delivery.expect(consumer.name, position.identity);
    this.#session.start(consumer);
  }

  #open(subject: RemoteConsumer["deliverSubject"]): SourcingSession {
    const { host } = this.#target;
    return new SourcingSession(this.#target, subject, {
      delivery: this.#delivery,
      position: this.position,
      isMirror: this.origin.kind === "mirror",
      heard: (pending) => {
        this.heardAt = host.now();
        this.#hasWarnedOfSilence = false;
        if (pending !== null) this.pending = pending;
        else if (advanceCheckpoint(this.#target.store, this.position)) this.save();
      },
      moving: () => {
        if (this.#isSaveDue || this.origin.kind === "mirror") return;
        this.#isSaveDue = true;
        host.defer(this.#saveDeferred);
      },
      ended: (end) => this.#ended(end),
    });
  }

  readonly #saveDeferred = (): void => {
    this.#isSaveDue = false;
    if (this.state !== "stopped") this.save();
  };

  #ended(end: SessionEnd): void {
    const { kind, config } = this.origin;
    if (end === "stalled") {
      const error = apiError("sourceConsumerFlowControlStalled");
      const problem = "is stalled on flow control, replies are not reaching the consumer";
      const line = `JetStream stream ${this.#label} ${kind} '${config.name}' ${problem}`;
      this.#fail(error, `${error.message}: responses on "$JS.FC.>" do not reach the origin`, line);
      return;
    }
    this.#enter("retrying");
    if (end === "gap" || end === "missedStart") {
      // A wildcard subscriber makes the origin deliver before this server has subscribed.
      this.#subscribesEarly = end === "missedStart" && !this.#subscribesEarly && !config.consumer;
      this.#timer.set(Math.max(0, this.#requestedAt + MIN_REQUEST_GAP - this.#target.host.now()));
      return;
    }
    const text = `cannot store a message: ${end.message}`;
    if (this.lastError?.text !== text) {
      this.#target.host.log("warn", `JetStream ${kind} "${config.name}" of ${this.#label} ${text}`);
    }
    this.#noteError(text);
    this.#timer.set(RETRY_STEP);
  }

  #timeout(): void {
    const now = this.#target.host.now();
    const isUnanswered = this.state === "requesting";
    if (this.state === "active") {
      const heardAt = this.heardAt ?? 0;
      if (heardAt > this.#checkedAt) {
        this.#checkedAt = heardAt;
        this.#timer.set(heardAt + this.#maxSilence - now);
        return;
      }
      // After a reconnect the timer fires early, which says nothing about the deliver subject.
      if (this.#session?.isSilent === true && now - heardAt >= this.#maxSilence)
        this.#noteSilence();
      else this.#noteError("the origin stopped sending heartbeats");
    } else if (isUnanswered) {
      this.#failures++;
      this.#noteError(`no response to "${latin1ToUtf8(this.#api.subject)}"`);
    }
    this.#request();
    if (isUnanswered && this.state === "requesting") this.#startProbe();
  }

  /** A slow link has the same symptom as a blocked subject, so this changes no state. */
  #noteSilence(): void {
    const { kind, config } = this.origin;
    const subject = config.consumer?.deliver_subject ?? this.origin.deliverSubject(">");
    const text = `the origin has answered, but no message or heartbeat has arrived; the likely cause is that permissions, filters or imports do not let "${subject}" through`;
    if (!this.#hasWarnedOfSilence)
      this.#target.host.log(
        "warn",
        `JetStream ${kind} "${config.name}" of ${this.#label}: ${text}`,
      );
    this.#hasWarnedOfSilence = true;
    this.#noteError(text);
  }

  /**
   * A named consumer that does not exist answers no request. Anything on its deliver subject shows
   * that it exists now, so the request is repeated without waiting for the timeout.
   */
  #startProbe(): void {
    const { bus, host } = this.#target;
    const subject = this.origin.config.consumer?.deliver_subject;
    if (subject === undefined) return;
    this.#probe = bus.subscribe(utf8ToLatin1(subject), () => {
      if (host.now() - this.#requestedAt >= MIN_REQUEST_GAP) this.#request();
    });
  }
}
