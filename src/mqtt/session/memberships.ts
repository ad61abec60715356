/** A session's shared subscriptions that read a group's queue. */
import type { Procedure } from "../../core/index.ts";
import type { Filter } from "./filter.ts";
import { Share } from "./share.ts";
import { ShareMemory } from "./share-memory.ts";
import type { Member } from "./share-reader.ts";

export class Memberships {
  readonly #session: Omit<Member, "filter">;
  readonly #shares = new Map<Filter, Share>();
  /** Those that have ended while the client had open jobs from them. */
  #ended: Share[] = [];
  #hasLeft = false;

  constructor(session: Omit<Member, "filter" | "memory">) {
    this.#session = { ...session, memory: new ShareMemory(session.store) };
  }

  /** Whether a filter that was lowered to QoS 0 has had all the jobs that were queued for it. */
  hasFinished(filter: Filter): boolean {
    return this.#shares.get(filter)?.hasFinished === true;
  }

  /** Joins and leaves groups to match the filters. */
  *update(filters: Iterable<Filter>): Procedure {
    for (const [filter, share] of this.#shares) {
      if (!filter.readsStore || (share.isEnding && filter.qos > 0)) {
        share.unsubscribe();
        this.#shares.delete(filter);
        this.#ended.push(share);
      } else if (!share.isEnding && filter.qos === 0) yield* share.join();
    }
    this.#ended = this.#ended.filter(({ hasJobs }) => hasJobs);
    for (const filter of filters) {
      if (this.#hasLeft) return;
      if (filter.queue === "" || !filter.readsStore || this.#shares.has(filter)) continue;
      const share = new Share({ ...this.#session, filter });
      this.#shares.set(filter, share);
      yield* share.join();
    }
  }

  *rejoin(): Procedure {
    for (const share of this.#shares.values()) yield* share.join();
  }

  /** Makes each group's queue last as long as the session. */
  *extendQueues(): Procedure {
    for (const share of this.#shares.values()) yield* share.extendQueues();
  }

  leave(): void {
    this.#hasLeft = true;
    for (const share of [...this.#shares.values(), ...this.#ended]) share.leave();
  }
}
