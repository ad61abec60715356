/** What messages are routed with: the view of the one at hand, its rewritten forms, and those that wait. */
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
  /** The view of what is parsed. */
  readonly incoming = new Message();
  readonly rewriter: Rewriter;
  readonly run: RepeatedPublish;
  /** Messages of the server's own. */
  readonly queue: PublishQueue;
  readonly refusals: DenialLog;
  readonly owed: DeferredCopy[] = [];
  readonly endedKeys = new EndedRequests();
  readonly waiting: WaitingReceivers;

  constructor(host: RoutingHost) {
    this.waiting = new WaitingReceivers(host);
    this.rewriter = new Rewriter(host);
    this.run = new RepeatedPublish(host);
    this.queue = new PublishQueue(host);
    this.refusals = new DenialLog(host);
  }

  /** After an error nothing is being delivered any more. */
  reset(): void {
    this.rewriter.reset();
    this.owed.length = 0;
  }
}
