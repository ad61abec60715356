/** Subscribes to a stream's subjects, and takes each published message to its writer or batch. */
import { checkSchedulePermissions } from "../schedule/check.ts";
import {
  hasRequestInfo,
  type Latin1,
  setHeader,
  statusHeader,
  TRACE_DEST,
  TRACE_DISABLED,
  utf8ToLatin1,
  VERSION_LINE,
  withoutRequestInfo,
  writeJson,
} from "../../../core/index.ts";
import { type ApiError, apiError } from "../../errors.ts";
import type { Closable, Inbound, Traced } from "../../host.ts";
import { replyOf, send } from "../../messaging.ts";
import type { Stream } from "../stream.ts";
import { AtomicBatches } from "./atomic-batch.ts";
import { checkSingle, DUPLICATE } from "./checks.ts";
import { FastBatches, fastBatchReply } from "./fast-batch.ts";
import { qualifyMqttId } from "./mqtt-id.ts";
import { Publication } from "./publication.ts";
import { Responses } from "./responses.ts";

/** With more bytes than this waiting for the disk, publishers are paused. */
const MAX_PENDING_BYTES = 16 * 2 ** 20;
const CR = 13;

export class Ingest {
  readonly #stream: Stream;
  readonly #responses: Responses;
  readonly #atomic: AtomicBatches;
  readonly #fast: FastBatches;
  readonly #pub = new Publication();
  readonly #subscriptions = new Map<string, Closable>();

  constructor(stream: Stream) {
    this.#stream = stream;
    this.#responses = new Responses(stream);
    this.#atomic = new AtomicBatches(stream, this.#responses);
    this.#fast = new FastBatches(stream, this.#responses);
  }

  configure(): void {
    const { subjects, allow_atomic, allow_batched } = this.#stream.config;
    this.#subscribe(new Set(subjects));
    if (!allow_atomic) this.#atomic.clear();
    if (!allow_batched) this.#fast.clear();
  }

  stop(): void {
    this.#subscribe(new Set());
    this.#atomic.clear();
    this.#fast.clear();
    this.#responses.commit();
  }

  #subscribe(subjects: ReadonlySet<string>): void {
    for (const [subject, subscription] of this.#subscriptions) {
      if (subjects.has(subject)) continue;
      subscription.close();
      this.#subscriptions.delete(subject);
    }
    for (const subject of subjects) {
      if (this.#subscriptions.has(subject)) continue;
      const subscription = this.#stream.bus.capture(utf8ToLatin1(subject), this.#receive);
      this.#subscriptions.set(subject, subscription);
    }
  }

  /** HOT PATH. */
  readonly #receive = (message: Inbound): void => {
    const { writer } = this.#stream;
    const responses = this.#responses;
    if (!this.#applyBackpressure(message)) return;
    const pub = this.#read(message);
    const fastReply = fastBatchReply(message, pub.headers.requestInfo);
    if (pub.headerSize > 0) cleanHeader(pub);
    if (pub.headers.msgId.startsWith("q2-")) qualifyMqttId(pub, message);
    writer.transformSubject(pub);
    const { traced } = message;
    const report = traced === undefined ? null : this.#reporter(traced, pub.view.subject());
    if (traced?.isOnly === true) return report?.(checkSingle(this.#stream, pub));
    if (traced !== undefined) pub.editHeader(withoutTracing);
    responses.schedule();
    if (this.#stream.config.allow_direct && this.#stream.bus.isSenderLeaf())
      responses.followCopies();
    const denial = checkSchedulePermissions(this.#stream, pub);
    if (denial !== null) {
      responses.error(message, denial);
      return report?.(denial);
    }
    if (fastReply !== "" || pub.headers.batchId !== "") {
      const refusal =
        fastReply === ""
          ? this.#atomic.receive(message, pub)
          : this.#fast.receive(message, fastReply, pub);
      return report?.(refusal);
    }
    const error = writer.write(pub);
    report?.(error);
    if (error === DUPLICATE) responses.ack(message, pub.duplicateOf, ',"duplicate": true');
    else if (error !== null) responses.error(message, error);
    else responses.ack(message, pub.view.seq, pub.counter === "" ? "" : `,"val":"${pub.counter}"`);
  };

  /** Returns the function that adds the outcome to the message's trace. */
  #reporter(traced: Traced, subject: Latin1): (error: ApiError | null) => void {
    const stream = this.#stream;
    const isUnwanted = stream.config.retention === "interest" && !stream.hasConsumerFor(subject);
    return (error) => {
      const hasNoInterest = isUnwanted && error === null;
      traced.report({ stream: stream.name, subject, hasNoInterest, error: error?.message ?? "" });
    };
  }

  #read(message: Inbound): Publication {
    const { view } = this.#pub;
    view.subjectBytes = view.headerBytes = view.payloadBytes = message.bytes;
    view.subjectStart = message.subjectStart;
    view.subjectEnd = message.subjectEnd;
    view.headerStart = message.payloadStart;
    view.headerEnd = view.payloadStart = message.payloadStart + message.headerLength;
    view.payloadEnd = message.payloadStart + message.size;
    return this.#pub.begin("client");
  }

  /** Pauses the sender while the disk is behind. False if the message had to be refused instead. */
  #applyBackpressure(message: Inbound): boolean {
    const { store, js, bus, account, name, config } = this.#stream;
    const { maxBufferedMsgs, maxBufferedSize } = js.options;
    const isFull =
      this.#responses.waiting >= maxBufferedMsgs || store.pendingBytes >= maxBufferedSize;
    if ((!isFull && store.pendingBytes < MAX_PENDING_BYTES) || store.failure !== null) return true;
    const resume = bus.pauseSender();
    if (resume !== null) this.#responses.resumeAfterCommit(resume);
    if (resume !== null || !isFull) return true;
    const where = `'${account.name}' > '${name}'`;
    js.warnRarely(`Dropping messages due to excessive stream ingest rate on ${where}`);
    const reply = replyOf(message);
    if (reply !== "" && !config.no_ack) {
      const body = writeJson(this.#responses.errorBody(apiError("streamTooManyRequests")));
      send(bus, reply, body, { header: statusHeader("429 Too Many Requests") });
    }
    return false;
  }
}

/** Removes what must not be stored: the client info of an import, and a status line. */
function cleanHeader(pub: Publication): void {
  const { view } = pub;
  if (hasRequestInfo(view.headerBytes, view.headerStart, view.headerEnd))
    pub.editHeader(withoutRequestInfo);
  const { headerBytes, headerStart } = pub.view;
  if (pub.headerSize > 0 && headerBytes[headerStart + VERSION_LINE.length - 2] !== CR) {
    pub.editHeader(withoutStatus);
  }
}

/** Removes the status from a header block, because clients would take it for a server status. */
function withoutStatus(block: Latin1): string {
  const end = block.indexOf("\r\n");
  if (end < 0 || !block.startsWith(VERSION_LINE.trimEnd())) return block;
  const lines = block.slice(end + 2);
  return lines === "\r\n" ? "" : VERSION_LINE + lines;
}

/** Deliveries of a stored message must not be traced again. */
function withoutTracing(block: Latin1): string {
  return block.includes(`\r\n${TRACE_DEST}:`)
    ? setHeader(block, TRACE_DEST, TRACE_DISABLED)
    : block;
}
