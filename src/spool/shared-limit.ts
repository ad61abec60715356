/** HOT PATH. A size limit for several spools together. The largest ones give way first. */

/** Finding the largest spools costs a sort, so each eviction frees this much more than it must. */
const SLACK_SHARE = 0.01;
const MAX_SLACK_BYTES = 1024 * 1024;

interface Member {
  readonly queue: { readonly bytes: number };
  /** Evicts the oldest messages until the spool has at most this size. */
  shrinkTo(bytes: number, withUrgent: boolean, cause: string): void;
}

export class SharedLimit {
  /** Why messages are discarded, for the log. */
  readonly cause: string;
  readonly #maxBytes: number;
  readonly #evicts: boolean;
  /** The last reported size of each member that is not empty. */
  readonly #sizes = new Map<Member, number>();
  #bytes = 0;
  /** False once an eviction has left only urgent messages, which saves the next ones their sort. */
  #mayHaveOrdinary = true;

  constructor(maxBytes: number, discard: "auto" | "old" | "new", cause: string) {
    this.#maxBytes = maxBytes;
    this.#evicts = discard !== "new";
    this.cause = cause;
  }

  /** Adds a member, which may bring a backlog. */
  join(member: Member): void {
    this.#mayHaveOrdinary = true;
    this.report(member, member.queue.bytes);
  }

  /** Records the size of a member. 0 removes it. */
  report(member: Member, bytes: number): void {
    this.#bytes += bytes - (this.#sizes.get(member) ?? 0);
    if (bytes === 0) this.#sizes.delete(member);
    else this.#sizes.set(member, bytes);
  }

  /**
   * Makes room for a member to grow by `bytes`. Returns false if there is none. As at a spool's own
   * limit, an urgent message always evicts ordinary ones, and except with `discard: new` also its like.
   */
  reserve(member: Member, bytes: number, isUrgent: boolean, mayEvictAny = true): boolean {
    if (bytes > this.#maxBytes || (!mayEvictAny && this.#excess(member, bytes) > 0)) return false;
    const { queue } = member;
    // With `discard: new`, the member's own messages give way first, which needs no sort.
    if (isUrgent && !this.#evicts && this.#excess(member, bytes) > 0)
      member.shrinkTo(queue.bytes - this.#excess(member, bytes), false, this.cause);
    const withUrgent = this.#evicts && isUrgent;
    const mayEvict = withUrgent || ((this.#evicts || isUrgent) && this.#mayHaveOrdinary);
    if (mayEvict && this.#excess(member, bytes) > 0) this.#evict(bytes, withUrgent);
    if (this.#excess(member, bytes) > 0) return false;
    this.#mayHaveOrdinary ||= !isUrgent;
    this.report(member, queue.bytes + bytes);
    return true;
  }

  /** Evicts what exceeds a limit that is new. */
  enforce(): void {
    if (this.#evicts && this.#bytes > this.#maxBytes) this.#evict(0, true);
  }

  /** The bytes that are missing for a member to grow by `bytes`. */
  #excess(member: Member, bytes: number): number {
    this.report(member, member.queue.bytes);
    return bytes > 0 ? this.#bytes + bytes - this.#maxBytes : 0;
  }

  /** Shrinks the largest members to one size, and stops as soon as `room` bytes are free. */
  #evict(room: number, withUrgent: boolean): void {
    const slack = Math.min(SLACK_SHARE * this.#maxBytes, MAX_SLACK_BYTES);
    const goal = Math.max(0, this.#maxBytes - room - slack);
    const largest = [...this.#sizes].sort((a, b) => b[1] - a[1]);
    let [rest, level] = [this.#bytes, 0];
    for (const [i, [, size]] of largest.entries()) {
      rest -= size;
      level = (goal - rest) / (i + 1);
      if (level >= (largest[i + 1]?.[1] ?? 0)) break;
    }
    const shrink = (least: number, evictsUrgent: boolean): void => {
      for (const [member] of largest) {
        if (this.#bytes <= goal) return;
        const size = Math.max(least, member.queue.bytes - (this.#bytes - goal));
        member.shrinkTo(size, evictsUrgent, this.cause);
        this.report(member, member.queue.bytes);
      }
    };
    shrink(level, false);
    // The largest may have only urgent messages left.
    if (this.#bytes + room > this.#maxBytes) shrink(0, false);
    this.#mayHaveOrdinary = this.#bytes + room <= this.#maxBytes;
    if (!this.#mayHaveOrdinary && withUrgent) shrink(level, true);
  }
}
