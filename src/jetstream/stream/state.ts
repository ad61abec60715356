/** The `state` of a stream as the API and the monitoring endpoints show it. */
import { type JsonObject, omitEmpty, type RawJson } from "../../core/index.ts";
import { formatTimestamp, ZERO_TIME } from "../base/time.ts";
import type { MessageStore, Timestamp } from "../store/index.ts";

export interface StateDetails {
  readonly subjects?: RawJson | undefined;
  readonly deleted?: RawJson | undefined;
}

export function streamState(
  store: MessageStore,
  consumerCount: number,
  { subjects, deleted }: StateDetails = {},
): JsonObject {
  const { lost } = store;
  return {
    messages: store.messages,
    bytes: store.bytes,
    first_seq: store.firstSeq,
    first_ts: shownTime(store.firstTime()),
    last_seq: store.lastSeq,
    last_ts: shownTime(store.lastTime()),
    num_subjects: omitEmpty(store.numSubjects),
    subjects,
    num_deleted: omitEmpty(store.numDeleted),
    deleted,
    lost: lost === null ? undefined : { msgs: lost.msgs, bytes: lost.bytes },
    consumer_count: consumerCount,
  };
}

function shownTime(timestamp: Timestamp | null): string {
  return timestamp === null ? ZERO_TIME : formatTimestamp(timestamp);
}
