/**
 * Fair turns. Input whose work takes longer than a turn is put by, and its link is not read in the meantime; the others
 * have their turn first, and those that wait go on one after the other, account by account. What the work is does not matter.
 *
 * Nothing is taken from a link that is `held`, until everybody who holds it has released it.
 */
import type { Account } from "../../model/account/account.ts";
import type { Link } from "../../model/link/link.ts";

const NOTHING = new Uint8Array(0);
/** What a link whose transport is gone counts for besides its input. No socket bounds their number. */
const LINK_BYTES = 8 * 1024;

/** Who takes turns with others. A route is one by itself: it speaks for many accounts. */
type Party = Account | Link;

function partyOf(link: Link): Party {
  return link.route === null ? link.account : link;
}

export class DeferredInput {
  /** What they sent and is not taken yet, in memory of our own. */
  readonly #rests = new Map<Link, Uint8Array>();
  /** Who has waited longest comes first. Some may wait no more. */
  readonly #order = new Map<Party, Set<Link>>();
  readonly #slow = new Set<Party>();
  readonly #held = new Map<Link, Uint8Array>();
  readonly #holders = new Map<Link, Set<object>>();
  readonly #last = new Map<Link, { readonly packed: number; readonly bytes: number }>();
  #lastBytes = 0;

  /** Nobody waits for a turn. */
  get isEmpty(): boolean {
    return this.#rests.size === 0;
  }

  has(link: Link): boolean {
    if (this.#rests.size + this.#held.size === 0) return false;
    return this.#rests.has(link) || this.#held.has(link);
  }

  /**
   * One operation of this link was long. Hundreds of its account may have such a one ready, so until the account's next turn
   * their input waits unread.
   */
  slowDown(link: Link): void {
    if (link.route === null) this.#slow.add(link.account);
  }

  /** Whether what it has just sent waits for a turn. */
  putsBy(link: Link): boolean {
    return this.#slow.size > 0 && link.state === "active" && this.#slow.has(partyOf(link));
  }

  /** Something that it sent is not taken yet. */
  hasInput(link: Link): boolean {
    return (this.#rests.get(link) ?? this.#held.get(link) ?? NOTHING).length > 0;
  }

  hold(link: Link, by: object): void {
    const holders = this.#holders.get(link);
    if (holders !== undefined) {
      holders.add(by);
      return;
    }
    this.#held.set(link, this.#rests.get(link) ?? NOTHING);
    this.#rests.delete(link);
    this.#holders.set(link, new Set([by]));
    // What is left of the chunk that is being parsed.
    link.parse.rests = true;
  }

  release(link: Link, by: object): void {
    const holders = this.#holders.get(link);
    if (holders?.delete(by) !== true || holders.size > 0) return;
    const rest = this.#held.get(link) ?? NOTHING;
    this.#forget(link);
    link.parse.rests = false;
    // Also if nothing has come: it may not have been read since it was last its turn.
    this.#rests.set(link, rest);
    this.#lineUp(link);
  }

  /**
   * Makes room for the last turns of a link without a transport, and again when it holds more. False: all would hold more than
   * `most` bytes.
   */
  keepLast(link: Link, packed: number, most: number): boolean {
    const before = this.#last.get(link) ?? { packed, bytes: 0 };
    const rest = this.#rests.get(link) ?? this.#held.get(link) ?? NOTHING;
    const unfinished = link.parse.carry?.bytes.length ?? 0;
    const bytes = LINK_BYTES + before.packed + rest.buffer.byteLength + unfinished;
    if (bytes > before.bytes && this.#lastBytes + bytes - before.bytes > most) return false;
    this.#last.set(link, { packed: before.packed, bytes });
    this.#lastBytes += bytes - before.bytes;
    return true;
  }

  closed(link: Link): void {
    this.#forget(link);
    this.#lastBytes -= this.#last.get(link)?.bytes ?? 0;
    this.#last.delete(link);
    // Its peer may be back, and wait behind what it sent before.
    if (link.leaf !== null) for (const next of this.#holders.keys()) this.release(next, link);
  }

  /** Puts by what is left of a chunk, behind what the link sent before. */
  add(link: Link, rest: Uint8Array, isOwned: boolean): void {
    const map = this.#held.has(link) ? this.#held : this.#rests;
    if (!map.has(link)) this.#lineUp(link);
    const before = map.get(link) ?? NOTHING;
    if (before.length === 0) {
      map.set(link, isOwned ? rest : new Uint8Array(rest));
      return;
    }
    const both = new Uint8Array(before.length + rest.length);
    both.set(before);
    both.set(rest, before.length);
    map.set(link, both);
  }

  /** Whose turn it is, with what waits. */
  next(): [Link, Uint8Array] | null {
    for (const [party, links] of this.#order) {
      this.#order.delete(party);
      for (const link of links) {
        links.delete(link);
        const rest = this.#rests.get(link);
        if (rest === undefined) continue;
        this.#rests.delete(link);
        this.#slow.delete(party);
        if (links.size > 0) this.#order.set(party, links);
        return [link, rest];
      }
    }
    return null;
  }

  #lineUp(link: Link): void {
    const party = partyOf(link);
    this.#order.set(party, (this.#order.get(party) ?? new Set<Link>()).add(link));
  }

  #forget(link: Link): void {
    this.#order.get(partyOf(link))?.delete(link);
    this.#rests.delete(link);
    this.#held.delete(link);
    this.#holders.delete(link);
  }
}
