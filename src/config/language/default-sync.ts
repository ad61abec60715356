/**
 * Reads a line of the `device.conf` that 2.0.0 has generated. That file has two sync intervals, which
 * were meant only for older devices. Without this reader, they would turn the safe default off.
 */
import type { ConfigValue } from "./value.ts";

/** In a file with this line, a spool's `sync: 5s` and JetStream's `sync_interval: 5s` count as not written. */
const LINE = /^# frond: default sync\s*$/m;

export const asksForDefaultSync = (text: string): boolean => LINE.test(text);

const FALLBACKS = ["spool.sync", "jetstream.sync_interval"];

/** `block` is the name of the block that has the key. Any other value is the user's own choice. */
export const isFallbackSync = (block: string, key: string, value: ConfigValue): boolean =>
  FALLBACKS.includes(`${block}.${key}`) && value.kind === "string" && value.text === "5s";
