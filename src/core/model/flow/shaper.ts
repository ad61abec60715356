/**
 * The options `urgent`, `linger` and `max_bandwidth` of a leaf link, and the interface of the code
 * that applies them (`runtime/output/shaping`). A link without these options has no shaper.
 */
import { utf8Bytes } from "../../bytes/ascii.ts";
import type { Millis } from "../../contract/contract.ts";
import { matchesBytes } from "../../subject/subject.ts";
import type { Message } from "../message.ts";
import type { Outbox } from "./outbox.ts";
import { withMqttCopies } from "../../subject/mqtt-subjects.ts";

export interface Shaping {
  /** The subjects whose messages overtake all others. */
  readonly urgent: readonly string[];
  /**
   * How long other messages are collected before they are sent. 0 sends them at once. If it is null,
   * only the readings of a busy spool linger, and briefly.
   */
  readonly linger: Millis | null;
  /** Bytes per second after compression. 0 means no limit. */
  readonly maxBandwidth: number;
}

export const NO_SHAPING: Shaping = { urgent: [], linger: null, maxBandwidth: 0 };

export const hasShaping = ({ urgent, linger, maxBandwidth }: Shaping): boolean =>
  urgent.length > 0 || (linger ?? 0) > 0 || maxBandwidth > 0;

/** The MQTT copies of an urgent subject are urgent too, since they reach QoS 1 subscribers. */
export class UrgentSubjects {
  readonly #patterns: readonly Uint8Array[];

  constructor(subjects: readonly string[]) {
    this.#patterns = withMqttCopies(subjects).map((subject) => utf8Bytes(subject));
  }

  get isEmpty(): boolean {
    return this.#patterns.length === 0;
  }

  /** HOT PATH. Whether the subject in `bytes[start, end)` is urgent. */
  has(bytes: Uint8Array, start: number, end: number): boolean {
    for (const pattern of this.#patterns) if (matchesBytes(pattern, bytes, start, end)) return true;
    return false;
  }
}

/** A shaped link has two message queues: the urgent one, and its outbox for ordinary messages. */
export interface Shaper {
  readonly options: Shaping;
  readonly urgent: UrgentSubjects;
  readonly linger: Millis;
  readonly urgentQueue: Outbox;
  /** The size of the urgent queue. */
  readonly urgentBytes: number;
  /** The size up to which a queue is filled before it is shared with a relay. */
  readonly queueBytes: number;
  /** A large message has been written in part. Nothing else can be sent before its rest. */
  readonly isInFrame: boolean;
  /** The output that waits in the shaper, which excludes the link's outbox. */
  readonly bytes: number;
  /** Whether the last flush brought urgent messages and no others. */
  readonly gotOnlyUrgent: boolean;
  configure(options: Shaping): void;
  /** The queue for a frame of `length` bytes, or null if the message is dropped. */
  queueFor(m: Message, length: number): Outbox | null;
  /** Records a request from the peer, so that its reply does not linger. */
  requested(m: Message): void;
  /** Ends the lingering of the messages that wait. They are sent from the next flush on. */
  release(): void;
  /** The same, during a flush. */
  endLinger(): void;
  /** The bytes that may be added to a queue now. */
  room(isUrgent: boolean): number;
  /** Asks for a PING after the messages that are queued or unconfirmed. */
  askToConfirm(): void;
  /** How long sending `bytes` of the queues takes. */
  timeFor(bytes: number): Millis;
  /** Writes what may be sent now. */
  flush(): void;
  /** Writes the control lines, and with `withMessages` everything, ignoring all limits. */
  flushNow(withMessages: boolean): void;
  /** The transport has drained. */
  returned(): void;
  /** Discards all output. */
  clear(): void;
}
