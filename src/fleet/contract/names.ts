/** The streams, subjects and permissions of a fleet, which devices and `frond fleet` must agree on. */
import type { Millis } from "../../core/index.ts";

export const COMMANDS_STREAM = "FLEET_COMMANDS";
export const STATUS_STREAM = "FLEET_STATUS";
export const RESULTS_STREAM = "FLEET_RESULTS";
/** Follows `commands.NAME.` in the subject of a change. */
export const CONFIG_SUBJECT = "frond.config";
/** The same for the request that creates diverged mirrors again. */
export const MIRROR_SUBJECT = "frond.mirror";
export const DEFAULT_MAX_AGE: Millis = 7 * 86_400_000;
/** A consumer sends a command again after this time, unless the device postpones that. */
export const ACK_WAIT: Millis = 15_000;
/** A device with a full queue postpones a stored delivery by exactly this time, by which the office recognises it. */
export const FULL_DELAY: Millis = 600_000;

export const deliverSubject = (name: string): string => `fleet.deliver.${name}`;
export const statusSubject = (name: string): string => `fleet.status.${name}`;
export const resultSubject = (name: string, id: string): string => `fleet.result.${name}.${id}`;
export const inboxPrefix = (name: string): string => `_INBOX.${name}.fleet.`;
export const ackPrefix = (name: string, stream = COMMANDS_STREAM): string =>
  `$JS.ACK.${stream}.${name}.`;

/**
 * `FLEET_STATUS` returns the headers of each status to its device on this subject. A device may not
 * use the JetStream API, and learns the hub's time and the `max_age` of its commands in this way.
 */
export const receiptSubject = (name: string, maxAge: Millis): string =>
  `${inboxPrefix(name)}${Math.ceil(maxAge)}`;

/**
 * What a device's login needs. The last form of the acknowledgement names no domain: a wildcard in
 * its place would overlap the first form of all other devices, whose interest each link would get.
 */
export const devicePermissions = (name: string): Record<"publish" | "subscribe", string[]> => ({
  publish: [
    `telemetry.${name}.>`,
    statusSubject(name),
    resultSubject(name, ">"),
    `${ackPrefix(name)}>`,
    `$JS.ACK._.*.${COMMANDS_STREAM}.${name}.>`,
  ],
  subscribe: [deliverSubject(name), `_INBOX.${name}.>`],
});
