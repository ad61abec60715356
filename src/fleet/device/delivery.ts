/** Reads what a consumer says about a delivery in its reply subject, and recognises repeats. */
import { crc32c, type Latin1, latin1Bytes, latin1ToUtf8, permittedAs } from "../../core/index.ts";

export interface Delivery {
  readonly stream: string;
  readonly seq: number;
  /** The number of deliveries that the consumer has made: in all, and of this command. */
  readonly consumerSeq: number;
  readonly count: number;
  /** When the hub stored the command, in milliseconds by the hub's clock. */
  readonly time: number;
  readonly subject: Latin1;
  /** The subject that acknowledges it, and that subject's older form, which hubs also accept. */
  readonly acks: readonly string[];
}

/** `$JS.ACK.[domain.account.]stream.consumer.count.seq.consumer-seq.time.pending[.more]@subject` */
const REPLY =
  /^(\$JS\.ACK\.(?:[^.]+\.[^.]+\.)??(([^.]+)\.[^.]+\.(\d+)\.(\d+)\.(\d+)\.(\d+)\.\d+)(?:\.[^.@]+)*)@(.+)$/s;

/** Null if the reply is not that of a consumer's delivery. */
export function readDelivery(reply: Latin1): Delivery | null {
  const found = REPLY.exec(permittedAs(reply));
  if (found === null) return null;
  const [, ack = "", short = "", stream = "", count, seq, consumerSeq, nanos = "", subject = ""] =
    found;
  return {
    stream: latin1ToUtf8(stream as Latin1),
    seq: Number(seq),
    consumerSeq: Number(consumerSeq),
    count: Number(count),
    time: Number(nanos.slice(0, -6)),
    subject: subject as Latin1,
    acks: [ack, `$JS.ACK.${short}`].map((one) => latin1ToUtf8(one as Latin1)),
  };
}

/**
 * The part of a stream that a device has received. A recreated stream uses the same sequences again,
 * but at other times. A consumer with a wider filter delivers further subjects inside that part.
 */
export interface Received {
  readonly stream: string;
  readonly first_seq: number;
  readonly last_seq: number;
  readonly last_time: number;
  /** The members of a cluster have different clocks, so the times need not rise. */
  readonly min_time: number;
  readonly max_time: number;
  /** For the latest subjects, oldest first: a checksum of the subject, and its last sequence. */
  readonly recent: readonly number[];
  /** The last sequence of the subjects that have left `recent`. */
  readonly floor_seq: number;
}

const MAX_RECENT_SUBJECTS = 32;

const checksumOf = (subject: Latin1): number =>
  crc32c(latin1Bytes(subject), 0, subject.length, 0) >>> 0;
const placeOf = ({ recent }: Received, checksum: number): number =>
  recent.findIndex((value, at) => at % 2 === 0 && value === checksum);

export function isSameStream(had: Received, { stream, seq, time }: Delivery): boolean {
  if (stream !== had.stream) return false;
  if (seq >= had.last_seq) return seq > had.last_seq || time === had.last_time;
  // An older command of a further subject is earlier in both sequence and time.
  return seq < had.first_seq ? time <= had.min_time : time >= had.min_time && time <= had.max_time;
}

export function isRepeat(had: Received, delivery: Delivery): boolean {
  const { seq, subject } = delivery;
  if (seq < had.first_seq || !isSameStream(had, delivery)) return false;
  const at = placeOf(had, checksumOf(subject));
  return seq <= (at < 0 ? had.floor_seq : (had.recent[at + 1] as number));
}

/** Adds a delivery that is no repeat. One of another stream begins anew. */
export function withDelivery(had: Received, delivery: Delivery): Received {
  const { stream, seq, time, subject } = delivery;
  const checksum = checksumOf(subject);
  const last = { stream, last_seq: seq, last_time: time };
  if (!isSameStream(had, delivery))
    return {
      ...last,
      first_seq: seq,
      min_time: time,
      max_time: time,
      recent: [checksum, seq],
      floor_seq: 0,
    };
  const at = placeOf(had, checksum);
  const recent = [...(at < 0 ? had.recent : had.recent.toSpliced(at, 2)), checksum, seq];
  const [, evicted = 0] = recent.length > 2 * MAX_RECENT_SUBJECTS ? recent.splice(0, 2) : [];
  return {
    ...(seq > had.last_seq ? last : { stream, last_seq: had.last_seq, last_time: had.last_time }),
    first_seq: Math.min(had.first_seq, seq),
    min_time: Math.min(had.min_time, time),
    max_time: Math.max(had.max_time, time),
    recent,
    floor_seq: Math.max(had.floor_seq, evicted),
  };
}
