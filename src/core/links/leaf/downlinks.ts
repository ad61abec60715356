/**
 * Tells the leaf nodes below a site what the site's uplinks have confirmed. A leaf node asks after a
 * PONG, so its question covers all messages before that PONG. The site answers:
 *
 * 1. `resend`, if a new uplink is ready, or if messages were lost and an uplink is ready. The leaf
 *    node then sends all that is unconfirmed again. This needs no question. If a queue has dropped
 *    the messages, the word is `overflow`, and the leaf node sends fewer at a time.
 * 2. Nothing yet, while an uplink has unconfirmed or lost messages of the link, or is starting and
 *    has no spool. If all uplinks fail meanwhile, it says `paused`, and if their hubs fall silent,
 *    `stalled`. Neither confirms anything.
 * 3. `down`, if all uplinks are down. No stream behind them can answer.
 * 4. Otherwise `confirmed`.
 *
 * A spooled message also counts as lost if it arrives while all uplinks are down, no uplink has a spool, and
 * the hub may want it. So does all that follows the word `feed`, with which a leaf node goes on sending for
 * the site's own subscribers. The site does not queue those messages.
 *
 * A new uplink brings its hub's interest a round trip before it is ready. The site announces it with
 * `joining`, because a backlog that is sent before the `resend` would reach the hub twice. The
 * site's own subscribers wait too, so it says `left` if the uplink ends before it is ready.
 * A leaf node that connects while an uplink is not ready waits too. If no uplink is joining
 * when its first question arrives, the site says `left`.
 *
 * If the uplink leads to a further site, it is that site's answer that counts, and not its PONG.
 */
import { isText } from "../../bytes/ascii.ts";
import type { Millis } from "../../contract/contract.ts";
import type { Timer } from "../../contract/timer-queue.ts";
import { buildResult, Match, partOf } from "../../model/account/match.ts";
import type { PacedOutput } from "../../model/flow/paced-output.ts";
import { KIND_CLIENT } from "../../model/link/kinds.ts";
import type { Link, Subscription } from "../../model/link/link.ts";
import { Downlink, type Uplink, type UplinkKind } from "../../model/link/onward.ts";
import { mayBeSpooled, type Message, subjectOf } from "../../model/message.ts";
import type { Fields } from "../../protocol/connect.ts";
import type { LinksHost } from "../host.ts";
import { askOnward, sendOnward } from "../../runtime/output/onward.ts";
import { HubInterest } from "./hub-interest.ts";

/** No event reports that a remote has failed or was removed, so waiting links are checked this often. */
const CHECK_INTERVAL: Millis = 250;
/** A hub has stalled if a PING is open and nothing has arrived for this long, plus two round trips. */
const STALL_TIME: Millis = 2000;
const MAX_PREFIX = 256;
const MAX_WAITS = 64;

/** The first PONG follows the hub's interest. */
const isReady = (link: Link | null): link is Link =>
  link?.state === "active" && link.isRegistered && (link.paced?.window.answered ?? 0) > 0;

const isJoining = ({ link }: Uplink): boolean =>
  link?.state === "active" && link.isRegistered && !isReady(link);

const reachesHub = ({ link }: Uplink): boolean =>
  isReady(link) && link.leaf?.onward?.isDown !== true;

const hasProgress = ({ leaf }: Link): boolean =>
  leaf?.downlink?.waits.some((isOver) => isOver()) === true;

function isStalled({ link }: Uplink, now: Millis): boolean {
  if (!isReady(link)) return true;
  const { window, line } = link.paced as PacedOutput;
  return Math.min(window.silence(now), now - link.lastByte) > STALL_TIME + 2 * line.roundTrip;
}

/** HOT PATH. */
function hasReplyPrefix({ bytes, replyStart, replyEnd }: Message, prefix: string): boolean {
  const end = replyStart + prefix.length;
  return prefix !== "" && end <= replyEnd && isText(prefix, bytes, replyStart, end);
}

/** Whether a receiver may lack a message that the site has had before. */
const takesReplay = ({ link }: Subscription): boolean =>
  link.leaf === null ? link.kind !== KIND_CLIENT && link.route === null : link.leaf.isUplink;

/** A further site whose own uplink is down has subscribers too, and queues nothing. */
const takesFeed = ({ link: { leaf } }: Subscription): boolean =>
  leaf?.isUplink !== true || leaf.onward?.isDown === true;

export class Downlinks {
  readonly hubInterest = new HubInterest();
  readonly #engine: LinksHost;
  readonly #waiting = new Set<Link>();
  #timer: Timer | null = null;
  #isTicking = false;

  constructor(engine: LinksHost) {
    this.#engine = engine;
  }

  kindFor(link: Link): UplinkKind {
    const uplinks = this.#uplinksOf(link);
    if (uplinks.length === 0) return "";
    return uplinks.some(({ hasSpool }) => hasSpool) ? "spool" : "queue";
  }

  /** Whether an uplink is joining, or may begin to before this new link's first question arrives. */
  mayJoin(link: Link): boolean {
    return this.#uplinksOf(link).some((one) => !isReady(one.link));
  }

  /** Takes a line from a leaf node below. */
  asked(link: Link, fields: Fields): void {
    const { leaf } = link;
    if (leaf === null) return;
    const isNew = leaf.downlink === null;
    const downlink = (leaf.downlink ??= new Downlink());
    if (isNew) downlink.known = readyIds(this.#uplinksOf(link));
    const [word, text] = [fields.string("uplink"), fields.string("reply_prefix")];
    const prefix = text.length <= MAX_PREFIX ? text : "";
    if (word === "replay") return void (downlink.replayPrefix = prefix);
    // A question that has crossed a `resend` is replaced, but its messages still count.
    const added = downlink.used.splice(0).map((uplink) => this.#waitFor(uplink, downlink));
    downlink.waits = downlink.waits.concat(added);
    downlink.isLost ||= downlink.waits.splice(MAX_WAITS).length > 0;
    if (word === "feed")
      Object.assign(downlink, { feedPrefix: prefix, isFeeding: true, isLost: true });
    else downlink.question = fields.int("question");
    this.#review(link);
  }

  /** An uplink has registered, or has had an answer. `isNew`: its first PONG, or a `resend`. */
  uplinkChanged(uplink: Link, isNew: boolean): void {
    if (isNew) this.hubInterest.answered(uplink);
    if (isNew || !isReady(uplink)) for (const link of uplink.account.leaves) this.#review(link);
    // A busy uplink has many PONGs while thousands of links wait, and each confirms only a few.
    else for (const link of [...this.#waiting].filter(hasProgress)) this.#review(link);
  }

  /** HOT PATH. The receivers of a message from this link, without those that get it at another time. */
  receiversOf(link: Link, downlink: Downlink, m: Message, match: Match): Match {
    if (!downlink.isLost && downlink.uplink?.state !== "active")
      this.#checkUplinks(link, downlink, m);
    const isReplay = hasReplyPrefix(m, downlink.replayPrefix);
    const isFeed = hasReplyPrefix(m, downlink.feedPrefix);
    if (!isReplay && !isFeed) return match;
    const subs = link.account.sublist
      .match(subjectOf(m), [])
      .filter((sub) => (!isReplay || takesReplay(sub)) && (!isFeed || takesFeed(sub)));
    return new Match(buildResult([partOf(subs)], this.#engine.output.pool), null);
  }

  /** An uplink that is down has no interest, so routing cannot notice that its hub misses a message. */
  #checkUplinks(link: Link, downlink: Downlink, m: Message): void {
    const uplinks = this.#uplinksOf(link);
    downlink.uplink = uplinks.find((one) => isReady(one.link))?.link ?? null;
    if (downlink.uplink !== null || uplinks.length === 0) return;
    // Such a site spools all subjects that its hub must not miss.
    if (uplinks.some(({ hasSpool }) => hasSpool)) return;
    downlink.isLost = mayBeSpooled(m) && this.hubInterest.mayWant(link.account, subjectOf(m));
  }

  #review(link: Link): void {
    const downlink = link.state === "active" ? (link.leaf?.downlink ?? null) : null;
    this.#waiting.delete(link);
    if (downlink === null) return;
    const uplinks = this.#uplinksOf(link);
    const ready = readyIds(uplinks);
    for (const { link: uplink } of uplinks)
      if (uplink?.isRegistered === true && !isReady(uplink)) this.#ping(uplink);
    const wasJoining = downlink.isJoining;
    downlink.isJoining = uplinks.some(isJoining);
    if (downlink.isJoining) {
      if (!wasJoining) sendOnward(this.#engine, link, "joining");
      this.#wait(link);
    }
    downlink.waits = downlink.waits.filter((isOver) => !isOver());
    const isSettled = downlink.waits.length === 0;
    const isDown = uplinks.length > 0 && !uplinks.some(reachesHub);
    const isUp = downlink.isFeeding ? !isDown : ready.length > 0 || uplinks.length === 0;
    if (
      ready.some((id) => !downlink.known.includes(id)) ||
      (downlink.isLost && isSettled && isUp)
    ) {
      Object.assign(downlink, { known: ready, used: [], waits: [], isLost: false, question: 0 });
      const isFull =
        downlink.hasOverflowed || uplinks.some((one) => one.link?.leaf?.onward?.hasOverflowed);
      downlink.hasOverflowed = downlink.isFeeding = false;
      return sendOnward(this.#engine, link, isFull ? "overflow" : "resend");
    }
    if (wasJoining && !downlink.isJoining) sendOnward(this.#engine, link, "left");
    if (downlink.question === 0) return downlink.isFeeding ? this.#wait(link) : undefined;
    const isStarting = uplinks.some((one) => one.isStarting && !one.hasSpool && !isReady(one.link));
    if (!isSettled || downlink.isLost || isStarting) {
      const { now } = this.#engine;
      if (isDown && !isStarting) this.#tell(link, downlink, "paused");
      else if (uplinks.every((one) => isStalled(one, now))) this.#tell(link, downlink, "stalled");
      return this.#wait(link);
    }
    sendOnward(
      this.#engine,
      link,
      isDown ? "down" : "confirmed",
      `,"question":${downlink.question}`,
    );
    downlink.question = 0;
  }

  #tell(link: Link, downlink: Downlink, word: "paused" | "stalled"): void {
    const told = `${word} ${downlink.question}`;
    if (downlink.told !== told) sendOnward(this.#engine, link, word);
    downlink.told = told;
  }

  #waitFor(uplink: Link, downlink: Downlink): () => boolean {
    const output = uplink.paced as PacedOutput;
    const onward = uplink.leaf?.onward ?? null;
    let ends: readonly [number, number] | null = null;
    return () => {
      if (uplink.state !== "active") return (downlink.isLost = true);
      // A message in the overflow has no position yet.
      if (output.overflowBytes === 0)
        ends ??= [output.position(uplink, false), output.position(uplink, true)];
      const covers = ([ordinary, urgent]: readonly [number, number]): boolean =>
        ends !== null && ordinary >= ends[0] && Math.max(urgent, 0) >= ends[1];
      if (!covers([output.confirmed(false), output.confirmed(true)])) {
        this.#ping(uplink);
        return false;
      }
      if (onward === null) return true;
      if (covers(onward.confirmed)) return true;
      askOnward(this.#engine, uplink, onward);
      return false;
    };
  }

  #ping(uplink: Link): void {
    uplink.paced?.askToConfirm(uplink);
    if (!uplink.dirty) this.#engine.output.markDirty(uplink);
  }

  #wait(link: Link): void {
    this.#waiting.add(link);
    if (this.#isTicking) return;
    const engine = this.#engine;
    this.#isTicking = true;
    this.#timer ??= engine.scheduler.timers.create("downlinks", () => {
      this.#isTicking = false;
      // A review adds the link again.
      for (const one of Array.from(this.#waiting)) this.#review(one);
    });
    this.#timer.set(engine.now + CHECK_INTERVAL);
  }

  #uplinksOf({ account }: Link): readonly Uplink[] {
    return this.#engine.hooks.uplinks?.(account.name) ?? [];
  }
}

/** An uplink whose own site has asked for a `resend` counts as a new one. */
const readyIds = (uplinks: readonly Uplink[]): string[] =>
  uplinks.flatMap(({ link }) =>
    isReady(link) ? [`${link.id} ${link.leaf?.onward?.resends}`] : [],
  );
