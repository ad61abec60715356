/**
 * Reads the stored messages of a filter in order, by three means:
 * - A direct get reads a small batch with one call, but always includes the payloads.
 * - A temporary consumer reads many messages cheaply, but an account's limit may refuse it.
 * - The stream's leader supplies whatever is left, because the other two may use a replica that lags.
 *   It answers in Base64, which can exceed the `max_payload` of a leaf link, so it comes last.
 */
import { randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { createInbox, type Msg, type QueuedIterator } from "@nats-io/transport-node";
import { NANOS } from "../../fleet/contract/settings.ts";
import {
  absentIf,
  CODES,
  hasCode,
  type JetStreamApi,
  READER_PREFIX,
  retrying,
  withoutStacks,
} from "./api.ts";
import {
  type Encoded,
  fromDelivery,
  fromDirect,
  fromEncoded,
  headerBlockOf,
  type Stored,
} from "./stored.ts";
import { locationOf, protectInbox } from "./direct-answers.ts";

/** A consumer is worth its cost after this many calls. If it fails, another is tried much later. */
const [CALLS_BEFORE_CONSUMER, CALLS_BETWEEN_CONSUMERS] = [2, 2000];
const BATCH = 2000;
/** If a hub limits a consumer's batches to less, direct gets need fewer calls. */
const MIN_BATCH = 200;
const [DIRECT_BYTES, BATCH_BYTES] = [2 ** 18, 16 * 2 ** 20];
/**
 * For each direct batch, nats-server counts all later matches. A login that may create no consumer
 * therefore gets batches of up to this many times the size, while each arrives within an eighth of the timeout.
 */
const MAX_GROWTH = 16;
/** A batch of a large stream may take this many timeouts, as long as the hub is working on it. */
const MAX_TIMEOUTS = 12;
const PROGRESS_STEP = 100;
const READER_IDLE_TIME = 30_000;
/** After a failure, a stream gets no direct gets for this long. */
const DIRECT_PAUSE = 30_000;

export interface Range {
  readonly stream: string;
  readonly filter?: string | undefined;
  readonly from?: number;
  readonly to?: number;
  readonly withPayloads?: boolean;
  /** The latest messages may be missed, which saves a call below a cluster. */
  readonly mayLag?: boolean;
  /** The scan may end early if the hub can only return the messages one by one. */
  readonly isOptional?: boolean;
  /** The hub may need longer than the timeout to count the matches, or to find the next one. */
  readonly isLarge?: boolean;
  /** The scan waits for it between two batches, and ends with its rejection. */
  readonly afterBatch?: () => Promise<void>;
}

/** Returns whether further messages are wanted. */
type Take = (message: Stored) => boolean;

async function askLeader(api: JetStreamApi, stream: string, query: object): Promise<Stored | null> {
  const answer = await api
    .call<{ message: Encoded }>(`STREAM.MSG.GET.${stream}`, query)
    .catch(absentIf(CODES.noMessage));
  return answer && fromEncoded(answer.message);
}

/** Asks the stream's leader, for a message that is known to be small. Null if there is none. */
export const readMessage = (
  api: JetStreamApi,
  stream: string,
  query: object,
): Promise<Stored | null> => retrying(() => askLeader(api, stream, query));

/** Reads a message of any size. Null if there is none. */
export async function readAt(
  api: JetStreamApi,
  stream: string,
  seq: number,
): Promise<Stored | null> {
  const found: Stored[] = [];
  await scan(api, { stream, from: seq, to: seq, withPayloads: true }, (one) => found.push(one));
  return found[0] ?? null;
}

/** `visit` must not throw. */
export async function scan(
  api: JetStreamApi,
  range: Range,
  visit: (message: Stored) => void,
): Promise<void> {
  const { stream, filter = ">", to = Infinity, mayLag = false } = range;
  let next = range.from ?? 1;
  let [hasBatches, isDenied, growth] = [false, false, 1];
  let batchBegan: number | undefined;
  const progress = progressOf(api, range);
  const take: Take = (message) => {
    batchBegan ??= performance.now();
    progress(message);
    if (message.seq >= next && message.seq <= to) visit(message);
    next = Math.max(next, message.seq + 1);
    return next <= to;
  };
  const readSome = async (): Promise<boolean> => {
    const query = { seq: next, next_by_subj: filter };
    const batch = next < to && {
      batch: Math.min(growth * BATCH, to - next + 1),
      max_bytes: growth * DIRECT_BYTES,
    };
    batchBegan = undefined;
    const outcome = await readDirectly(api, stream, { ...query, ...batch }, take, range.isLarge);
    growth =
      isDenied && isRecent(batchBegan, api.timeout / 8)
        ? Math.min(MAX_GROWTH, 2 * growth)
        : Math.ceil(growth / 2);
    hasBatches ||= outcome === "batch";
    if (next > to || (outcome === "end" && (mayLag || !api.isReplicated(stream)))) return false;
    if (outcome === "batch" || outcome === "single") return true;
    const message = await askLeader(api, stream, { ...query, seq: next }).catch(
      (error: unknown) => {
        // The hub itself has failed, so the next try begins with a direct get again.
        api.noDirectUntil.delete(stream);
        throw error;
      },
    );
    return message !== null && take(message);
  };
  if (next > to) return;
  for (let calls = 1; await retrying(readSome); calls++) {
    await range.afterBatch?.();
    if (calls % CALLS_BETWEEN_CONSUMERS !== CALLS_BEFORE_CONSUMER) continue;
    const before = next;
    let paused: Promise<void> | undefined;
    const afterBatch = async (): Promise<void> => (paused = range.afterBatch?.());
    await consume(
      api,
      { ...range, from: next, afterBatch },
      hasBatches ? MIN_BATCH : 2,
      take,
    ).catch((error: unknown) => {
      isDenied = hasCode(error, CODES.denied);
      // Only the consumer's own failure is ignored.
      return paused;
    });
    if (next > to || (next === before && !hasBatches && range.isOptional === true)) return;
  }
}

const isRecent = (time: number | undefined, limit: number): boolean =>
  time !== undefined && performance.now() - time < limit;

function progressOf(
  api: JetStreamApi,
  { stream, filter, from = 1, to = Infinity }: Range,
): (message: Stored) => void {
  let count = 0;
  return ({ seq }) => {
    if (++count % PROGRESS_STEP === 0 && to < Infinity)
      api.onProgress?.(`Reading ${filter ?? stream}`, Math.min(1, (seq - from) / (to - from)));
  };
}

/**
 * More messages may follow a `batch` or a `single`. nats-server 2.10 has no batches. With `isLarge`, the
 * wait ends only when the hub has answered a PING after the timeout. A Frond hub finishes the batch first.
 */
export async function readDirectly(
  api: JetStreamApi,
  stream: string,
  query: object,
  take: Take,
  isLarge = false,
): Promise<"batch" | "single" | "end" | "failed"> {
  const isPaused = performance.now() < (api.noDirectUntil.get(stream) ?? 0);
  if (isPaused || api.configs.get(stream)?.allow_direct === false) return "failed";
  let last = 0;
  let overdue: ReturnType<typeof setTimeout> | undefined;
  try {
    const maxWait = Math.min((isLarge ? MAX_TIMEOUTS : 1) * api.timeout, 2 ** 31 - 1);
    const [subject, options] = [`${api.prefix}.DIRECT.GET.${stream}`, { maxWait }];
    const answers = await withoutStacks(() =>
      api.nc.requestMany(subject, JSON.stringify(query), options),
    );
    protectInbox(api.nc);
    if (isLarge) overdue = setTimeout(() => void endAfterPong(api, answers), api.timeout);
    for await (const msg of answers) {
      const headers = headerBlockOf(msg);
      const ofHub = locationOf(headers) ?? headers;
      const [origin, pending] = [ofHub.last("Nats-Stream"), ofHub.last("Nats-Num-Pending")];
      if (origin === undefined && msg.headers?.code === 404) return "end";
      const isContinued =
        pending !== undefined && Number(ofHub.last("Nats-Last-Sequence")) === last;
      if (origin === undefined && isContinued)
        return pending === "0" || last === 0 ? "end" : "batch";
      // A mirror may answer too, and a reconnect may lose a part of the batch.
      if (origin !== stream || (pending !== undefined && !isContinued)) break;
      const message = fromDirect(msg, headers);
      last = message.seq;
      if (!take(message) || pending === undefined) return "single";
    }
  } catch {
    // The login may lack the permission. The leader's answer explains any other fault.
  } finally {
    clearTimeout(overdue);
  }
  if (last > 0) return "batch";
  api.noDirectUntil.set(stream, performance.now() + DIRECT_PAUSE);
  return "failed";
}

async function endAfterPong({ nc }: JetStreamApi, answers: AsyncIterable<Msg>): Promise<void> {
  await nc.flush().catch(() => {});
  // The client reads a chunk at once, so the loop over its messages needs a turn first.
  await sleep(0);
  (answers as QueuedIterator<Msg>).stop();
}

/** Ends at the last message, at a missed delivery, or when `take` returns false. */
async function consume(
  api: JetStreamApi,
  range: Range,
  minBatch: number,
  take: Take,
): Promise<void> {
  const { stream, filter, from, withPayloads = false } = range;
  const name = READER_PREFIX + randomUUID().slice(-12);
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
  const created = await api.call<{ config: { max_batch?: number } }>(
    `CONSUMER.CREATE.${stream}.${name}`,
    { stream_name: stream, config },
  );
  const batch = Math.min(BATCH, created.config.max_batch || BATCH);
  const position = new RegExp(`${name}\\.\\d+\\.(\\d+)\\.(\\d+)\\.(\\d+)\\d{6}\\.(\\d+)`);
  let deliveries = 0;
  const deliver = (msg: Msg): boolean => {
    const [, seq, delivery, time, pending] = position.exec(msg.reply ?? "") ?? [];
    if (Number(delivery) !== ++deliveries) return false;
    return take(fromDelivery(msg, Number(seq), Number(time), withPayloads)) && pending !== "0";
  };
  try {
    if (batch < minBatch) return;
    while (await pull(api, `${api.prefix}.CONSUMER.MSG.NEXT.${stream}.${name}`, batch, deliver))
      await range.afterBatch?.();
  } finally {
    await api.call(`CONSUMER.DELETE.${stream}.${name}`);
  }
}

/** Fetches one batch, and resolves with whether another should follow. */
function pull(
  { nc, timeout }: JetStreamApi,
  subject: string,
  batch: number,
  deliver: (msg: Msg) => boolean,
): Promise<boolean> {
  const reply = createInbox((nc as { options?: { inboxPrefix?: string } }).options?.inboxPrefix);
  return new Promise((resolve) => {
    let [count, checked] = [0, 0];
    const end = (hasMore: boolean): void => {
      clearInterval(silence);
      subscription.unsubscribe();
      resolve(hasMore);
    };
    const subscription = nc.subscribe(reply, {
      callback(error, msg) {
        if (error !== null) end(false);
        // Only the hub's own status messages have no reply subject.
        else if (!msg.reply) end(count > 0);
        else if (!deliver(msg)) end(false);
        else if (++count === batch) end(true);
      },
    });
    const silence = setInterval(() => {
      if (count === checked) end(false);
      checked = count;
    }, timeout);
    nc.publish(subject, JSON.stringify({ batch, max_bytes: BATCH_BYTES, no_wait: true }), {
      reply,
    });
  });
}
