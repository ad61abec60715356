/** The one formula for a spool's growing delays. */
import type { Millis } from "../core/index.ts";

/** A multiple of the time that something has lasted, or of the last delay, within limits. */
export function backoff(time: Millis, factor: number, least: Millis, most: Millis): Millis {
  return Math.min(Math.max(time * factor, least), most);
}
