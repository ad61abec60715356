/** Consumers: what the rest of JetStream uses of them. */
export { CONSUMER_CONFIG } from "./config.ts";
export {
  consumersOf,
  createSuccessor,
  exportConsumers,
  findConsumer,
  restoreConsumer,
} from "./create.ts";
export { recoverConsumers } from "./recovery.ts";
export { BackupEntryReader, fromPortableState, type PortableState } from "./state/portable.ts";
export {
  encodeMeta as encodeConsumerMeta,
  encodeState as encodeConsumerState,
} from "./state/format.ts";
export { DELIVERY_BYTES } from "./consumer.ts";
