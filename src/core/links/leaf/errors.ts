/** Reacts to a leaf peer's `-ERR`: some errors close the link or delay the reconnect. */
import type { LinksHost } from "../host.ts";
import type { Link } from "../../model/link/link.ts";
import { WIRE_ERRORS } from "../../protocol/errors.ts";
import { reportReplaced } from "./duplicate-names.ts";

const LONG_DELAY = 30_000;
const VERSION_DELAY = 5_000;

export function reactToError(engine: LinksHost, link: Link, text: string): void {
  const leaf = link.leaf;
  if (leaf === null) return;
  leaf.lastError = text.replace(/^'|'$/g, "");
  if (text.includes("Loop detected")) {
    engine.log("error", link, loopText(link.account.label));
    if (leaf.solicited) leaf.connectDelay = LONG_DELAY;
    engine.close(link, "Protocol Violation");
  } else if (!leaf.solicited) {
    return;
  } else if (leaf.lastError === WIRE_ERRORS.duplicateLeaf.text) {
    if (leaf.successor === null) reportReplaced(engine, link);
    else engine.close(link, "Stale Connection", false);
  } else if (text.includes("remote leafnode has same cluster name")) {
    leaf.connectDelay = LONG_DELAY;
    engine.log(
      "error",
      link,
      "Leafnode connection dropped with same cluster name error. Delaying attempt to reconnect for 30s",
    );
  } else if (text.includes("connection rejected since minimum version required is")) {
    leaf.connectDelay = VERSION_DELAY;
    engine.log(
      "error",
      link,
      "Leafnode connection dropped due to minimum version requirement. Delaying attempt to reconnect for 5s",
    );
  }
}

export function loopText(account: string): string {
  return `Loop detected for leafnode account="${account}". Delaying attempt to reconnect for 30s`;
}
