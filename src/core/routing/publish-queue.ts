/**
 * Queues the messages that the server itself publishes, such as service replies and advisories.
 * They are routed normally once the current message is done.
 */
import type { ServerMessage } from "../model/server-message.ts";
import type { RoutingHost } from "./host.ts";
import { IMPORTED_NOT, Message } from "../model/message.ts";
import { hashBytes } from "../subject/hash.ts";
import { failed } from "../runtime/failure.ts";
import { deliver } from "./deliver/deliver.ts";

export class PublishQueue {
  /** The number of messages delivered so far. */
  delivered = 0;
  /** True while the queue is being drained. New messages are then appended to it. */
  isDelivering = false;
  readonly #engine: RoutingHost;
  readonly #message = new Message();
  #waiting: ServerMessage[] = [];
  #next = 0;

  constructor(engine: RoutingHost) {
    this.#engine = engine;
  }

  get isEmpty(): boolean {
    return this.#next >= this.#waiting.length;
  }

  add(message: ServerMessage): void {
    this.#waiting.push(message);
  }

  /** Delivers all queued messages, including those that the deliveries publish. */
  deliverAll(): void {
    this.isDelivering = true;
    while (!this.isEmpty) {
      try {
        this.#deliverNext();
      } catch (error) {
        this.#engine.router.reset();
        failed(this.#engine, null, "publish", error);
      }
    }
    this.isDelivering = false;
  }

  #deliverNext(): void {
    const engine = this.#engine;
    const message = this.#waiting[this.#next++];
    if (this.#next >= this.#waiting.length) {
      this.#waiting = [];
      this.#next = 0;
    }
    if (message === undefined) return;
    this.delivered++;
    engine.output.announcer.announceNow();
    const m = this.#message;
    frame(engine, m, message);
    m.imported = message.imported ?? IMPORTED_NOT;
    m.isMetric = message.isMetric === true;
    m.isOfHub = message.isOfHub === true;
    const { account, source } = message;
    const isAnswer =
      account.mappedReplies !== null &&
      engine.clustering?.answerThroughGateway(engine, source, account, m);
    const delivered = isAnswer ? 1 : deliver(engine, source, m, account.resolve(m));
    m.release();
    message.done?.(delivered);
  }
}

/** Encodes the message into `m` as if the parser had read it. */
function frame(engine: RoutingHost, m: Message, message: ServerMessage): void {
  const headerLength = message.header?.length ?? 0;
  const size = headerLength + message.payload.length;
  const head = headerLength > 0 ? `${headerLength} ` : "";
  const reply = message.reply === "" ? "" : `${message.reply} `;
  const line = `${message.subject} ${reply}${head}${size}\r\n`;
  const buffer = new Uint8Array(line.length + size + 2);
  for (let i = 0; i < line.length; i++) buffer[i] = line.charCodeAt(i);
  if (message.header !== null) buffer.set(message.header, line.length);
  buffer.set(message.payload, line.length + headerLength);
  buffer[line.length + size] = 13;
  buffer[line.length + size + 1] = 10;
  m.use(buffer);
  m.matchedIn = m.subjectText = null;
  m.owned = true;
  m.subjectStart = 0;
  m.subjectEnd = message.subject.length;
  m.hash = hashBytes(engine.accounts.hashKey, buffer, 0, m.subjectEnd);
  m.restStart = m.subjectEnd + 1;
  m.replyStart = reply === "" ? 0 : m.restStart;
  m.replyEnd = reply === "" ? 0 : m.restStart + message.reply.length;
  m.headerStart = head === "" ? 0 : m.restStart + reply.length;
  m.headerEnd = head === "" ? 0 : m.headerStart + head.length - 1;
  m.headerLength = headerLength;
  m.sizeStart = m.restStart + reply.length + head.length;
  m.sizeEnd = line.length - 2;
  m.size = size;
  m.payloadStart = line.length;
  m.frameEnd = buffer.length;
  m.queues = message.queues;
}
