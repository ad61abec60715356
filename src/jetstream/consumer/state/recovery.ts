/** Reads a consumer's stored state. Damage may cause redeliveries, but never skips a message. */
import type { Work } from "../../base/worker.ts";
import { type ConsumerStore, type DatedStore, findByTime } from "../../store/index.ts";
import { filtersOf } from "../config.ts";
import { type ConsumerMeta, decodeState, type SavedState } from "./format.ts";

/** Null if the consumer is to begin where its deliver policy says. */
export function* recoverState(
  stream: DatedStore,
  store: ConsumerStore,
  meta: ConsumerMeta,
): Work<SavedState | null> {
  const saved = decodeState(store.read());
  if (!store.hasGap) return saved;
  // A lost entry may have named any message above the ack floor as pending.
  const floor = saved?.floorStream ?? (yield* floorAtCreation(stream, meta));
  if (floor === null) return null;
  const deliveredConsumer = saved?.deliveredConsumer ?? 0;
  return {
    deliveredConsumer,
    deliveredStream: floor,
    floorConsumer: deliveredConsumer,
    floorStream: floor,
    completeFrom: floor + 1,
    initialEnd: saved?.initialEnd ?? 0,
    entries: new Map(),
  };
}

/** Null if the deliver policy starts at the same message today as it did then. */
function* floorAtCreation(
  stream: DatedStore,
  { config, created }: ConsumerMeta,
): Work<number | null> {
  const policy = config.deliver_policy;
  if (policy === "last_per_subject") return 0;
  if (policy !== "new" && policy !== "last") return null;
  const last = Math.max(0, (yield* findByTime(stream, created)) - 1);
  if (policy === "new") return last;
  return Math.max(0, stream.store.previousSeq(stream.store.filter(filtersOf(config)), last) - 1);
}
