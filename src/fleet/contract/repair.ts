/** How an audit asks a device for a fresh status, and for the readings that the hub lacks. */
import { json } from "../../core/index.ts";
import { inboxPrefix } from "./names.ts";

/** Follows a device's inbox prefix. An empty message there makes the device send a status with its whole history. */
export const AUDIT_TOKEN = "audit";
export const auditSubject = (name: string): string => inboxPrefix(name) + AUDIT_TOKEN;
/** The device first waits this long for the confirmation of the readings that it has at that moment. */
export const AUDIT_WAIT = 3000;

/** Follows `commands.NAME.` in the subject of a repair. */
export const REPAIR_SUBJECT = "frond.resend";
export const REPAIR_VERSION = 1;

const { int } = json;
/** `docs/internals/formats.md` describes the members. */
export const REPAIR = json.record("repair", {
  version: int,
  run: json.string,
  after: int,
  date: int,
  ranges: json.listOf(int),
  unsure: json.listOf(int),
});

export type Repair = json.ValueOf<typeof REPAIR>;
