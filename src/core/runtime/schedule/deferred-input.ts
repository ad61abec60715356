/**
 * Holds input that has to wait. When a link's input takes longer than one time slice, the rest is
 * kept here and the link is not read. Waiting links then continue round-robin by account, one turn
 * each, which ends with the time slice or with the link's input.
 *
 * A link can also be held: it gets no turn until every holder has released it.
 */
import { FairQueue } from "../../contract/fair-queue.ts";
import type { MemoryBudget } from "../../contract/memory-budget.ts";
import type { Account } from "../../model/account/account.ts";
import type { Link } from "../../model/link/link.ts";

const NOTHING = new Uint8Array(0);
/** The charge for a disconnected link besides its input. No socket limits the number of these. */
const LINK_BYTES = 8 * 1024;

/** The unit of fairness: an account, or a link that carries many accounts. */
type Party = Account | Link;

function partyOf(link: Link): Party {
  return link.kind.carriesManyAccounts ? link : link.account;
}

export class DeferredInput {
  /** The unparsed input of each link that is queued or held. */
  readonly #input = new Map<Link, Uint8Array>();
  readonly #queue = new FairQueue<Party, Link>();
  readonly #holders = new Map<Link, Set<object>>();
  readonly #slowParties = new Set<Party>();
  /** Enforces `max_closing_pending` on the last input of disconnected links. */
  readonly #closing: MemoryBudget<Link>;
  /** The compressed bytes that the driver held when each of those links disconnected. */
  readonly #packedBytes = new Map<Link, number>();

  constructor(closing: MemoryBudget<Link>) {
    this.#closing = closing;
  }

  /** The number of links that are queued or held. */
  get size(): number {
    return this.#input.size;
  }

  /** No link is queued for a turn. Some may be held. */
  get isEmpty(): boolean {
    return this.#queue.size === 0;
  }

  /** Whether the link is queued or held. */
  has(link: Link): boolean {
    return this.#input.size > 0 && this.#input.has(link);
  }

  /** The unparsed input of each link that is queued or held. */
  get waiting(): ReadonlyMap<Link, Uint8Array> {
    return this.#input;
  }

  hasInput(link: Link): boolean {
    return (this.#input.get(link) ?? NOTHING).length > 0;
  }

  /**
   * One operation of this link took long. Hundreds of links of its account may have such an
   * operation ready, so their input is deferred until the account's next turn.
   */
  slowDown(link: Link): void {
    if (!link.kind.carriesManyAccounts) this.#slowParties.add(link.account);
  }

  /** Whether `slowDown` applies to new input of this link. */
  mustDefer(link: Link): boolean {
    const slow = this.#slowParties;
    return slow.size > 0 && link.state === "active" && slow.has(partyOf(link));
  }

  /** Appends input, and queues the link unless it is held. Copies the bytes unless `isOwned`. */
  add(link: Link, input: Uint8Array, isOwned: boolean): void {
    if (!this.#holders.has(link)) this.#queue.add(partyOf(link), link);
    const before = this.#input.get(link) ?? NOTHING;
    if (before.length === 0) {
      this.#input.set(link, isOwned ? input : new Uint8Array(input));
      return;
    }
    const both = new Uint8Array(before.length + input.length);
    both.set(before);
    both.set(input, before.length);
    this.#input.set(link, both);
  }

  /** Removes the link whose turn it is, with its input. */
  next(): [Link, Uint8Array] | null {
    const party = this.#queue.firstKey;
    const link = this.#queue.shift();
    if (party === undefined || link === undefined) return null;
    const input = this.#input.get(link) ?? NOTHING;
    this.#input.delete(link);
    this.#slowParties.delete(party);
    return [link, input];
  }

  hold(link: Link, by: object): void {
    const holders = this.#holders.get(link);
    if (holders !== undefined) {
      holders.add(by);
      return;
    }
    this.#holders.set(link, new Set([by]));
    this.#queue.delete(link);
    if (!this.#input.has(link)) this.#input.set(link, NOTHING);
    // Stops the parser, in case it is in the middle of this link's chunk.
    link.parse.isDeferred = true;
  }

  release(link: Link, by: object): void {
    const holders = this.#holders.get(link);
    if (holders?.delete(by) !== true || holders.size > 0) return;
    this.#holders.delete(link);
    link.parse.isDeferred = false;
    // A link without input is queued too, because reading resumes in its turn.
    this.#queue.add(partyOf(link), link);
  }

  /**
   * Charges the remaining input of a disconnected link, and `packed` bytes that its driver holds,
   * until it closes. Returns false, and reports the limit, if they do not fit.
   */
  chargeLastInput(link: Link, packed: number): boolean {
    const budget = this.#closing;
    const packedBytes = this.#packedBytes.get(link) ?? packed;
    const input = this.#input.get(link) ?? NOTHING;
    const unfinished = link.parse.carry?.bytes.length ?? 0;
    const bytes = LINK_BYTES + packedBytes + input.buffer.byteLength + unfinished;
    const more = bytes - budget.chargeOf(link);
    if (more > 0 && !budget.fits(more)) {
      budget.report(link.account.name);
      return false;
    }
    budget.setCharge(link, bytes);
    this.#packedBytes.set(link, packedBytes);
    return true;
  }

  closed(link: Link): void {
    this.#queue.delete(link);
    this.#input.delete(link);
    this.#holders.delete(link);
    this.#closing.setCharge(link, 0);
    this.#packedBytes.delete(link);
    // The peer may have reconnected: its new link is held until this one has closed.
    if (link.leaf !== null) for (const next of this.#holders.keys()) this.release(next, link);
  }
}
