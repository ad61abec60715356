/**
 * Detects messages that ask for tracing and starts their trace. A quick byte scan looks for their
 * header names, and only messages that match have their headers parsed.
 */
import { goQuote, latin1, type Latin1, latin1Bytes, utf8ToLatin1 } from "../../bytes/ascii.ts";
import type { RoutingHost } from "../host.ts";
import { KIND_CLIENT } from "../../model/link/kinds.ts";
import type { Link } from "../../model/link/link.ts";
import { headerEntries, VERSION_LINE, setLenient } from "../../protocol/header-block.ts";
import type { Message } from "../../model/message.ts";
import { isValidLiteral } from "../../subject/subject.ts";
import { MessageTrace, TRACE_DEST, TRACE_DISABLED, TRACE_HOP } from "../../model/message-trace.ts";
import { mayAnswer } from "../replies/reply-permissions.ts";
import { isReserved, refusePublish } from "../publish.ts";
import { KEEP_REPLY, sameSubject } from "../rewrite/rewrite.ts";

const TRACE_ONLY = "Nats-Trace-Only";
const ONLY_LINE = /\nNats-Trace-Only:[ \t]*(1|true|on)[ \t]*\r/i;
const ORIGIN_ACCOUNT = "Nats-Trace-Origin-Account";
const TOO_LARGE = "maximum payload exceeded";

/** The search patterns: the last twelve characters of the header names, in lower case. */
const PARENT = latin1Bytes("traceparent:");
const DEST = latin1Bytes("-trace-dest:");
const ORIGIN = latin1Bytes("gin-account:");
const LENGTH = 12;
/** The ASCII bit that is set in lower-case letters. */
const SMALL = 32;
/** The Horspool shift for each byte value. 0 means that a pattern may end at that byte. */
const SHIFTS = shiftsOf(PARENT, DEST, ORIGIN);

/**
 * HOT PATH (messages with headers). Whether the headers may ask for a trace. A Horspool search for
 * all names at once skips most bytes.
 *
 * Instrumented programs put `traceparent` on every message. In an account without `msg_trace`, it
 * has an effect only together with `Nats-Trace-Origin-Account`.
 */
export function mayAskForTrace({ account }: Link, m: Message): boolean {
  const { bytes } = m;
  const other = account.msgTrace === null ? ORIGIN : PARENT;
  const end = m.payloadStart + m.headerLength;
  let i = m.payloadStart + VERSION_LINE.length + LENGTH - 1;
  while (i < end) {
    const shift = SHIFTS[bytes[i] as number] as number;
    if (shift === 0 && (endsWith(other, bytes, i) || endsWith(DEST, bytes, i))) return true;
    // A colon occurs only at the end of a pattern, so skip a whole length.
    i += shift === 0 ? LENGTH : shift;
  }
  return false;
}

/** Whether `name` ends at `last`, ignoring case. Control characters may cause a false positive. */
function endsWith(name: Uint8Array, bytes: Uint8Array, last: number): boolean {
  for (let k = LENGTH - 1, i = last; k >= 0; k--, i--) {
    if (((bytes[i] as number) | SMALL) !== name[k]) return false;
  }
  return true;
}

function shiftsOf(...names: readonly Uint8Array[]): Uint8Array {
  const shifts = new Uint8Array(256).fill(LENGTH);
  for (const name of names) {
    for (const [k, code] of name.entries()) {
      const shift = Math.min(shifts[code] ?? LENGTH, LENGTH - 1 - k);
      shifts[code] = shift;
      // Also set the upper-case letter. For other characters this only shortens a shift, which is
      // safe.
      shifts[code & ~SMALL] = Math.min(shifts[code & ~SMALL] ?? LENGTH, shift);
    }
  }
  return shifts;
}

/** Passes the message to `accept`, with a trace if it asks for one and is allowed to. */
export function acceptTraced(
  engine: RoutingHost,
  link: Link,
  m: Message,
  accept: (link: Link, m: Message) => void,
): void {
  const block = latin1(m.bytes, m.payloadStart, m.payloadStart + m.headerLength);
  const decision = decide(engine, link, m, { block, error: "" });
  if (decision === "drop") return;
  if (decision === "ignore") {
    accept(link, m);
    return;
  }
  if (decision === "disable") {
    const header = setLenient(block, TRACE_DEST, TRACE_DISABLED);
    const marked = engine.router.rewriter.enter(m, sameSubject(m), KEEP_REPLY, header);
    if (marked === null) return;
    accept(link, marked);
    engine.router.rewriter.leave();
    return;
  }
  m.trace = decision;
  accept(link, m);
  m.trace = null;
  if (engine.router.waiting.ends(decision)) engine.observer.traced?.(decision);
}

/** Reports a trace for a message refused as too large, if its headers up to `end` ask for one. */
export function traceOversized(engine: RoutingHost, link: Link, m: Message, end: number): void {
  const stop = Math.min(end, m.payloadStart + m.headerLength);
  if (stop <= m.payloadStart) return;
  const block = latin1(m.bytes, m.payloadStart, stop);
  const decision = decide(engine, link, m, { block, error: TOO_LARGE });
  if (decision instanceof MessageTrace) engine.observer.traced?.(decision);
}

/**
 * `ignore` delivers without a trace. `disable` also keeps other servers from tracing the message.
 */
type Decision = "ignore" | "drop" | "disable" | MessageTrace;

function decide(
  engine: RoutingHost,
  link: Link,
  m: Message,
  given: { readonly block: Latin1; readonly error: string },
): Decision {
  const limit = engine.options.bounds.tracedHeaders;
  const entries = headerEntries(given.block, limit) ?? [];
  // Other servers must not trace to a destination that was not checked here.
  if (entries.length > limit) {
    engine.limits.report("traced_headers", link.account.name);
    return ONLY_LINE.test(given.block) ? "drop" : "disable";
  }
  const asked = parseTraceHeaders(entries);
  if (asked === null) return "ignore";
  const { headers, isExternal } = asked;
  const first = (name: string): Latin1 => headers.get(utf8ToLatin1(name))?.[0] ?? "";
  const only = !isExternal && /^(1|true|on)$/i.test(first(TRACE_ONLY));
  // A trace-only message that cannot be traced is dropped, not delivered.
  const untraced = only ? "drop" : "ignore";
  const origin = first(ORIGIN_ACCOUNT);
  if (origin !== "") {
    const header = `header "${ORIGIN_ACCOUNT}" with value=${goQuote(origin)}`;
    engine.log("error", link, `Message tracing disabled because of ${header}`);
    return only ? "drop" : "disable";
  }
  let destination = first(TRACE_DEST);
  if (isExternal) {
    const { msgTrace } = link.account;
    if (msgTrace === null) return "ignore";
    if (link.kind === KIND_CLIENT && !isSampled(engine, msgTrace.sampling)) return "disable";
    destination = utf8ToLatin1(msgTrace.destination);
  }
  // No client could publish to such a long subject, and a peer would close its link over it.
  if (destination.length > engine.options.maxControlLine) return only ? "drop" : "disable";
  if (!isValidLiteral(destination)) {
    const quoted = goQuote(destination);
    engine.log("error", link, `Destination ${quoted} is not valid, won't be able to trace events`);
    return untraced;
  }
  if (!mayTraceTo(engine, link, destination)) {
    refusePublish(engine, link, destination, null);
    return "drop";
  }
  const hop = link.kind === KIND_CLIENT ? "" : first(TRACE_HOP);
  const request = {
    destination,
    only,
    hop,
    headers,
    headerSize: given.block.length,
    size: m.size,
    at: engine.now,
  };
  const subject = latin1(m.bytes, m.subjectStart, m.subjectEnd);
  return new MessageTrace(request, link, subject, given.error);
}

/** Parses a trace request from headers, or returns null. `isExternal`: only `traceparent` asked. */
function parseTraceHeaders(
  entries: readonly (readonly [Latin1, Latin1])[],
): { readonly headers: Map<Latin1, Latin1[]>; readonly isExternal: boolean } | null {
  const headers = new Map<Latin1, Latin1[]>();
  let hasDestination = false;
  let hasParent = false;
  for (const [name, value] of entries) {
    if (!hasParent && /^traceparent$/i.test(name)) hasParent = isSampledParent(value);
    else if (!hasDestination && name === TRACE_DEST) {
      if (value === TRACE_DISABLED) return null;
      hasDestination = true;
    }
    const values = headers.get(name);
    if (values === undefined) headers.set(name, [value]);
    else values.push(value);
  }
  if (!hasDestination && !hasParent) return null;
  return { headers, isExternal: !hasDestination };
}

/**
 * Whether a W3C `traceparent` has four parts and the sampled flag. nats-server parses the flags as
 * a signed byte, so they must be at most 7f.
 */
function isSampledParent(value: string): boolean {
  const parts = value.split("-", 5);
  return parts.length === 4 && /^[0-7+][13579bdf]$/i.test(parts[3] ?? "");
}

function isSampled(engine: RoutingHost, percent: number): boolean {
  return percent >= 100 || engine.world.random() * 100 < percent;
}

/** Whether the sender is allowed to publish to the trace destination. */
function mayTraceTo(engine: RoutingHost, link: Link, destination: Latin1): boolean {
  if (isReserved(engine, link, destination)) return false;
  const { leaf } = link;
  if (leaf !== null) {
    const filters = [leaf.receiveFilter, leaf.isSpoke ? leaf.quietReceive : null];
    return filters.every((filter) => filter === null || filter.allows(destination));
  }
  const filter = link.publishFilter;
  return filter === null || filter.allows(destination) || mayAnswer(engine, link, destination);
}
