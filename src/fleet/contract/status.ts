/** The status that a device publishes. `docs/fleet-reference.md` describes its members. */
import { json } from "../../core/index.ts";

export const STATUS_VERSION = 1;
/** A device sends far less. Readers ignore a larger message. */
export const MAX_STATUS_BYTES = 4096;

const { int, string, struct } = json;

/** Durations and dates are in seconds. */
export const STATUS = struct("status", {
  version: int,
  frond: string,
  uptime: int,
  /** The remote's spool. */
  backlog: struct("backlog", { msgs: int, bytes: int, oldest_age: int, discards_in: int }),
  /** The commands that wait on the device for a subscriber. */
  commands: struct("commands", { msgs: int, oldest_age: int }),
  /** Lost messages by cause. The causes of commands begin with `command_`. */
  discards: json.mapOf(int),
  /** A problem that lasts, such as a disk that cannot be written. */
  problem: string,
  last_error: string,
  jwt_expires: int,
  cert_expires: int,
});

export type Status = json.ValueOf<typeof STATUS>;
