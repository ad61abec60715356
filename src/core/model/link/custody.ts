/**
 * The exchange of `safe` on a leaf link. A PONG says "read", and `INFO {"safe":n}` says that the peer's
 * streams and spools have synced or refused all that came before the nth PING. `Handover` is the end that
 * sends spooled messages, and `Custody` the end that keeps them. Either peer may spool, so a link has both.
 */
import type { StateTable } from "../../contract/state-table.ts";
import { isDirectInbox, isHandedOver } from "../../subject/spool-reply.ts";
import type { PacedOutput } from "../flow/paced-output.ts";
import type { Message } from "../message.ts";
import type { LeafState } from "./leaf-state.ts";
import type { Link } from "./link.ts";

export const HANDOVER_STATES: StateTable<"byPong" | "offered" | "asked", "offer" | "ask"> = {
  byPong: { offer: "offered" },
  offered: { ask: "asked" },
  asked: {},
};

export const CUSTODY_STATES: StateTable<"byPong" | "asked" | "failed", "ask" | "fail"> = {
  byPong: { ask: "asked" },
  asked: { fail: "failed" },
  failed: {},
};

/** Towards a site, this prefix names a queue group that has had the message. A missing name may be a new group's. */
export const SERVED_GROUP = "$SERVED.";
const isServed = (name: string): boolean => name.startsWith(SERVED_GROUP);
const MAX_MARKS = 128;

/** What the peer has done with some output. `tried`: it is safe, and its trials are answered. */
export type Assurance = "read" | "safe" | "tried";
/** What the nth PONG has covered of the ordinary and the urgent queue. */
type Mark = readonly [pongs: number, ordinary: number, urgent: number];
const NOTHING: Mark = [0, -1, -1];

/** The PING that follows the first trial of a group, and the `mark` of each link that has got one. */
type Trials = readonly [ping: number, links: Map<Link, (() => boolean) | null>];
const NO_TRIALS: readonly Trials[] = [];

interface Output {
  send(link: Link, text: string): void;
  markDirty(link: Link): void;
}

export class Handover {
  state: keyof typeof HANDOVER_STATES = "byPong";
  /** The peer is a site, whose spools take the messages over. */
  isOfSite = false;
  /** The links whose trials wait for this one. */
  waiting: Set<Link> | null = null;
  #safePings = 0;
  #triedPings = 0;
  #safe = NOTHING;
  /** The PONGs whose word has not come. */
  #marks: Mark[] | null = null;

  /** The peer knows the word. */
  offer(): void {
    this.state = HANDOVER_STATES[this.state].offer ?? this.state;
  }

  /** Call it before the first message that depends on the word. */
  ask(output: Output, link: Link): void {
    if (this.state === "offered") output.send(link, 'INFO {"safe":-1}\r\n');
    this.state = HANDOVER_STATES[this.state].ask ?? this.state;
  }

  /** HOT PATH. The position of a queue up to which the messages are safe. */
  safe(paced: PacedOutput, isUrgent: boolean): number {
    return this.state === "asked" ? this.#safe[isUrgent ? 2 : 1] : paced.confirmed(isUrgent);
  }

  ponged(output: Output, { window }: PacedOutput): void {
    // A missing mark only delays a confirmation until the next one.
    if (this.#marks?.length === MAX_MARKS) this.#marks = this.#marks.filter((_, i) => i % 2 === 0);
    if (this.state === "asked")
      (this.#marks ??= []).push([window.answered, window.confirmed, window.confirmedUrgent]);
    this.advance(output);
  }

  /** Takes the word. A trial before the PING `trial` is still open, unless that is 0. */
  told(output: Output, pings: number, trial: number): void {
    this.#safePings = pings;
    this.#triedPings = trial > 0 ? trial - 1 : pings;
    this.advance(output);
  }

  /** Call it after a PONG or a word, which may overtake each other, and at the end of the link. */
  advance(output: Output): void {
    while ((this.#marks?.[0]?.[0] ?? Infinity) <= this.#safePings)
      this.#safe = this.#marks?.shift() as Mark;
    const { waiting } = this;
    this.waiting = null;
    for (const link of waiting ?? []) link.leaf?.custody.report(output, link, false);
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
    return () => {
      if (isLive) [ordinary, urgent] = ends();
      isLive &&= paced.overflowBytes > 0;
      const isRead = window.confirmed >= ordinary && window.confirmedUrgent >= urgent && !isLive;
      if (isRead && window.answered > earlier) pings ||= window.answered;
      if (pings === 0) paced.askToConfirm(link);
      if (pings === 0 && !link.dirty) output.markDirty(link);
      if (pings === 0 || assurance === "read" || this.state !== "asked") return pings > 0;
      return pings <= (assurance === "safe" ? this.#safePings : this.#triedPings);
    };
  }
}

export class Custody {
  state: keyof typeof CUSTODY_STATES = "byPong";
  /** This server has told the peer that it is a site, so the peer sends no trials. */
  isAtSite = false;
  /** Whether the message that is being routed is a trial, and the queue groups that have had it. */
  isTrial = false;
  served = "";
  /** The peer's spool has no inbox, so only a stream in the link's account can answer it. */
  isDirect = false;
  #pings = 0;
  #safePings = 0;
  #heldPongs = 0;
  /** At most two groups of open trials. */
  #trials = NO_TRIALS;

  get isWanted(): boolean {
    return this.state !== "byPong";
  }

  /** `fail`: a message was neither kept nor refused, so nothing more is safe on this link. */
  enter(event: "ask" | "fail"): void {
    this.state = CUSTODY_STATES[this.state][event] ?? this.state;
  }

  /** HOT PATH. A message with a reply subject is about to be routed. */
  received(m: Message): void {
    if (!this.isWanted) return;
    const { bytes, replyStart, replyEnd, queues } = m;
    this.isDirect ||= isDirectInbox(bytes, replyStart, replyEnd);
    this.isTrial = !this.isAtSite && isHandedOver(bytes, replyStart, replyEnd);
    this.served = "";
    if (queues?.some(isServed) !== true) return;
    this.served = queues.filter(isServed).join(" ").replaceAll(SERVED_GROUP, "");
    m.queues = queues.filter((name) => !isServed(name));
  }

  /** The trial is passed to a link that may lead to a stream. */
  passed(output: Output, to: Link): void {
    to.leaf?.handover.ask(output, to);
    // A group that is being awaited takes no more trials, or a steady flow would keep it open.
    if (this.#trials.length < 2 && (this.#trials[0]?.[0] ?? 0) <= this.#pings)
      this.#trials = [...this.#trials, [this.#pings + 1, new Map()]];
    this.#trials.at(-1)?.[1].set(to, null);
  }

  /** Returns whether the PONG is due now. A link that has not asked gets it in place of the word. */
  pinged(): boolean {
    this.#pings++;
    if (!this.isWanted) this.#heldPongs++;
    return this.isWanted;
  }

  /** The messages before the oldest open PING are kept. Returns whether its PONG is due now. */
  kept(output: Output, link: Link): boolean {
    this.#safePings++;
    this.report(output, link, true);
    return this.#heldPongs > 0 && this.#heldPongs-- > 0;
  }

  /** Says the word if it `isNew`, or if trials have ended. */
  report(output: Output, link: Link, isNew: boolean): void {
    if (this.state !== "asked" || link.state !== "active") return;
    const [ping = Infinity, links = null] = this.#trials[0] ?? [];
    const isOpen = links !== null && ping <= this.#safePings;
    if (isOpen && !awaitsAny(output, link, links)) {
      this.#trials = this.#trials.slice(1);
      return this.report(output, link, true);
    }
    const trial = isOpen ? `,"trial":${ping}` : "";
    if (isNew) output.send(link, `INFO {"safe":${this.#safePings}${trial}}\r\n`);
  }
}

/** Whether one of the links may still answer a trial of `source`. */
function awaitsAny(output: Output, source: Link, links: Trials[1]): boolean {
  for (const [link, known] of links) {
    const { handover } = link.leaf as LeafState;
    // Waits that follow imports could form a cycle, so they end at the next server.
    const assurance = link.account === source.account ? "tried" : "safe";
    const isTried = known ?? handover.mark(output, link, assurance, true);
    if (link.state !== "active" || isTried()) links.delete(link);
    else {
      links.set(link, isTried);
      (handover.waiting ??= new Set()).add(source);
      // The first pass has asked all links for a PING.
      if (known !== null) break;
    }
  }
  return links.size > 0;
}
