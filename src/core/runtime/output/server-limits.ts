/** What another server would refuse by closing the link, and is therefore never sent to it. */
import type { Latin1 } from "../../bytes/ascii.ts";
import type { Account } from "../../model/account/account.ts";
import type { Link } from "../../model/link/link.ts";
import { isValidInterest } from "../../subject/subject.ts";
import type { OutputHost } from "../host.ts";

/** The default `max_control_line`. */
export const USUAL_LINE = 4096;
/** The largest `max_payload` that a peer can have, plus room for the headers that it adds. */
const MAX_PAYLOAD = 65 * 1024 * 1024;

/**
 * The longest arguments of a line. A peer does not announce its `max_control_line`. That of a route
 * or gateway is assumed to be ours, and that of a leaf link to be at least the default.
 */
export function longestLine({ options }: OutputHost, { kind }: Link): number {
  const { maxControlLine } = options;
  const assumed = kind.carriesManyAccounts ? maxControlLine : Math.max(USUAL_LINE, maxControlLine);
  return assumed * kind.controlLines;
}

/** The largest message on a route or gateway. Only a server's own replies can exceed it. */
export function largestMessage({ options }: OutputHost): number {
  return Math.max(MAX_PAYLOAD, options.maxPending);
}

/** Whether a line with arguments of this length may be sent. Reports one that is too long. */
export function fitsLine(
  engine: OutputHost,
  link: Link,
  account: Account,
  length: number,
): boolean {
  if (length <= longestLine(engine, link)) return true;
  engine.limits.report("server_line", account.name);
  return false;
}

/**
 * Whether interest may be announced on a route or gateway. An import in a valid JWT can have a
 * subject of any length, or one that matches nothing, such as `a.>.b`.
 */
export function mayAnnounce(
  engine: OutputHost,
  link: Link,
  account: Account,
  subject: Latin1,
  length: number,
): boolean {
  return fitsLine(engine, link, account, length) && isValidInterest(subject);
}
