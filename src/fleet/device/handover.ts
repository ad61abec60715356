/** Gives one command to the local subscribers of its subject, and learns whether one has read it. */
import {
  type Account,
  type FeaturePort,
  isOpen,
  KIND_INTERNAL,
  type Latin1,
  type Link,
  type Subscription,
} from "../../core/index.ts";
import { buildResult, partOf } from "../../core/model/account/match.ts";
import type { BufferPool } from "../../core/bytes/buffer-pool.ts";
import type { CommandRecord } from "./records.ts";

/** A subscription of an importing account stands behind its shadow. */
export function readerOf(sub: Subscription): Subscription {
  const target = sub.receiver?.target;
  return target === undefined ? sub : readerOf(target);
}

/** A passive link, such as the dashboard's, and a local stream get copies, but confirm nothing. */
export function isReader(sub: Subscription): boolean {
  const { link, closed } = readerOf(sub);
  return !closed && !link.isPassive && link.kind !== KIND_INTERNAL;
}

/** The subscriptions that may get a command. It never goes to a hub, whose stream would store it again. */
export function subscribersOf(account: Account, subject: Latin1): Subscription[] {
  return account.sublist.match(subject, []).filter((sub) => {
    const { link, receiver, closed } = readerOf(sub);
    const isUpward = link.leaf !== null && (link.leaf.isSpoke || link.leaf.intake !== null);
    return !closed && !isUpward && receiver?.isRelay !== true;
  });
}

/** What is known about one link's copy of the command. */
interface Copy {
  readonly link: Link;
  readonly subs: Subscription[];
  state: "sent" | "read" | "missed";
  /** For a leaf link, the position that its PONG must confirm. */
  position?: number;
}

export class Handover {
  readonly #copies: Copy[];
  readonly #port: FeaturePort;

  constructor(
    port: FeaturePort,
    pool: BufferPool,
    account: Account,
    subs: readonly Subscription[],
    command: CommandRecord,
  ) {
    this.#port = port;
    const copies = new Map<Link, Copy>();
    const before = new Map<Subscription, number>();
    for (const sub of subs.filter(isReader).map(readerOf)) {
      const copy = copies.get(sub.link) ?? { link: sub.link, subs: [], state: "sent" };
      copies.set(sub.link, copy);
      copy.subs.push(sub);
      before.set(sub, countOf(sub));
    }
    for (const copy of copies.values()) this.#before(copy);
    const { subject, header, payload } = command;
    const m = port.frame({
      subject,
      reply: "",
      header: header.length > 0 ? header : null,
      payload,
    });
    port.publishPermitted(port.own(account), m, buildResult([partOf(subs)], pool).shared);
    this.#copies = [...copies.values()].filter((copy) => {
      if (copy.link.codec !== null) copy.link.codec.onRead = null;
      return copy.subs.some((sub) => countOf(sub) !== before.get(sub));
    });
    for (const copy of this.#copies) this.#after(copy);
  }

  /** The links whose answer is still to come. */
  get links(): Link[] {
    return this.#copies.filter(({ state }) => state === "sent").map(({ link }) => link);
  }

  /** One reader is enough. "missed" means that no subscriber can confirm the command any more. */
  check(): Copy["state"] {
    for (const copy of this.#copies) {
      const { link, position } = copy;
      if (copy.state !== "sent") continue;
      if (position !== undefined && (link.paced?.confirmed(false) ?? 0) >= position)
        copy.state = "read";
      else if (!isOpen(link)) copy.state = "missed";
      else if (position !== undefined && link.paced?.shaper === null) this.#port.requestPong(link);
    }
    if (this.#copies.some(({ state }) => state === "read")) return "read";
    return this.links.length > 0 ? "sent" : "missed";
  }

  /**
   * A client drops a message that crosses its UNSUB, and still answers the PING behind it. Such an
   * UNSUB arrives before the answer to a PING in front of the message.
   */
  #before(copy: Copy): void {
    const { link, subs } = copy;
    if (link.codec !== null) link.codec.onRead = (isRead) => this.#settle(copy, isRead);
    else if (!link.kind.isServer) {
      this.#port.ping(link, () => {
        const hasEnded = ({ closed, max, delivered }: Subscription): boolean =>
          closed && (max === 0 || delivered !== max);
        if (subs.every(hasEnded)) this.#settle(copy, false);
      });
    }
  }

  #after(copy: Copy): void {
    const { link } = copy;
    if (link.paced !== null) {
      copy.position = link.paced.position(link, false);
      this.#port.confirmMessages(link, true);
    } else if (link.codec === null) this.#port.ping(link, () => this.#settle(copy, true));
  }

  #settle(copy: Copy, isRead: boolean): void {
    if (copy.state === "sent") copy.state = isRead ? "read" : "missed";
    this.#port.requestFlush();
  }
}

/** Rises when a subscription gets a message. Messages to servers are counted for their link. */
const countOf = ({ link, delivered }: Subscription): number =>
  link.kind.isServer ? link.outMsgs : delivered;
