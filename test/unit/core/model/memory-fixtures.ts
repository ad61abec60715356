/** Sizes and a client for the tests that measure the heap. */
import { type Link } from "../../../../src/core/index.ts";
import { PLACE, Rig } from "../rig.ts";

export const MB = 1024 * 1024;
export const LONG = "n".repeat(3800);
/** The configured limit. Tests allow twice as much, because heap measurements are noisy. */
export const LIMIT = 4 * MB;

export function client(rig: Rig, user: string, name: string, text: string): Link {
  const link = rig.engine.open("client", PLACE, rig.now);
  const connect = { verbose: false, headers: true, user, name };
  rig.send(link, `CONNECT ${JSON.stringify(connect)}\r\n${text}`);
  rig.written.clear();
  return link;
}
