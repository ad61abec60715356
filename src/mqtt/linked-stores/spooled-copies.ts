/**
 * Decides when a spool may drop the stored or the retained copy of a message.
 *
 * A spool takes the copies of its subjects, because it cannot know during an outage what the other
 * side wants. Only an MQTT store subscribes to them, so without one they would wait forever. A copy
 * without interest is dropped, except in two cases:
 *
 * - A store has recently wanted it. After an outage, that store may still be electing a leader, or
 *   be on another leaf node that has not reconnected yet.
 * - Its live message has no interest either. The subscriber that both wait for may be a session.
 *
 * Neither applies to a QoS copy if the peer's store says that it has announced all its filters.
 */
import {
  type Engine,
  type FeaturePort,
  isSubset,
  type Latin1,
  type Link,
  type Millis,
  type Relay,
  Sublist,
  type Timer,
  withMqttCopies,
} from "../../core/index.ts";
import type { ReleaseIds } from "../messages/release-ids.ts";
import { MESSAGES, RETAINED } from "../store/store.ts";
import { filteredSubjectOf } from "./markers.ts";

/** How long copies wait for a store's interest to return. Time without a link does not count. */
const RETURN_TIME: Millis = 5 * 60_000;
/** Beyond this number of withdrawn patterns, one pattern for all copies replaces the oldest. */
const MAX_WITHDRAWN = 4096;
/**
 * How long a departed subscriber of live messages still counts. A spool drops a copy a round trip
 * after it has sent the live message, and the subscriber may have taken that and left by then.
 */
const SUBSCRIBER_TIME: Millis = 60_000;
const MAX_SUBSCRIBERS = 64;
const ALL_COPIES = "$MQTT.*.>" as Latin1;
const PREFIXES = [MESSAGES.prefix, RETAINED.prefix];

const prefixOf = (subject: string): string | undefined =>
  PREFIXES.find((prefix) => subject.startsWith(prefix));
/** A spool's wildcard does not take these subjects, so no live message waits on them. */
const isReserved = (subject: string): boolean => subject[0] === "$" || subject[0] === "_";

/** The interest in copies that the peer of one spool has now, or has had recently. */
class CopyInterest {
  readonly #engine: Engine;
  readonly #relay: Relay;
  readonly #timer: Timer;
  readonly #present = new Set<Latin1>();
  /** With their deadlines in link time, the earliest first. */
  readonly #withdrawn = new Map<Latin1, Millis>();
  /** The patterns of both collections. */
  readonly #index = new Sublist<Latin1>();
  /** The patterns of the subscribers of live messages, with the time of their last use. */
  readonly #subscribers = new Map<Latin1, Millis>();
  link: Link | null = null;
  /** Link time stands still while the link is down. */
  #downtime: Millis = 0;
  #closedAt: Millis;
  #firstDeadline: Millis = 0;

  constructor(engine: Engine, port: FeaturePort, relay: Relay) {
    this.#engine = engine;
    this.#relay = relay;
    this.#closedAt = engine.now;
    this.#timer = port.timer(() => this.#expire());
  }

  get #linkTime(): Millis {
    return this.#engine.now - this.#downtime;
  }

  isWanted(subject: Latin1): boolean {
    return this.#index.match(subject, []).some((pattern) => this.#present.has(pattern));
  }

  isExpected(subject: Latin1): boolean {
    return this.#index.match(subject, []).length > 0;
  }

  /** Whether the peer has a subscriber for a live message, or had one when it was just sent. */
  hasSubscriber(link: Link, live: Latin1): boolean {
    const { now } = this.#engine;
    const subscribers = this.#subscribers;
    const sub = link.account.sublist.match(live, []).find((one) => one.link === link);
    if (sub !== undefined) {
      subscribers.delete(sub.subject);
      subscribers.set(sub.subject, now);
    }
    for (const [pattern, used] of subscribers) {
      if (now - used > SUBSCRIBER_TIME || subscribers.size > MAX_SUBSCRIBERS)
        subscribers.delete(pattern);
      else if (sub !== undefined || isSubset(live, pattern)) return true;
    }
    return false;
  }

  connect(link: Link): void {
    this.disconnect();
    this.link = link;
    this.#downtime += this.#engine.now - this.#closedAt;
    for (const { subject } of link.subs?.values() ?? [])
      if (prefixOf(subject) !== undefined) this.add(subject);
    this.#schedule();
  }

  disconnect(): void {
    if (this.link === null) return;
    for (const pattern of this.#present) this.withdraw(pattern);
    this.#subscribers.clear();
    this.link = null;
    this.#closedAt = this.#engine.now;
    this.#timer.cancel();
  }

  add(pattern: Latin1): void {
    const isIndexed = this.#withdrawn.delete(pattern) || this.#present.has(pattern);
    if (!isIndexed) this.#index.insert(pattern, pattern);
    this.#present.add(pattern);
  }

  withdraw(pattern: Latin1): void {
    if (!this.#present.delete(pattern)) return;
    const withdrawn = this.#withdrawn;
    const deadline = this.#linkTime + RETURN_TIME;
    withdrawn.set(pattern, deadline);
    if (withdrawn.size > MAX_WITHDRAWN) {
      const [oldest = pattern] = withdrawn.keys();
      this.#forget(oldest);
      if (!withdrawn.delete(ALL_COPIES)) this.#index.insert(ALL_COPIES, ALL_COPIES);
      withdrawn.set(ALL_COPIES, deadline);
    }
    this.#schedule();
  }

  #forget(pattern: Latin1): void {
    this.#withdrawn.delete(pattern);
    this.#index.remove(pattern, pattern);
  }

  #schedule(): void {
    const [deadline] = this.#withdrawn.values();
    if (deadline === undefined) return;
    this.#firstDeadline = deadline;
    this.#timer.set(deadline + this.#downtime);
  }

  /** The timer was set for the first deadline. */
  #expire(): void {
    const due = Math.max(this.#linkTime, this.#firstDeadline);
    for (const [pattern, deadline] of this.#withdrawn) {
      if (deadline > due) break;
      this.#forget(pattern);
      this.#relay.reconsider?.(pattern);
    }
    this.#schedule();
  }
}

/** The server passes this to its spools as their `SubjectPolicy`. */
export class SpooledCopies {
  readonly withCopies = withMqttCopies;
  readonly spoolsCopies: () => boolean;
  readonly idOf: ReleaseIds["idOf"];
  readonly #engine: Engine;
  readonly #port: FeaturePort;
  readonly #bySpool = new WeakMap<Relay, CopyInterest>();
  readonly #byLink = new WeakMap<Link, CopyInterest>();

  constructor(engine: Engine, port: FeaturePort, ids: ReleaseIds, spoolsCopies: () => boolean) {
    this.idOf = ids.idOf;
    this.spoolsCopies = spoolsCopies;
    this.#engine = engine;
    this.#port = port;
  }

  /** Whether `subject` is that of a copy which no store behind the link wants or will want. */
  isUnneeded(link: Link, subject: Latin1): boolean {
    const { leaf, subs } = link;
    const prefix = prefixOf(subject);
    const interest = prefix === undefined ? null : this.#interestOf(link);
    if (prefix === undefined || interest === null || leaf === null) return false;
    if (prefix === MESSAGES.prefix && subs?.has(filteredSubjectOf(leaf.remoteId)) === true)
      return !interest.isWanted(subject);
    if (interest.isExpected(subject)) return false;
    const live = subject.slice(prefix.length) as Latin1;
    return isReserved(live) || interest.hasSubscriber(link, live);
  }

  /** Whether a copy that is still needed waits for its live message, and not for a store. */
  awaitsOriginal(link: Link, subject: Latin1): boolean {
    return prefixOf(subject) !== undefined && this.#interestOf(link)?.isExpected(subject) === false;
  }

  deniesCopies({ leaf }: Link): boolean {
    return leaf?.sendFilter?.allowsAnnouncement(ALL_COPIES) === false;
  }

  /** A leaf link has announced or withdrawn interest in `subject`. */
  peerChanged(link: Link, subject: Latin1): void {
    const { leaf, subs } = link;
    const interest = this.#interestOf(link);
    if (interest === null || leaf === null) return;
    const reconsider = (pattern: string): void => leaf.relay?.reconsider?.(pattern as Latin1);
    if (prefixOf(subject) !== undefined) {
      if (subs?.has(subject) === true) interest.add(subject);
      else interest.withdraw(subject);
    } else if (!isReserved(subject)) for (const prefix of PREFIXES) reconsider(prefix + subject);
    else if (subject === filteredSubjectOf(leaf.remoteId)) reconsider(`${MESSAGES.prefix}>`);
  }

  linkClosed(link: Link): void {
    const interest = this.#byLink.get(link);
    if (interest?.link === link) interest.disconnect();
  }

  /** Null if the link has no spool. A reload can give a spool to a link that is already up. */
  #interestOf(link: Link): CopyInterest | null {
    const relay = link.leaf?.relay ?? null;
    if (relay === null || link.state !== "active") return null;
    const interest = this.#bySpool.getOrInsertComputed(
      relay,
      () => new CopyInterest(this.#engine, this.#port, relay),
    );
    if (interest.link !== link) {
      interest.connect(link);
      this.#byLink.set(link, interest);
    }
    return interest;
  }
}
