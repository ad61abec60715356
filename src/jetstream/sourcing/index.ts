/** Mirrors and sources: streams that copy the messages of other streams. */
import type { Stream } from "../stream/stream.ts";
import { Sourcing } from "./sourcing.ts";

/** Every stream gets one, because an update may add sources. */
export function attachSourcing(stream: Stream): void {
  const { name, host, bus, store, js, writer } = stream;
  stream.sourcing = new Sourcing({
    name,
    host,
    bus,
    store,
    domain: js.options.domain,
    replyV2: js.options.replyV2,
    config: () => stream.config,
    storeSourced: (message) => writer.storeSourced(message),
    storeMirrored: (message) => writer.storeMirrored(message),
    remove: (seq) => void stream.remove(seq, "delete"),
    rewind(seq) {
      store.rewind(seq);
      stream.countUsage();
    },
    mirrorCaughtUp: () => stream.direct.enableMirrorDirect(),
  });
}
