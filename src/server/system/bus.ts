/**
 * Publishes and subscribes for the server on the system account. It provides the server info, the
 * response envelopes and the encodings that a request may ask for. `services.ts` and `events.ts`
 * use it.
 */
import type { Options } from "../../config/index.ts";
import {
  atOnce,
  nuidOf,
  goQuote,
  latin1,
  latin1ToUtf8,
  utf8Bytes,
  utf8ToLatin1,
  type Account,
  type Engine,
  type InternalHandler,
  type InternalMessage,
  type Latin1,
  type LogLevel,
  type MessageTrace,
  type Subscription,
  type Task,
} from "../../core/index.ts";
import {
  encodeJson,
  jsonPieces,
  serverInfo,
  dated,
  type Json,
  type JsonObject,
  type MonitorState,
} from "../../monitoring/index.ts";
import { now } from "../../runtime/clock.ts";
import { encoded, type Slices } from "../sliced-tasks.ts";
import { snappyFramed } from "./snappy.ts";

export interface SystemBusHost {
  readonly engine: Engine;
  readonly options: Options;
  log(level: LogLevel, label: string, text: string): void;
  monitorState(): MonitorState;
  readonly slices: Slices;
  gzipped(payload: Uint8Array): Task<Uint8Array>;
}

/** The response to a request. */
export interface Answer {
  readonly body: Json | string;
  /** Whether to apply the encoding that the request asked for. Errors are never encoded. */
  readonly isEncoded: boolean;
}

interface Payload {
  readonly header: Uint8Array | null;
  readonly bytes: Uint8Array;
}

const NOTHING = new Uint8Array(0);
/** The estimated memory of a queued request, excluding its text. */
const REQUEST_BYTES = 1024;

export class SystemBus {
  readonly engine: Engine;
  readonly #host: SystemBusHost;
  readonly #own = new Set<Subscription>();
  #refused: { readonly at: number; readonly body: Uint8Array } | null = null;
  #seq = 0;
  #lastSid = 0;

  constructor(host: SystemBusHost) {
    this.engine = host.engine;
    this.#host = host;
  }

  /** Null where there is no system account. */
  get account(): Account | null {
    const name = this.engine.options.systemAccount;
    return name === "" ? null : this.engine.account(name);
  }

  state(): MonitorState {
    return this.#host.monitorState();
  }

  /** The `server` field for the next message. */
  info(state: MonitorState = this.state()): JsonObject {
    return serverInfo(state, ++this.#seq);
  }

  subscribe(subject: string, handler: InternalHandler): void {
    const { account } = this;
    if (account === null) return;
    this.engine.subscribeInternal(account, utf8ToLatin1(subject), "", handler);
    this.#trace(() => `[SUB ${subject}  ${++this.#lastSid}]`);
  }

  /** Subscribes to messages from other servers, and ignores this server's own. */
  subscribeToPeers(subject: string, handler: InternalHandler): void {
    const { account } = this;
    if (account === null) return;
    const others: InternalHandler = (message) => {
      if (message.source !== null) handler(message);
    };
    this.#own.add(this.engine.subscribeInternal(account, utf8ToLatin1(subject), "", others));
  }

  /** Sends a request to the other servers, which respond to `reply`. */
  ask(subject: string, reply: string, make: () => Json): void {
    this.publish(subject, make, this.account, utf8ToLatin1(reply));
  }

  /**
   * Publishes a message. `make` is called only if there is a subscriber, since some bodies are
   * costly.
   */
  publish(
    subject: string,
    make: () => Json,
    account: Account | null = this.account,
    reply: Latin1 = "",
  ): void {
    const to = utf8ToLatin1(subject);
    if (account === null) return;
    if (!this.#hasSubscribers(account, to)) return;
    this.#send(account, to, null, utf8Bytes(encodeJson(make(), 0)), { reply });
  }

  #hasSubscribers(account: Account, subject: Latin1): boolean {
    for (const { values } of account.sublist.buckets(subject))
      for (const sub of values) if (!this.#own.has(sub)) return true;
    return false;
  }

  /** The fields that every advisory starts with. */
  head(state: MonitorState, type: string): JsonObject {
    const server = this.info(state);
    return {
      type,
      id: nuidOf(this.engine.world.randomBytes(22)),
      timestamp: dated(state, state.now),
      server,
    };
  }

  /**
   * Answers a request in time slices, charged to the requesting account. If `make` returns null, no
   * response is sent. Equal requests that arrive before `make` starts share its result.
   */
  answer(request: InternalMessage, make: () => Task<Answer | null>): void {
    const { source, subject, header, payload } = request;
    const parts = [header ?? NOTHING, payload].map((bytes) => latin1(bytes, 0, bytes.length));
    this.#ask(request, [source?.id ?? 0, subject, ...parts].join(" "), make);
  }

  /** Answers a request with a ready body. Pass `isEncoded` false for errors. */
  reply(request: InternalMessage, body: Json | string, isEncoded = true): void {
    this.#ask(request, null, () => atOnce(() => ({ body, isEncoded })));
  }

  #ask(request: InternalMessage, text: string | null, make: () => Task<Answer | null>): void {
    const { account, reply, source, header } = request;
    if (reply === "") return;
    const who = source?.account ?? account;
    const isTaken = this.#host.slices.ask({
      who,
      text,
      bytes: REQUEST_BYTES + reply.length + (text?.length ?? 0),
      work: () => this.#payloadOf(who, make, acceptedEncoding(header)),
      answer: (made) => this.#sendMade(account, reply, made),
    });
    if (isTaken) return;
    this.engine.limits.report("max_waiting_requests", who.name);
    this.#send(account, reply, null, this.#refusal());
  }

  /**
   * The 503 response. It is cached within one engine call, so that a flood of requests costs
   * little.
   */
  #refusal(): Uint8Array {
    const at = this.engine.now;
    if (this.#refused?.at === at) return this.#refused.body;
    this.#refused = { at, body: this.#error(503, "too many requests of this account are queued") };
    return this.#refused.body;
  }

  #error(code: number, description: string): Uint8Array {
    return utf8Bytes(encodeJson({ server: this.info(), error: { code, description } }, 0));
  }

  /**
   * Publishes a message trace in any account, charged to that account. `accepted` is the value of
   * `Accept-Encoding`, or "". `bytes` is the memory that the trace holds while it is queued.
   */
  publishEncoded(
    { account, isOfHub }: MessageTrace,
    subject: Latin1,
    { accepted, bytes }: { readonly accepted: string; readonly bytes: number },
    make: () => Task<Json>,
  ): void {
    if (this.account === null) return;
    // An answer to another cluster needs no interest.
    const isMapped = (account.mappedReplies?.get(subject, this.engine.now) ?? null) !== null;
    if (!isMapped && account.sublist.buckets(subject).length === 0) return;
    function* work(): Task<Answer> {
      return { body: yield* make(), isEncoded: true };
    }
    const isTaken = this.#host.slices.ask({
      who: account,
      text: null,
      bytes: REQUEST_BYTES + bytes,
      work: () => this.#payloadOf(account, work, accepted === "" ? null : encodingOf(accepted)),
      answer: (made) => this.#sendMade(account, subject, made, isOfHub),
    });
    if (!isTaken) this.engine.limits.report("max_waiting_requests", account.name);
  }

  /**
   * Like `publish`, but builds the body in time slices. Use it for bodies that grow with the load.
   */
  publishLater(subject: string, make: () => Task<Json>): void {
    const { account } = this;
    const to = utf8ToLatin1(subject);
    if (account === null || !this.#hasSubscribers(account, to)) return;
    this.#host.slices.ask({
      who: this,
      text: null,
      bytes: 0,
      work: make,
      answer: (body) => this.#send(account, to, null, utf8Bytes(encodeJson(body, 0))),
    });
  }

  #sendMade(account: Account, subject: Latin1, made: Payload | null, isOfHub = false): void {
    if (made !== null) this.#send(account, subject, made.header, made.bytes, { isOfHub });
  }

  *#payloadOf(
    who: Account,
    make: () => Task<Answer | null>,
    encoding: Encoding | null,
  ): Task<Payload | null> {
    const answer = yield* make();
    if (answer === null) return null;
    const { body, isEncoded } = answer;
    const maxBytes = this.engine.options.maxAnswer;
    const bytes = yield* encoded(typeof body === "string" ? [body] : jsonPieces(body, 0), maxBytes);
    if (bytes.length === 0 && body !== "") {
      this.engine.limits.report("max_answer", who.name);
      return {
        header: null,
        bytes: this.#error(500, `the answer has more than ${maxBytes} bytes`),
      };
    }
    if (encoding === null || !isEncoded) return { header: null, bytes };
    const header = utf8Bytes(`NATS/1.0\r\nContent-Encoding: ${encoding}\r\n\r\n`);
    if (encoding === "identity") return { header, bytes };
    const compressed = encoding === "snappy" ? snappyFramed(bytes) : this.#host.gzipped(bytes);
    return { header, bytes: yield* compressed };
  }

  #send(
    account: Account,
    subject: Latin1,
    header: Uint8Array | null,
    payload: Uint8Array,
    { reply = "", isOfHub = false }: { readonly reply?: Latin1; readonly isOfHub?: boolean } = {},
  ): void {
    this.#trace(() => `[PUB ${latin1ToUtf8(subject)}  ${payload.length}]`);
    this.#trace(() => `MSG_PAYLOAD: [${this.#shown(payload)}]`);
    this.engine.publish(
      { account, subject, reply, header, payload, source: null, queues: null, isOfHub },
      now(),
    );
  }

  /** Logs the server's own operations on the system account, if `trace_verbose` is on. */
  #trace(describe: () => string): void {
    const { trace, traceVerbose } = this.#host.options;
    if (trace && traceVerbose) this.#host.log("trace", "SYSTEM", `<<- ${describe()}`);
  }

  #shown(payload: Uint8Array): string {
    const maxBytes = this.#host.options.maxTracedMsgLen || payload.length;
    const text = latin1(payload, 0, Math.min(maxBytes, payload.length));
    return payload.length > maxBytes ? `${goQuote(text).slice(0, -1)}..."` : goQuote(text);
  }
}

type Encoding = "snappy" | "gzip" | "identity";

/** The encoding that `Accept-Encoding` asks for; null without that header. */
function acceptedEncoding(header: Uint8Array | null): Encoding | null {
  if (header === null) return null;
  const [, accepted] = /\r\naccept-encoding:(.*)/i.exec(latin1(header, 0, header.length)) ?? [];
  return accepted === undefined ? null : encodingOf(accepted);
}

function encodingOf(accepted: string): Encoding {
  const value = accepted.toLowerCase();
  if (value.includes("snappy") || value.includes("s2")) return "snappy";
  return value.includes("gzip") ? "gzip" : "identity";
}
