/**
 * A message that is traced: what was asked for, and what was done with the message here. It lives as long as the
 * message is routed (`Message.trace`); then the layer above makes it the message that is sent to `destination`.
 *
 * There is one time for all steps: that at which the message came.
 */
import type { Latin1 } from "../bytes/ascii.ts";
import type { Account } from "./account/account.ts";
import type { Millis } from "../contract/contract.ts";
import type { Link } from "./link/link.ts";

export const TRACE_DEST = "Nats-Trace-Dest";
export const TRACE_HOP = "Nats-Trace-Hop";
/** In place of a destination: no server traces this message any more. No subject looks like this. */
export const TRACE_DISABLED = "trace disabled";

export const TRACE_STEP_BYTES = 100;

/** Why a receiver did not get the message, or why nothing more will be heard from it. */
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

/** What a trace says of a link. It may wait for its turn, and must not keep links that are closed by then. */
export type TracedLink = Pick<Link, "id" | "kind" | "name">;

/** One thing that happened to the message; what does not apply is "". */
export type TraceStep = TraceIngress | TraceMapping | TraceImport | TraceStorage | TraceEgress;

/** How it came in; always the first step, and the only one of a refused message. */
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

/** A service that is imported (`si`), or a stream (`se`, where `from` is ""); `account` is where it goes. */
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
  readonly error: string;
}

/** A receiver. */
interface TraceEgress {
  readonly type: "eg";
  readonly link: TracedLink;
  /** The place on the path of the server behind a leaf link. */
  readonly hop: string;
  /** The receiver's account, where it is another one than the message came in. */
  readonly account: string;
  readonly subject: Latin1;
  readonly queue: Latin1;
  readonly error: TraceError | "";
}

export interface TraceRequest {
  /** Bytes of the header block. */
  readonly headerSize: number;
  readonly destination: Latin1;
  /** Nobody gets the message, other servers only to trace it there. */
  readonly only: boolean;
  /** The place of this server on the path, `1.2`; "" where the message was published. */
  readonly hop: string;
  readonly headers: ReadonlyMap<Latin1, readonly Latin1[]>;
  /** Of the message, with its header block. */
  readonly size: number;
  readonly at: Millis;
}

export class MessageTrace {
  readonly request: TraceRequest;
  readonly account: Account;
  /** The message came from a hub. */
  readonly isOfHub: boolean;
  /** What the names of the links in its steps take. */
  #linkBytes = 0;
  readonly #links = new Map<number, TracedLink>();
  /** Servers that the message was forwarded to. */
  hops = 0;
  /** Where a server that gets the message now sends its trace: `destination`, or the way back through an import. */
  via: Latin1;
  readonly #steps: TraceStep[];
  /** Deliveries that have not ended: the first one, and those that go on in turns. */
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

  /** What it takes in memory. Names and values of headers keep the whole block. */
  get bytes(): number {
    const { headers, headerSize } = this.request;
    let things = this.#steps.length + this.#links.size + headers.size;
    for (const { length } of headers.values()) things += length;
    return things * TRACE_STEP_BYTES + headerSize + this.#linkBytes;
  }

  /** Some receivers get the message in later turns. Must be followed by `end`. */
  goOn(): void {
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

  stored(stream: string, subject: Latin1, error: string): void {
    this.#steps.push({ type: "js", stream, subject, error });
  }

  delivered(
    link: Link,
    to: { readonly subject: Latin1; readonly queue: Latin1; readonly hop: string },
    error: TraceError | "",
  ): void {
    // A route speaks for all accounts.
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

  /** The place on the path of the next server that the message goes to. */
  nextHop(): string {
    const { hop } = this.request;
    this.hops++;
    return hop === "" ? String(this.hops) : `${hop}.${this.hops}`;
  }
}
