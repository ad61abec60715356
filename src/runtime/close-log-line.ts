/** Builds the log line for a closed link. */
import { type ClosedState, KIND_CLIENT, type Link, type LogLevel } from "../core/index.ts";

export function closingLine(
  link: Link,
  reason: ClosedState,
): { readonly level: LogLevel; readonly text: string } {
  const { kind, leaf, name } = link;
  if (kind === KIND_CLIENT) {
    return { level: "debug", text: `Client connection closed: ${reason}` };
  }
  const address = leaf?.remote?.address ?? "";
  const about = [name && `Remote: ${name}`, address && `Host: ${address}`].filter(Boolean);
  const tail = about.length === 0 ? "" : ` - ${about.join(", ")}`;
  // The remote's link is still open, so this must not read as its end.
  if (leaf?.isSpare === true && !link.isRegistered)
    return { level: "notice", text: `Second connection to the hub ended: ${reason}${tail}` };
  return { level: "notice", text: `${kind.shownAs} connection closed: ${reason}${tail}` };
}
