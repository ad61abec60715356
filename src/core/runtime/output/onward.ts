/** Asks a site which messages its uplinks have confirmed. `links/leaf/downlinks.ts` is the other end. */
import type { Millis } from "../../contract/contract.ts";
import type { PacedOutput } from "../../model/flow/paced-output.ts";
import type { Link } from "../../model/link/link.ts";
import type { Onward } from "../../model/link/onward.ts";
import type { Fields } from "../../protocol/connect.ts";
import type { OutputHost } from "../host.ts";
import { send } from "./send.ts";

/** Sends a line of the exchange. `more` is further members, each with a comma before it. */
export function sendOnward(engine: OutputHost, link: Link, word: string, more = ""): void {
  if (link.state === "active") send(engine, link, `INFO {"uplink":"${word}"${more}}\r\n`);
}

/**
 * Asks about all that a PONG has covered, unless a question is open. The first question makes the
 * site track the link, so it must precede the messages.
 */
export function askOnward(engine: OutputHost, link: Link, onward: Onward): void {
  const output = link.paced as PacedOutput;
  const positions = [output.confirmed(false), output.confirmed(true)] as const;
  const [ordinary, urgent] = onward.confirmed;
  const isNews = onward.asked === 0 || positions[0] > ordinary || positions[1] > urgent;
  if (onward.open !== null || !isNews) return;
  onward.open = [Math.max(positions[0], 0), Math.max(positions[1], 0)];
  sendOnward(engine, link, "ask", `,"question":${++onward.asked}`);
}

export function onwardAnswered(onward: Onward, fields: Fields, now: Millis): void {
  const word = fields.string("uplink");
  if (word === "joining") return void (onward.joiningSince = now);
  if (word === "left") return void (onward.joiningSince = -Infinity);
  if (word === "paused") return void (onward.isDown = true);
  if (word === "stalled") return void (onward.isStalled = true);
  if (word === "resend" || word === "overflow") {
    onward.resends++;
    onward.joiningSince = -Infinity;
    onward.hasOverflowed = word === "overflow";
  } else if (onward.open === null || fields.int("question") !== onward.asked) return;
  else onward.confirmed = onward.open;
  onward.isDown = word === "down";
  onward.isStalled = false;
  onward.open = null;
}
