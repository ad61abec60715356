/**
 * Parses incoming bytes into protocol operations (HOT PATH). A unit is a control line with its
 * payload. Units are parsed in place; only one that spans chunks is copied, to `ParseState.carry`.
 *
 * Each unit is applied, closes the link, or waits for more bytes. Bad input never throws.
 */
import type { BufferPool, Slab } from "../bytes/buffer-pool.ts";
import { effort, MUCH_EFFORT } from "../contract/effort.ts";
import type { HashKey } from "../subject/hash.ts";
import { type Frame, sameBytes, scanHeaderLine, scanMessageLine } from "./message.ts";
import type { LinkState } from "../contract/link-state.ts";
import type { ParseState } from "./parse-state.ts";
import { matchVerb, type Verb, type VerbForm, VERB_NEEDS_MORE, VERB_UNKNOWN } from "./verbs.ts";

/** The link whose bytes are parsed. */
export interface Peer {
  readonly state: LinkState;
  readonly parse: ParseState;
}

/** The fast path for consecutive messages with identical control lines, which skips parsing. */
export interface Repeats {
  readonly isOpen: boolean;
  /** Starts a run. `m` was just published and had the same control line as the previous message. */
  open(from: Peer, m: Frame): void;
  append(m: Frame, payload: number, end: number): void;
  close(): void;
}

/** The parser's callbacks for one kind of link. Every method may close the link. */
export interface Protocol {
  readonly verbs: readonly VerbForm[];
  /** `PUB ` of clients or `LMSG ` of leaves, upper case: what the fast path looks for. */
  readonly fastVerb: Uint8Array;
  /** `HPUB ` or `HMSG `, if the link may send it and the subject follows it directly. */
  fastHeaderVerb?(link: Peer): Uint8Array | null;
  readonly hashKey: HashKey;
  readonly message: Frame;
  readonly run: Repeats;
  /** Whether the current link has used up its time slice. */
  isTurnOver(): boolean;
  /** Checks an operation's first byte. Returns false if it is rejected because CONNECT is due. */
  mayComeFirst(link: Peer, firstByte: number): boolean;
  maxControlLine(link: Peer): number;
  maxConnectLine?(link: Peer): number;
  /** Checks the announced size against the link's limit. `end` is the end of the received bytes. */
  checkSize(link: Peer, size: number, end: number): boolean;
  /** Handles the complete message in `this.message`. */
  accept(link: Peer): void;
  /**
   * A control line of a verb with arguments, `[start, end)` without its line end. For message verbs
   * it fills `this.message` and returns true; the parser goes on to the payload.
   */
  line(link: Peer, verb: Verb, bytes: Uint8Array, start: number, end: number): boolean;
  bare(link: Peer, verb: Verb): void;
  unknownOperation(link: Peer, bytes: Uint8Array, at: number, end: number): void;
  controlLineExceeded(link: Peer): void;
}

const NEEDS_MORE = -1;
const UPPER_H = 72;
/** Operations between two checks of the time slice. A long line counts as several. */
const CHECK_INTERVAL = 16;
const LINE_BYTES = 32;
/** The most that is allocated up front: the default `max_payload` plus the longest control line. */
const RESERVED = (1024 + 64) * 1024;

/**
 * Parses a chunk and returns the number of bytes consumed. Bytes remain only if the link is no
 * longer active or its time slice has ended (`link.parse.isDeferred`).
 */
export function parseChunk(
  protocol: Protocol,
  link: Peer,
  chunk: Uint8Array,
  pool: BufferPool,
): number {
  const state = link.parse;
  state.isDeferred = false;
  // Reset the counter so that work done for other links cannot defer a unit that spans chunks.
  effort.steps = 0;
  let at = 0;
  while (state.carry !== null || state.skipping !== null) {
    if (state.skipping !== null) {
      at = skipLine(protocol, link, state, chunk, at);
      if (state.skipping !== null || stopped(link)) return at;
      break;
    }
    const before = at;
    at = refill(protocol, link, state, chunk, at, pool);
    if (stopped(link)) return at;
    if (state.carry !== null && at >= chunk.length && (before === at || !complete(state)))
      return at;
  }
  if (at >= chunk.length) return at;
  protocol.message.use(chunk);
  at = parseUnits(protocol, link, chunk, at, chunk.length);
  if (at < chunk.length && !stopped(link)) {
    stash(state, chunk, at, pool);
    return chunk.length;
  }
  return at;
}

function stopped({ state, parse }: Peer): boolean {
  return (
    parse.isDeferred || state === "closing" || state === "closed" || state === "authenticating"
  );
}

function complete(state: ParseState): boolean {
  return state.need > 0 && state.length >= state.need;
}

/** Moves bytes from the chunk to the carry until its unit is whole, then parses the carry. */
function refill(
  protocol: Protocol,
  link: Peer,
  state: ParseState,
  chunk: Uint8Array,
  from: number,
  pool: BufferPool,
): number {
  let stop: number;
  if (state.need > 0) stop = Math.min(chunk.length, from + state.need - state.length);
  else {
    const lf = chunk.indexOf(10, from);
    stop = lf < 0 ? chunk.length : lf + 1;
  }
  const carry = addToCarry(state, chunk, from, stop, pool);
  const length = state.length;
  // Avoid parsing an incomplete line again for every chunk.
  if (state.need === 0 && length <= state.reparseAbove && chunk[stop - 1] !== 10) return stop;
  // Wait until at most the final LF is missing, then parse, so that a missing CR is found early.
  if (state.need > 0 && length < state.need - 1) return stop;
  // The unit owns its buffer: a large payload may be kept by receivers without copying it.
  state.carry = null;
  state.length = 0;
  state.need = 0;
  const m = protocol.message;
  const owned = m.owned;
  m.owned = true;
  carry.hold();
  m.useSlab(carry);
  const done = parseUnits(protocol, link, carry.bytes, 0, length);
  m.release();
  m.owned = owned;
  if (!stopped(link) && done < length) {
    state.carry = carry;
    state.length = length;
  } else carry.drop();
  return stop;
}

function addToCarry(
  state: ParseState,
  chunk: Uint8Array,
  from: number,
  stop: number,
  pool: BufferPool,
): Slab {
  let carry = state.carry as Slab;
  const have = state.length + stop - from;
  if (have > carry.bytes.length) {
    const bigger = pool.fit(roomFor(state.need, have));
    bigger.bytes.set(carry.bytes.subarray(0, state.length));
    carry.drop();
    carry = state.carry = bigger;
  }
  carry.bytes.set(chunk.subarray(from, stop), state.length);
  state.length += stop - from;
  return carry;
}

/** The carry size. Above `RESERVED`, it grows with the received bytes, not the announced size. */
function roomFor(need: number, have: number): number {
  return Math.max(have, Math.min(need, Math.max(RESERVED, 2 * have)));
}

/** Keeps the start of a unit; `state.need` was set by the parser if the control line is whole. */
function stash(state: ParseState, chunk: Uint8Array, at: number, pool: BufferPool): void {
  const length = chunk.length - at;
  const carry = pool.fit(roomFor(state.need, length));
  carry.bytes.set(chunk.subarray(at));
  state.carry = carry;
  state.length = length;
}

function skipLine(
  protocol: Protocol,
  link: Peer,
  state: ParseState,
  chunk: Uint8Array,
  from: number,
): number {
  const lf = chunk.indexOf(10, from);
  if (lf < 0) return chunk.length;
  const verb = state.skipping as Verb;
  state.skipping = null;
  protocol.bare(link, verb);
  return lf + 1;
}

/** Parses units from `at`. Returns the start of the first incomplete unit, or `end`. */
function parseUnits(
  protocol: Protocol,
  link: Peer,
  bytes: Uint8Array,
  at: number,
  end: number,
): number {
  const { message: m, run } = protocol;
  let fast = link.parse.fastVerb ?? protocol.fastVerb;
  // In a run of identical control lines, only the first is parsed.
  let lineAt = -1;
  let lineLength = 0;
  const { owned } = m;
  run.close();
  let left = CHECK_INTERVAL;
  while (at < end) {
    if (m.bytes !== bytes) {
      // Delivery moved the last message to a buffer of its own.
      m.use(bytes);
      m.owned = owned;
      lineAt = -1;
    }
    const isRepeated =
      lineAt >= 0 && at + lineLength < end && sameBytes(m.view, lineAt, at, lineLength);
    if (isRepeated && run.isOpen) {
      // `m` stays at the run's first line.
      const payload = m.payloadStart + at - lineAt;
      const close = payload + m.size;
      if (close + 2 <= end && bytes[close] === 13 && bytes[close + 1] === 10) {
        run.append(m, payload, close + 2);
        at = close + 2;
        if (link.state !== "active") return at;
        continue;
      }
    }
    run.close();
    if (--left < 0 || effort.steps > MUCH_EFFORT) left = checkTimeSlice(protocol, link);
    if (link.parse.isDeferred) return at;
    if (isRepeated) {
      m.shift(at - lineAt);
      const next = payloadOf(protocol, link, bytes, at, end);
      if (next < 0) return at;
      lineAt = m.bytes === bytes ? at : -1;
      at = next;
      if (link.state !== "active") return at;
      if (lineAt >= 0) run.open(link, m);
      continue;
    }
    const payload = link.state === "active" ? scanLine(protocol, link, fast, bytes, at, end) : -1;
    if (payload >= 0) {
      const next = payloadOf(protocol, link, bytes, at, end);
      if (next < 0) return at;
      lineAt = m.bytes === bytes ? at : -1;
      lineLength = payload - at;
      at = next;
      if (link.state !== "active") return at;
      continue;
    }
    m.isRepeatable = false;
    const next = slowUnit(protocol, link, bytes, at, end);
    if (next === NEEDS_MORE) return at;
    lineAt = link.state === "active" && mayRepeat(m, bytes, next) ? at : -1;
    lineLength = m.payloadStart - at;
    left -= (next - at) / LINE_BYTES;
    at = next;
    if (stopped(link)) return at;
    fast = link.parse.fastVerb ?? fast;
  }
  return at;
}

/** Scans a message's control line in its usual form. Returns the payload's start, or less than 0. */
function scanLine(
  protocol: Protocol,
  link: Peer,
  plainVerb: Uint8Array,
  bytes: Uint8Array,
  at: number,
  end: number,
): number {
  const hasHeaders = bytes[at] === UPPER_H;
  const verb = hasHeaders ? (protocol.fastHeaderVerb?.(link) ?? null) : plainVerb;
  if (verb === null || !startsWith(bytes, at, end, verb)) return -1;
  const { message, hashKey } = protocol;
  const start = at + verb.length;
  const payload = hasHeaders
    ? scanHeaderLine(message, bytes, start, end, hashKey)
    : scanMessageLine(message, bytes, start, end, hashKey);
  return payload - 2 - start <= protocol.maxControlLine(link) ? payload : -1;
}

/** Whether the unit that ended at `end` was a message whose control line needs no second parse. */
function mayRepeat(m: Frame, bytes: Uint8Array, end: number): boolean {
  return m.isRepeatable && m.frameEnd === end && m.bytes === bytes;
}

/** Checks the time slice, and returns the number of operations until the next check. */
function checkTimeSlice(protocol: Protocol, link: Peer): number {
  // Delivering a message may already have used up the time slice.
  if (protocol.isTurnOver()) link.parse.isDeferred = true;
  effort.steps = 0;
  return CHECK_INTERVAL;
}

function startsWith(bytes: Uint8Array, at: number, end: number, verb: Uint8Array): boolean {
  if (at + verb.length > end) return false;
  for (let i = 0; i < verb.length; i++) if (bytes[at + i] !== verb[i]) return false;
  return true;
}

/** Waits for the rest of a control line. Up to `reparseAbove` bytes, only an LF wakes it. */
function needMore(link: Peer, reparseAbove: number): number {
  link.parse.need = 0;
  link.parse.reparseAbove = reparseAbove;
  return NEEDS_MORE;
}

/** Applies the message once its payload is complete. Returns the next offset, or `NEEDS_MORE`. */
function payloadOf(
  protocol: Protocol,
  link: Peer,
  bytes: Uint8Array,
  at: number,
  end: number,
): number {
  const m = protocol.message;
  const size = m.size;
  if (!protocol.checkSize(link, size, end)) return end;
  const close = m.payloadStart + size;
  if (close + 2 > end) {
    // Reject a wrong byte in place of the CR without waiting for the LF.
    if (close < end && bytes[close] !== 13) {
      protocol.unknownOperation(link, bytes, close, end);
      return end;
    }
    link.parse.need = close + 2 - at;
    return NEEDS_MORE;
  }
  if (bytes[close] !== 13 || bytes[close + 1] !== 10) {
    protocol.unknownOperation(link, bytes, close, end);
    return end;
  }
  m.frameEnd = close + 2;
  protocol.accept(link);
  return close + 2;
}

/** Parses any unit that the fast path does not handle. */
function slowUnit(
  protocol: Protocol,
  link: Peer,
  bytes: Uint8Array,
  at: number,
  end: number,
): number {
  // The unit may have started a login without CONNECT. It is parsed again after the verdict.
  if (!protocol.mayComeFirst(link, bytes[at] as number))
    return link.state === "authenticating" ? at : end;
  const index = matchVerb(protocol.verbs, bytes, at, end);
  if (index === VERB_UNKNOWN) {
    protocol.unknownOperation(link, bytes, at, end);
    return end;
  }
  if (index === VERB_NEEDS_MORE) return needMore(link, 0);
  const form = protocol.verbs[index];
  if (form === undefined) return end;
  const from = at + form.upper.length;
  let start = from;
  const lf = indexOfLf(bytes, start, end);
  if (form.bare) {
    if (lf < 0) {
      link.parse.skipping = form.verb;
      return end;
    }
    protocol.bare(link, form.verb);
    return lf + 1;
  }
  while (start < end && (bytes[start] === 32 || bytes[start] === 9)) start++;
  const own = form.verb === "CONNECT" ? protocol.maxConnectLine?.(link) : undefined;
  const limit = own ?? protocol.maxControlLine(link);
  // Leading blanks are not part of the argument, but they are buffered, so limit them too.
  if (start - from > limit) {
    protocol.controlLineExceeded(link);
    return end;
  }
  if (lf < 0) {
    if (end - start > limit + (bytes[end - 1] === 13 ? 1 : 0)) {
      protocol.controlLineExceeded(link);
      return end;
    }
    return needMore(link, (start === end ? from : start) - at + limit);
  }
  const stop = lineEnd(bytes, start, lf);
  if (stop - start > limit) {
    protocol.controlLineExceeded(link);
    return end;
  }
  if (!protocol.line(link, form.verb, bytes, start, stop)) return lf + 1;
  protocol.message.payloadStart = lf + 1;
  return payloadOf(protocol, link, bytes, at, end);
}

function indexOfLf(bytes: Uint8Array, from: number, end: number): number {
  for (let i = from; i < end; i++) if (bytes[i] === 10) return i;
  return -1;
}

/** The end of the argument. As in nats-server, a CR anywhere in it drops exactly one final byte. */
function lineEnd(bytes: Uint8Array, start: number, lf: number): number {
  if (lf > start && bytes[lf - 1] === 13) return lf - 1;
  for (let i = start; i < lf; i++) if (bytes[i] === 13) return lf - 1;
  return lf;
}
