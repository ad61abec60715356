/** The manager's records of requests in `FLEET_RESULTS`. `docs/formats.md` describes them. */
import { headers } from "@nats-io/transport-node";
import { resultSubject } from "../../contract/names.ts";
import { inParallel, type JetStreamApi } from "../api.ts";
import type { ConsumerInfo } from "../consumers.ts";
import type { Stored } from "../scan.ts";
import { groupBy } from "../group-by.ts";

const VERSION = "1";
const VERSION_HEADER = "Frond-Record";
const MAX_RECORD_BYTES = 128 * 1024;
const PARALLEL_WRITES = 16;

/** No device's name contains "/", so no device's login may publish here. */
export const recordSubject = (id: string): string => resultSubject("frond/", `request.${id}`);

/** A consumer's creation time and position, at a moment when it had not sent the request. */
export type Baseline = readonly [created: number, consumerSeq: number, streamSeq: number];

export const baselineOf = ({ created, delivered }: ConsumerInfo): Baseline => [
  Date.parse(created),
  delivered.consumer_seq,
  delivered.stream_seq,
];

/** One event of a request at one device. Times are milliseconds, by the hub's clock. */
export interface Note {
  readonly id: string;
  readonly name: string;
  readonly event: "planned" | "refused" | "sent" | "taken" | "expired" | "cancelled";
  /** The request's sequence. Before it is sent, the stream's last one. */
  readonly seq: number;
  readonly time: number;
  /** 0 for none, and -1 for `never`. */
  readonly ttl: number;
  readonly subject: string;
  readonly consumer?: Baseline | undefined;
  /** Of the subject and the payload. */
  readonly digest?: string | undefined;
  /** The device ran Frond 0.3.0. */
  readonly plain?: boolean | undefined;
  readonly error?: string | undefined;
}

const isNote = ({
  name,
  event,
  subject,
  seq,
  time,
  ttl,
  consumer = [],
}: Partial<Record<keyof Note, unknown>>): boolean =>
  [name, event, subject].every((text) => typeof text === "string") &&
  Array.isArray(consumer) &&
  [seq, time, ttl].every(Number.isFinite);

/** Returns no notes for a message that is no record, and null for a record of a later version. */
export function readRecord(stored: Stored): Note[] | null {
  const version = stored.headers.get(VERSION_HEADER);
  if (version !== VERSION) return version === undefined ? [] : null;
  try {
    const { devices, ...shared } = JSON.parse(Buffer.from(stored.data).toString()) as Note & {
      devices: object[];
    };
    const id = stored.subject.slice(recordSubject("").length);
    return devices.map((own) => Object.assign({}, shared, own, { id })).filter(isNote);
  } catch {
    return [];
  }
}

/** `passing` are further error codes after which it tries again. */
export async function writeNotes(
  api: JetStreamApi,
  notes: readonly Note[],
  ...passing: readonly number[]
): Promise<void> {
  const limit = Math.min(MAX_RECORD_BYTES, (api.nc.info?.max_payload ?? Infinity) / 2);
  const records = [...groupBy(notes, ({ id }) => id)].flatMap(([id, own]) =>
    encode(own, limit).map((text) => ({ id, text })),
  );
  const head = headers();
  head.set(VERSION_HEADER, VERSION);
  await inParallel(records, PARALLEL_WRITES, async ({ id, text }) => {
    await api.publish(recordSubject(id), text, head, ...passing);
  });
}

/** A member that all notes share is written once. */
function encode(notes: readonly Note[], limit: number): string[] {
  const shared = Object.fromEntries(
    Object.entries(notes[0] ?? {}).filter(([key, value]) =>
      notes.every((note) => note[key as keyof Note] === value),
    ),
  );
  const ownOf = (note: Note): object =>
    Object.fromEntries(Object.entries(note).filter(([key]) => !(key in shared)));
  const split = (devices: readonly object[]): string[] => {
    const text = JSON.stringify({ ...shared, id: undefined, devices });
    const size = Math.ceil((devices.length * limit) / (2 * Buffer.byteLength(text)));
    if (devices.length === 1 || Buffer.byteLength(text) <= limit) return [text];
    return Array.from({ length: Math.ceil(devices.length / size) }, (_, i) =>
      split(devices.slice(i * size, (i + 1) * size)),
    ).flat();
  };
  return split(notes.map(ownOf));
}
