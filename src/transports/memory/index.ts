/** The exports of the in-process transport. */
export { memoryPair, MemoryWire } from "./memory-wire.ts";
export type { MemoryPair, MemoryWireHandler } from "./memory-wire.ts";
