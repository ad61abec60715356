/**
 * HOT PATH. Keeps a spool from overrunning a stream at a nats-server hub. The probes of its
 * `IngestWindow` are trace-only messages. The hub delivers them to no NATS subscriber and stores
 * none, but it passes them through the stream's ingest queue before it sends the trace event.
 */
import {
  type BaseEngine,
  type InternalMessage,
  type Latin1,
  latin1Bytes,
  type LeafState,
  type Link,
  type Subscription,
} from "../../core/index.ts";
import { int, listOf, mapOf, readStruct, string, struct } from "../../core/bytes/json-struct.ts";
import { removeSubscription } from "../../core/registry/subscriptions.ts";
import { IngestWindow, type Peer, type ProbeLink, type SpoolRecord } from "../../spool/index.ts";
import { textOf } from "../../storage/index.ts";

/** Messages per second of a backlog when the hub cannot be probed. */
const FALLBACK_RATE = 10_000;
/** A hub below this protocol level would deliver a trace-only message. */
const TRACING_PROTO = 3;
/** A trace event lists all receivers, and one above our `max_payload` would close the link. */
const MIN_OWN_PAYLOAD = 64 * 1024;
const MAX_PROBE_BYTES = 128;
/** A longer subject might not fit the hub's control line. */
const MAX_SUBJECT_BYTES = 2048;
/**
 * A nats-server subscribes to this before it accepts an account's first MQTT client. It delivers
 * a trace-only message to MQTT subscribers, as an empty one.
 */
const MQTT_INTEREST = "$MQTT.msgs.>" as Latin1;
/** The `kind` of a route and of a gateway in a trace event. Other leaf nodes may never answer. */
const AWAITED_KINDS = [1, 2];

const TRACE_EVENT = struct("MsgTraceEvent", {
  request: struct("MsgTraceRequest", { header: mapOf(listOf(string)) }),
  events: listOf(struct("MsgTrace", { kind: int, hop: string, error: string })),
});

export interface ProbedPeer extends Pick<Peer, "position" | "confirmed"> {
  readonly link: Link;
  readonly maxPayload: number;
  readonly hasLargeTraces: boolean;
}

export class StreamProbes implements ProbeLink {
  /** Above 0 once probing has failed. */
  safeRate = 0;
  readonly #engine: BaseEngine;
  readonly #peer: ProbedPeer;
  readonly #label: string;
  readonly #inbox: string;
  #window: IngestWindow | null;
  /** Null until the first probe is due, so that a quiet link needs no subscription. */
  #subscription: Subscription | null = null;

  constructor(engine: BaseEngine, peer: ProbedPeer, label: string, random: () => number) {
    this.#engine = engine;
    this.#peer = peer;
    this.#label = label;
    this.#inbox = `_INBOX.${engine.options.serverId}_${peer.link.id}.`;
    this.#window = new IngestWindow(this, random);
  }

  get confirmed(): number {
    return this.#peer.confirmed;
  }

  /** Whether the hub may be sending trace events. */
  get isActive(): boolean {
    return this.#subscription !== null;
  }

  /** Whether the sender must wait for the hub's streams. */
  get isWaiting(): boolean {
    return this.#window?.isFull === true;
  }

  sent(record: SpoolRecord): void {
    const window = this.#window;
    if (window === null) return;
    window.sent(record.size);
    if (!window.isProbeDue || this.#subscription === null) return;
    const { subject } = record;
    if (subject.length <= MAX_SUBJECT_BYTES && this.#obstacle() === "") window.probe(subject);
  }

  /** Call it before the sender runs, and never while a message is being routed. */
  run(): void {
    const window = this.#window;
    if (window === null) return;
    const engine = this.#engine;
    const { link } = this.#peer;
    let obstacle = window.isProbeDue ? this.#obstacle() : "";
    if (obstacle === "" && !window.retry(engine.now)) obstacle = "it does not answer traces";
    if (obstacle !== "") {
      this.close();
      this.safeRate = FALLBACK_RATE;
      const problem = `Cannot see how fast the hub's streams store the messages of ${this.#label}`;
      const result = `a backlog is sent at ${FALLBACK_RATE} messages per second unless rate is set`;
      engine.world.log("notice", link.label, `${problem}: ${obstacle}; ${result}`);
    } else if (window.isProbeDue && this.#subscription === null) {
      const { internal, output } = engine;
      const subject = `${this.#inbox}*` as Latin1;
      this.#subscription = internal.subscribe(
        internal.of(link.account),
        subject,
        "",
        this.#receive,
      );
      output.announcer.announceNow();
    }
  }

  close(): void {
    if (this.#subscription !== null) removeSubscription(this.#engine, this.#subscription);
    this.#subscription = null;
    this.#window = null;
  }

  sendProbe(id: number, subject: Latin1): number {
    const { link } = this.#peer;
    const header = `NATS/1.0\r\nNats-Trace-Dest: ${this.#inbox}${id}\r\nNats-Trace-Only: 1\r\n\r\n`;
    const frame = latin1Bytes(`HMSG ${subject} ${header.length} ${header.length}\r\n${header}\r\n`);
    link.out.reserve(frame.length).bytes.set(frame, link.out.position);
    link.out.advance(link.out.position + frame.length);
    if (!link.dirty) this.#engine.output.markDirty(link);
    return this.#peer.position;
  }

  /** Why the hub cannot be probed, or "". */
  #obstacle(): string {
    const { link, maxPayload, hasLargeTraces } = this.#peer;
    const { proto, filter, sendFilter, receiveFilter } = link.leaf as LeafState;
    const inbox = `${this.#inbox}0` as Latin1;
    if (proto < TRACING_PROTO || !link.headers) return "it does not support traces";
    if (filter !== null) return "the remote's filter may change subjects";
    if (link.subs?.has(MQTT_INTEREST) === true) return "its MQTT clients would receive the probes";
    if (hasLargeTraces) return "a trace event may have exceeded this server's max_payload";
    if (maxPayload < MAX_PROBE_BYTES || this.#engine.options.maxPayload < MIN_OWN_PAYLOAD) {
      return "max_payload is too small";
    }
    const isDenied = sendFilter?.allows(inbox) === false || receiveFilter?.allows(inbox) === false;
    return isDenied ? 'the link may not publish and subscribe to "_INBOX.>"' : "";
  }

  readonly #receive = ({ subject, payload }: InternalMessage): void => {
    const parsed = readStruct(textOf(payload), TRACE_EVENT);
    if (!parsed.ok) return;
    const { request, events = [] } = parsed.value;
    const next = events.flatMap(({ kind = 0, hop = "", error = "" }) =>
      AWAITED_KINDS.includes(kind) && hop !== "" && error === "" ? hop : [],
    );
    const id = Number(subject.slice(this.#inbox.length));
    this.#window?.answered(id, request?.header?.["Nats-Trace-Hop"]?.[0] ?? "", next);
  };
}
