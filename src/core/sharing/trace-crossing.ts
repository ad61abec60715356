/**
 * Carries a message trace across a service import. If the export allows tracing, the trace
 * continues in the exporting account, and other servers send their traces back through a reply
 * subject of that account. Otherwise the message continues untraced.
 */
import { latin1, type Latin1, latin1Bytes, utf8Text } from "../bytes/ascii.ts";
import { int, listOf, mapOf, readStruct, string, struct } from "../bytes/json-struct.ts";
import { setLenient } from "../protocol/header-block.ts";
import type { Message } from "../model/message.ts";
import {
  type MessageTrace,
  TRACE_DEST,
  TRACE_DISABLED,
  TRACE_HOP,
} from "../model/message-trace.ts";
import type { Account } from "../model/account/account.ts";

/** Limits on the servers and hop numbers remembered for one trace. */
const MAX_SERVERS = 1024;
const MAX_HOP_LENGTH = 256;

/** A reply subject that receives the traces of other servers for the importing account. */
interface ReturnPath {
  readonly subject: Uint8Array;
  traces: ExpectedTraces | null;
  remove(): void;
}

/** The account and subject that a message crosses to. */
export interface Crossing {
  readonly to: Account;
  readonly subject: Latin1;
  /** Opens a return path for traces to `via`. Null if the message is not traced in that account. */
  readonly openWayBack: ((via: Uint8Array) => ReturnPath) | null;
}

export class TraceCrossing {
  readonly #trace: MessageTrace;
  readonly #via: Latin1;
  readonly #hops: number;
  readonly #isAllowed: boolean;
  #wayBack: ReturnPath | null = null;

  /** Records that `m` crosses. Must be followed by `leave`. */
  constructor(trace: MessageTrace, m: Message, { to, subject, openWayBack }: Crossing) {
    this.#trace = trace;
    this.#via = trace.via;
    this.#hops = trace.hops;
    this.#isAllowed = openWayBack !== null;
    trace.imported("si", to, latin1(m.bytes, m.subjectStart, m.subjectEnd), subject);
    if (openWayBack === null) return;
    this.#wayBack = openWayBack(latin1Bytes(trace.via));
    trace.via = latin1(this.#wayBack.subject, 0, this.#wayBack.subject.length);
  }

  /** The trace to attach to the forwarded message, if any. */
  get onward(): MessageTrace | null {
    return this.#isAllowed ? this.#trace : null;
  }

  /** Whether the message stops here: it is trace-only and may not be traced further. */
  get ends(): boolean {
    return !this.#isAllowed && this.#trace.request.only;
  }

  /** Whether no reply will come, because the message is trace-only. */
  get isUnanswered(): boolean {
    return this.#trace.request.only;
  }

  /**
   * The headers of the forwarded message: `block`, or those of `m`, with the new trace destination.
   */
  header(m: Message, block: Uint8Array | null): Uint8Array {
    const text =
      block === null
        ? latin1(m.bytes, m.payloadStart, m.payloadStart + m.headerLength)
        : latin1(block, 0, block.length);
    return setLenient(text, TRACE_DEST, this.#isAllowed ? this.#trace.via : TRACE_DISABLED);
  }

  leave(): void {
    const trace = this.#trace;
    trace.via = this.#via;
    const wayBack = this.#wayBack;
    if (wayBack === null) return;
    const hops = trace.hops - this.#hops;
    if (hops === 0) wayBack.remove();
    else wayBack.traces = new ExpectedTraces(trace.request.hop, hops);
  }
}

/**
 * Counts the traces that come back through one return path. Each states how many servers the
 * message was forwarded to. They arrive in any order.
 */
export class ExpectedTraces {
  /** For each hop number, how many servers it says it forwarded to. */
  readonly #sent = new Map<string, number>();
  /** For each hop number, how many of those servers' traces have arrived. */
  readonly #received = new Map<string, number>();

  constructor(hop: string, hops: number) {
    this.#sent.set(hop, hops);
  }

  /**
   * Records a trace, and returns true once all have arrived. An unreadable trace is not counted.
   */
  came(m: Message): boolean {
    const trace = readTrace(m);
    if (trace === null || this.#sent.has(trace.hop)) return false;
    if (this.#sent.size >= MAX_SERVERS) return true;
    this.#sent.set(trace.hop, trace.hops);
    const parent = trace.hop.slice(0, Math.max(0, trace.hop.lastIndexOf(".")));
    this.#received.set(parent, (this.#received.get(parent) ?? 0) + 1);
    for (const hop of this.#received.keys()) if (!this.#sent.has(hop)) return false;
    for (const [hop, hops] of this.#sent) if ((this.#received.get(hop) ?? 0) < hops) return false;
    return true;
  }
}

const TRACE = struct("server.MsgTraceEvent", {
  request: struct("server.MsgTraceRequest", { header: mapOf(listOf(string)) }),
  hops: int,
});

/** Parses a trace's hop number and hop count. Null if it is unreadable, for example compressed. */
function readTrace(m: Message): { readonly hop: string; readonly hops: number } | null {
  const start = m.payloadStart + m.headerLength;
  const read = readStruct(utf8Text(m.bytes, start, m.payloadStart + m.size), TRACE);
  if (!read.ok) return null;
  const { request, hops = 0 } = read.value;
  const [hop, ...others] = request?.header?.[TRACE_HOP] ?? [];
  if (hop === undefined || others.length > 0 || hop.length > MAX_HOP_LENGTH) return null;
  return { hop, hops };
}
