/**
 * The exchange of `safe` on a leaf link. `Handover` is the end that sends spooled messages, and
 * `Custody` the end that keeps them. Each link has both, because either peer may spool.
 *
 *     INFO {"safe":-1}             asks for the word, once
 *     INFO {"safe":n}              the streams and spools here have synced or refused all that came
 *                                  before the nth PING
 *     INFO {"safe":n,"trial":k}    the same, but a further server may still answer a trial that came
 *                                  before the kth PING or later. The word is repeated when k changes.
 *
 * A PONG says only "read". A link that has not asked gets its PONG in place of the word.
 */
import { nextState, type StateTable } from "../../contract/state-table.ts";
import { isDirectInbox, isHandedOver } from "../../subject/spool-reply.ts";
import type { PacedOutput } from "../flow/paced-output.ts";
import type { Message } from "../message.ts";
import type { LeafState } from "./leaf-state.ts";
import type { Link } from "./link.ts";

export const HANDOVER_STATES: StateTable<"byPong" | "offered" | "asked", "offer" | "ask"> = {
  byPong: { offer: "offered", ask: "byPong" },
  offered: { offer: "offered", ask: "asked" },
  asked: { offer: "asked", ask: "asked" },
};

export const CUSTODY_STATES: StateTable<"byPong" | "asked" | "failed", "ask" | "fail"> = {
  byPong: { ask: "asked" },
  asked: { ask: "asked", fail: "failed" },
  failed: { ask: "failed", fail: "failed" },
};

/** What the peer has done with some output. `tried`: it is safe, and its trials are answered. */
export type Assurance = "read" | "safe" | "tried";

interface Output {
  send(link: Link, text: string): void;
  markDirty(link: Link): void;
}

/**
 * Towards a site, a spool names each queue group that has had the message with this prefix. A missing
 * name would not do, because a group whose interest is still on its way is missing too.
 */
export const SERVED_GROUP = "$SERVED.";
const isServed = (name: string): boolean => name.startsWith(SERVED_GROUP);
const MAX_MARKS = 128;

/** What the nth PONG has covered of the ordinary and the urgent queue. */
type Mark = readonly [pongs: number, ordinary: number, urgent: number];
const NOTHING: Mark = [0, -1, -1];

export class Handover {
  /** The peer is a site, whose spools take the messages over. */
  isOfSite = false;
  #state: keyof typeof HANDOVER_STATES = "byPong";
  #safePings = 0;
  #triedPings = 0;
  #safe = NOTHING;
  /** The PONGs whose word has not come. */
  #marks: Mark[] | null = null;
  /** The links whose trials this link has carried. */
  #waiting: Set<Link> | null = null;

  get isAsked(): boolean {
    return this.#state === "asked";
  }

  /** The peer knows the word. */
  offer(): void {
    this.#state = nextState(HANDOVER_STATES, this.#state, "offer", "handover");
  }

  /** Call it before the first message that depends on the word. */
  ask(output: Output, link: Link): void {
    if (this.#state === "offered") output.send(link, 'INFO {"safe":-1}\r\n');
    this.#state = nextState(HANDOVER_STATES, this.#state, "ask", "handover");
  }

  /** HOT PATH. The position of a queue up to which the messages are safe. */
  safe(paced: PacedOutput, isUrgent: boolean): number {
    return this.isAsked ? this.#safe[isUrgent ? 2 : 1] : paced.confirmed(isUrgent);
  }

  ponged(output: Output, paced: PacedOutput): void {
    if (this.isAsked) {
      let marks = this.#marks ?? [];
      // A missing mark only delays a confirmation until the next one.
      if (marks.length === MAX_MARKS) marks = marks.filter((_, i) => i % 2 === 0);
      marks.push([paced.window.answered, paced.confirmed(false), paced.confirmed(true)]);
      this.#marks = marks;
    }
    // The word may have overtaken its PONG.
    this.advance(output);
  }

  told(output: Output, pings: number, trial: number): void {
    this.#safePings = pings;
    this.#triedPings = trial > 0 ? trial - 1 : pings;
    this.advance(output);
  }

  /** Draws the conclusions from a PONG, a word, or the end of the link. */
  advance(output: Output): void {
    while ((this.#marks?.[0]?.[0] ?? Infinity) <= this.#safePings)
      this.#safe = this.#marks?.shift() as Mark;
    const waiting = this.#waiting;
    this.#waiting = null;
    for (const source of waiting ?? []) source.leaf?.custody.review(output, source);
  }

  /** Lets the next `advance` review the trials of `source`. */
  notify(source: Link): void {
    (this.#waiting ??= new Set()).add(source);
  }

  /**
   * Returns a function that tells whether the output so far has this assurance, and asks for the PING.
   * `isLive` includes the live messages in the overflow, which have no position yet.
   */
  mark(output: Output, link: Link, assurance: Assurance, isLive = false): () => boolean {
    const paced = link.paced as PacedOutput;
    const { window } = paced;
    const earlier = window.answered + window.unanswered;
    const ends = (): [number, number] => [paced.position(link, false), paced.position(link, true)];
    let [[ordinary, urgent], pings] = [ends(), 0];
    let isInOverflow = isLive && paced.overflowBytes > 0;
    return () => {
      if (isInOverflow) [ordinary, urgent] = ends();
      isInOverflow &&= paced.overflowBytes > 0;
      const isRead = paced.confirmed(false) >= ordinary && paced.confirmed(true) >= urgent;
      if (pings === 0 && isRead && !isInOverflow && window.answered > earlier)
        pings = window.answered;
      if (pings === 0) {
        paced.askToConfirm(link);
        if (!link.dirty) output.markDirty(link);
      }
      if (pings === 0 || assurance === "read" || !this.isAsked) return pings > 0;
      return pings <= (assurance === "safe" ? this.#safePings : this.#triedPings);
    };
  }
}

/** The trials that a link has sent since its PING `after`, and the links that they were passed to. */
interface Trials<T> {
  readonly after: number;
  readonly links: T;
}

export class Custody {
  /** This server has told the peer that it is a site, so the peer sends no trials. */
  isAtSite = false;
  /** The message that is being routed is a trial. */
  isTrial = false;
  /** The queue groups that have had that message, with blanks between them. */
  served = "";
  /** The peer's spool has no inbox, so only a stream in the link's account can answer it. */
  isDirect = false;
  #state: keyof typeof CUSTODY_STATES = "byPong";
  #pings = 0;
  #safePings = 0;
  #heldPongs = 0;
  /** One group of trials is awaited at a time, so that a steady flow cannot keep the oldest open. */
  #awaited: Trials<Map<Link, () => boolean>> | null = null;
  #next: Trials<Set<Link>> | null = null;

  get isWanted(): boolean {
    return this.#state !== "byPong";
  }

  asked(): void {
    this.#state = nextState(CUSTODY_STATES, this.#state, "ask", "custody");
  }

  /** A message was neither kept nor refused, so nothing more is safe on this link. */
  fail(): void {
    this.#state = nextState(CUSTODY_STATES, this.#state, "fail", "custody");
  }

  /** HOT PATH. A message with a reply subject is about to be routed. */
  received(m: Message): void {
    if (!this.isWanted) return;
    const { bytes, replyStart, replyEnd, queues } = m;
    this.served = "";
    if (queues?.some(isServed) === true) {
      this.served = queues.filter(isServed).join(" ").replaceAll(SERVED_GROUP, "");
      m.queues = queues.filter((name) => !isServed(name));
    }
    this.isDirect ||= isDirectInbox(bytes, replyStart, replyEnd);
    this.isTrial = !this.isAtSite && isHandedOver(bytes, replyStart, replyEnd);
  }

  /** The trial is passed to a link that may lead to a stream. */
  passed(output: Output, to: Link): void {
    to.leaf?.handover.ask(output, to);
    (this.#next ??= { after: this.#pings, links: new Set() }).links.add(to);
  }

  /** Returns whether the PONG is due now. */
  pinged(): boolean {
    this.#pings++;
    if (!this.isWanted) this.#heldPongs++;
    return this.isWanted;
  }

  /** The messages before the oldest open PING are kept. Returns whether its PONG is due now. */
  kept(output: Output, link: Link): boolean {
    if (this.#state !== "failed") this.#safePings++;
    this.#settleTrials(output, link);
    this.#say(output, link);
    return this.#heldPongs > 0 && this.#heldPongs-- > 0;
  }

  /** A link that has carried a trial of `link` has confirmed something, or has ended. */
  review(output: Output, link: Link): void {
    const before = this.#openTrial;
    if (link.state === "active") this.#settleTrials(output, link);
    if (this.#openTrial !== before) this.#say(output, link);
  }

  /** The PING that follows the oldest open trial, or 0 if no word has covered that trial. */
  get #openTrial(): number {
    const after = this.#awaited?.after ?? Infinity;
    return after < this.#safePings ? after + 1 : 0;
  }

  #settleTrials(output: Output, link: Link): void {
    for (const [to, isTried] of this.#awaited?.links ?? [])
      if (to.state === "active" && !isTried()) to.leaf?.handover.notify(link);
      else this.#awaited?.links.delete(to);
    if (this.#awaited?.links.size === 0) this.#awaited = null;
    if (this.#awaited !== null || this.#next === null) return;
    // Waits that follow imports could form a cycle, so they end at the next server.
    const markOf = (to: Link): (() => boolean) =>
      (to.leaf as LeafState).handover.mark(
        output,
        to,
        to.account === link.account ? "tried" : "safe",
        true,
      );
    const { after, links } = this.#next;
    this.#awaited = { after, links: new Map([...links].map((to) => [to, markOf(to)])) };
    this.#next = null;
    this.#settleTrials(output, link);
  }

  #say(output: Output, link: Link): void {
    if (this.#state !== "asked") return;
    const trial = this.#openTrial === 0 ? "" : `,"trial":${this.#openTrial}`;
    output.send(link, `INFO {"safe":${this.#safePings}${trial}}\r\n`);
  }
}
