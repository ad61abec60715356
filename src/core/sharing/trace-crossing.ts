/**
 * A traced message on its way through a service import. Where the export allows it, the exporting account traces
 * on, and servers behind it send their traces back through a reply subject of that account, as answers go; else
 * the message goes on untraced, here and there.
 */
import { latin1, type Latin1, latin1Bytes, latin1ToUtf8 } from "../bytes/ascii.ts";
import { int, listOf, mapOf, readStruct, string, struct } from "../bytes/json-struct.ts";
import { withHeader } from "../protocol/header-block.ts";
import type { Message } from "../model/message.ts";
import {
  type MessageTrace,
  TRACE_DEST,
  TRACE_DISABLED,
  TRACE_HOP,
} from "../model/message-trace.ts";
import type { Account } from "../model/account/account.ts";

/** Bounds on what is remembered of one path. */
const MAX_SERVERS = 1024;
const HOP_LONGEST = 256;

/** A reply subject that the traces of servers behind an account come to. */
interface WayBack {
  readonly subject: Uint8Array;
  traces: ExpectedTraces | null;
  remove(): void;
}

/** From one account to another, under which subject. */
export interface Crossing {
  readonly to: Account;
  readonly subject: Latin1;
  /** Opens a way back for traces to `via`; null: the message is not traced there. */
  readonly openWayBack: ((via: Uint8Array) => WayBack) | null;
}

export class TraceCrossing {
  readonly #trace: MessageTrace;
  readonly #via: Latin1;
  readonly #hops: number;
  readonly #isAllowed: boolean;
  #wayBack: WayBack | null = null;

  /** Notes that `m` crosses. Must be followed by `leave`. */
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

  /** The trace of the message as it goes on. */
  get onward(): MessageTrace | null {
    return this.#isAllowed ? this.#trace : null;
  }

  /** Nothing is to be delivered, and nothing more to be seen. */
  get ends(): boolean {
    return !this.#isAllowed && this.#trace.request.only;
  }

  /** Nobody gets the message, so nobody answers it. */
  get isUnanswered(): boolean {
    return this.#trace.request.only;
  }

  /** The header block (that of `m` where it is not rewritten otherwise) as it goes on. */
  header(m: Message, block: Uint8Array | null): Uint8Array {
    const text =
      block === null
        ? latin1(m.bytes, m.payloadStart, m.payloadStart + m.headerLength)
        : latin1(block, 0, block.length);
    return withHeader(text, TRACE_DEST, this.#isAllowed ? this.#trace.via : TRACE_DISABLED);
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
 * The traces of other servers that come through one way back. Each says how many servers it sent the message on
 * to; they come in any order.
 */
export class ExpectedTraces {
  /** How many servers a place on the path sent the message to, by its own word. */
  readonly #sent = new Map<string, number>();
  /** From how many of them a trace came. */
  readonly #heard = new Map<string, number>();

  constructor(hop: string, hops: number) {
    this.#sent.set(hop, hops);
  }

  /** Takes a trace as it passes; true once all have come. What cannot be read is waited for in vain. */
  came(m: Message): boolean {
    const said = readTrace(m);
    if (said === null || this.#sent.has(said.hop)) return false;
    if (this.#sent.size >= MAX_SERVERS) return true;
    this.#sent.set(said.hop, said.hops);
    const parent = said.hop.slice(0, Math.max(0, said.hop.lastIndexOf(".")));
    this.#heard.set(parent, (this.#heard.get(parent) ?? 0) + 1);
    for (const hop of this.#heard.keys()) if (!this.#sent.has(hop)) return false;
    for (const [hop, hops] of this.#sent) if ((this.#heard.get(hop) ?? 0) < hops) return false;
    return true;
  }
}

const TRACE = struct("server.MsgTraceEvent", {
  request: struct("server.MsgTraceRequest", { header: mapOf(listOf(string)) }),
  hops: int,
});

/** The place on the path and the hops in a trace; null if it cannot be read, being compressed for one. */
function readTrace(m: Message): { readonly hop: string; readonly hops: number } | null {
  const start = m.payloadStart + m.headerLength;
  const read = readStruct(latin1ToUtf8(latin1(m.bytes, start, m.payloadStart + m.size)), TRACE);
  if (!read.ok) return null;
  const { request, hops = 0 } = read.value;
  const [hop, ...others] = request?.header?.[TRACE_HOP] ?? [];
  if (hop === undefined || others.length > 0 || hop.length > HOP_LONGEST) return null;
  return { hop, hops };
}
