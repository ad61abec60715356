/** Copies of messages for a response that must stay consistent while its reads wait for the disk. */
import type { Work } from "../base/worker.ts";
import { loadMessage, MessageView } from "../store/index.ts";
import type { StreamContext } from "./context.ts";

/** The memory of a copy besides its bytes. */
const COPY_BYTES = 512;

export class HeldMessages {
  readonly #stream: StreamContext;
  readonly #copies = new Map<number, MessageView>();
  #chargedBytes = 0;

  constructor(stream: StreamContext) {
    this.#stream = stream;
  }

  /** Copies messages up to `maxBytes` and the memory budget. False if one was removed before its read. */
  *load(seqs: readonly number[], maxBytes: number): Work<boolean> {
    const { store, memory } = this.#stream;
    const view = new MessageView({ isTransient: true });
    let room = maxBytes;
    let isComplete = true;
    for (const seq of seqs) {
      const size = store.sizeAt(seq);
      if (room <= 0 || !memory.requests.fits(size + COPY_BYTES)) break;
      room -= size;
      if (this.#copies.has(seq)) continue;
      memory.requests.charge(size + COPY_BYTES);
      this.#chargedBytes += size + COPY_BYTES;
      if (yield* loadMessage(store, seq, view)) this.#copies.set(seq, view.copy());
      else if (store.has(seq)) break;
      else isComplete = false;
    }
    return isComplete;
  }

  get(seq: number): MessageView | undefined {
    return this.#copies.get(seq);
  }

  release(): void {
    this.#stream.memory.requests.release(this.#chargedBytes);
  }
}
