/**
 * The client behind `server.publish`, `subscribe` and `request`, for one account. It needs no
 * socket or client library: it encodes protocol bytes and passes them to the engine in large
 * chunks, so routing, imports, traces and flow control work as for any client. HOT PATH (bench rows
 * "in the program").
 *
 * Output is sent in a microtask, or at once when a chunk is full. Handlers run in microtasks, never
 * inside the engine. If the program publishes without yielding, `publish` runs them when their
 * backlog is large.
 */
import type { HeadersInput } from "../../config/index.ts";
import {
  isBeyond,
  isValidSubject,
  latin1,
  latin1ToUtf8,
  type ClosedState,
  type HandlerWatch,
  type Link,
  type TlsState,
} from "../../core/index.ts";
import { queueMicrotask, setImmediate, nextTick } from "../../transports/timers.ts";
import { NO_HANDLER, type Wire, type WireHandler } from "../../transports/wire.ts";
import { Encoder, sizeOf } from "./encoder.ts";
import { MessageError } from "./errors.ts";
import { runWatched } from "./handler-watch.ts";
import { type Data, headerBlock, Message } from "./message.ts";
import { type Frame, FrameReader } from "./reader.ts";
import { Requests } from "./requests.ts";

/** Output goes to the engine at once when this many bytes are buffered. */
const CHUNK = 64 * 1024;
/** `publish` runs the handlers when this many bytes are waiting for them. */
const MAX_BACKLOG = 1024 * 1024;
/** After this many microtasks in a row, yield to the event loop. */
const MAX_MICROTASKS = 256;
/** The bytes of a control line other than its two names: spaces and numbers. */
const LINE_OVERHEAD = 24;
const EMPTY = new Uint8Array(0);

export interface PublishOptions {
  readonly reply?: string | undefined;
  readonly headers?: HeadersInput | undefined;
}

export type MessageHandler = (message: Message) => void;

/** A program's subscription. Ends with `unsubscribe()`, or with its server. */
export interface ProgramSubscription extends Disposable {
  readonly subject: string;
  readonly queue: string;
  unsubscribe(): void;
}

/** What a client needs of its server. */
export interface ClientHost {
  /** Opens a link in the account for this wire. */
  open(wire: Wire): Link;
  /** Whether the engine is running a call, and so cannot take input now. */
  readonly isBusy: boolean;
  readonly isStopping: boolean;
  readonly maxPending: number;
  readonly maxControlLine: number;
  /** Returns a unique, unguessable subject for replies. */
  newInbox(): string;
}

interface Sub {
  readonly handler: MessageHandler;
  /** The subject, if it has no wildcard. It saves decoding the subject of each message. */
  readonly literal: string | null;
  /** The messages that it has got. */
  count: number;
  readonly watches: HandlerWatch[];
}

export class ProgramClient implements Wire {
  readonly remoteHost = "127.0.0.1";
  readonly remotePort = 0;
  readonly tls: TlsState | null = null;
  handler: WireHandler = NO_HANDLER;
  readonly requests = new Requests(this);
  readonly link: Link;
  /** The text of the server's last `-ERR`. */
  lastError = "";
  readonly #host: ClientHost;
  readonly #out = new Encoder();
  readonly #subs = new Map<number, Sub>();
  readonly #reader = new FrameReader({
    message: (frame) => this.#message(frame),
    line: (text) => this.#line(text),
  });
  #incoming: Uint8Array[] = [];
  #incomingBytes = 0;
  /** The `flush()` calls that wait for their PONG. */
  #flushes: (() => void)[] = [];
  #lastSid = 0;
  /** The last subject that passed validation. */
  #lastSubject: string | null = null;
  #isPaused = true;
  #isClosed = false;
  #isScheduled = false;
  #isReading = false;
  #microtasks = 0;

  constructor(host: ClientHost) {
    this.#host = host;
    this.link = host.open(this);
    this.link.readsAtOnce = true;
    this.link.handlers = {
      watch: (sid, watch) => {
        const sub = this.#subs.get(Number(sid));
        if (sub === undefined) watch.done("unread");
        else sub.watches.push(watch);
      },
      isIdleInbox: (subject) => this.requests.isIdleInbox(subject),
    };
  }

  /** Sends CONNECT with these members. Call it first. */
  connect(members: Readonly<Record<string, string>>): void {
    const options = { verbose: false, pedantic: false, headers: true, no_responders: true };
    const client = { protocol: 1, lang: "frond", version: "" };
    this.#out.line(`CONNECT ${JSON.stringify({ ...options, ...client, ...members })}`);
    this.#soon();
  }

  /** Returns false under backpressure. `flush()` then waits until subscribers have caught up. */
  publish(subject: string, data: Data = EMPTY, options: PublishOptions = {}): boolean {
    const { reply = "", headers } = options;
    this.#check(subject, reply);
    const block = headers === undefined ? null : headerBlock(headers);
    const size = (typeof data === "string" ? sizeOf(data) : data.length) + (block?.length ?? 0);
    // The size is NaN if `data` is neither a string nor bytes.
    if (Number.isNaN(size)) {
      const text = "data: expected a string or a Uint8Array; use JSON.stringify() for objects";
      throw new MessageError("BAD_ARGUMENT", text);
    }
    const { maxPayload } = this.link;
    if (isBeyond(maxPayload, size)) {
      throw new MessageError(
        "MAX_PAYLOAD",
        `the message has ${size} bytes; the limit is ${maxPayload}`,
      );
    }
    if (this.#isPaused && this.#out.length + size > this.#host.maxPending) {
      throw new MessageError("MAX_PENDING", "receivers are behind: wait for flush()");
    }
    this.#out.publish(subject, reply, block, data);
    if (this.#out.length < CHUNK) this.#soon();
    else this.#send();
    return !this.#isPaused;
  }

  /** With `max`, the server ends the subscription after that many messages. */
  subscribe(subject: string, handler: MessageHandler, queue = "", max = 0): ProgramSubscription {
    this.#checkOpen();
    if (!isSubject(subject) || /[ \t\n\r\f]/.test(queue)) throw badSubject(`${subject} ${queue}`);
    this.#checkLength(subject, queue);
    if (typeof handler !== "function") {
      throw new MessageError("BAD_ARGUMENT", "subscribe: expected a message handler function");
    }
    const sid = ++this.#lastSid;
    const watches: HandlerWatch[] = [];
    this.#subs.set(sid, {
      handler,
      literal: /[*>]/.test(subject) ? null : subject,
      count: 0,
      watches,
    });
    this.#out.line(`SUB ${subject}${queue === "" ? "" : ` ${queue}`} ${sid}`);
    if (max > 0) this.#out.line(`UNSUB ${sid} ${max}`);
    // Send at once if possible, so that the next message from any publisher finds the subscription.
    this.#send();
    const unsubscribe = (): void => {
      if (!this.#subs.delete(sid) || this.#isClosed) return;
      for (const { done } of watches.splice(0)) done("unread");
      this.#out.line(`UNSUB ${sid}`);
      this.#soon();
    };
    return { subject, queue, unsubscribe, [Symbol.dispose]: unsubscribe };
  }

  /**
   * Resolves when the server has processed all earlier output, and leaf links have the
   * subscriptions.
   */
  flush(): Promise<void> {
    this.#checkOpen();
    return new Promise((resolve) => {
      this.#flushes.push(resolve);
      this.#out.line("PING");
      this.#soon();
    });
  }

  /** Passes the buffered output to the engine without waiting for the microtask. */
  sendNow(): void {
    this.#send();
  }

  // The `Wire` interface, which the engine calls.

  get queued(): number {
    return this.#incomingBytes;
  }

  get progress(): number {
    return this.#incomingBytes;
  }

  write(frame: Uint8Array): number {
    return this.writev([frame]);
  }

  writev(frames: readonly Uint8Array[]): number {
    if (this.#isClosed) return 0;
    let length = 0;
    for (const frame of frames) length += frame.length;
    const chunk = new Uint8Array(length);
    let at = 0;
    for (const frame of frames) {
      chunk.set(frame, at);
      at += frame.length;
    }
    this.#incoming.push(chunk);
    this.#incomingBytes += length;
    this.#soon();
    return this.#incomingBytes;
  }

  pause(): void {
    this.#isPaused = true;
  }

  resume(): void {
    this.#isPaused = false;
    if (this.#out.length > 0) this.#soon();
  }

  compress(): void {}

  end(_timeoutMs: number, _reason?: ClosedState): void {
    this.destroy();
  }

  destroy(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#incoming = [];
    this.#incomingBytes = 0;
    this.#subs.clear();
    this.requests.close(this.#closedError());
    for (const resolve of this.#flushes) resolve();
    this.#flushes = [];
    nextTick(() => this.handler.closed(null));
  }

  whenClosed(then: () => void): void {
    nextTick(then);
  }

  newInbox(): string {
    return this.#host.newInbox();
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  #checkOpen(): void {
    if (this.#isClosed) throw this.#closedError();
  }

  #closedError(): MessageError {
    return this.#host.isStopping
      ? new MessageError("STOPPED", "the server was stopped")
      : new MessageError("REFUSED", "the server closed the program's connection; its log says why");
  }

  #check(subject: string, reply: string): void {
    this.#checkOpen();
    if (subject !== this.#lastSubject) {
      if (!isSubject(subject) || /(^|\.)[*>](\.|$)/.test(subject)) throw badSubject(subject);
      this.#lastSubject = subject;
    }
    if (reply !== "" && !isSubject(reply)) throw badSubject(reply);
    this.#checkLength(subject, reply);
  }

  /**
   * Rejects an overlong line, which would close the link and end all of the program's
   * subscriptions.
   */
  #checkLength(subject: string, other: string): void {
    const max = this.#host.maxControlLine - LINE_OVERHEAD;
    if (3 * (subject.length + other.length) <= max) return;
    const bytes = sizeOf(subject) + sizeOf(other);
    if (bytes > max)
      throw new MessageError(
        "BAD_SUBJECT",
        `the subject and its reply or queue name have ${bytes} bytes; the limit is ${max}`,
      );
  }

  #soon(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    if (++this.#microtasks < MAX_MICROTASKS) queueMicrotask(this.#turn);
    else {
      this.#microtasks = 0;
      setImmediate(this.#turn);
    }
  }

  readonly #turn = (): void => {
    this.#isScheduled = false;
    this.#send();
    this.#read();
    // Send what the handlers have published.
    this.#send();
  };

  #send(): void {
    const out = this.#out;
    if (out.length === 0 || this.#isPaused || this.#isClosed) return;
    if (this.#host.isBusy) {
      this.#soon();
      return;
    }
    this.handler.data(out.take());
    if (this.#incomingBytes + this.link.out.bytes > MAX_BACKLOG) this.#read();
  }

  #read(): void {
    if (this.#isReading) return;
    this.#isReading = true;
    while (this.#incoming.length > 0) {
      const chunks = this.#incoming;
      this.#incoming = [];
      for (const chunk of chunks) {
        this.#reader.read(chunk);
        this.#incomingBytes -= chunk.length;
      }
      if (!this.#isClosed) this.handler.drained(this.#incomingBytes);
    }
    this.#isReading = false;
  }

  #message(frame: Frame): void {
    const sub = this.#subs.get(frame.sid);
    if (sub === undefined) return;
    const { bytes, subjectStart, subjectEnd, replyStart, replyEnd, start, dataStart, end } = frame;
    // A consumer's delivery, which always has a reply subject, shows the subject that was stored.
    const known = replyEnd === 0 ? sub.literal : null;
    const subject = known ?? latin1ToUtf8(latin1(bytes, subjectStart, subjectEnd));
    const reply = replyEnd === 0 ? "" : latin1ToUtf8(latin1(bytes, replyStart, replyEnd));
    const message = new Message(subject, reply, { bytes, start, dataStart, end }, this);
    const { watches } = sub;
    sub.count++;
    try {
      if (watches.length === 0 || watches[0]?.count !== sub.count) sub.handler(message);
      else runWatched(sub.handler, message, watches.shift() as HandlerWatch);
    } catch (error) {
      // As with an event listener, rethrow as an uncaught error and deliver the other messages.
      nextTick(() => {
        throw error;
      });
    }
  }

  #line(text: string): void {
    if (text === "PONG") this.#flushes.shift()?.();
    else if (text.startsWith("-ERR")) this.lastError = text.slice("-ERR '".length, -1);
    else if (text === "PING") {
      this.#out.line("PONG");
      this.#soon();
    }
  }
}

/** Takes `unknown`, because JavaScript callers may pass anything. */
const isSubject = (subject: unknown): boolean =>
  typeof subject === "string" && isValidSubject(subject);

const badSubject = (subject: unknown): MessageError =>
  new MessageError(
    "BAD_SUBJECT",
    `${JSON.stringify(String(subject).trim())} is not a valid subject`,
  );
