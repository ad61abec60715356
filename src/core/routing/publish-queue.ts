/**
 * Queues the messages that the server itself publishes, such as service replies and advisories.
 * They are routed normally once the current message is done.
 */
import { FrameBuilder } from "../protocol/frame-builder.ts";
import type { ServerMessage } from "../model/server-message.ts";
import type { RoutingHost } from "./host.ts";
import { IMPORTED_NOT, Message } from "../model/message.ts";
import { failed } from "../runtime/failure.ts";
import { deliver } from "./deliver/deliver.ts";

export class PublishQueue {
  /** The number of messages delivered so far. */
  delivered = 0;
  /** True while the queue is being drained. New messages are then appended to it. */
  isDelivering = false;
  readonly #engine: RoutingHost;
  readonly #builder: FrameBuilder<Message>;
  #waiting: ServerMessage[] = [];
  #next = 0;

  constructor(engine: RoutingHost) {
    this.#engine = engine;
    this.#builder = new FrameBuilder(engine.output.pool, new Message());
  }

  get length(): number {
    return this.#waiting.length - this.#next;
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
    const m = this.#builder.build(message, engine.accounts.hashKey);
    m.subjectText = m.fanOut = null;
    m.queues = message.queues;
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
