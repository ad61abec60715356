/** The request that `STREAM.MSG.GET` and `DIRECT.GET` share. */
import { utf8ToLatin1 } from "../../core/index.ts";
import {
  bool,
  type Decoded,
  int64,
  listOf,
  optional,
  record,
  text,
  time,
  uint64,
} from "../api/codec.ts";
import {
  loadMessage,
  loadNearest,
  type MessageStore,
  type MessageView,
  type StoreFilter,
} from "../store/index.ts";
import { parseTime } from "../time.ts";
import type { Work } from "../worker.ts";

export const GET_REQUEST = record("JSApiMsgGetRequest", {
  seq: uint64,
  last_by_subj: text,
  next_by_subj: text,
  batch: int64,
  max_bytes: int64,
  start_time: optional(time),
  multi_last: listOf(text),
  up_to_seq: uint64,
  up_to_time: optional(time),
  no_hdr: bool,
});

export type GetRequest = Decoded<typeof GET_REQUEST>;

/** Whether the request names a message by sequence, subject or time. */
export function hasPosition(request: GetRequest): boolean {
  const { seq, last_by_subj, next_by_subj, start_time } = request;
  return seq > 0 || last_by_subj !== "" || next_by_subj !== "" || start_time !== undefined;
}

/** Whether the request names its message in two ways that exclude each other. */
export function isContradictory(request: GetRequest): boolean {
  const { seq, last_by_subj, next_by_subj, start_time } = request;
  if (seq > 0 && start_time !== undefined) return true;
  return last_by_subj !== "" && (seq > 0 || start_time !== undefined || next_by_subj !== "");
}

/** The first sequence at or after an RFC 3339 time. */
export function seqAtTime(store: MessageStore, rfc3339: string): number {
  const at = parseTime(rfc3339);
  return at === null ? 0 : store.seqAtTime(at.time, at.nanos);
}

export function startSeqOf(store: MessageStore, { seq, start_time }: GetRequest): number {
  return start_time === undefined ? seq : seqAtTime(store, start_time);
}

export function filterOf(store: MessageStore, { next_by_subj }: GetRequest): StoreFilter | null {
  return next_by_subj === "" ? null : store.filter([utf8ToLatin1(next_by_subj)]);
}

/** Loads the one message that the request names. */
export function loadRequested(
  store: MessageStore,
  request: GetRequest,
  into: MessageView,
): Work<boolean> {
  if (request.last_by_subj !== "") {
    return loadNearest(
      store,
      store.filter([utf8ToLatin1(request.last_by_subj)]),
      Infinity,
      -1,
      into,
    );
  }
  if (request.seq > 0 && request.next_by_subj === "") return loadMessage(store, request.seq, into);
  return loadNearest(store, filterOf(store, request), startSeqOf(store, request), 1, into);
}
