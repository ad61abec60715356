/** Consumers: what the rest of JetStream uses of them. */
export { CONSUMER_CONFIG } from "./config.ts";
export { consumersOf, exportConsumers, recoverConsumers, restoreConsumer } from "./create.ts";
export { fromPortableState, type PortableState, readBackupEntry } from "./state/portable.ts";
export {
  encodeMeta as encodeConsumerMeta,
  encodeState as encodeConsumerState,
} from "./state/format.ts";
