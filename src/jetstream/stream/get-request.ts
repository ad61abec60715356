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
} from "../base/codec.ts";
import type { Work } from "../base/worker.ts";
import {
  type DatedStore,
  findByTime,
  loadMessage,
  loadNearest,
  type MessageStore,
  type MessageView,
  type StoreFilter,
} from "../store/index.ts";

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

export function* startSeqOf(stream: DatedStore, { seq, start_time }: GetRequest): Work<number> {
  return start_time === undefined ? seq : yield* findByTime(stream, start_time);
}

export function filterOf(store: MessageStore, { next_by_subj }: GetRequest): StoreFilter | null {
  return next_by_subj === "" ? null : store.filter([utf8ToLatin1(next_by_subj)]);
}

/** Loads the one message that the request names. */
export function* loadRequested(
  stream: DatedStore,
  request: GetRequest,
  into: MessageView,
): Work<boolean> {
  const { store } = stream;
  if (request.last_by_subj !== "") {
    return yield* loadNearest(
      store,
      store.filter([utf8ToLatin1(request.last_by_subj)]),
      Infinity,
      -1,
      into,
    );
  }
  if (request.seq > 0 && request.next_by_subj === "")
    return yield* loadMessage(store, request.seq, into);
  return yield* loadNearest(
    store,
    filterOf(store, request),
    yield* startSeqOf(stream, request),
    1,
    into,
  );
}
