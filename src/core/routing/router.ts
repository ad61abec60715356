/** Holds an engine's routing state: the current message, its rewrites and the queued messages. */
import { Message } from "../model/message.ts";
import { EndedRequests } from "./replies/ended-requests.ts";
import type { RoutingHost } from "./host.ts";
import type { DeferredCopy } from "./deliver/deferred-copies.ts";
import { PublishQueue } from "./publish-queue.ts";
import { DenialLog } from "./deliver/denial-log.ts";
import { Rewriter } from "./rewrite/rewrite.ts";
import { RepeatedPublish } from "./repeated-publish.ts";
import { WaitingReceivers } from "./deliver/waiting-receivers.ts";

export class Router {
  /** The reused view of the message being parsed. */
  readonly incoming = new Message();
  readonly rewriter: Rewriter;
  readonly run: RepeatedPublish;
  /** The messages that the server itself publishes. */
  readonly queue: PublishQueue;
  readonly refusals: DenialLog;
  readonly deferredCopies: DeferredCopy[] = [];
  readonly endedKeys = new EndedRequests();
  readonly waiting: WaitingReceivers;

  constructor(host: RoutingHost) {
    this.waiting = new WaitingReceivers(host);
    this.rewriter = new Rewriter(host);
    this.run = new RepeatedPublish(host);
    this.queue = new PublishQueue(host);
    this.refusals = new DenialLog(host);
  }

  /** Clears the delivery state after an exception. */
  reset(): void {
    this.rewriter.reset();
    this.deferredCopies.length = 0;
  }
}
