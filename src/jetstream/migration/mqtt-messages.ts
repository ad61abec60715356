/** What the MQTT broker needs beyond the API, such as replacing the consumers of a nats-server session. */
import { copyOf, effort, latin1, type Latin1, type Task } from "../../core/index.ts";
import type { Completion } from "../../storage/index.ts";
import { decode } from "../base/codec.ts";
import { ApiError } from "../base/errors.ts";
import type { Work } from "../base/worker.ts";
import { CONSUMER_CONFIG, createSuccessor, findConsumer } from "../consumer/index.ts";
import { findMessage, loadAtOnce, MessageView } from "../store/index.ts";
import { afterSessionsAreSynced, openSessions } from "../stream/mqtt-sessions.ts";
import type { Stream } from "../stream/stream.ts";

interface Position {
  readonly isBound: boolean;
  readonly start: number;
  readonly delivered: number;
  isPending(seq: number): boolean;
  next(seq: number): Task<number>;
}

export interface MessageCopy {
  readonly subject: Latin1;
  readonly seq: number;
  readonly header: string;
  readonly payload: Uint8Array;
}

/** The effort of a read from the page cache, besides its bytes. */
const READ_EFFORT = 64;

/** Null if the message is gone or not committed, or if the read would have to wait. */
export function copyCommitted({ store }: Stream, seq: number): MessageCopy | null {
  const view = new MessageView({ isTransient: true });
  if (seq > store.committedSeq || !loadAtOnce(store, seq, view)) return null;
  const header = latin1(view.headerBytes, view.headerStart, view.headerEnd);
  const payload = copyOf(view.payloadBytes, view.payloadStart, view.payloadEnd);
  effort.steps += READ_EFFORT + ((header.length + payload.length) >> 6);
  return { subject: view.subject(), seq, header, payload };
}

/** It implements `LocalMessages` of the MQTT layer, which describes the members. */
export class MqttMessages {
  readonly #stream: Stream;

  constructor(stream: Stream) {
    this.#stream = stream;
  }

  get lastSeq(): number {
    return this.#stream.store.lastSeq;
  }

  positionOf(name: string): Position | null {
    const stream = this.#stream;
    const consumer = stream.offlineConsumers.has(name) ? undefined : findConsumer(stream, name);
    if (consumer === undefined) return null;
    const { state, cursor, outlet } = consumer;
    const { pending, deliveredStream } = state;
    return {
      isBound: outlet.isInUse(),
      start: pending.size === 0 ? deliveredStream + 1 : pending.sequence(pending.first),
      delivered: deliveredStream,
      isPending: (seq) => state.isUnacknowledged(seq),
      next: (seq) => findMessage(stream.store, cursor.filter, seq, 1),
    };
  }

  createConsumer(given: object, start: number, done: (error: Error | null) => void): void {
    const stream = this.#stream;
    function* create(): Work {
      try {
        const config = decode(JSON.stringify(given), CONSUMER_CONFIG);
        const existing = findConsumer(stream, config.durable_name);
        if (existing === undefined) yield* createSuccessor(stream, config, start, done);
        else existing.whenConfigIsStored(done);
      } catch (error) {
        if (!(error instanceof ApiError)) throw error;
        done(error);
      }
    }
    stream.host.defer(() => stream.worker.start(create()));
  }

  openSessions(): Task<string[]> {
    return openSessions(this.#stream);
  }

  syncSessions(done: Completion): void {
    this.#stream.host.defer(() => afterSessionsAreSynced(this.#stream, done));
  }
}
