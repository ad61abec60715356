/**
 * An account's connection to the JetStream that holds its MQTT state. It uses the ordinary API, so
 * that JetStream may be this server's, or a Frond's or nats-server's behind a link.
 */
import { Turns } from "../turns.ts";
import { type Answer, answerOf } from "./answers.ts";
import type { Writer } from "./session-record.ts";
import { StoreError, StoreFull } from "../errors.ts";
import {
  type Account,
  accountHash,
  decodeSignature,
  effort,
  isText,
  JETSTREAM_API,
  KIND_CLIENT,
  latin1,
  type Latin1,
  latin1ToUtf8,
  type Link,
  MatchResult,
  type MemoryShare,
  type Message,
  type Millis,
  type Origin,
  type Procedure,
  type Subscription,
  type Timer,
  utf8Bytes,
  utf8ToLatin1,
  VERSION_LINE,
  waitFor,
  relaySkips,
} from "../../core/index.ts";
import type { Context, StoredMessage, StoreLocation } from "../host.ts";
import { Range } from "../messages/frames.ts";
import type { Expiry } from "../messages/headers.ts";
import { LinkRules } from "../linked-stores/link-rules.ts";

export interface StreamName {
  readonly name: string;
  readonly prefix: string;
}

export const MESSAGES: StreamName = { name: "$MQTT_msgs", prefix: "$MQTT.msgs." };
export const RETAINED: StreamName = { name: "$MQTT_rmsgs", prefix: "$MQTT.rmsgs." };
export const SESSIONS: StreamName = { name: "$MQTT_sess", prefix: "$MQTT.sess." };

/** A server whose store is in another domain subscribes here, so that the store knows of it. */
export const userSubjectOf = (domain: string): Latin1 => utf8ToLatin1(`$MQTT.uses.${domain}`);

export const STREAM_NOT_FOUND = 10059;
const STREAM_EXISTS = 10058;
const TOO_MANY_CONSUMERS = 10026;
export const CONSUMER_NOT_SAVED = 10104;
const NO_MESSAGE = 10037;
const WRONG_LAST_SEQUENCE = 10071;
/** How often a request is repeated while nothing subscribes to the API, as when a link is down. */
const RETRY_INTERVAL: Millis = 200;
/** The memory for unanswered writes that an account has even while the budget is exceeded. */
const MIN_REQUEST_BYTES = 2 * 1024 * 1024;
const MAX_POLL_INTERVAL: Millis = 50;
/** Without its own limit, a stream gets `default_max_consumers`, which is too low for devices. */
const MAX_SESSIONS = 1_000_000;
/** How this server's JetStream begins a successful answer to a write. */
const STORED = '{"stream":';
const NO_ANSWER = "timeout waiting for JetStream";
export const NO_MEMORY = "max_feature_memory is reached";
/** The objects and table entries around the bytes of a message that is kept in memory. */
export const ITEM_BYTES = 512;
/** Copying this many bytes counts as one step of `effort`. */
export const BYTES_PER_STEP = 256;
export const NANOS_PER_MILLI = 1e6;

/** Waits for JetStream's answers. `answered` runs during routing, so it must not publish. */
export interface Waiter {
  /** Called for each request, before its answer. */
  expect(): void;
  /** `error` is null if the answer reports success. `text` may then be empty for `MESSAGES`. */
  answered(error: string | null, text: string): void;
}

interface Request {
  readonly waiter: Waiter;
  readonly deadline: Millis;
  /** The stream that is written to, or null for a call of the API. */
  readonly stream: StreamName | null;
  /** The memory that is counted for it. */
  readonly size: number;
}

/** The error of a write that JetStream has refused or not answered. */
export function writeError(
  cause: string,
  text = `unable to store a message: ${cause}`,
): StoreError {
  return cause === NO_ANSWER ? new StoreError(text) : new StoreFull(text);
}

/** Fails a write without sending it. */
export function refuse(waiter: Waiter, cause: string): void {
  waiter.expect();
  waiter.answered(cause, "");
}

const isRelay = ({ receiver }: Subscription): boolean => receiver?.isRelay === true;

export class Store {
  readonly context: Context;
  readonly account: Account;
  /** The origin of the broker's own messages. */
  readonly origin: Origin;
  readonly location: StoreLocation;
  readonly rules: LinkRules;
  /** Orders the changes of each session's filters. */
  readonly filterChanges = new Turns<object>();
  /** Names this broker in the session records that it writes. */
  readonly writer: Writer;
  /** Tells this store from others, and from an earlier one whose sequences no longer apply. */
  identity = "";
  /** The subjects of session records. They keep the domain that the stream was created in. */
  sessionPrefix = SESSIONS.prefix;
  /** False until the streams are known to exist, and again after a write has failed or a stream was missing. */
  isOpen = false;
  readonly #inbox: string;
  readonly #api: string;
  /** The domain as JetStream's answers name it. */
  readonly #domainMember: string;
  /** In the order of their deadlines. */
  readonly #requests = new Map<number, Request>();
  readonly #requestMemory: MemoryShare;
  readonly #timer: Timer;
  readonly #allowsTtl = new Set<StreamName>();
  /** The date of the store's server minus the engine's time. NaN until an answer has a date. */
  #clockOffset = Number.NaN;
  #lastId = 0;
  /** The subscriptions that last as long as the account. `sub` is null while it is deleted. */
  readonly #standing: { readonly subscribe: () => Subscription; sub: Subscription | null }[] = [];
  #lastResult: { whole: MatchResult; here: MatchResult; away: MatchResult } | null = null;

  constructor(context: Context, account: Account) {
    const { engine, host } = context;
    this.context = context;
    this.account = account;
    this.origin = context.port.own(account);
    this.location = host.locate(account.name);
    this.#requestMemory = this.memoryShare(MIN_REQUEST_BYTES);
    this.rules = new LinkRules(host, account);
    const { isLocal, domain } = this.location;
    this.writer = { server: isLocal ? "" : this.rules.origin, run: context.randomName() };
    this.#api = isLocal || domain === "" ? "$JS.API." : `$JS.${utf8ToLatin1(domain)}.API.`;
    this.#domainMember = isLocal || domain === "" ? "" : utf8ToLatin1(JSON.stringify(domain));
    this.#inbox = `$MQTT.JSA.${this.writer.run}.R.`;
    this.#timer = context.port.timer(() => this.#expire(engine.now));
    this.keepListening(`${this.#inbox}*`, (source, m) =>
      source?.kind === KIND_CLIENT ? 1 : this.#receive(m),
    );
    if (!isLocal && domain !== "") this.keepListening(userSubjectOf(domain), () => 0);
  }

  get isIdle(): boolean {
    return this.#requests.size === 0;
  }

  /** Whether this server holds streams that nats-server has created, which lack `allow_msg_ttl`. */
  get isTakenOver(): boolean {
    return this.location.isLocal && !this.#allowsTtl.has(SESSIONS);
  }

  /** The error that keeps a stream of a local store from writing, or null. */
  writeFailure({ name }: StreamName): string | null {
    return this.location.isLocal ? this.context.host.writeFailure(this.account.name, name) : null;
  }

  /** Opens a share of `max_feature_memory` in the account. */
  memoryShare(guaranteed = 0): MemoryShare {
    return this.context.engine.limits.features.share(this.account.name, guaranteed);
  }

  /** Subscribes in the account. `receive` runs during routing, so it must not publish. */
  listen(subject: string, receive: (source: Link | null, m: Message) => number): Subscription {
    return this.context.port.subscribe(this.account, subject as Latin1, { receive });
  }

  /** Like `listen`, for a subscription that ends only with `suspend`. */
  keepListening(...args: Parameters<Store["listen"]>): void {
    this.keep(() => this.listen(...args));
  }

  /** Subscribes now, and again when the store resumes. */
  keep(subscribe: () => Subscription): void {
    this.#standing.push({ subscribe, sub: subscribe() });
  }

  suspend(): void {
    this.isOpen = false;
    for (const standing of this.#standing) {
      if (standing.sub !== null) this.context.port.unsubscribe(standing.sub);
      standing.sub = null;
    }
  }

  resume(): void {
    for (const standing of this.#standing) standing.sub ??= standing.subscribe();
  }

  /**
   * Creates the streams that are missing, with the settings that nats-server uses. Returns the
   * info of the retained messages' stream.
   */
  *open(): Procedure<Answer> {
    const last = { retention: "limits", max_msgs_per_subject: 1 };
    const queue = { retention: "interest", max_consumers: MAX_SESSIONS };
    const { domain } = this.location;
    const prefix = SESSIONS.prefix + (domain === "" ? "" : `${utf8ToLatin1(domain)}.`);
    const sessions = yield* this.#ensure(SESSIONS, prefix, last);
    const existing = sessions.config?.subjects?.find((subject) => subject.endsWith(".>"));
    this.sessionPrefix = existing === undefined ? prefix : utf8ToLatin1(existing.slice(0, -1));
    const messages = yield* this.#ensure(MESSAGES, MESSAGES.prefix, queue);
    const retained = yield* this.#ensure(RETAINED, RETAINED.prefix, last);
    this.identity = accountHash(`${this.sessionPrefix} ${Date.parse(messages.created ?? "")}`);
    if (this.location.isLocal) return retained;
    this.rules.locate(`${this.sessionPrefix}>` as Latin1, this.identity, {
      messages: messages.state?.last_seq ?? 0,
      retained: retained.state?.last_seq ?? 0,
    });
    return retained;
  }

  /** Calls the API. Throws a `StoreError` for any error whose code is not in `expected`. */
  *call(action: string, body: object | null, ...expected: number[]): Procedure<Answer> {
    const payload = Range.of(utf8Bytes(body === null ? "" : JSON.stringify(body)));
    const { engine, host, port } = this.context;
    this.#checkSize(payload.length);
    const deadline = engine.now + host.settings.jsApiTimeout;
    const subject = (this.#api + action) as Latin1;
    while (!this.#hasReceivers(subject)) {
      if (engine.now >= deadline || this.context.isStopping)
        throw new StoreError(`${action}: no JetStream is reachable`);
      yield* port.sleep(RETRY_INTERVAL);
    }
    const answer = yield* this.#ask(null, (reply) => this.send(subject, payload, reply));
    if (answer.ts) this.#clockOffset = Date.parse(answer.ts) - engine.now;
    if (answer.error === undefined || expected.includes(answer.error.err_code ?? 0)) return answer;
    const text = `${action}: ${answer.error.description ?? ""}`;
    const code = answer.error.err_code;
    if (code === STREAM_NOT_FOUND) this.isOpen = false;
    const isFull = code === TOO_MANY_CONSUMERS || code === CONSUMER_NOT_SAVED;
    throw isFull ? new StoreFull(text) : new StoreError(text);
  }

  /** Calls the API without waiting. A failure is logged. */
  callLater(action: string, body: object | null, ...expected: number[]): void {
    const call = this.call(action, body, ...expected);
    this.context.port.start(call, (error) => this.warn(error));
  }

  /** Waits until the linked stores send the messages that the consumers' filters match. */
  *awaitAnnouncement(): Procedure {
    const { host, port } = this.context;
    const isDone = host.watchAnnouncement(this.account);
    for (let delay = 1; !isDone(); delay = Math.min(2 * delay, MAX_POLL_INTERVAL))
      yield* port.sleep(delay);
  }

  /** The last message on a literal subject, or the one with a sequence. Null if there is none. */
  load({ name }: StreamName, key: string | number): Procedure<StoredMessage | null> {
    const request =
      typeof key === "number" ? { seq: key } : { last_by_subj: latin1ToUtf8(key as Latin1) };
    return this.#get(name, request, NO_MESSAGE);
  }

  /** A message of a local store, without the cost of a request. After null, only `load` can tell. */
  loadAtOnce({ name }: StreamName, seq: number): StoredMessage | null {
    const { host } = this.context;
    return this.location.isLocal ? host.readAtOnce(this.account.name, name, seq) : null;
  }

  /** The first message after a sequence that a filter matches. The stream need not exist. */
  loadNext(name: string, filter: string, after: number): Procedure<StoredMessage | null> {
    const request = { seq: after + 1, next_by_subj: latin1ToUtf8(filter as Latin1) };
    return this.#get(name, request, NO_MESSAGE, STREAM_NOT_FOUND);
  }

  /** Converts a date in a stored message to the engine's clock. 0 stands for never. */
  deadlineOf({ name }: StreamName, seq: number, date: number): number {
    const { encoder, host } = this.context;
    return date > 0 ? encoder.deadlineOf(date, host.dateShift(this.account.name, name, seq)) : 0;
  }

  /**
   * When a stored message expires on the engine's clock. Its interval counts from the date at which
   * it was stored, so only the store's clock is involved. 0 stands for never.
   */
  expiryOf(
    stream: StreamName,
    { seq, date }: { readonly seq: number; readonly date: number },
    { expires, expiresIn }: Expiry,
  ): number {
    if (expiresIn === null) return this.deadlineOf(stream, seq, expires);
    // The message expired in a spool. The rounding of `date` must not revive it.
    if (expiresIn === 0) return Number.MIN_VALUE;
    if (this.location.isLocal) return this.deadlineOf(stream, seq, date + expiresIn);
    // A nats-server before 2.10 does not tell its date.
    if (Number.isNaN(this.#clockOffset)) return this.deadlineOf(stream, seq, expires);
    return Math.max(Number.MIN_VALUE, date + expiresIn - this.#clockOffset);
  }

  /** Writes a message to the session stream and returns its sequence. */
  *save(subject: string, header: string, payload: Range, expires = 0): Procedure<number> {
    const full = this.#withTtl(SESSIONS, header, this.context.encoder.deadlineOf(expires));
    const { seq = 0, error } = yield* this.#write(SESSIONS, subject, full, payload);
    if (error === undefined) return seq;
    throw writeError(error.description ?? "", error.description);
  }

  /** Writes a message unless its subject has one already. `header` must not be empty. */
  *saveIfAbsent(stream: StreamName, subject: string, header: string, payload: Range): Procedure {
    const full = `${header.slice(0, -2)}Nats-Expected-Last-Subject-Sequence:0\r\n\r\n`;
    const { error } = yield* this.#write(stream, subject, full, payload);
    if (error === undefined || error.err_code === WRONG_LAST_SEQUENCE) return;
    throw writeError(error.description ?? "", error.description);
  }

  /**
   * Writes the message whose subject is in `context.frames` to a stream that other
   * servers' stores listen to as well. If the store is local, those servers get a copy without a
   * reply subject, which a spool can take. `expires` is on the engine's clock.
   */
  saveShared(
    origin: Origin,
    stream: StreamName,
    header: string,
    payload: Range,
    expires: number,
    waiter: Waiter,
  ): void {
    const { port, frames } = this.context;
    effort.steps += ((header.length + payload.length) / BYTES_PER_STEP) | 0;
    if (!this.location.isLocal) return this.#saveRemotely(stream, header, payload, waiter);
    const id = this.#register(waiter, stream);
    const withTtl = this.#withTtl(stream, header, expires);
    const m = frames.layOut(stream.prefix, this.#inbox, withTtl, payload, id);
    const { here, away } = this.#split(m);
    port.publishPermitted(this.origin, m, here.shared);
    if (away.count === 0) return;
    const copy = frames.layOut(stream.prefix, "", header, payload);
    port.publishPermitted(origin, copy, away.shared);
  }

  /** Publishes a message of the server's own, such as an acknowledgement. */
  send(subject: string, payload: Range, reply = ""): void {
    const m = this.#mapped(subject, payload, reply);
    const { engine, port } = this.context;
    // JetStream's API takes requests only from links.
    port.publishPermitted(engine.internal.of(this.account), m);
  }

  /** Logs the error that ended a procedure, if any. */
  warn(error: unknown): void {
    if (!(error instanceof StoreError)) return;
    const text = `MQTT store of account "${this.account.name}": ${error.message}`;
    this.context.engine.log("warn", null, text);
  }

  *#get(name: string, request: object, ...expected: number[]): Procedure<StoredMessage | null> {
    const { message } = yield* this.call(`STREAM.MSG.GET.${name}`, request, ...expected);
    if (message === undefined) return null;
    const header = decodeSignature(message.hdrs ?? "") ?? new Uint8Array(0);
    const payload = decodeSignature(message.data ?? "") ?? new Uint8Array(0);
    const subject = utf8ToLatin1(message.subject ?? "");
    return { subject, seq: message.seq ?? 0, header: latin1(header, 0, header.length), payload };
  }

  *#write(stream: StreamName, subject: string, header: string, payload: Range): Procedure<Answer> {
    this.#checkSize(header.length + payload.length);
    return yield* this.#ask(stream, (reply) => {
      const m = this.context.frames.setSubject(subject).layOut("", reply, header, payload);
      const match = this.location.isLocal ? this.#split(m).here.shared : this.account.resolve(m);
      this.context.port.publishPermitted(this.origin, m, match);
    });
  }

  /** The server that has the store would close the link for a message above `max_payload`. */
  #checkSize(size: number): void {
    const { maxPayload } = this.context.engine.options;
    if (!this.location.isLocal && size > maxPayload)
      throw new StoreError(`the session's state exceeds max_payload: ${size} vs ${maxPayload}`);
  }

  /** Applies the mappings that lead API requests to their domain. */
  #mapped(subject: string, payload: Range, reply: string): Message {
    const { frames } = this.context;
    const m = frames.setSubject(subject).layOut("", reply, "", payload);
    const mapped = subject.startsWith(this.#api) ? this.account.mappings?.choose(m) : null;
    return mapped?.text ? frames.setSubject(mapped.text).layOut("", reply, "", payload) : m;
  }

  #hasReceivers(subject: string): boolean {
    const { count, singles } = this.account.resolve(this.#mapped(subject, new Range(), "")).result;
    // This server's JetStream also subscribes in the accounts that it does not serve.
    const isOwnApi = (sub: Subscription): boolean =>
      !this.location.isLocal &&
      sub.subject === JETSTREAM_API &&
      sub.receiver?.takesImports === true;
    return count > singles.filter((sub) => relaySkips(sub, subject) || isOwnApi(sub)).length;
  }

  *#ensure(stream: StreamName, prefix: string, settings: object): Procedure<Answer> {
    const { name } = stream;
    let info = yield* this.call(`STREAM.INFO.${name}`, null, STREAM_NOT_FOUND);
    if (info.error !== undefined) {
      const config = {
        name,
        subjects: [`${latin1ToUtf8(prefix as Latin1)}>`],
        storage: "file",
        num_replicas: this.context.host.settings.streamReplicas,
        allow_msg_ttl: true,
        ...settings,
      };
      const create = `STREAM.CREATE.${name}`;
      info = yield* this.call(create, config, STREAM_EXISTS, TOO_MANY_CONSUMERS);
      // The account has a lower limit on consumers, which then applies.
      if (info.error?.err_code === TOO_MANY_CONSUMERS)
        info = yield* this.call(create, { ...config, max_consumers: -1 }, STREAM_EXISTS);
      if (info.error !== undefined) info = yield* this.call(`STREAM.INFO.${name}`, null);
    }
    if (info.config?.allow_msg_ttl === true) this.#allowsTtl.add(stream);
    else this.#allowsTtl.delete(stream);
    return info;
  }

  #withTtl(stream: StreamName, header: string, expires: number): string {
    if (!(expires > 0) || !this.#allowsTtl.has(stream)) return header;
    const seconds = Math.max(1, this.context.encoder.secondsLeft(expires));
    return `${header === "" ? VERSION_LINE : header.slice(0, -2)}Nats-TTL:${seconds}\r\n\r\n`;
  }

  /** Separates the receivers in this server from other servers and their spools. */
  #split(m: Message): { readonly here: MatchResult; readonly away: MatchResult } {
    const whole = this.account.resolve(m).result;
    if (this.#lastResult?.whole !== whole) {
      const here = new MatchResult(
        whole.singles.filter((sub) => !isRelay(sub)),
        whole.fans,
        [],
        null,
        [],
      );
      const away = new MatchResult(
        whole.singles.filter(isRelay),
        [],
        whole.servers,
        whole.leafBatch,
        [],
      );
      this.#lastResult = { whole, here, away };
    }
    return this.#lastResult;
  }

  /** The write may wait for its whole timeout, and a retained message keeps its subject so long. */
  #saveRemotely(stream: StreamName, header: string, payload: Range, waiter: Waiter): void {
    const { port, frames } = this.context;
    const size = ITEM_BYTES + frames.subjectLength;
    if (!this.#requestMemory.admits(size)) return refuse(waiter, NO_MEMORY);
    this.#requestMemory.charge(size);
    const id = this.#register(waiter, stream, size);
    const marked = this.rules.mark(frames, header, payload);
    port.publishPermitted(
      this.origin,
      frames.layOut(stream.prefix, this.#inbox, marked, payload, id),
    );
  }

  *#ask(stream: StreamName | null, send: (reply: string) => void): Procedure<Answer> {
    return yield* waitFor<Answer>((done) => {
      const answered = (error: string | null, text: string): void =>
        done(text === "" ? { error: { description: error ?? "" } } : answerOf(text));
      send(this.#inbox + this.#register({ expect() {}, answered }, stream));
    });
  }

  /** Returns the number of a new request, which is the last token of its reply subject. */
  #register(waiter: Waiter, stream: StreamName | null, size = 0): number {
    const { engine, host } = this.context;
    const deadline = engine.now + host.settings.jsApiTimeout;
    const id = (this.#lastId = (this.#lastId % 0x3fffffff) + 1);
    this.#requests.set(id, { waiter, deadline, stream, size });
    if (this.#timer.at === 0) this.#timer.set(deadline);
    waiter.expect();
    return id;
  }

  #receive(m: Message): number {
    const { bytes } = m;
    let id = 0;
    for (let i = m.subjectStart + this.#inbox.length; i < m.subjectEnd; i++)
      id = id * 10 + (bytes[i] as number) - 48;
    const request = this.#requests.get(id);
    if (request === undefined || m.size === m.headerLength) return 1;
    const start = m.payloadStart + m.headerLength;
    const end = m.payloadStart + m.size;
    const isLocalMessage = request.stream === MESSAGES && this.location.isLocal;
    if (isLocalMessage && isText(STORED, bytes, start, Math.min(end, start + STORED.length))) {
      this.#finish(id, request, null, "");
      return 1;
    }
    const text = latin1(bytes, start, end);
    // The stores of other domains also answer what is written to the shared subjects.
    if (request.stream !== null && !text.includes(this.#domainMember)) return 1;
    const isError = text.includes('"error"');
    this.#finish(id, request, isError ? (answerOf(text).error?.description ?? null) : null, text);
    return 1;
  }

  #expire(now: Millis): void {
    for (const [id, request] of this.#requests) {
      if (request.deadline > now) return this.#timer.set(request.deadline);
      this.isOpen = false;
      this.#finish(id, request, NO_ANSWER, "");
    }
  }

  #finish(id: number, { waiter, size }: Request, error: string | null, text: string): void {
    this.#requests.delete(id);
    if (size > 0) this.#requestMemory.release(size);
    waiter.answered(error, text);
  }
}
