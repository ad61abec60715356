/** Reads what a consumer says about a delivery in its reply subject, and recognises repeats. */
import { type Latin1, latin1ToUtf8 } from "../../core/index.ts";
import { permittedAs } from "../../core/subject/gateway-reply.ts";

export interface Delivery {
  readonly stream: string;
  readonly seq: number;
  /** When the hub stored the command, in milliseconds by the hub's clock. */
  readonly time: number;
  readonly subject: Latin1;
  /** The subject that acknowledges it, and that subject's older form, which hubs also accept. */
  readonly acks: readonly string[];
}

/** `$JS.ACK.[domain.account.]stream.consumer.count.seq.consumer-seq.time.pending[.more]@subject` */
const REPLY =
  /^(\$JS\.ACK\.(?:[^.]+\.[^.]+\.)??(([^.]+)\.[^.]+\.\d+\.(\d+)\.\d+\.(\d+)\.\d+)(?:\.[^.@]+)*)@(.+)$/s;

/** Null if the reply is not that of a consumer's delivery. */
export function readDelivery(reply: Latin1): Delivery | null {
  const found = REPLY.exec(permittedAs(reply));
  if (found === null) return null;
  const [, ack = "", short = "", stream = "", seq, nanos = "", subject = ""] = found;
  return {
    stream: latin1ToUtf8(stream as Latin1),
    seq: Number(seq),
    time: Number(nanos.slice(0, -6)),
    subject: subject as Latin1,
    acks: [ack, `$JS.ACK.${short}`].map((one) => latin1ToUtf8(one as Latin1)),
  };
}

/**
 * The part of a stream that a device has received. Commands come one at a time, so it has no gaps.
 * A recreated stream uses the same sequences again, but at other times.
 */
export interface Received {
  readonly stream: string;
  readonly first_seq: number;
  readonly last_seq: number;
  readonly last_time: number;
  /** The members of a cluster have different clocks, so the times need not rise. */
  readonly min_time: number;
  readonly max_time: number;
}

export function isRepeat(had: Received, { stream, seq, time }: Delivery): boolean {
  if (stream !== had.stream || seq < had.first_seq || seq > had.last_seq) return false;
  return seq === had.last_seq
    ? time === had.last_time
    : time >= had.min_time && time <= had.max_time;
}

/** Adds a delivery that is no repeat. One that does not continue the range begins a new one. */
export function withDelivery(had: Received, { stream, seq, time }: Delivery): Received {
  const last = { stream, last_seq: seq, last_time: time };
  if (stream !== had.stream || seq <= had.last_seq)
    return { ...last, first_seq: seq, min_time: time, max_time: time };
  const times = { min_time: Math.min(had.min_time, time), max_time: Math.max(had.max_time, time) };
  return { ...last, first_seq: had.first_seq, ...times };
}
