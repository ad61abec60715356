/** The parser state that a link keeps between chunks. A unit is a control line and its payload. */
import type { Slab } from "../bytes/buffer-pool.ts";
import type { Verb } from "./verbs.ts";

export class ParseState {
  /** Buffers the first `length` bytes of an incomplete unit. */
  carry: Slab | null = null;
  length = 0;
  /** The total length of the buffered unit, or 0 while its control line is incomplete. */
  need = 0;
  /** An incomplete line is not parsed again until its LF arrives or it exceeds this length. */
  reparseAbove = 0;
  /** A verb without arguments whose LF has not arrived. Bytes before the LF are ignored. */
  skipping: Verb | null = null;
  /** Overrides the protocol's `fastVerb` on this link with a prefix that includes the account. */
  fastVerb: Uint8Array | null = null;
  /** The link's time slice has ended, and its remaining input waits for the next one. */
  isDeferred = false;
}
