/**
 * HOT PATH (bench rows with a site). The messages that a site's spool takes over from the spools below
 * it: which it stores or refuses, which are repeats, and when their senders may forget them.
 */
import {
  type Account,
  GENERATED_ID,
  isHandedOver,
  isUrgentReply,
  latin1,
  type Link,
  Message,
  OWN_ID,
  readerOf,
  repeatAge,
  subjectOf,
  type Subscription,
} from "../../core/index.ts";
import {
  AT_SITE,
  EARLIER,
  idValueAt,
  OUTSIDE,
  type Spool,
  SpoolRecord,
  type Subjected,
  URGENT,
} from "../../spool/index.ts";
import type { ServerSpoolHost } from "./host.ts";
import { HubInterest } from "./hub-interest.ts";
import { spoolReplyOf, withoutReply } from "./inbox.ts";

/** One generation of remembered IDs: while senders get `safe` promptly, and while they wait for the hub. */
const [FEW_IDS, MANY_IDS] = [2 ** 15, 2 ** 18];
const MAX_ID_LENGTH = 32;
const [CR, BLANK, ID_START] = [13, 32, GENERATED_ID.charCodeAt(0)];
/** Room for `keyOf` to put a hash and an ID together, so that it creates only one string. */
const KEY = new Uint8Array(4 + MAX_ID_LENGTH);
/** More than a spool can have in flight. */
const MAX_UNSAFE = 2 ** 19;
const PRUNE_INTERVAL = 1024;
/** The part of the limits that a backlog may fill. The rest is a reserve for messages that the hub takes now. */
const BACKLOG_SHARE = 0.9;
const TOO_LARGE = 10_054;
/** By default, JetStream's error for a full queue, whose retries do not wait for the byte budget. */
const refusal = (description: string, code = 429, err_code = 10_167): string =>
  JSON.stringify({ error: { code, err_code, description }, stream: "spool", seq: 0 });
const FULL = refusal("the site's spool is full");
const FULL_MEMORY = refusal("the site's spool in memory is full; give the site a store_dir");
const UNWANTED = refusal("the site's hub does not take it");

interface TransitOwner {
  readonly spool: Spool;
  readonly host: ServerSpoolHost;
  readonly link: Link | null;
  /** The spool is on a disk that works. */
  readonly isDurable: boolean;
  /** The uplink has told all its interest. */
  readonly isReady: boolean;
  /** Whether `subjects` covers the message. */
  selects(source: Link, m: Message): boolean;
  wake(): void;
}

export class Transit {
  readonly hubInterest: HubInterest;
  readonly #owner: TransitOwner;
  readonly #spool: Spool;
  readonly #account: Account;
  readonly #record = new SpoolRecord();
  readonly #plain = new Message();
  /** The messages that were routed lately, by `keyOf`: their sequences in the spool, or 0. It is negative if only the hub was to get them. */
  #ids = new Map<string, number>();
  #olderIds = new Map<string, number>();
  /** The key of the message that is being routed, or "" if only the hub is to get it. */
  #keyAtSite = "";
  /**
   * The sequences that each link's `safe` waits for, in the order of their arrival. A message that
   * may be returned to its sender has its reply subject there, and any other has "". The sequence
   * is negative if a receiver at the site has got the message.
   */
  readonly #unsafe = new WeakMap<Link, Map<number, string>>();

  constructor(owner: TransitOwner, account: Account) {
    this.#owner = owner;
    this.#spool = owner.spool;
    this.#account = account;
    this.hubInterest = new HubInterest(owner.spool.queue.log, owner.host);
  }

  mayBeWanted(m: Subjected): boolean {
    return this.#spool.stored.all.match(m) || this.hubInterest.mayWant(m);
  }

  /** Refuses a message for which the spool has no room, so that its sender keeps it. */
  refuses(source: Link, m: Message): boolean {
    if (this.#hasRoom(source, m) || this.#heldCopyOf(m) > 0) return false;
    this.#refuse(source, m);
    return true;
  }

  /** Notes a message that is about to be routed. Returns whether the site's receivers have got it before. */
  isRepeat(source: Link, m: Message): boolean {
    if (source.account !== this.#account && !this.#imports(source, m)) return false;
    const key = (this.#keyAtSite = this.#isAtSite(source, m, source.account) ? keyOf(m) : "");
    const known = this.#lookUp(m);
    this.#remember(key, Math.abs(known ?? 0));
    return key !== "" && known !== undefined && known >= 0;
  }

  /** Stores or refuses a message. `groups` have been served, and `isOutside` says that `subjects` does not cover it. */
  take(source: Link, m: Message, groups: string, isOutside: boolean): boolean {
    const isAtSite = (isOutside || !this.#owner.isDurable) && this.#isAtSite(source, m);
    const seq = this.#heldCopyOf(m) || this.#store(source, m, groups, isOutside, isAtSite);
    if (seq === 0) this.#refuse(source, m);
    else this.stored(source, seq, m, isAtSite);
    return seq > 0;
  }

  /** Makes the link's next `safe` wait for a message. `m` is null if it cannot be returned. */
  stored(source: Link, seq: number, m: Message | null, isAtSite = false): void {
    if (source.leaf?.custody.isWanted !== true) return;
    let unsafe = this.#unsafe.get(source);
    if (unsafe === undefined) this.#unsafe.set(source, (unsafe = new Map<number, string>()));
    const reply = m === null || this.#owner.isDurable ? null : spoolReplyOf(m);
    unsafe.delete(isAtSite ? seq : -seq);
    unsafe.set(isAtSite ? -seq : seq, reply ?? "");
    if (unsafe.size % PRUNE_INTERVAL === 0) this.isSafe(source, seq - 1);
  }

  /** Whether the link's messages up to `seq` are synced or have left. A spool that cannot sync must deliver them. */
  isSafe(link: Link, seq: number): boolean {
    const spool = this.#spool;
    const unsafe = this.#unsafe.get(link);
    for (const [key, reply] of unsafe ?? []) {
      const own = Math.abs(key);
      if (own > seq) break;
      const isKept = !spool.queue.has(own) || (this.#owner.isDurable && spool.isCommitted(own));
      if (!isKept && !this.#givesUp(link, own, reply, key < 0)) return false;
      unsafe?.delete(key);
    }
    return true;
  }

  /**
   * A message that the hub does not take would delay its sender's `safe` without end, so it is returned.
   * If that is impossible, or would hold up a subject of the site's receivers, the message stays here,
   * and delays `safe` only while the hub may want it.
   */
  #givesUp(link: Link, seq: number, reply: string, isAtSite: boolean): boolean {
    const [spool, record] = [this.#spool, this.#record];
    if (!this.#owner.isReady || !spool.queue.read(seq, record)) return false;
    const state = spool.stateOf(record);
    if (state !== "skipped" && state !== "held") return false;
    const rejection = reply === "" ? null : spool.rejectionOf(record);
    if (rejection === null && state === "held") return false;
    if (rejection === null && (reply === "" || isAtSite))
      return !this.mayBeWanted(spool.prefix.apply(record) ?? record);
    const answer = rejection && refusal(rejection.text, 400, rejection.code ?? TOO_LARGE);
    this.#owner.host.port.askPeer(link, reply, "", answer ?? UNWANTED);
    spool.drop(seq, "unneeded");
    this.#owner.wake();
    return true;
  }

  /** Returns the message's sequence, or 0 if there is no room. */
  #store(source: Link, m: Message, groups: string, isOutside: boolean, isAtSite: boolean): number {
    const { bytes, replyStart, replyEnd } = m;
    if (!this.#hasRoom(source, m)) return 0;
    let notes = groups;
    if (isOutside) notes += isAtSite ? ` ${OUTSIDE} ${AT_SITE}` : ` ${OUTSIDE}`;
    if (isUrgentReply(bytes, replyStart, replyEnd)) notes += ` ${URGENT}`;
    const dropsReply = isHandedOver(bytes, replyStart, replyEnd);
    if (dropsReply) notes += ` ${EARLIER}${repeatAge(bytes, replyStart, replyEnd)}`;
    const kept = dropsReply ? withoutReply(m, this.#plain) : m;
    if (!this.#spool.add(kept, notes, null, !this.#mayEvict(source, m))) return 0;
    const key = keyOf(m);
    const { lastSeq } = this.#spool.queue.log;
    const wasAtSite = key === this.#keyAtSite || (this.#lookUp(m) ?? -1) >= 0;
    this.#remember(key, wasAtSite ? lastSeq : -lastSeq);
    return lastSeq;
  }

  /** The sequence of the message's first copy, if that is still in the spool; or 0. */
  #heldCopyOf(m: Message): number {
    const seq = Math.abs(this.#lookUp(m) ?? 0);
    return seq > 0 && this.#spool.queue.has(seq) ? seq : 0;
  }

  /** The entry of a message that is marked as a repeat. A first copy needs no lookup. */
  #lookUp(m: Message): number | undefined {
    if (repeatAge(m.bytes, m.replyStart, m.replyEnd) < 0) return undefined;
    const key = keyOf(m);
    return this.#ids.get(key) ?? this.#olderIds.get(key);
  }

  #remember(key: string, seq: number): void {
    const limit = this.#owner.isDurable || this.#owner.isReady ? FEW_IDS : MANY_IDS;
    if (key !== "" && this.#ids.set(key, seq).size >= limit)
      [this.#olderIds, this.#ids] = [this.#ids, new Map()];
  }

  #hasRoom(source: Link, m: Message): boolean {
    if ((this.#unsafe.get(source)?.size ?? 0) >= MAX_UNSAFE) return false;
    if (this.#spool.fits(m, ROOM_FOR_NOTES) && this.#sparesReserve(source, m)) return true;
    return this.#mayEvict(source, m);
  }

  /** A spool that is full of messages which the hub does not take would refuse all other subjects too. */
  #sparesReserve(source: Link, m: Message): boolean {
    const { settings, queue, index } = this.#spool;
    const used = Math.max(
      queue.count / (settings.maxMsgs || Infinity),
      queue.bytes / (settings.maxBytes || Infinity),
    );
    if (used < BACKLOG_SHARE || index.replacedSize(m) > 0) return true;
    const { link, isReady } = this.#owner;
    if (link === null || !isReady) return this.#isAtSite(source, m);
    // The hub may yet refuse all that it has not answered, so as much room must stay free.
    const unanswered = (used * this.#spool.unanswered) / queue.count;
    return unanswered < 1 - used && !this.#wouldBeStuck(source, m, link);
  }

  /** Whether the message would stay here, because the hub does not take its subject now. */
  #wouldBeStuck(source: Link, m: Message, link: Link): boolean {
    const spool = this.#spool;
    if (spool.holdsSubject(subjectOf(m))) return true;
    const subject = spool.prefix.atHub(subjectOf(m));
    const isAllowed = link.leaf?.sendFilter?.allows(subject) !== false;
    if (isAllowed && this.#account.sublist.match(subject, []).some((sub) => sub.link === link))
      return false;
    // The sender removes such a message if a receiver at the site has got it.
    const isKept = this.#owner.selects(source, m) || (isAllowed && spool.stored.all.match(m));
    return isKept || !this.#isAtSite(source, m);
  }

  /** In an outage, a refusal would stop the site's own receivers too, so their messages replace the oldest. */
  #mayEvict(source: Link, m: Message): boolean {
    const { discard } = this.#spool.settings;
    if (discard !== "auto") return discard === "old";
    return this.#owner.isDurable && !this.#owner.isReady && this.#isAtSite(source, m);
  }

  /** Whether anybody but this spool's hub gets the message. Another hub counts too. */
  #isAtSite(source: Link, m: Message, account = this.#account): boolean {
    const { singles, queues, servers, fans } = account.resolve(m).result;
    if (fans.length > 0 || this.#hasOther(singles, source)) return true;
    for (const { subs } of queues) if (this.#hasOther(subs, source)) return true;
    return this.#hasOther(servers, source);
  }

  /** Whether a stream import brings this spool a message of another account. */
  #imports(source: Link, m: Message): boolean {
    for (const sub of source.account.resolve(m).result.singles) {
      const { account, receiver } = readerOf(sub);
      if (account === this.#account && receiver?.isRelay === true) return true;
    }
    return false;
  }

  #hasOther(subs: readonly Subscription[], source: Link): boolean {
    for (const sub of subs) {
      const { link, receiver } = readerOf(sub);
      if (receiver?.isRelay !== true && link !== source && link !== this.#owner.link) return true;
    }
    return false;
  }

  #refuse(source: Link, m: Message): void {
    const reply = spoolReplyOf(m);
    const answer = this.#owner.isDurable ? FULL : FULL_MEMORY;
    if (reply !== null) this.#owner.host.port.askPeer(source, reply, "", answer);
  }
}

/** The notes replace a longer reply subject, unless the message keeps that. */
const ROOM_FOR_NOTES = ` ${OUTSIDE} ${AT_SITE} ${URGENT}`;

/** A generated ID and the hash of its subject, so that only a sender of that subject can forge it; or "". */
function keyOf(m: Message): string {
  const { bytes, hash } = m;
  let at = idValueAt(m);
  if (at === 0 || repeatAge(bytes, m.replyStart, m.replyEnd) === OWN_ID) return "";
  while (bytes[at] === BLANK) at++;
  if (bytes[at] !== ID_START) return "";
  let length = 0;
  for (; length < 4; length++) KEY[length] = hash >> (8 * length);
  while (length < KEY.length && bytes[at] !== CR) KEY[length++] = bytes[at++] as number;
  return bytes[at] === CR ? latin1(KEY, 0, length) : "";
}
