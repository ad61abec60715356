/** Opens the clock that gives the ages of a stream's messages. */
import type { Millis } from "../../core/index.ts";
import { LogClock } from "../../storage/index.ts";
import type { Host } from "../base/host.ts";
import { parseTime } from "../base/time.ts";
import type { MessageStore } from "../store/index.ts";
import type { StreamMeta } from "./meta.ts";

/** `changed` is called in the middle of other work, when the date has jumped. */
export function openClock(
  store: MessageStore,
  host: Host,
  meta: StreamMeta,
  changed: (jump: Millis) => void,
): LogClock {
  const hasJumps = LogClock.isSavedIn(store);
  // After a jump, a time means nothing without its sequence, which `lastTime` does not have.
  const seq = hasJumps ? store.previousSeq(null, store.lastSeq) : store.lastSeq;
  const last = hasJumps ? store.timeAt(seq) : store.lastTime();
  // The messages of a mirror have the dates of another server.
  const own = meta.config.mirror === undefined ? last : null;
  const known = own ?? (hasJumps ? null : parseTime(meta.created));
  return new LogClock(store, host, { newest: known && { seq, time: known.time }, changed });
}
