/**
 * The stored form of a consumer: its metadata as JSON, and its state as a sequence of records.
 *
 * A record is a list of unsigned varints: the format version, the six positions of `Positions` in
 * their order, and then entries up to its end. An entry is a stream sequence and a number of
 * deliveries. Zero deliveries remove the entry. Otherwise the consumer sequence of the first
 * delivery follows (0 for a message that reached `max_deliver`) and the start of the ack wait in
 * milliseconds since 1970. The first record is a snapshot, and each later one overrides it.
 */
import { ByteWriter, writeJson } from "../../../core/index.ts";
import { decode, int64, record, text } from "../../base/codec.ts";
import { CONSUMER_CONFIG, type ConsumerConfig } from "../config.ts";

const FORMAT_VERSION = 1;

const POSITIONS = [
  "deliveredConsumer",
  "deliveredStream",
  "floorConsumer",
  "floorStream",
  "completeFrom",
  "initialEnd",
] as const;

/** See `ConsumerState`. */
export type Positions = Record<(typeof POSITIONS)[number], number>;

export interface SavedEntry {
  readonly deliveries: number;
  /** 0 if the message reached `max_deliver`. */
  readonly consumerSequence: number;
  /** Milliseconds since 1970. */
  readonly time: number;
}

export interface SavedState extends Positions {
  /** By stream sequence. */
  readonly entries: Map<number, SavedEntry>;
}

export interface ConsumerMeta {
  /** RFC 3339. */
  readonly created: string;
  readonly config: ConsumerConfig;
}

const META = record("ConsumerMeta", { version: int64, created: text, config: CONSUMER_CONFIG });

export function encodeMeta({ created, config }: ConsumerMeta): string {
  return writeJson(META.write({ version: FORMAT_VERSION, created, config }));
}

/** Throws if the text is damaged or of a newer version. */
export function decodeMeta(source: string): ConsumerMeta {
  const { version, created, config } = decode(source, META);
  checkVersion(version);
  return { created, config };
}

function checkVersion(version: number): void {
  if (version === FORMAT_VERSION) return;
  throw new Error(`unsupported consumer format version ${version}, expected ${FORMAT_VERSION}`);
}

/** Builds one record. */
export class StateWriter {
  readonly #out = new ByteWriter();

  constructor(positions: Positions) {
    this.#varint(FORMAT_VERSION);
    for (const name of POSITIONS) this.#varint(positions[name]);
  }

  entry(sequence: number, deliveries: number, consumerSequence: number, time: number): void {
    this.#varint(sequence);
    this.#varint(deliveries);
    if (deliveries === 0) return;
    this.#varint(consumerSequence);
    this.#varint(Math.max(0, Math.round(time)));
  }

  finish(): Uint8Array {
    return this.#out.bytes.subarray(0, this.#out.length);
  }

  #varint(value: number): void {
    let rest = value;
    while (rest >= 128) {
      const high = Math.floor(rest / 128);
      this.#out.byte(128 + (rest - high * 128));
      rest = high;
    }
    this.#out.byte(rest);
  }
}

export function encodeState(state: SavedState): Uint8Array {
  const writer = new StateWriter(state);
  for (const [sequence, { deliveries, consumerSequence, time }] of state.entries) {
    writer.entry(sequence, deliveries, consumerSequence, time);
  }
  return writer.finish();
}

/** Null without records. Throws if a record is truncated or of a newer version. */
export function decodeState(records: readonly Uint8Array[]): SavedState | null {
  const entries = new Map<number, SavedEntry>();
  let positions: Positions | null = null;
  for (const bytes of records) {
    let at = 0;
    const varint = (): number => {
      for (let value = 0, scale = 1; at < bytes.length; scale *= 128) {
        const byte = bytes[at++] as number;
        value += (byte & 127) * scale;
        if (byte < 128) return value;
      }
      throw new Error("consumer state is truncated");
    };
    checkVersion(varint());
    positions = Object.fromEntries(POSITIONS.map((name) => [name, varint()])) as Positions;
    while (at < bytes.length) {
      const sequence = varint();
      const deliveries = varint();
      if (deliveries === 0) entries.delete(sequence);
      else entries.set(sequence, { deliveries, consumerSequence: varint(), time: varint() });
    }
  }
  return positions === null ? null : { ...positions, entries };
}
