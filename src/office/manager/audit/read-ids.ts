/**
 * HOT PATH. Reads the headers of the readings that a stream has stored in a period. It keeps the hub
 * busy with overlapping pulls, and creates no string for a reading, both of which `scan` does not.
 */
import { randomUUID } from "node:crypto";
import { createInbox } from "@nats-io/transport-node";
import { utf8Bytes } from "../../../core/index.ts";
import { NANOS } from "../../../fleet/contract/settings.ts";
import { ApiError, CODES, type JetStreamApi, READER_PREFIX, type StreamInfo } from "../api.ts";
import { firstSeqSince } from "../readings/range.ts";
import { scan } from "../scan.ts";
import { headerBlockOf } from "../stored.ts";
import { type Take, tap } from "./tap.ts";

/** A period that ends early wastes the rest of its pulls, so the first are small. */
const [FIRST_BATCH, MAX_BATCH] = [256, 8192];
const IDLE_TIME = 30_000;
const PROGRESS_STEP = 4096;
const [DOT, ZERO] = [46, 48];

/** A reader's login may use only these consumers for its audits. */
export const auditConsumers = (reader: string): string[] =>
  [1, 2, 3, 4].map((number) => `${READER_PREFIX}${reader}-${number}`);

export type Visit = (subject: Uint8Array, header: Uint8Array, seq: number, time: number) => void;

/** By the hub's clock. */
export interface Window {
  readonly stream: StreamInfo;
  readonly filters: readonly string[];
  readonly from: number;
  readonly to: number;
}

interface Reading extends Window {
  readonly api: JetStreamApi;
  readonly visit: Visit;
  /** The first sequence that was read, and the next one to read. Both are 0 at first. */
  first: number;
  next: number;
  isDone: boolean;
}

export async function readIds(api: JetStreamApi, window: Window, visit: Visit): Promise<void> {
  const { stream, filters, from, to } = window;
  const reading: Reading = { ...window, api, visit, first: 0, next: 0, isDone: false };
  for (let before = -1; !reading.isDone && reading.next > before;) {
    before = reading.next;
    await consume(reading);
  }
  // A consumer may run on a replica that lags.
  if (reading.isDone && (to < Infinity || !api.isReplicated(stream.config.name))) return;
  const range = {
    stream: stream.config.name,
    from: reading.next || (await firstSeqSince(api, stream, from)),
    to:
      to < Infinity ? await firstSeqSince(api, stream, to + 2 * IDLE_TIME) : stream.state.last_seq,
    isLarge: true,
  };
  for (const filter of filters)
    await scan(api, { ...range, filter }, ({ subject, headers, seq, time }) =>
      visit(utf8Bytes(subject), utf8Bytes(headers.text), seq, time),
    );
}

const inboxPrefixOf = ({ nc }: JetStreamApi): string | undefined =>
  (nc as { options?: { inboxPrefix?: string } }).options?.inboxPrefix;

/** Does nothing if the hub or the login allows no consumer. */
async function consume(reading: Reading): Promise<void> {
  const { api, stream, filters, from, next } = reading;
  const reader = /^_INBOX\.([^.]+)$/.exec(inboxPrefixOf(api) ?? "")?.[1];
  const id = randomUUID().slice(-12);
  const config = {
    // This makes the creation fail if another audit uses the name.
    description: `Audit ${id}`,
    ...(filters.length === 1 ? { filter_subject: filters[0] } : { filter_subjects: filters }),
    ...(next > 0
      ? { deliver_policy: "by_start_sequence", opt_start_seq: next }
      : { deliver_policy: "by_start_time", opt_start_time: new Date(Math.max(1000, from)) }),
    ack_policy: "none",
    headers_only: true,
    mem_storage: true,
    num_replicas: 1,
    inactive_threshold: IDLE_TIME * NANOS,
  };
  for (const name of [
    ...(reader === undefined ? [] : auditConsumers(reader)),
    READER_PREFIX + id,
  ]) {
    const path = `${stream.config.name}.${name}`;
    const body = { stream_name: stream.config.name, action: "create", config: { name, ...config } };
    const created = await api
      .call<{ config: { max_batch?: number } }>(`CONSUMER.CREATE.${path}`, body, IDLE_TIME)
      .catch((error: unknown) =>
        error instanceof ApiError && error.apiCode !== CODES.timeout ? null : Promise.reject(error),
      );
    if (created === null) continue;
    await pull(reading, path, Math.min(MAX_BATCH, created.config.max_batch || Infinity));
    return void (await api.call(`CONSUMER.DELETE.${path}`).catch(() => null));
  }
}

/** An acknowledgement subject has the delivery count, both sequences, the time in nanoseconds and the pending count. */
const place = { seq: 0, delivery: 0, time: 0, pending: 0 };
const numbers = new Float64Array(4);

function readPlace(reply: Uint8Array, start: number): void {
  let at = start;
  for (let i = 0; i < numbers.length; i++) {
    let value = 0;
    for (; at < reply.length && reply[at] !== DOT; at++)
      value = 10 * value + (reply[at] as number) - ZERO;
    numbers[i] = value;
    at++;
  }
  place.seq = numbers[0] as number;
  place.delivery = numbers[1] as number;
  place.time = (numbers[2] as number) / NANOS;
  place.pending = numbers[3] as number;
}

/** Ends at the window's end, at a missed delivery, or when the hub falls silent. */
function pull(reading: Reading, path: string, maxBatch: number): Promise<void> {
  const { api, stream, to, visit } = reading;
  const [{ promise, resolve }, inbox] = [
    Promise.withResolvers<void>(),
    createInbox(inboxPrefixOf(api)),
  ];
  const last = stream.state.last_seq;
  let [count, asked, checked, batch, start] = [0, 0, 0, Math.min(FIRST_BATCH, maxBatch), 0];
  const ask = (): void => {
    const body = JSON.stringify({ batch, no_wait: true });
    api.nc.publish(`${api.prefix}.CONSUMER.MSG.NEXT.${path}`, body, { reply: inbox });
    asked += batch;
    batch = Math.min(maxBatch, 2 * batch);
  };
  const end = (isDone: boolean): void => {
    reading.isDone = isDone;
    clearInterval(silence);
    endTap?.();
    subscription.unsubscribe();
    resolve();
  };
  const take: Take = (subject, reply, header) => {
    // With one delivery each, the sequences start at the same position in all subjects.
    start ||= Buffer.from(reply).indexOf(`${path}.1.`) + Buffer.byteLength(`${path}.1.`);
    readPlace(reply, start);
    if (place.delivery !== ++count) return end(false);
    visit(subject, header, place.seq, place.time);
    reading.first ||= place.seq;
    reading.next = place.seq + 1;
    if (place.pending === 0 || place.seq >= last || place.time >= to) return end(true);
    if (asked - count < batch) ask();
    if (count % PROGRESS_STEP === 0)
      api.onProgress?.(
        `Reading ${stream.config.name}`,
        (place.seq - reading.first) / (last - reading.first),
      );
  };
  const subscription = api.nc.subscribe(inbox, {
    callback(error, msg) {
      // Only the hub's own status messages have no reply subject. 404 says that nothing is left.
      if (error !== null || !msg.reply) return end(error === null && msg.headers?.code === 404);
      take(utf8Bytes(msg.subject), utf8Bytes(msg.reply), utf8Bytes(headerBlockOf(msg).text));
    },
  });
  const endTap = api.ownsConnection ? tap(api.nc, subscription.getID(), take) : null;
  const silence = setInterval(
    () => {
      if (count === checked) end(false);
      checked = count;
    },
    Math.max(api.timeout, IDLE_TIME / 3),
  );
  ask();
  return promise;
}
