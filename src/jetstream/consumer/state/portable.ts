/** A consumer as the entry `consumers/<name>` of a backup, in the JSON of nats-server. */
import {
  detached,
  each,
  type Latin1,
  latin1,
  latin1ToUtf8,
  RawJson,
  type Task,
  writeJson,
} from "../../../core/index.ts";
import { type Decode, type Decoded, int64, mapOf, record, uint64 } from "../../base/codec.ts";
import { NANOS_PER_MILLI } from "../../base/constants.ts";
import { CONSUMER_CONFIG, type ConsumerConfig } from "../config.ts";
import type { SavedEntry, SavedState } from "./format.ts";

const SEQUENCE_PAIR = record("SequencePair", { consumer_seq: uint64, stream_seq: uint64 });

const PENDING = record("Pending", { sequence: uint64, timestamp: int64 });

const PORTABLE_STATE = record("ConsumerState", {
  delivered: SEQUENCE_PAIR,
  ack_floor: SEQUENCE_PAIR,
  /** By stream sequence: the consumer sequence, and nanoseconds since 1970. */
  pending: mapOf(PENDING),
  /** By stream sequence: the number of deliveries minus one. */
  redelivered: mapOf(uint64),
});

const BACKUP_ENTRY = record("Consumer", { config: CONSUMER_CONFIG, state: PORTABLE_STATE });

export type PortableState = Decoded<typeof PORTABLE_STATE>;

export function* writeBackupEntry(config: ConsumerConfig, state: SavedState): Task<string> {
  const pending: string[] = [];
  const redelivered: string[] = [];
  yield* each(state.entries, ([sequence, { deliveries, consumerSequence, time }]) => {
    // nats-server also counts the attempt that found the limit of deliveries reached.
    if (consumerSequence === 0) redelivered.push(`"${sequence}":${deliveries}`);
    else {
      const nanos = BigInt(Math.round(time)) * BigInt(NANOS_PER_MILLI);
      pending.push(`"${sequence}":${writeJson({ Sequence: consumerSequence, Timestamp: nanos })}`);
      if (deliveries > 1) redelivered.push(`"${sequence}":${deliveries - 1}`);
    }
  });
  const objectOf = (members: string[]) =>
    members.length === 0 ? undefined : new RawJson(`{${members.join(",")}}`);
  return writeJson({
    config: CONSUMER_CONFIG.write(config),
    state: {
      delivered: { consumer_seq: state.deliveredConsumer, stream_seq: state.deliveredStream },
      ack_floor: { consumer_seq: state.floorConsumer, stream_seq: state.floorStream },
      pending: objectOf(pending),
      redelivered: objectOf(redelivered),
    },
  });
}

export interface BackupEntry {
  readonly config: ConsumerConfig;
  readonly state: SavedState;
}

/** The compact JSON that servers write for up to 256 members of `pending` or `redelivered`. */
const MEMBERS = /(?:"\d{1,20}":(?:\d{1,20}|\{[^{}]{0,100}\}),){1,256}/y;
const MAX_MEMBER_LENGTH = 128;
const OPENING = /,"(pending|redelivered)":\{/g;
const MAX_OPENING_LENGTH = ',"redelivered":{'.length;

/**
 * Reads an entry from pieces of any size. Its two maps can be far larger than all other metadata,
 * so their members are decoded as they arrive, and only the rest of the text is kept.
 */
export class BackupEntryReader {
  readonly #read: Decode;
  readonly #deliveries = new Deliveries();
  #kept = "";
  /** The end of the input, which may be the start of a member or of a map. */
  #tail = "";
  #map: "pending" | "redelivered" | null = null;

  constructor(read: Decode) {
    this.#read = read;
  }

  /** The bytes of text that are not decoded yet. */
  get textSize(): number {
    return this.#kept.length + this.#tail.length;
  }

  /** The number of messages that the maps have named so far. */
  get messageCount(): number {
    return this.#deliveries.size;
  }

  /** Throws error 10025 for an invalid member. */
  push(piece: Uint8Array): void {
    const text = this.#tail + latin1(piece, 0, piece.length);
    let at = 0;
    for (;;) {
      if (this.#map !== null) {
        at = this.#takeMembers(this.#map, text, at);
        if (text.length - at < MAX_MEMBER_LENGTH) break;
        this.#map = null;
      }
      OPENING.lastIndex = at;
      const opening = OPENING.exec(text);
      const end = opening ? OPENING.lastIndex : Math.max(at, text.length - MAX_OPENING_LENGTH);
      this.#kept += detached(text.slice(at, end));
      at = end;
      if (opening === null) break;
      this.#map = opening[1] as "pending" | "redelivered";
    }
    this.#tail = detached(text.slice(at));
  }

  /** Throws error 10025 if the text is not such an entry. */
  *finish(): Task<BackupEntry> {
    const text = latin1ToUtf8((this.#kept + this.#tail) as Latin1);
    const { config, state } = this.#read(text, BACKUP_ENTRY);
    return { config, state: yield* this.#deliveries.complete(state) };
  }

  /** Returns where the text continues after the complete members at `start`. */
  #takeMembers(map: "pending" | "redelivered", text: string, start: number): number {
    const { members } = PORTABLE_STATE;
    for (let at = start; ;) {
      MEMBERS.lastIndex = at;
      const run = MEMBERS.exec(text)?.[0];
      if (run === undefined) return at;
      const json = `{${run.slice(0, -1)}}`;
      if (map === "pending") {
        for (const member of this.#read(json, members.pending)) this.#deliveries.addPending(member);
      } else {
        for (const member of this.#read(json, members.redelivered))
          this.#deliveries.addRedelivered(member);
      }
      at += run.length;
    }
  }
}

/** Converts the state of a nats-server consumer. Entries that were never delivered are dropped. */
export function fromPortableState(state: PortableState): Task<SavedState> {
  return new Deliveries().complete(state);
}

const NOT_PENDING: SavedEntry = { deliveries: 0, consumerSequence: 0, time: 0 };

/** Merges the members of `pending` and `redelivered`, in any order. */
class Deliveries {
  /** Until `complete`, `deliveries` is the number from `redelivered`. */
  readonly #entries = new Map<number, SavedEntry>();

  get size(): number {
    return this.#entries.size;
  }

  addPending([key, { sequence, timestamp }]: [string, Decoded<typeof PENDING>]): void {
    this.#merge(key, {
      consumerSequence: Math.max(1, sequence),
      time: timestamp / NANOS_PER_MILLI,
    });
  }

  addRedelivered([key, deliveries]: [string, number]): void {
    this.#merge(key, { deliveries });
  }

  /** Adds the members of `state`, and returns the whole. */
  *complete(state: PortableState): Task<SavedState> {
    const { delivered, ack_floor: floor } = state;
    const entries = this.#entries;
    yield* each(state.pending, (member) => this.addPending(member));
    yield* each(state.redelivered, (member) => this.addRedelivered(member));
    yield* each(entries, ([seq, entry]) => {
      const deliveries = Math.max(1, entry.deliveries + (entry.consumerSequence === 0 ? 0 : 1));
      if (seq > delivered.stream_seq) entries.delete(seq);
      else entries.set(seq, { ...entry, deliveries });
    });
    return {
      deliveredConsumer: delivered.consumer_seq,
      deliveredStream: delivered.stream_seq,
      floorConsumer: Math.min(floor.consumer_seq, delivered.consumer_seq),
      floorStream: Math.min(floor.stream_seq, delivered.stream_seq),
      completeFrom: delivered.stream_seq + 1,
      initialEnd: 0,
      entries,
    };
  }

  #merge(key: string, part: Partial<SavedEntry>): void {
    if (!/^[1-9]\d*$/.test(key)) return;
    const seq = Number(key);
    this.#entries.set(seq, { ...(this.#entries.get(seq) ?? NOT_PENDING), ...part });
  }
}
