/**
 * The trace of one message: the request, and the steps that the message took on this server. It is
 * attached as `Message.trace` during routing. The server layer then publishes it to `destination`.
 *
 * All steps share one timestamp, the time at which the message arrived.
 */
import type { Latin1 } from "../bytes/ascii.ts";
import type { Account } from "./account/account.ts";
import type { Millis } from "../contract/contract.ts";
import type { Link } from "./link/link.ts";

export const TRACE_DEST = "Nats-Trace-Dest";
export const TRACE_HOP = "Nats-Trace-Hop";
/** The destination that stops all servers from tracing a message. It is not a valid subject. */
export const TRACE_DISABLED = "trace disabled";

export const TRACE_STEP_BYTES = 100;

/** Why a receiver did not get the message, or why it will send no trace. */
export const TRACE_ERRORS = {
  noEcho: "Not delivered because of no echo",
  publishDenied: "Not delivered because publish denied for this subject",
  subscriptionDenied: "Not delivered because subscription denies this subject",
  subscriptionClosed: "Not delivered because subscription is closed",
  clientClosed: "Not delivered because client is closed",
  slowConsumer: "Not delivered because fast producer not stalled and consumer is slow",
  notSupportedOnly: "Not delivered because remote does not support message tracing",
  notSupported:
    "Message delivered but remote does not support message tracing so no trace event generated from there",
} as const;

export type TraceError = (typeof TRACE_ERRORS)[keyof typeof TRACE_ERRORS];

/** What a trace records of a link. It is a copy, so that a pending trace retains no closed link. */
export type TracedLink = Pick<Link, "id" | "kind" | "name">;

/** One event in a trace. Fields that do not apply are "". */
export type TraceStep = TraceIngress | TraceMapping | TraceImport | TraceStorage | TraceEgress;

/** The arrival of the message: always the first step, and the only one if it was refused. */
interface TraceIngress {
  readonly type: "in";
  readonly link: TracedLink;
  readonly account: string;
  readonly subject: Latin1;
  readonly error: string;
}

interface TraceMapping {
  readonly type: "sm";
  readonly to: Latin1;
}

/** A service import (`si`) or stream export (`se`, with an empty `from`) into `account`. */
interface TraceImport {
  readonly type: "si" | "se";
  readonly account: string;
  readonly from: Latin1;
  readonly to: Latin1;
}

/** A receiver inside the server that stores messages under the name `stream`. */
interface TraceStorage {
  readonly type: "js";
  readonly stream: string;
  readonly subject: Latin1;
  /** The message is discarded because no consumer wants it. */
  readonly hasNoInterest: boolean;
  readonly error: string;
}

/** A delivery to a client or another server. */
interface TraceEgress {
  readonly type: "eg";
  readonly link: TracedLink;
  /** The hop number of the receiving server. */
  readonly hop: string;
  /** The receiver's account, if it differs from the publisher's. */
  readonly account: string;
  readonly subject: Latin1;
  readonly queue: Latin1;
  readonly error: TraceError | "";
}

export interface TraceRequest {
  /** Bytes of the header block. */
  readonly headerSize: number;
  readonly destination: Latin1;
  /** Trace only: the message is not delivered, and goes to other servers only to be traced. */
  readonly only: boolean;
  /** This server's hop number, such as `1.2`; "" on the server where the message was published. */
  readonly hop: string;
  readonly headers: ReadonlyMap<Latin1, readonly Latin1[]>;
  /** The size of the message, including headers. */
  readonly size: number;
  readonly at: Millis;
}

export class MessageTrace {
  readonly request: TraceRequest;
  readonly account: Account;
  /** The message came from a hub. */
  readonly isOfHub: boolean;
  /** The memory of the link names in the steps. */
  #linkBytes = 0;
  readonly #links = new Map<number, TracedLink>();
  /** The number of servers that the message was forwarded to. */
  hops = 0;
  /** Where the next server must send its trace: `destination`, or a reply subject of an import. */
  via: Latin1;
  readonly #steps: TraceStep[];
  /** The number of unfinished deliveries: the first, and those continued by jobs. */
  #open = 1;

  constructor(request: TraceRequest, link: Link, subject: Latin1, error: string) {
    this.request = request;
    this.account = link.account;
    this.isOfHub = link.leaf?.isSpoke === true;
    this.via = request.destination;
    this.#steps = [
      { type: "in", link: this.#named(link), account: link.account.name, subject, error },
    ];
  }

  get steps(): readonly TraceStep[] {
    return this.#steps;
  }

  /** The estimated memory. Header names and values are slices that retain the whole block. */
  get bytes(): number {
    const { headers, headerSize } = this.request;
    let things = this.#steps.length + this.#links.size + headers.size;
    for (const { length } of headers.values()) things += length;
    return things * TRACE_STEP_BYTES + headerSize + this.#linkBytes;
  }

  /** Keeps the trace open for a delivery that a job continues. Must be followed by `end`. */
  keepOpen(): void {
    this.#open++;
  }

  /** One delivery is over. Returns whether the trace is complete. */
  end(): boolean {
    return --this.#open === 0;
  }

  /** Permissions refused the message. */
  refused(error: string): void {
    const [first] = this.#steps;
    if (first?.type === "in") this.#steps[0] = { ...first, error };
  }

  mapped(to: Latin1): void {
    this.#steps.push({ type: "sm", to });
  }

  imported(type: "si" | "se", account: Account, from: Latin1, to: Latin1): void {
    this.#steps.push({ type, account: account.name, from, to });
  }

  stored(step: Omit<TraceStorage, "type">): void {
    const stored: TraceStorage = { type: "js", ...step };
    this.#steps.push(stored);
  }

  delivered(
    link: Link,
    to: { readonly subject: Latin1; readonly queue: Latin1; readonly hop: string },
    error: TraceError | "",
  ): void {
    // A route carries all accounts.
    const isSame = link.account === this.account || link.kind.carriesManyAccounts;
    const account = isSame ? "" : link.account.name;
    const { subject, queue, hop } = to;
    this.#steps.push({ type: "eg", link: this.#named(link), hop, account, subject, queue, error });
  }

  #named({ id, kind, name }: Link): TracedLink {
    let known = this.#links.get(id);
    if (known === undefined) {
      this.#links.set(id, (known = { id, kind, name }));
      this.#linkBytes += name.length;
    }
    return known;
  }

  /** Allocates the hop number of the next server that the message goes to. */
  nextHop(): string {
    const { hop } = this.request;
    this.hops++;
    return hop === "" ? String(this.hops) : `${hop}.${this.hops}`;
  }
}
