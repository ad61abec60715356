/** Mirrors and sources: streams that copy the messages of other streams. */
import type { Task } from "../../core/index.ts";
import type { Stream } from "../stream/stream.ts";
import { Sourcing } from "./sourcing.ts";

export { restorePositions } from "./position.ts";

/** Every stream gets one, because an update may add sources. */
export function attachSourcing(stream: Stream): Task {
  const { name, host, bus, store, options, writer } = stream;
  const sourcing: Sourcing = new Sourcing({
    name,
    host,
    bus,
    store,
    domain: options.domain,
    replyV2: options.replyV2,
    config: () => stream.config,
    isReady: () =>
      stream.isStarted &&
      !sourcing.isUpdating &&
      (stream.config.duplicate_window <= 0 || writer.dedupe.isReady()),
    storeSourced: (message) => writer.storeSourced(message),
    storeMirrored: (message) => writer.storeMirrored(message),
    remove: (seq) => void stream.remove(seq, "delete"),
    rewind(seq) {
      store.rewind(seq);
      stream.countUsage();
    },
    mirrorCaughtUp: () => stream.direct.enableMirrorDirect(),
    setDiverged: (isDiverged) => stream.direct.setDiverged(isDiverged),
  });
  stream.sourcing = sourcing;
  return sourcing.update();
}
