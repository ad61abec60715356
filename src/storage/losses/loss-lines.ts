/** Joins the losses of one cause into few log lines, so that a failing disk is not flooded with them. */
import type { Millis } from "../../core/index.ts";
import type { StorageHost } from "../disk.ts";

const FIRST_DELAY: Millis = 1000;
const MAX_DELAY: Millis = 3_600_000;

/** `count` records in `[from, to]` are lost. It is 0 for damage that held no record. */
export interface Loss {
  readonly from: number;
  readonly to: number;
  readonly count: number;
  readonly cause: string;
  /** Where the damage is in its file. */
  readonly detail?: string;
}

interface Line {
  /** The losses that are not logged yet, joined. */
  pending: Loss | null;
  places: number;
  delay: Millis;
  cancel: (() => void) | null;
}

/**
 * The first line of a cause has the losses of the current task. Each further line collects them for
 * twice as long as the one before, because a reader may meet a segment's records over hours.
 */
export class LossLines {
  readonly #host: StorageHost;
  readonly #label: string;
  readonly #lines = new Map<string, Line>();

  constructor(host: StorageHost, label: string) {
    this.#host = host;
    this.#label = label;
  }

  add(loss: Loss): void {
    const key = `${loss.count > 0} ${loss.cause}`;
    const line = this.#lines.get(key) ?? { pending: null, places: 0, delay: 0, cancel: null };
    this.#lines.set(key, line);
    const { pending, delay } = line;
    line.pending = pending === null ? loss : join(pending, loss);
    line.places++;
    if (pending !== null) return;
    line.delay = Math.min(MAX_DELAY, Math.max(FIRST_DELAY, 2 * delay));
    if (delay === 0) this.#host.defer(() => this.#write(line));
    else line.cancel = this.#host.after(delay, () => this.#write(line));
  }

  /** Logs all pending losses now. */
  flush(): void {
    for (const line of this.#lines.values()) {
      line.cancel?.();
      this.#write(line);
    }
    this.#lines.clear();
  }

  #write(line: Line): void {
    if (line.pending === null) return;
    const { count, cause, detail } = line.pending;
    const others = line.places > 1 ? `, and ${line.places - 1} more` : "";
    const text = detail === undefined ? cause : `${cause} (${detail}${others})`;
    const lost = count === 0 ? "" : ` lost ${sequencesOf(line.pending)}`;
    line.pending = line.cancel = null;
    line.places = 0;
    this.#host.log(count === 0 ? "warn" : "error", `Storage of ${this.#label}${lost}: ${text}`);
  }
}

const join = (first: Loss, next: Loss): Loss => ({
  ...first,
  from: Math.min(first.from, next.from),
  to: Math.max(first.to, next.to),
  count: first.count + next.count,
});

function sequencesOf({ from, to, count }: Loss): string {
  if (from === to) return `sequence ${from}`;
  return `${count > to - from ? "" : `${count} of the `}sequences ${from} to ${to}`;
}
