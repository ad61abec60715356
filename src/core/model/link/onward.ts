/**
 * The two ends of the exchange by which a site tells a leaf node below it what its uplinks have
 * confirmed. Its PONG only says that it has queued a message. `links/leaf/downlinks.ts` has the rules.
 */
import type { Millis } from "../../contract/contract.ts";
import type { Link } from "./link.ts";

/** What a server does with messages for its uplinks: it has none, queues them all, or spools some. */
export type UplinkKind = "" | "queue" | "spool";

/** The lower end. */
export class Onward {
  readonly kind: UplinkKind;
  /** The site's uplinks have confirmed the ordinary and the urgent queue up to these positions. */
  confirmed: readonly [number, number] = [0, 0];
  /** The site had no uplink when it last spoke, so no stream behind it can answer. */
  isDown = false;
  /** The site's uplinks were up when it last spoke, but their hubs did not answer. */
  isStalled = false;
  /** When the site announced a new uplink, for which it has not asked for the messages yet. */
  joiningSince: Millis;
  /** How often the site has asked for all unconfirmed messages again. */
  resends = 0;
  /** The last time was because a queue on the way had overflowed. */
  hasOverflowed = false;
  /** The number of the last question, or 0 while the site does not track this link. */
  asked = 0;
  /** The positions that the open question is about. */
  open: readonly [number, number] | null = null;

  constructor(kind: UplinkKind, joiningSince: Millis) {
    this.kind = kind;
    this.joiningSince = joiningSince;
  }
}

/** The upper end. */
export class Downlink {
  /** The uplinks that have taken messages of this link since its last question. */
  used: Link[] = [];
  /** An uplink that was ready when the link's last message arrived. */
  uplink: Link | null = null;
  /** A hub may lack a message: its uplink was down, has closed before it confirmed it, or has dropped it. */
  isLost = false;
  hasOverflowed = false;
  /** The number of the open question, or 0. */
  question = 0;
  /** What the link was last told while a question stayed open, with that question's number. */
  told = "";
  /** Each returns whether an uplink has confirmed its part of the question, or never will. */
  waits: (() => boolean)[] = [];
  /** The IDs of the uplinks that were ready when the link was last told to start again. */
  known: readonly string[] = [];
  /**
   * The link waits for a joining uplink, and a further one does not renew that wait. It starts as true,
   * because the site's INFO may have told a new link to wait.
   */
  isJoining = true;
  /** A reply subject that starts with this marks a message that only the uplinks lack. */
  replayPrefix = "";
  /** A reply subject that starts with this marks a message that the link will send again for the uplinks. */
  feedPrefix = "";
  /** The link sends such messages until it is told to start again. */
  isFeeding = false;
}

/** One of the remotes through which an account reaches a hub. */
export interface Uplink {
  readonly link: Link | null;
  /** Its first attempt has not ended yet. */
  readonly isStarting: boolean;
  readonly hasSpool: boolean;
}
