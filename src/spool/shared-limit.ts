/** HOT PATH. A size limit for several spools together. The largest ones give way first. */

/** Finding the largest spools costs a sort, so each eviction frees this much more than it must. */
const SLACK_SHARE = 0.01;
const MAX_SLACK_BYTES = 1024 * 1024;

interface Member {
  readonly queue: { readonly bytes: number };
  /** Evicts the oldest messages until the spool has at most this size. */
  shrinkTo(bytes: number, cause: string): void;
}

export class SharedLimit {
  /** Why messages are discarded, for the log. */
  readonly cause: string;
  readonly #maxBytes: number;
  readonly #evicts: boolean;
  /** The last reported size of each member that is not empty. */
  readonly #sizes = new Map<Member, number>();
  #bytes = 0;

  constructor(maxBytes: number, discard: "old" | "new", cause: string) {
    this.#maxBytes = maxBytes;
    this.#evicts = discard === "old";
    this.cause = cause;
  }

  /** Records the size of a member. 0 removes it. */
  report(member: Member, bytes: number): void {
    this.#bytes += bytes - (this.#sizes.get(member) ?? 0);
    if (bytes === 0) this.#sizes.delete(member);
    else this.#sizes.set(member, bytes);
  }

  /** Makes room for a member to grow by `bytes`. Returns false if there is none. */
  reserve(member: Member, bytes: number): boolean {
    if (bytes > this.#maxBytes) return false;
    this.report(member, member.queue.bytes + bytes);
    if (bytes <= 0 || this.#bytes <= this.#maxBytes) return true;
    this.report(member, member.queue.bytes);
    if (!this.#evicts) return false;
    this.#evict(bytes);
    this.report(member, member.queue.bytes + bytes);
    return true;
  }

  /** Evicts what exceeds a limit that is new. */
  enforce(): void {
    if (this.#evicts && this.#bytes > this.#maxBytes) this.#evict(0);
  }

  /** Shrinks the largest members to one size, and stops as soon as `room` bytes are free. */
  #evict(room: number): void {
    const slack = Math.min(SLACK_SHARE * this.#maxBytes, MAX_SLACK_BYTES);
    const goal = Math.max(0, this.#maxBytes - room - slack);
    const largest = [...this.#sizes].sort((a, b) => b[1] - a[1]);
    let [rest, level] = [this.#bytes, 0];
    for (const [i, [, size]] of largest.entries()) {
      rest -= size;
      level = (goal - rest) / (i + 1);
      if (level >= (largest[i + 1]?.[1] ?? 0)) break;
    }
    for (const [member, size] of largest) {
      if (this.#bytes <= goal) return;
      member.shrinkTo(Math.max(level, size - (this.#bytes - goal)), this.cause);
      this.report(member, member.queue.bytes);
    }
  }
}
