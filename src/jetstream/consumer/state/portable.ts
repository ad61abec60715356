/** A consumer as the entry `consumers/<name>` of a backup, in the JSON of nats-server. */
import { each, RawJson, type Task, writeJson } from "../../../core/index.ts";
import { type Decode, type Decoded, int64, mapOf, record, uint64 } from "../../base/codec.ts";
import { NANOS_PER_MILLI } from "../../base/constants.ts";
import { CONSUMER_CONFIG, type ConsumerConfig } from "../config.ts";
import type { SavedEntry, SavedState } from "./format.ts";

const SEQUENCE_PAIR = record("SequencePair", { consumer_seq: uint64, stream_seq: uint64 });

const PORTABLE_STATE = record("ConsumerState", {
  delivered: SEQUENCE_PAIR,
  ack_floor: SEQUENCE_PAIR,
  /** By stream sequence: the consumer sequence, and nanoseconds since 1970. */
  pending: mapOf(record("Pending", { sequence: uint64, timestamp: int64 })),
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
const MEMBERS = /(?:"\d+":(?:\d+|\{[^{}]{0,100}\}),){1,256}/y;

/** Throws error 10025 if the text is not such an entry. Its two maps may be very large. */
export function* readBackupEntry(source: string, read: Decode): Task<BackupEntry> {
  const { members } = PORTABLE_STATE;
  const pending = yield* takeMembers(source, "pending", (text) => read(text, members.pending));
  const redelivered = yield* takeMembers(pending.rest, "redelivered", (text) =>
    read(text, members.redelivered),
  );
  const { config, state } = read(redelivered.rest, BACKUP_ENTRY);
  for (const [key, value] of state.pending) pending.taken.set(key, value);
  for (const [key, value] of state.redelivered) redelivered.taken.set(key, value);
  const whole = { ...state, pending: pending.taken, redelivered: redelivered.taken };
  return { config, state: yield* fromPortableState(whole) };
}

/** Decodes the leading members of a map in steps, and cuts them out of the text. */
function* takeMembers<T>(
  source: string,
  name: string,
  read: (text: string) => ReadonlyMap<string, T>,
): Task<{ taken: Map<string, T>; rest: string }> {
  const taken = new Map<string, T>();
  const opening = `,"${name}":{`;
  const found = source.indexOf(opening);
  if (found < 0) return { taken, rest: source };
  const start = found + opening.length;
  for (let at = start; ; yield) {
    MEMBERS.lastIndex = at;
    const run = MEMBERS.exec(source)?.[0];
    if (run === undefined) return { taken, rest: source.slice(0, start) + source.slice(at) };
    for (const [key, value] of read(`{${run.slice(0, -1)}}`)) taken.set(key, value);
    at += run.length;
  }
}

/** Converts the state of a nats-server consumer. Entries that were never delivered are dropped. */
export function* fromPortableState(state: PortableState): Task<SavedState> {
  const { delivered, ack_floor: floor, pending, redelivered } = state;
  const entries = new Map<number, SavedEntry>();
  const add = (key: string): void => {
    if (!/^[1-9]\d*$/.test(key) || Number(key) > delivered.stream_seq) return;
    const entry = pending.get(key);
    const count = redelivered.get(key) ?? 0;
    entries.set(Number(key), {
      deliveries: Math.max(1, entry === undefined ? count : count + 1),
      consumerSequence: entry === undefined ? 0 : Math.max(1, entry.sequence),
      time: (entry?.timestamp ?? 0) / NANOS_PER_MILLI,
    });
  };
  yield* each(pending.keys(), add);
  yield* each(redelivered.keys(), add);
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
