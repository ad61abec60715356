/** Decides where a program's server keeps its file streams if its options name no folder. */
import type { Options } from "../../config/index.ts";
import { StartError } from "../../runtime/start-error.ts";
import { defaultBrokerFolder } from "../jetstream/default-store.ts";
import type { DefaultStore } from "../jetstream/slot.ts";

/** Throws if the server would keep file streams in memory without the program's consent. */
export function requireStreamStore(options: Options, store: DefaultStore): void {
  if (!options.jetstream.enabled || options.storeDir !== null) return;
  const lacksFolder =
    store === "none" || (store === "broker's folder" && defaultBrokerFolder(options) === null);
  if (!lacksFolder) return;
  const hasMqtt = (options.mqtt?.port ?? 0) !== 0;
  const what = hasMqtt ? "streams, MQTT sessions and retained messages" : "streams";
  throw new StartError(
    "BAD_OPTIONS",
    `JetStream has no folder for its ${what}. Add storeDir: "./data" to the options to keep them on disk, or streamsInMemory: true to lose them when the server stops`,
  );
}
