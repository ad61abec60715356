/** What a link to the hub shows about a device's permissions, consumer and receipts, without a request. */
import {
  type LeafState,
  type Link,
  type Millis,
  type Subscription,
  utf8ToLatin1,
} from "../../core/index.ts";
import { ackPrefix, deliverSubject, statusSubject } from "../contract/names.ts";

/** What a device cannot do without, and what the permissions of this link deny. */
export function missingPermissions(
  { sendFilter, receiveFilter }: Pick<LeafState, "sendFilter" | "receiveFilter">,
  name: string,
): string[] {
  const needs = [
    ["subscribe to", receiveFilter, deliverSubject(name)],
    ["publish to", sendFilter, `${ackPrefix(name)}>`],
    ["publish to", sendFilter, statusSubject(name)],
  ] as const;
  return needs
    .filter(
      ([, filter, subject]) =>
        filter?.allows(utf8ToLatin1(subject.replace(/>$/, "1.1.1.1.0"))) === false,
    )
    .map(([action, , subject]) => `${action} ${subject}`);
}

/** Whether the hub has announced a subscription for this subject. */
export function hasInterest(link: Link, subject: string): boolean {
  return link.account.sublist.match(utf8ToLatin1(subject), []).some((sub) => sub.link === link);
}

/** A consumer subscribes to its acknowledgements, and the hub announces that. */
export const consumerInterest = (link: Link, name: string, stream?: string): Subscription | null =>
  link.subs?.get(utf8ToLatin1(`${ackPrefix(name, stream)}*.*.*.*.*`)) ?? null;

export const hasConsumer = (link: Link, name: string, stream?: string): boolean =>
  consumerInterest(link, name, stream) !== null;

export const isCluster = ({ leaf }: Link): boolean => leaf?.peerIsClustered === true;

/** JetStream's error while a stream has no leader. */
export const UNAVAILABLE = 10008;

/** Tells whether a link can still bring the receipt of a status, for which the readings wait. */
export class ReceiptOutlook {
  readonly #link: Link;
  readonly #name: string;
  readonly #since: Millis;
  #isRefused = false;
  /** When the stream first acknowledged a status. */
  #storedAt: Millis = Infinity;

  constructor(link: Link, name: string, now: Millis) {
    this.#link = link;
    this.#name = name;
    this.#since = now;
  }

  /** The link's permissions deny the status, or the stream has answered it with this error. */
  refused(code = 0): void {
    this.#isRefused ||= code !== UNAVAILABLE;
  }

  stored(now: Millis): void {
    this.#storedAt = Math.min(this.#storedAt, now);
  }

  /** Valid until the link's first receipt. `answerTime` is how long the hub may take to send one. */
  isHopeless(now: Millis, answerTime: Millis): boolean {
    const link = this.#link;
    // A stream without `republish` stores a status, and sends no receipt.
    if (this.#isRefused || now >= this.#storedAt + answerTime) return true;
    // A cluster hides a stream during an election. A hub's subscriptions precede its first PONG.
    if (isCluster(link) || link.paced?.window.answered === 0) return false;
    if (!hasInterest(link, statusSubject(this.#name))) return true;
    // The interest may be a plain subscriber's. A hub with the device's consumer is only busy.
    return now >= this.#since + answerTime && !hasConsumer(link, this.#name);
  }
}
