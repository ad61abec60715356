/** Starts the consumers that are stored with a stream. One that cannot be read is offline. */
import { messageOf } from "../../core/index.ts";
import { API_LEVEL } from "../base/constants.ts";
import { requiredLevelOf } from "../base/names.ts";
import { type ConsumerStore, finishBlocking, type Recovered } from "../store/index.ts";
import type { Stream } from "../stream/stream.ts";
import { Consumer } from "./consumer.ts";
import { findStart } from "./cursor.ts";
import { type ConsumerMeta, decodeMeta, type SavedState } from "./state/format.ts";
import { recoverState } from "./state/recovery.ts";

/**
 * A consumer whose files were read can still fail at finding its position in the stream. With
 * `suspectsIndex`, that exception is thrown, so that the stream can be opened without its saved index.
 */
export function recoverConsumers(
  stream: Stream,
  found: readonly Recovered<ConsumerStore>[],
  suspectsIndex: boolean,
): void {
  if (found.length === 0) return;
  const { host, label } = stream;
  host.log("notice", `  Recovering ${found.length} consumers for stream - '${label}'`);
  const putOffline = (entry: Recovered<ConsumerStore>, reason: string): void => {
    host.log("error", `  Consumer '${label} > ${entry.name}' is offline: ${reason}`);
    stream.offlineConsumers.set(entry.name, { reason, destroy: () => entry.destroy() });
    entry.store?.retire();
  };
  const consumers: Consumer[] = [];
  for (const entry of found) {
    if (entry.store === null) {
      putOffline(entry, entry.reason);
      continue;
    }
    let stored = null;
    try {
      stored = read(stream, entry.store);
      const start = stored.state ?? finishBlocking(findStart(stream, stored.meta.config));
      consumers.push(new Consumer(stream, stored.meta, entry.store, start));
    } catch (cause) {
      if (stored !== null && suspectsIndex) throw cause;
      putOffline(entry, messageOf(cause));
    }
  }
  if (stream.config.retention === "workqueue") consumers.forEach(removeAcknowledged);
}

function read(
  stream: Stream,
  store: ConsumerStore,
): { meta: ConsumerMeta; state: SavedState | null } {
  const meta = decodeMeta(store.meta);
  const level = requiredLevelOf(meta.config.metadata);
  if (level > API_LEVEL) {
    throw new Error(`unsupported - required API level: ${level}, current API level: ${API_LEVEL}`);
  }
  return { meta, state: finishBlocking(recoverState(stream, store, meta)) };
}

/** Removes what a crash left in a work queue between an acknowledgement and the removal. */
function removeAcknowledged({ stream, state, cursor }: Consumer): void {
  const { store } = stream;
  let sequence = store.nextSeq(cursor.filter, state.completeFrom);
  while (sequence !== 0 && sequence <= state.deliveredStream) {
    stream.acked(sequence);
    sequence = store.nextSeq(cursor.filter, sequence + 1);
  }
}
