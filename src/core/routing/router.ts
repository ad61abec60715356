/** What messages are routed with: the view of the one at hand, its rewritten forms, and those that wait. */
import { Message } from "../model/message.ts";
import { EndedKeys } from "./replies/ended-requests.ts";
import type { RoutingHost } from "./host.ts";
import type { OwedCopy } from "./deliver/deferred-copies.ts";
import { PublishQueue } from "./publish-queue.ts";
import { Refusals } from "./deliver/denial-log.ts";
import { Rewriter } from "./rewrite/rewrite.ts";
import { Run } from "./repeated-publish.ts";
import { WaitingReceivers } from "./deliver/waiting-receivers.ts";

export class Router {
  /** The view of what is parsed. */
  readonly incoming = new Message();
  readonly rewriter: Rewriter;
  readonly run: Run;
  /** Messages of the server's own. */
  readonly queue: PublishQueue;
  readonly refusals: Refusals;
  readonly owed: OwedCopy[] = [];
  readonly endedKeys = new EndedKeys();
  readonly waiting = new WaitingReceivers();

  constructor(host: RoutingHost) {
    this.rewriter = new Rewriter(host);
    this.run = new Run(host);
    this.queue = new PublishQueue(host);
    this.refusals = new Refusals(host);
  }

  /** After an error nothing is being delivered any more. */
  reset(): void {
    this.rewriter.reset();
    this.owed.length = 0;
  }
}
