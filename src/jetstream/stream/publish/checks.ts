/**
 * The checks that a message passes before it is stored. Single messages and batch members run
 * the same checks, each in the order of nats-server.
 */
import { goQuote, isValidLiteral, type Latin1, latin1ToUtf8 } from "../../../core/index.ts";
import { type ApiError, apiError } from "../../base/errors.ts";
import { OUT_OF_MEMORY } from "../../base/memory.ts";
import type { StorageUsage } from "../../base/usage.ts";
import { MAX_SUBJECT_BYTES, MessageView } from "../../store/index.ts";
import type { StreamContext } from "../context.ts";
import type { Shares } from "../owners/shares.ts";
import { checkScheduleHeaders } from "../schedule/check.ts";
import { applyIncrement, isInteger } from "./counter.ts";
import type { Dedupe } from "./dedupe.ts";
import { NO_HEADERS, parseTtl, type Publication, readHeaders, TTL_INVALID } from "./publication.ts";

export interface CheckedStream extends StreamContext {
  readonly accountUsage: StorageUsage;
  readonly serverUsage: StorageUsage;
  readonly shares: Shares | null;
  readonly isLowOnSubjectMemory: boolean;
  readonly writer: { readonly dedupe: Dedupe };
  readonly expiry: { makeRoom(): void };
}

/** What a staged message may take on the disk beyond its counted size. */
const MEMBER_OVERHEAD = 64;
const MAX_HEADER_SIZE = 65_535;
const MAX_FILE_RECORD_SIZE = 32 * 2 ** 20;

/** The members of a batch that have passed their checks and are not yet stored. */
export class Staged {
  count = 0;
  bytes = 0;
  readonly ids = new Set<Latin1>();
  readonly subjects = new Map<Latin1, { count: number; last: Publication }>();

  add(pub: Publication, size: number): void {
    const subject = pub.view.subject();
    this.count++;
    this.bytes += size;
    if (pub.headers.msgId !== "") this.ids.add(pub.headers.msgId);
    this.subjects.set(subject, { count: (this.subjects.get(subject)?.count ?? 0) + 1, last: pub });
  }
}

const NOTHING_STAGED = new Staged();

type Check = (stream: CheckedStream, pub: Publication, staged: Staged) => ApiError | null;

/** The result for a message whose id is known. `duplicateOf` has the earlier sequence. */
export const DUPLICATE = apiError("atomicPublishContainsDuplicateMessage");

const SINGLE_CHECKS: readonly Check[] = [
  checkIncrement,
  checkExpectedStream,
  checkTtlAllowed,
  checkExpectedSubjectSeq,
  checkExpectedLastSeq,
  checkSchedule,
  checkSourceHeader,
  checkDuplicate,
  checkExpectedMsgId,
  checkRollup,
  checkCounter,
  checkSize,
];

const BATCH_CHECKS: readonly Check[] = [
  checkWritable,
  checkRecordSize,
  checkSize,
  checkIncrement,
  checkExpectedStream,
  checkBatchTtl,
  checkDuplicate,
  checkSourceHeader,
  checkCounter,
  checkSize,
  checkExpectedLastSeq,
  checkExpectedSubjectSeq,
  checkSchedule,
  checkRollup,
  checkBatchFits,
  checkShare,
  checkSubjectMemory,
  checkExpectedMsgId,
];

/** HOT PATH. The checks of a message outside a batch, up to those of the storage limits. */
export function checkSingle(stream: CheckedStream, pub: Publication): ApiError | null {
  const error = checkRecordSize(stream, pub) ?? checkSealed(stream) ?? checkSize(stream, pub);
  if (error !== null || pub.origin === "mirror") return error;
  if (pub.headers === NO_HEADERS && !stream.config.allow_msg_counter) return null;
  return firstError(SINGLE_CHECKS, stream, pub, NOTHING_STAGED);
}

/** The checks of a batch member as it arrives. */
export function checkBatchArrival(stream: CheckedStream, pub: Publication): ApiError | null {
  return (
    checkSealed(stream) ??
    checkServerLimit(stream, pub) ??
    checkAccountLimit(stream, pub.sizeIn(stream.store)) ??
    checkMaxMsgSize(stream, pub)
  );
}

/** The checks of a batch member before it is stored behind the staged ones. */
export function checkBatchMember(
  stream: CheckedStream,
  pub: Publication,
  staged = NOTHING_STAGED,
): ApiError | null {
  return firstError(BATCH_CHECKS, stream, pub, staged);
}

/** HOT PATH. While the store cannot write, other checks could compare a message with unwritten ones. */
export function checkWritable(
  stream: CheckedStream,
  pub: Publication,
  staged = NOTHING_STAGED,
): ApiError | null {
  const { store } = stream;
  const failure = store.checkRoom(
    staged.bytes + staged.count * MEMBER_OVERHEAD + pub.sizeIn(store),
  );
  if (failure?.code === "full") stream.expiry.makeRoom();
  return failure === null ? null : apiError("streamStoreFailed", failure.message);
}

export function checkServerLimit(stream: CheckedStream, pub: Publication): ApiError | null {
  const { options, config, serverUsage } = stream;
  const { storage } = config;
  const isWithinLimit =
    stream.account.server.admits(storage, serverUsage.used) ||
    (storage === "file" && onlyReplaces(stream, pub));
  if (isWithinLimit && options.memoryGuards[storage]?.(serverUsage.used) !== false) return null;
  const cause = isWithinLimit ? ": the process is almost out of memory" : "";
  stream.warnRarely(`JetStream ${storage} resource limits exceeded for server${cause}`);
  return apiError("insufficientResources");
}

/** Whether the stream is full, and removes an old message for this one. */
function onlyReplaces({ config, store, account }: CheckedStream, pub: Publication): boolean {
  const { view, headers } = pub;
  const size = pub.sizeIn(store);
  const evicts = config.discard === "old";
  const isReached = (limit: number, value: number): boolean => limit > 0 && value >= limit;
  // The oldest message may be larger than this one, and then leaves room for several.
  const slack = Math.max(size, config.max_bytes / 100);
  if (evicts && isReached(config.max_bytes, store.bytes + slack)) return true;
  const subject = store.findSubject(view.subjectBytes, view.subjectStart, view.subjectEnd);
  let replaced = evicts && isReached(config.max_msgs, store.messages) ? store.firstSeq : 0;
  if (subject !== 0 && isReached(config.max_msgs_per_subject, store.subjectCount(subject)))
    replaced = store.subjectFirstSeq(subject);
  if (replaced === 0 || headers.batchId !== "") return false;
  // Larger replacements must not take the streams far beyond the limit.
  const { diskLimit, usage } = account.server;
  const growth = size - store.sizeAt(replaced);
  return growth <= 0 || usage.file.used + growth <= 1.01 * diskLimit.bytes;
}

export function checkAccountLimit(stream: CheckedStream, size: number): ApiError | null {
  const { limits, name } = stream.account;
  if (limits === null) return apiError("noLimits");
  const { storage } = stream.config;
  const limit = storage === "memory" ? limits.maxMemory : limits.maxStorage;
  if (limit < 0 || stream.accountUsage.used + stream.accountUsage.staged + size <= limit)
    return null;
  stream.warnRarely(`JetStream ${storage} resource limits exceeded for account: "${name}"`);
  return apiError("accountResourcesExceeded");
}

/** HOT PATH. */
export function checkShare({ shares }: CheckedStream, pub: Publication): ApiError | null {
  return shares === null ? null : shares.check(pub);
}

/** HOT PATH. A file stream keeps its subjects in memory too. A known subject needs no more, but a TTL does. */
export function checkSubjectMemory(
  stream: CheckedStream,
  { view, headers, expiredSeq }: Publication,
): ApiError | null {
  // A delete marker replaces a message that has just expired.
  if (!stream.isLowOnSubjectMemory || expiredSeq !== 0) return null;
  if (headers.ttl === "" && lastSeqOn(stream, view) !== 0) return null;
  return stream.memory.subjects.admits(view.subjectEnd - view.subjectStart) ? null : OUT_OF_MEMORY;
}

/** The errors of `discard: new`. A full stream may refuse many messages, so they are made once. */
export const STREAM_FULL = {
  messages: apiError("streamStoreFailed", "maximum messages exceeded"),
  bytes: apiError("streamStoreFailed", "maximum bytes exceeded"),
  subject: apiError("streamStoreFailed", "maximum messages per subject exceeded"),
};

function firstError(
  checks: readonly Check[],
  stream: CheckedStream,
  pub: Publication,
  staged: Staged,
): ApiError | null {
  for (const check of checks) {
    const error = check(stream, pub, staged);
    if (error !== null) return error;
  }
  return null;
}

function checkSealed({ config }: CheckedStream): ApiError | null {
  return config.sealed ? apiError("streamSealed") : null;
}

function checkRecordSize({ store, config }: CheckedStream, pub: Publication): ApiError | null {
  const subjectLength = pub.view.subjectEnd - pub.view.subjectStart;
  const fits = config.storage !== "file" || pub.sizeIn(store) <= MAX_FILE_RECORD_SIZE;
  if (fits && subjectLength <= MAX_SUBJECT_BYTES) return null;
  return apiError("streamStoreFailed", "message too large");
}

function checkMaxMsgSize({ config }: CheckedStream, pub: Publication): ApiError | null {
  const fits = config.max_msg_size < 0 || pub.headerSize + pub.payloadSize <= config.max_msg_size;
  return fits ? null : apiError("streamMessageExceedsMaximum");
}

function checkSize(stream: CheckedStream, pub: Publication): ApiError | null {
  const error = checkMaxMsgSize(stream, pub);
  return (
    error ?? (pub.headerSize > MAX_HEADER_SIZE ? apiError("streamHeaderExceedsMaximum") : null)
  );
}

function checkIncrement({ config }: CheckedStream, pub: Publication): ApiError | null {
  const { headers } = pub;
  if (headers.increment === "") return null;
  if (!isInteger(headers.increment)) return apiError("messageIncrInvalid");
  if (pub.origin !== "client") return null;
  if (!config.allow_msg_counter) return apiError("messageIncrDisabled");
  if (pub.payloadSize > 0) return apiError("messageIncrPayload");
  const conflicting =
    headers.rollup ||
    headers.expectedStream ||
    headers.expectedLastMsgId ||
    headers.expectedLastSeq ||
    headers.expectedLastSubjectSeq ||
    headers.expectedSubject;
  return conflicting === "" ? null : apiError("messageIncrInvalid");
}

function checkExpectedStream({ name }: CheckedStream, { headers }: Publication): ApiError | null {
  const matches = headers.expectedStream === "" || latin1ToUtf8(headers.expectedStream) === name;
  return matches ? null : apiError("streamNotMatch");
}

function checkTtlAllowed(
  { config }: CheckedStream,
  { headers, origin }: Publication,
): ApiError | null {
  if (config.allow_msg_ttl || origin !== "client") return null;
  const ttl = parseTtl(headers.ttl);
  return ttl === 0 || ttl === TTL_INVALID ? null : apiError("messageTTLDisabled");
}

function checkBatchTtl({ config }: CheckedStream, { headers }: Publication): ApiError | null {
  const ttl = parseTtl(headers.ttl);
  if (ttl === 0) return null;
  if (!config.allow_msg_ttl) return apiError("messageTTLDisabled");
  return ttl === TTL_INVALID ? apiError("messageTTLInvalid") : null;
}

/** A value that is no number equals no sequence. */
function isSeq(value: string, seq: number): boolean {
  for (let i = 0; i < value.length; i++) {
    if (value.charCodeAt(i) < 48 || value.charCodeAt(i) > 57) return false;
  }
  return Number(value) === seq;
}

function checkExpectedSubjectSeq(
  stream: CheckedStream,
  pub: Publication,
  staged: Staged,
): ApiError | null {
  const { expectedLastSubjectSeq, expectedSubject } = pub.headers;
  if (expectedLastSubjectSeq === "") {
    return expectedSubject === "" ? null : apiError("streamExpectedLastSeqPerSubjectInvalid");
  }
  const { view } = pub;
  if (staged.count > 0 && staged.subjects.has(expectedSubject || view.subject())) {
    return apiError("streamWrongLastSequenceConstant");
  }
  const last = expectedSubject === "" ? lastSeqOn(stream, view) : stream.lastSeqOf(expectedSubject);
  return isSeq(expectedLastSubjectSeq, last) ? null : apiError("streamWrongLastSequence", last);
}

/** The last sequence on the subject of the view, or 0. */
export function lastSeqOn({ store }: StreamContext, view: MessageView): number {
  const handle = store.findSubject(view.subjectBytes, view.subjectStart, view.subjectEnd);
  return handle === 0 ? 0 : store.subjectLastSeq(handle);
}

function checkExpectedLastSeq(
  stream: CheckedStream,
  pub: Publication,
  staged: Staged,
): ApiError | null {
  const { expectedLastSeq } = pub.headers;
  if (expectedLastSeq === "") return null;
  const last = stream.store.lastSeq + staged.count;
  if (!isSeq(expectedLastSeq, last)) return apiError("streamWrongLastSequence", last);
  return staged.count > 0 ? apiError("streamWrongLastSequenceConstant") : null;
}

function checkExpectedMsgId({ writer }: CheckedStream, { headers }: Publication): ApiError | null {
  if (headers.expectedLastMsgId === "") return null;
  const { lastId } = writer.dedupe;
  if (headers.expectedLastMsgId === lastId) return null;
  return apiError("streamWrongLastMsgID", latin1ToUtf8(lastId));
}

/** The last message of a subject, staged or stored. */
function lastMessageOn(stream: CheckedStream, subject: Latin1, staged: Staged): MessageView | null {
  const view = new MessageView();
  const member = staged.subjects.get(subject)?.last.view;
  return member ?? (stream.store.load(stream.lastSeqOf(subject), view) ? view : null);
}

function checkSchedule(stream: CheckedStream, pub: Publication, staged: Staged): ApiError | null {
  if (pub.origin !== "client") return null;
  const error = pub.headers.schedule === "" ? null : checkScheduleHeaders(stream, pub);
  const { scheduleNext, scheduler } = pub.headers;
  if (error !== null || (scheduleNext === "" && scheduler === "")) return error;
  // A client may only cancel a schedule, from another subject.
  if (scheduleNext !== "purge" || !isValidLiteral(scheduler) || scheduler === pub.view.subject()) {
    return apiError("messageSchedulesSchedulerInvalid");
  }
  if (!stream.config.allow_msg_schedules) return apiError("messageSchedulesDisabled");
  const last = lastMessageOn(stream, scheduler, staged);
  const isSchedule = last === null || readHeaders(last).schedule !== "";
  return isSchedule ? null : apiError("messageSchedulesSchedulerInvalid");
}

function checkSourceHeader(
  _stream: CheckedStream,
  { headers, origin }: Publication,
): ApiError | null {
  const isForged = origin === "client" && headers.streamSource !== "";
  return isForged ? apiError("messageSourceHdrNotAllowed") : null;
}

function checkDuplicate(
  { writer }: CheckedStream,
  pub: Publication,
  staged: Staged,
): ApiError | null {
  const { msgId } = pub.headers;
  if (msgId === "") return null;
  pub.duplicateOf = writer.dedupe.find(msgId, pub);
  return pub.duplicateOf > 0 || (staged.count > 0 && staged.ids.has(msgId)) ? DUPLICATE : null;
}

function checkRollup(
  { config, memory }: CheckedStream,
  pub: Publication,
  staged: Staged,
): ApiError | null {
  if (pub.headers.rollup === "") return null;
  const refuse = (reason: string): ApiError => apiError("streamRollupFailed", reason);
  if (pub.origin === "client" && (!config.allow_rollup_hdrs || config.deny_purge)) {
    return refuse("rollup not permitted");
  }
  // A leaf link is not paused, so its rollups may arrive faster than they are applied.
  if (pub.origin === "client" && !memory.requests.admits(0)) return OUT_OF_MEMORY;
  const rollup = pub.headers.rollup.toLowerCase() as Latin1;
  if (rollup === "all") return staged.count > 0 ? refuse("batch rollup all invalid") : null;
  if (rollup !== "sub") return refuse(`rollup value invalid: ${goQuote(rollup)}`);
  return staged.subjects.has(pub.view.subject()) ? refuse("batch rollup sub invalid") : null;
}

function checkCounter(stream: CheckedStream, pub: Publication, staged: Staged): ApiError | null {
  if (!stream.config.allow_msg_counter) return null;
  if (pub.headers.increment === "") return apiError("messageIncrMissing");
  const hasTotal = lastSeqOn(stream, pub.view) !== 0;
  const previous = lastMessageOn(stream, pub.view.subject(), staged);
  // A total that cannot be read must not count as zero.
  if (hasTotal && previous === null) return apiError("messageCounterBroken");
  return applyIncrement(pub, previous);
}

/** `discard: new` counts a batch as a whole, and no member replaces an older message. */
function checkBatchFits(
  { store, config }: CheckedStream,
  pub: Publication,
  staged: Staged,
): ApiError | null {
  if (config.discard !== "new") return null;
  const { max_msgs, max_bytes, max_msgs_per_subject } = config;
  if (max_msgs > 0 && store.messages + staged.count >= max_msgs) return STREAM_FULL.messages;
  if (max_bytes > 0 && store.bytes + staged.bytes + pub.sizeIn(store) > max_bytes) {
    return STREAM_FULL.bytes;
  }
  if (!config.discard_new_per_subject || pub.headers.rollup !== "") return null;
  const { view } = pub;
  const handle = store.findSubject(view.subjectBytes, view.subjectStart, view.subjectEnd);
  const stored = handle === 0 ? 0 : store.subjectCount(handle);
  const count = stored + (staged.subjects.get(view.subject())?.count ?? 0);
  return count >= max_msgs_per_subject ? STREAM_FULL.subject : null;
}
