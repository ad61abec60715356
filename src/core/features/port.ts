/**
 * The interface through which a feature, such as JetStream, MQTT or the spool, uses the engine. Each
 * feature has one port. The port announces interest before a message can overtake it, gives each
 * message an origin, and makes sure that a flush follows.
 */
import { type Latin1, utf8ToLatin1 } from "../bytes/ascii.ts";
import type { Account } from "../model/account/account.ts";
import { buildResult, type Match, partOf, type QueueGroup } from "../model/account/match.ts";
import type { FeatureIdentity, Identity } from "../model/link/identity.ts";
import { permitsInterest } from "../model/link/leaf-state.ts";
import { Link, type Receiver, type Subscription } from "../model/link/link.ts";
import { Message, subjectOf } from "../model/message.ts";
import { FrameBuilder, type FrameParts } from "../protocol/frame-builder.ts";
import { addSubscription, removeSubscription } from "../registry/subscriptions.ts";
import { deliver } from "../routing/deliver/deliver.ts";
import { forwardIfLineFits } from "../routing/forward/forward.ts";
import { isReserved, refusePublish } from "../routing/publish.ts";
import { mayAnswer } from "../routing/replies/reply-permissions.ts";
import { deliverFromPeer } from "../routing/rewrite/stored-subject.ts";
import { flushControlLines } from "../runtime/output/flush.ts";
import { send } from "../runtime/output/send.ts";
import { writePing } from "../runtime/schedule/deadlines.ts";
import { FeatureRunner } from "./runner.ts";

/**
 * Who publishes a message: a link, a user whose link may be gone (`identityOf`), or the feature
 * itself (`FeaturePort.own`). It decides the account, the permissions and `Nats-Request-Info`.
 */
export type Origin = Link | Identity;

/** The result of `publish` when the origin lacks the permission. */
export const DENIED = -1;
const [DOLLAR, UNDERSCORE] = [36, 95];

export class FeaturePort extends FeatureRunner {
  /** Lays out the feature's messages. Publish each before the next is begun. */
  readonly builder = new FrameBuilder(this.engine.output.pool, new Message());
  #checked = this.builder.frame;
  readonly #checkedSubject = (): Latin1 => subjectOf(this.#checked);

  /** The origin of messages that no single user sends, such as a stream's. Keep and reuse it. */
  own(account: Account): FeatureIdentity {
    return { account, feature: this.name, publishFilter: null };
  }

  /** `receiver` runs during routing. The interest is announced unless the receiver is a relay. */
  subscribe(
    account: Account,
    subject: Latin1,
    receiver: Receiver,
    queue: Latin1 = "",
  ): Subscription {
    const sub = this.engine.internal.prepare(account, subject, queue, receiver);
    if (receiver.isRelay === true) {
      account.insert(sub);
      account.observer?.added(sub);
    } else addSubscription(this.engine, sub);
    this.requestFlush();
    return sub;
  }

  unsubscribe(sub: Subscription): void {
    removeSubscription(this.engine, sub);
    this.requestFlush();
  }

  frame(parts: FrameParts): Message {
    return this.builder.build(parts, this.engine.accounts.hashKey);
  }

  /** HOT PATH. Routes and releases a message. Returns the number of receivers, or `DENIED`. */
  publish(origin: Origin, m: Message): number {
    if (this.#isKnownAllowed(origin, m) || this.permits(origin, subjectOf(m)))
      return this.publishPermitted(origin, m);
    m.release();
    return DENIED;
  }

  /**
   * HOT PATH. Like `publish`, for a message that needs no permission of its own, such as the stored
   * copy of a permitted one. With `hasStoredSubject`, clients see the subject in the reply's suffix.
   */
  publishPermitted(
    origin: Origin,
    m: Message,
    match: Match = origin.account.resolve(m),
    hasStoredSubject = false,
  ): number {
    const { engine } = this;
    let delivered = 0;
    const { count, servers, queues } = match.result;
    if (count > 0) {
      const source = origin instanceof Link ? origin : null;
      m.begin(m.owned);
      m.identity = source === null ? origin : null;
      if (servers.length > 0 || queues.length > 0 || m.replyEnd !== 0) this.#announceNow();
      else this.requestFlush();
      delivered = hasStoredSubject
        ? deliverFromPeer(engine, source, m, match)
        : deliver(engine, source, m, match);
    }
    m.release();
    return delivered;
  }

  /** Publishes a message to these subscriptions only. */
  publishTo(account: Account, subs: readonly Subscription[], parts: FrameParts): void {
    if (subs.length === 0) return;
    const { shared } = buildResult([partOf(subs)], this.engine.output.pool);
    this.publishPermitted(this.own(account), this.frame(parts), shared);
  }

  /** Checks a publish permission. For a link, this uses up an allowed response or logs the violation. */
  permits(origin: Origin, subject: Latin1): boolean {
    const { engine } = this;
    const isFree = !isReserved(engine, origin, subject);
    if (isFree && origin.publishFilter?.allows(subject) !== false) return true;
    if (!(origin instanceof Link)) return false;
    if (isFree && mayAnswer(engine, origin, subject)) return true;
    refusePublish(engine, origin, subject, null);
    return false;
  }

  /**
   * HOT PATH. Sends a message to one server, under that link's permissions. It reaches no import
   * here, and the peer takes the link as its origin. Returns 1 if it was sent.
   */
  forward(link: Link, m: Message, match: Match, groups: QueueGroup[] | null = null): number {
    this.#announceNow();
    return forwardIfLineFits(this.engine, null, m, match, link, groups);
  }

  /** Sends a PING to a leaf link, unless one is unanswered. */
  requestPong(link: Link): void {
    const { paced } = link;
    if (paced === null || paced.window.unanswered > 0 || link.state !== "active") return;
    paced.pingWanted = true;
    if (!link.dirty) this.engine.output.markDirty(link);
    this.requestFlush();
  }

  /**
   * Sends a PING to a link without a send window. `answered` runs while its PONG is parsed, so the
   * peer has read all earlier output. It never runs if the link closes first.
   */
  ping(link: Link, answered: () => void): void {
    const { deadlines } = link;
    writePing(this.engine, link);
    (deadlines.pongWaiters ??= []).push({ left: deadlines.unansweredPings, answered });
    this.requestFlush();
  }

  /** Makes sure that a PING follows a leaf link's messages. With `atOnce`, they stop lingering. */
  confirmMessages(link: Link, atOnce: boolean): void {
    if (atOnce) (link.paced?.shaper ?? link.paced?.defaultLinger)?.release();
    link.paced?.askToConfirm(link);
    if (!link.dirty) this.engine.output.markDirty(link);
    this.requestFlush();
  }

  /** Tells a leaf node that this server has got an uplink since the handshake. */
  announceSite(link: Link): void {
    if (link.leaf !== null) link.leaf.custody.isAtSite = true;
    send(this.engine, link, 'INFO {"uplink":"spool"}\r\n');
  }

  /**
   * Sends a small request to a service of the server behind a leaf link. It overtakes waiting
   * messages and ignores the JetStream domain border. The caller checks the link's permissions, and
   * asks again on the next link if it still needs to.
   */
  askPeer(link: Link, subject: string, reply: string, body: string, header = ""): void {
    const payload = header + utf8ToLatin1(body);
    const names = utf8ToLatin1(reply === "" ? subject : `${subject} ${reply}`);
    const paced = link.leaf?.solicited === true ? link.paced : null;
    if (paced?.controlBox(link, this.engine.output.pool) === link.out) {
      paced.relays(link, false);
      paced.controlMsgs++;
    }
    const start = header === "" ? `LMSG ${names}` : `HMSG ${names} ${header.length}`;
    send(this.engine, link, `${start} ${payload.length}\r\n${payload}\r\n`);
    this.requestFlush();
  }

  /** Writes all changed interest to a leaf link now, so that no later PING or PONG overtakes it. */
  sendInterest(link: Link): void {
    this.#announceNow();
    flushControlLines(this.engine, link);
  }

  /**
   * Announces or withdraws a subject on one leaf link, as a signal to the peer. It follows all
   * changed interest. Returns false if the link is closed or may not get the subject.
   */
  announceMarker(link: Link, subject: Latin1, isOn: boolean): boolean {
    if (link.leaf === null || link.state !== "active") return false;
    if (isOn && !permitsInterest(link.leaf, subject)) return false;
    this.#announceNow();
    send(this.engine, link, `${isOn ? "LS+" : "LS-"} ${subject}\r\n`);
    this.requestFlush();
    return true;
  }

  /** Stops or resumes announcing a subject to one leaf link. The link gets all other interest first. */
  withhold(link: Link, subject: Latin1, isWithheld: boolean): void {
    if (link.leaf === null) return;
    link.account.interest.withhold(link.leaf, subject, isWithheld);
    if (isWithheld) this.engine.output.announcer.finish(link);
    this.interestChanged(link.account);
  }

  /** Call this after changing `account.interest` without a subscription. */
  interestChanged(account: Account): void {
    this.engine.output.announcer.changed(account);
    this.requestFlush();
  }

  #announceNow(): void {
    this.engine.output.announcer.announceNow();
    this.requestFlush();
  }

  /** Makes no string of a subject that the match cache knows to be allowed. */
  #isKnownAllowed({ account, publishFilter }: Origin, m: Message): boolean {
    const first = m.bytes[m.subjectStart];
    if (first === DOLLAR || first === UNDERSCORE) return false;
    if (publishFilter === null) return true;
    this.#checked = m;
    return account.resolveForFilters(m).allows(publishFilter, this.#checkedSubject);
  }
}
