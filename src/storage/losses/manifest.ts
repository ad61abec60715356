/**
 * The manifest says which sequences are live in a log's closed segments. It is the body of the LAST
 * frame that starts a segment. `docs/internals/formats.md` has the layout.
 */
import { ByteReader, ByteWriter, MalformedError } from "../bytes.ts";
import type { Segment } from "../segment.ts";

const VERSION = 1;

/** `live` of the sequences in `[from, to]` are records. A run with gaps lies in one segment. */
export interface Run {
  readonly from: number;
  readonly to: number;
  readonly live: number;
}

export const hasGaps = ({ from, to, live }: Run): boolean => live <= to - from;

/** Needs no table. Segments without gaps share a run, so a stream with limits has only one. */
export function encodeManifest(closed: readonly Segment[]): Uint8Array {
  const runs: Run[] = [];
  for (const segment of closed) {
    if (segment.live === 0) continue;
    const run = runOf(segment);
    const previous = runs.at(-1);
    if (previous?.to !== run.from - 1 || hasGaps(previous) || hasGaps(run)) runs.push(run);
    else runs[runs.length - 1] = { ...run, from: previous.from, live: previous.live + run.live };
  }
  const out = new ByteWriter().varint(VERSION);
  for (const { from, to, live } of runs)
    out
      .varint(from)
      .varint(to - from)
      .varint(live);
  return out.written();
}

function runOf({ base, firstLive, count, last, live, seqs, paged }: Segment): Run {
  const isConsecutive = seqs === null && paged?.isSparse !== true;
  return { from: base + firstLive, to: isConsecutive ? base + count - 1 : last, live };
}

/** Null if the body is malformed or of another version. */
export function decodeManifest(bytes: Uint8Array): Run[] | null {
  const body = new ByteReader(bytes);
  const runs: Run[] = [];
  try {
    if (body.varint() !== VERSION) return null;
    while (body.remaining > 0) {
      const from = body.varint();
      runs.push({ from, to: from + body.varint(), live: body.varint() });
    }
  } catch (error) {
    if (error instanceof MalformedError) return null;
    throw error;
  }
  return runs;
}
