/** Slowly verifies the segments that a start has not read, so that their damage is counted too. */
import type { Millis } from "../../core/index.ts";
import type { LogState } from "../log-state.ts";
import type { Range } from "../removals.ts";
import { Scanner, type ScanVisitor } from "../read/segment-scan.ts";
import type { Segment } from "../segment.ts";
import { pause, runSteps, type Steps, until } from "../steps.ts";
import type { TableCache } from "./table-cache.ts";

/** A server verifies one segment in this time: at most 70 GB a day. */
const INTERVAL: Millis = 10_000;

export class Scrubber {
  readonly #state: LogState;
  readonly #cache: TableCache;
  readonly #unread: Segment[];
  readonly #verify: (seq: number) => void;
  #cancel: (() => void) | null = null;
  #isStopped = false;

  /** `verify` reads a record, and counts it as lost if it is damaged. */
  constructor(
    state: LogState,
    cache: TableCache,
    unread: Segment[],
    verify: (seq: number) => void,
  ) {
    this.#state = state;
    this.#cache = cache;
    this.#unread = unread;
    this.#verify = verify;
    this.#schedule();
  }

  stop(): void {
    this.#isStopped = true;
    this.#cancel?.();
  }

  #schedule(): void {
    const { host, index } = this.#state;
    const unread = this.#unread;
    if (unread.length === 0 || this.#isStopped) return;
    this.#cancel = host.after(INTERVAL * Math.max(1, this.#cache.logs.size), () => {
      // A random order also covers the log of a server that restarts often.
      const [segment] = unread.splice(Math.floor(host.random() * unread.length), 1) as [Segment];
      const isOver = (): boolean => this.#isStopped || !index.segments.includes(segment);
      runSteps(host, until(isOver, this.#scrub(segment)), (error) => {
        if (error !== null && !isOver()) unread.push(segment);
        this.#schedule();
      });
    });
  }

  *#scrub(segment: Segment): Steps {
    const { disk, codec, index } = this.#state;
    const suspects: Range[] = [];
    let [from, isDamaged] = [segment.base, false];
    const pass = ({ seq }: { seq: number }): void => {
      if (isDamaged) suspects.push([from, seq]);
      from = seq + 1;
      isDamaged = false;
    };
    const visitor: ScanVisitor = { frame: pass, damage: () => void (isDamaged = true) };
    yield* new Scanner(disk, codec, false).scan(segment, visitor, takeTurns);
    pass({ seq: segment.last });
    for (const [first, last] of suspects) {
      for (let seq = index.next(first); seq !== 0 && seq <= last; seq = index.next(seq + 1)) {
        this.#verify(seq);
        yield pause;
      }
    }
  }
}

function* takeTurns(): Steps {
  yield pause;
}
