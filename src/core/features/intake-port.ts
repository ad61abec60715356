/**
 * The port of a feature that takes messages from a leaf link, and gives them to subscribers of its
 * choice. It is a class of its own so that a page's bundle does not contain it.
 */
import { type Latin1, latin1 } from "../bytes/ascii.ts";
import type { Account } from "../model/account/account.ts";
import type { PacedOutput } from "../model/flow/paced-output.ts";
import { type Link, readerOf, type Subscription } from "../model/link/link.ts";
import type { Intake } from "../model/link/relay.ts";
import type { FrameParts } from "../protocol/frame-builder.ts";
import { writeIfPermitted } from "../routing/forward/to-leaf.ts";
import { Handover, isReader, type RunHandler } from "./handover.ts";
import { FeaturePort } from "./port.ts";

const MAX_CONTROL_LINE = 8192;

export class IntakePort extends FeaturePort {
  runHandler: RunHandler = (handler) => handler();

  /** Sets the intake of a leaf link, and announces or withdraws the interest that this changes. */
  setIntake(link: Link, intake: Intake | null): void {
    if (link.leaf === null || link.state !== "active") return;
    link.leaf.intake = intake;
    this.engine.output.announcer.reannounce(link);
    this.engine.output.announcer.finish(link);
    this.requestFlush();
  }

  /** The request of which a leaf link has received the control line, but not the whole payload. */
  arriving(link: Link): { subject: Latin1; reply: Latin1 } | null {
    const { carry, length, need } = link.parse;
    if (carry === null || need === 0) return null;
    const [line = ""] = latin1(carry.bytes, 0, Math.min(length, MAX_CONTROL_LINE)).split("\r\n", 1);
    const [, subject = "", second = "", third = ""] = line.split(" ") as Latin1[];
    return { subject, reply: second === "+" ? third : second };
  }

  /**
   * Queues a message on a leaf link, under its permissions. Its spool and `filter` do not see it. The
   * caller limits these messages, and repeats the unacknowledged ones on the next link.
   */
  sendToPeer(link: Link, parts: FrameParts): void {
    const m = this.frame(parts);
    const output = link.paced as PacedOutput;
    output.isIntakeSending = true;
    try {
      writeIfPermitted(this.engine, m, link.account.resolveForFilters(m), link, null);
    } finally {
      output.isIntakeSending = false;
    }
    m.release();
    this.requestFlush();
  }

  /** Like `publishTo`. Returns a handover for each link that has got the message and can confirm it. */
  handOver(account: Account, subs: readonly Subscription[], parts: FrameParts): Handover[] {
    const readers = new Map<Link, Subscription[]>();
    for (const sub of subs.filter(isReader).map(readerOf)) {
      if (!readers.has(sub.link)) readers.set(sub.link, []);
      readers.get(sub.link)?.push(sub);
    }
    const handovers = [...readers].map(([link, own]) => new Handover(this, link, own));
    this.publishTo(account, subs, parts);
    return handovers.filter((handover) => handover.published(this.runHandler));
  }
}
