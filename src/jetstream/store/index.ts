/** Storage for streams and consumers. */
export type * from "./message-store.ts";
export { MessageView } from "./message-view.ts";
export { MAX_SUBJECT_BYTES } from "./message-record.ts";
export { SUBJECT_OVERHEAD } from "./subject-table.ts";
export { StepMeter } from "./step-meter.ts";
export { ROOT, StreamCatalog } from "./stream-catalog.ts";
export * from "./reading.ts";
