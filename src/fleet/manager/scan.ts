/**
 * Reads the stored messages of a filter in order. A temporary consumer makes that fast, but it may be
 * refused, or placed on a replica that lags. The stream's leader therefore supplies whatever is left.
 */
import { randomUUID } from "node:crypto";
import { createInbox, type Msg } from "@nats-io/transport-node";
import { NANOS } from "../contract/settings.ts";
import { absentIf, CODES, type JetStreamApi, READER_PREFIX } from "./api.ts";

/** A consumer is worth its cost after this many messages. If it fails, another is tried after a batch. */
const SINGLE_READS = 8;
const BATCH = 2000;
const BATCH_BYTES = 16 * 2 ** 20;
const READER_IDLE_TIME = 30_000;

export interface Stored {
  readonly subject: string;
  readonly seq: number;
  /** By the hub's clock, in milliseconds since 1970. */
  readonly time: number;
  /** Of the payload. */
  readonly size: number;
  /** May be empty unless the range asks for payloads. */
  readonly data: Uint8Array;
  /** The first value of each header. */
  readonly headers: ReadonlyMap<string, string>;
}

export interface Range {
  readonly stream: string;
  readonly filter?: string | undefined;
  readonly from?: number;
  readonly to?: number;
  readonly withPayloads?: boolean;
}

/** Asks the stream's leader. Null if there is no such message. */
export async function readMessage(
  api: JetStreamApi,
  stream: string,
  query: object,
): Promise<Stored | null> {
  type Answer = {
    message: { subject: string; seq: number; time: string; hdrs?: string; data?: string };
  };
  const answer = await api
    .callWithRetries<Answer>(`STREAM.MSG.GET.${stream}`, query)
    .catch(absentIf(CODES.noMessage));
  if (answer === null) return null;
  const { subject, seq, time, hdrs = "" } = answer.message;
  const data = Buffer.from(answer.message.data ?? "", "base64");
  const lines = [
    ...Buffer.from(hdrs, "base64")
      .toString()
      .matchAll(/\n([^:\n]+):([^\n]*)/g),
  ];
  const headers = new Map(
    lines.toReversed().map(([, name = "", value = ""]) => [name, value.trim()]),
  );
  return { subject, seq, time: Date.parse(time), size: data.length, data, headers };
}

/** `visit` must not throw. */
export async function scan(
  api: JetStreamApi,
  range: Range,
  visit: (message: Stored) => void,
): Promise<void> {
  const { stream, filter = ">", to = Infinity } = range;
  let next = range.from ?? 1;
  const take = (message: Stored): boolean => {
    if (message.seq >= next && message.seq <= to) visit(message);
    next = Math.max(next, message.seq + 1);
    return next <= to;
  };
  if (next > to) return;
  for (let reads = 1; ; reads++) {
    const message = await readMessage(api, stream, { seq: next, next_by_subj: filter });
    if (message === null || !take(message)) return;
    if (reads % BATCH === SINGLE_READS)
      await consume(api, { ...range, from: next }, take).catch(() => null);
  }
}

/** Ends at the last message, at a missed delivery, or when `take` returns false. */
async function consume(
  api: JetStreamApi,
  range: Range,
  take: (message: Stored) => boolean,
): Promise<void> {
  const { stream, filter, from, withPayloads = false } = range;
  const name = READER_PREFIX + randomUUID();
  const config = {
    name,
    filter_subject: filter,
    deliver_policy: "by_start_sequence",
    opt_start_seq: from,
    ack_policy: "none",
    headers_only: !withPayloads,
    mem_storage: true,
    num_replicas: 1,
    inactive_threshold: READER_IDLE_TIME * NANOS,
  };
  await api.call(`CONSUMER.CREATE.${stream}.${name}`, { stream_name: stream, config });
  let deliveries = 0;
  const deliver = (msg: Msg): boolean => {
    const tokens = (msg.reply ?? "").split(".");
    const [seq, delivery, nanos = "", pending] = tokens.slice(tokens.indexOf(name) + 2);
    const headers = headersOf(msg);
    if (Number(delivery) !== ++deliveries || headers === null) return false;
    const size = withPayloads ? msg.data.length : Number(headers.get("Nats-Msg-Size")) || 0;
    const time = Number(nanos.slice(0, -6));
    return (
      take({ subject: msg.subject, seq: Number(seq), time, size, data: msg.data, headers }) &&
      pending !== "0"
    );
  };
  try {
    while (await pull(api, `${api.prefix}.CONSUMER.MSG.NEXT.${stream}.${name}`, deliver));
  } finally {
    await api.call(`CONSUMER.DELETE.${stream}.${name}`);
  }
}

/** Fetches one batch, and resolves with whether another should follow. */
function pull(
  { nc, timeout }: JetStreamApi,
  subject: string,
  deliver: (msg: Msg) => boolean,
): Promise<boolean> {
  const reply = createInbox((nc as { options?: { inboxPrefix?: string } }).options?.inboxPrefix);
  return new Promise((resolve) => {
    let count = 0;
    const end = (hasMore: boolean): void => {
      clearTimeout(silence);
      subscription.unsubscribe();
      resolve(hasMore);
    };
    const subscription = nc.subscribe(reply, {
      callback(error, msg) {
        silence.refresh();
        if (error !== null) end(false);
        // Only the hub's own status messages have no reply subject.
        else if (!msg.reply) end(count > 0);
        else if (!deliver(msg)) end(false);
        else if (++count === BATCH) end(true);
      },
    });
    const silence = setTimeout(end, timeout, false);
    nc.publish(subject, JSON.stringify({ batch: BATCH, max_bytes: BATCH_BYTES, no_wait: true }), {
      reply,
    });
  });
}

function headersOf(msg: Msg): Map<string, string> | null {
  try {
    return new Map(Array.from(msg.headers ?? [], ([name, [value = ""]]) => [name, value]));
  } catch {
    // The client refuses some header names that a hub stores. `readMessage` accepts them.
    return null;
  }
}
