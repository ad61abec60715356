/**
 * The buffers of one socket's compressed chunks. HOT PATH. V8 counts each new buffer against its
 * small heap, so a busy link would cause a full collection for every few megabytes of output.
 * Written buffers therefore go to a list that the thread's sockets share. The list is held weakly,
 * so an idle process releases it.
 */

/** Smaller chunks come from Node's own pool. */
const MIN_BYTES = 4096;
const MAX_FREE_BYTES = 4 * 1024 * 1024;
/** A socket that never drains leaves further buffers to the garbage collector. */
const MAX_LENT = 16;

interface FreeBuffers {
  bytes: number;
  readonly bySize: Map<number, Uint8Array[]>;
}

let free: WeakRef<FreeBuffers> | undefined;

export class ChunkBuffers {
  readonly #lent: Uint8Array[] = [];

  /** The content is undefined, and may be another socket's. The caller must overwrite all of it. */
  allocate(length: number): Uint8Array {
    if (length < MIN_BYTES) return Buffer.allocUnsafe(length);
    // There are two sizes for each power of two.
    const step = 1 << (30 - Math.clz32(length));
    const size = Math.ceil(length / step) * step;
    const kept = free?.deref();
    let buffer = kept?.bySize.get(size)?.pop();
    if (kept !== undefined && buffer !== undefined) kept.bytes -= size;
    buffer ??= Buffer.allocUnsafeSlow(size);
    if (this.#lent.length < MAX_LENT) this.#lent.push(buffer);
    return buffer.subarray(0, length);
  }

  /** Call this once the socket has written all chunks. */
  release(): void {
    if (this.#lent.length === 0) return;
    let kept = free?.deref();
    if (kept === undefined) free = new WeakRef((kept = { bytes: 0, bySize: new Map() }));
    for (const buffer of this.#lent.splice(0)) {
      if (kept.bytes + buffer.length > MAX_FREE_BYTES) continue;
      kept.bytes += buffer.length;
      const list = kept.bySize.get(buffer.length);
      if (list === undefined) kept.bySize.set(buffer.length, [buffer]);
      else list.push(buffer);
    }
  }
}
