/**
 * One `device.conf` serves a fleet's devices of this release and of 1.1.0, also after a rollback.
 * 1.1.0 syncs only every 2 minutes unless the file has an interval, but here an interval turns the
 * safe default off. 1.1.0 refuses each unknown option, so only a comment can tell the two apart.
 */
import type { ConfigValue } from "./value.ts";

/** In a file with this line, a spool's `sync: 5s` and JetStream's `sync_interval: 5s` count as not written. */
export const DEFAULT_SYNC_LINE = "# frond: default sync";

const LINE = new RegExp(`^${DEFAULT_SYNC_LINE}\\s*$`, "m");

export const asksForDefaultSync = (text: string): boolean => LINE.test(text);

const FALLBACKS = ["spool.sync", "jetstream.sync_interval"];

/** `block` is the name of the block that has the key. Any other value is the user's own choice. */
export const isFallbackSync = (block: string, key: string, value: ConfigValue): boolean =>
  FALLBACKS.includes(`${block}.${key}`) && value.kind === "string" && value.text === "5s";
