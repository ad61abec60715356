/**
 * Keeps one remote connected. It starts attempts while the remote has no link or a suspect one, and
 * lets only one of them log in. An attempt that stalls keeps running while the next one starts.
 *
 * A busy hub, a weak signal and a dead member behind a balancer look alike. So a timeout always counts
 * as a failure and dialling continues, while a fleet's device keeps one connection to each server open.
 */
import {
  type ClosedState,
  type DialState,
  type Link,
  type Millis,
  Replacement,
} from "../../core/index.ts";
import { queueMicrotask } from "../../transports/timers.ts";
import { Timer } from "../timer.ts";
import { type Address, Addresses, isRefusal } from "./addresses.ts";
import { Attempt, type AttemptEvents, type AttemptRemote } from "./attempt.ts";
import type { RemoteHistory } from "./history.ts";
import type { RemoteHost } from "./host.ts";
import { type Ending, isOneSided } from "./link-ending.ts";
import type { Renewed } from "./renewal.ts";

/** How often running attempts are checked for progress. */
const CHECK_INTERVAL: Millis = 1000;
/** A connection without an INFO for this long, beyond the line's time, shows a hub that pauses. */
const PAUSE_TIME: Millis = 2000;

export interface DiallingOwner {
  linkOpened(link: Link): void;
  /** What a renewal has prepared for the next attempt. */
  takeRenewed(): Renewed | null;
  /** An attempt has failed, or a link has ended unasked. */
  failed(attempt: Attempt, ending: Ending): void;
}

export class Dialling {
  readonly addresses: Addresses;
  /** The attempt whose link is up. */
  current: Attempt | null = null;
  /** The attempts that may still become the link, oldest first. */
  pending: readonly Attempt[] = [];
  /** The address that was dialled last. */
  last: Address | undefined;
  /** In `paused`, a link stays open but is not dialled again. */
  #mode: "disabled" | "running" | "paused" | "stopped" = "disabled";
  readonly #host: RemoteHost;
  readonly #remote: AttemptRemote & RemoteHistory;
  readonly #owner: DiallingOwner;
  readonly #timer: Timer;
  /** No address is dialled before this. */
  #notBefore: Millis = 0;
  readonly #replacement = new Replacement();
  /** The addresses to dial next, in this order. */
  #preferred: readonly Address[] = [];
  /** When an attempt last failed. */
  #failedAt: Millis = 0;
  /** The attempts in a row that opened no connection. */
  #failedDials = 0;
  /** The last attempt opened a connection, and then timed out. */
  #wasUnanswered = false;

  constructor(host: RemoteHost, remote: AttemptRemote & RemoteHistory, owner: DiallingOwner) {
    this.#host = host;
    this.#remote = remote;
    this.#owner = owner;
    this.#timer = new Timer(() => this.#dial(), { clock: host.platform.clock });
    this.addresses = new Addresses({
      random: () => host.platform.random(),
      delays: () => ({ reconnect: this.#reconnect, limit: remote.options.reconnectMax }),
    });
  }

  /** The pending attempts that have not timed out. */
  get underWay(): Attempt[] {
    return this.pending.filter(({ isOverdue }) => !isOverdue);
  }

  /** When the next attempt starts, or null if none is planned or one is under way. */
  get nextRetry(): Millis | null {
    if (!this.#wantsLink || this.underWay.length > 0) return null;
    return Math.min(...this.addresses.all.map((address) => this.#dueAt(address)));
  }

  get suspect(): Link | null {
    const link = this.current?.link;
    return link?.paced?.isSuspect(link) === true ? link : null;
  }

  start(): void {
    this.#mode = "running";
    this.#endPauses();
    this.#dial();
  }

  /** Makes no more attempts, but leaves a link open. */
  pause(): void {
    if (this.#mode === "stopped") return;
    this.#mode = "paused";
    this.#cancel(this.pending.filter(({ link }) => link === null));
    this.closeOverdue();
    this.#update();
  }

  closeOverdue(): void {
    this.#close(
      this.pending.filter(({ isOverdue }) => isOverdue),
      "Client Closed",
    );
  }

  /** Closes the link and stops dialling. Unless `final`, `start` can resume it. */
  stop(reason: ClosedState, final: boolean): void {
    if (this.#mode !== "stopped") this.#mode = final ? "stopped" : "disabled";
    this.addresses.forgetFailures();
    this.#update();
    this.#closeAll(reason);
  }

  /** Closes the link and the attempts, and dials at once. */
  redial(): void {
    if (this.#mode === "disabled" || this.#mode === "stopped") return;
    this.#closeAll("Client Closed");
    this.#endPauses();
    this.#update();
  }

  /** Dials an address without a timer, which a hidden tab would delay. */
  dialAgain(address: Address): void {
    this.#preferred = [address];
    this.#endPauses();
    queueMicrotask(() => {
      this.#dial();
      this.#owner.takeRenewed()?.outgoing.wire.destroy();
    });
  }

  /** A link has completed its handshake. */
  ready(link: Link): void {
    const attempt = this.pending.find((one) => one.link === link);
    if (attempt === undefined) return;
    this.#remove(attempt);
    this.current = attempt;
    attempt.upSince = this.#now;
    this.#cancel(this.pending);
    this.#preferred = [];
    this.#remote.attempts = this.#replacement.at = 0;
    this.#update();
  }

  /** Returns the link's attempt. */
  linkClosed(link: Link): Attempt | undefined {
    const attempt = [this.current, ...this.pending].find((one) => one?.link === link) ?? undefined;
    if (attempt === undefined) return undefined;
    const wasUp = attempt === this.current;
    const isAsked = attempt.isCancelled || this.#mode !== "running";
    this.#remove(attempt);
    this.#remote.addLink(link, attempt.traffic);
    const old = this.current?.link?.leaf;
    if (old?.successor === link) old.successor = null;
    if (wasUp && !attempt.isCancelled) this.#remote.flaps++;
    if (isAsked) {
      if (wasUp) this.addresses.forgetFailures();
      this.#update();
    } else if (link.leaf?.successor) {
      // The line may only have been slow, so a repeat of its last message gets more time.
      link.paced?.line.stuck(
        link.paced.window.wireBytesBeforePing,
        this.#now - link.paced.progressAt,
      );
      this.#ended(attempt, { cause: "lost", error: "Stale Connection" });
    } else this.#ended(attempt, attempt.ending(link, this.#now));
    return attempt;
  }

  get #now(): Millis {
    return this.#host.platform.clock.now();
  }

  get #reconnect(): Millis {
    return this.#host.options.leafnodes.reconnect;
  }

  get #wantsLink(): boolean {
    return this.#mode === "running" && (this.current === null || this.suspect !== null);
  }

  get #state(): DialState {
    if (this.#mode === "disabled" || this.#mode === "stopped") return this.#mode;
    if (this.current !== null) return "up";
    if (this.underWay.some(({ link }) => link !== null)) return "handshake";
    return this.underWay.length > 0 ? "connecting" : "waiting";
  }

  readonly #events: AttemptEvents = {
    failed: (attempt, ending, isLogged) => {
      this.#remove(attempt);
      this.#failedDials = isLogged ? 0 : this.#failedDials + 1;
      if (!isLogged) this.#logFailedDial(attempt, ending);
      this.#ended(attempt, ending);
    },
    opened: (_, link) => {
      this.#failedDials = 0;
      if (link.leaf !== null) link.leaf.isSpare = this.current !== null;
      if (link.state === "closed") this.linkClosed(link);
      else this.#owner.linkOpened(link);
      this.#update();
    },
    proceeds: (attempt, stage) => {
      const isAllowed = this.current === null || this.#admitReplacement(attempt, this.current);
      const isBehind = (other: Attempt): boolean =>
        other !== attempt && (stage === "login" || !other.hasAnswered);
      this.#cancel(isAllowed ? this.pending.filter(isBehind) : this.pending);
      const old = this.current?.link?.leaf;
      if (isAllowed && stage === "login" && old) old.successor = attempt.link;
      this.#update();
      return isAllowed;
    },
    overdue: (attempt, ending) => {
      const isFirst = (this.#keptAtServerOf(attempt) ?? attempt) === attempt;
      if (!isFirst || this.current !== null || this.#mode !== "running") return false;
      attempt.isKept = true;
      attempt.line.timedOut("handshake");
      this.#ended(attempt, ending);
      return true;
    },
    suspicionChanged: () => {
      // An attempt that has logged in has already made the hub close the old link.
      this.#cancel(this.pending.filter(({ stage }) => stage !== "login"));
      this.#remote.attempts = this.#replacement.at = 0;
      this.#preferred = this.suspect && this.current ? [this.current.retrace()] : [];
      this.addresses.forgetFailures();
      this.#update();
    },
  };

  /** The attempts without an INFO count as those of one server. */
  #keptAtServerOf({ address, link }: Attempt): Attempt | undefined {
    return this.pending.find(
      (one) =>
        one.isKept && one.address === address && one.link?.leaf?.remoteId === link?.leaf?.remoteId,
    );
  }

  /** A hub has answered a second connection. If that must wait, it is dialled again later. */
  #admitReplacement({ address, link }: Attempt, old: Attempt): boolean {
    const [now, suspect] = [this.#now, this.suspect];
    if (suspect === null) return false;
    const { roundTrip, answerTime } = address.line;
    const sawOutage = this.#failedAt > (old.upSince ?? 0);
    const isLate = (one: Attempt): boolean =>
      one.link !== null && now - one.link.opened > PAUSE_TIME + answerTime;
    const sawPause =
      this.pending.some(isLate) || (this.#remote.attempts > 0 && this.#wasUnanswered);
    const place = { serverId: link?.leaf?.remoteId, isAtOldAddress: address === old.address };
    if (this.#replacement.admits(suspect, { ...place, roundTrip, sawOutage, sawPause }, now))
      return true;
    this.#preferred = [old.address, address];
    this.#endPauses();
    return false;
  }

  #ended(attempt: Attempt, ending: Ending): void {
    const now = this.#now;
    const { address, link, upSince, traffic } = attempt;
    const { cause } = ending;
    if (upSince === null) {
      this.#remote.attempts++;
      this.#failedAt = now;
    } else if (isOneSided(link)) this.#preferred = [attempt.retrace()];
    this.#wasUnanswered = link !== null && cause === "timeout";
    if (cause === "lost") this.addresses.forgetFailures();
    else {
      const bytes = traffic.in.wire + traffic.out.wire;
      this.addresses.failed(address, { cause, duration: now - attempt.began, bytes }, now);
    }
    if (cause === "certificate_name") this.addresses.wrongName(attempt.url);
    // A stalled attempt that ends beside newer ones must not delay them.
    if (this.underWay.length === 0 || isRefusal(cause))
      this.#notBefore = now + this.#reconnect + (link?.leaf?.connectDelay ?? 0);
    this.#update();
    this.#owner.failed(attempt, ending);
  }

  #logFailedDial({ address }: Attempt, { error }: Ending): void {
    const { connectErrorReports, reconnectErrorReports } = this.#host.options;
    const every = this.#remote.wasEverUp ? reconnectErrorReports : connectErrorReports;
    const count = this.#failedDials;
    this.#host.log(
      count === 1 || count % every === 0 ? "error" : "debug",
      "",
      `Error trying to connect as leafnode to remote server "${address.text}" (attempt ${count}): ${error}`,
    );
  }

  #endPauses(): void {
    this.#notBefore = this.#now;
    this.addresses.endPauses();
  }

  #dueAt(address: Address): Millis {
    const now = this.#now;
    const held = this.pending.map(
      (one) => Math.max(one.began, one.holdsBack(address, now)) + this.#reconnect,
    );
    return Math.max(
      address.dueAt,
      this.#notBefore,
      this.current === null ? 0 : this.#replacement.at,
      ...held,
    );
  }

  #dial(): void {
    const now = this.#now;
    const due = this.#wantsLink ? this.addresses.all.filter((one) => this.#dueAt(one) <= now) : [];
    const preferred = this.#preferred.filter((one) => due.includes(one)).slice(0, 1);
    const address = this.addresses.choose(preferred.length > 0 ? preferred : due);
    if (address !== undefined) {
      // The oldest may be crossing a slow line, and the newest has had the least time.
      const stalled = this.underWay.filter((one) => one.address === address && !one.hasAnswered);
      this.#close(stalled.slice(1, -1), "Client Closed");
      const attempt = new Attempt(this.#host, this.#remote, address, this.#events);
      this.#preferred = this.#preferred.filter((one) => one !== address);
      this.last = address;
      this.pending = [...this.pending, attempt];
      attempt.start(this.#owner.takeRenewed());
    }
    this.#update();
  }

  #update(): void {
    const now = this.#now;
    this.#remote.enter(this.#state, now);
    const isChecking =
      this.#mode === "running" && (this.pending.length > 0 || this.suspect !== null);
    const times = this.#wantsLink ? this.addresses.all.map((one) => this.#dueAt(one)) : [];
    const next = Math.min(isChecking ? now + CHECK_INTERVAL : Infinity, ...times);
    this.#timer.at(next < Infinity ? next : null);
  }

  #remove(attempt: Attempt): void {
    if (attempt === this.current) this.current = null;
    this.pending = this.pending.filter((one) => one !== attempt);
  }

  /** Call it inside an engine call if one of the attempts has a link. */
  #cancel(attempts: readonly Attempt[], reason: ClosedState = "Client Closed"): void {
    for (const attempt of attempts) {
      attempt.cancel(reason);
      if (attempt.link === null) this.#remove(attempt);
    }
  }

  #closeAll(reason: ClosedState): void {
    this.#close(this.current === null ? this.pending : [...this.pending, this.current], reason);
  }

  #close(attempts: readonly Attempt[], reason: ClosedState): void {
    if (attempts.some(({ link }) => link !== null))
      this.#host.drive(() => this.#cancel(attempts, reason));
    else this.#cancel(attempts);
  }
}
