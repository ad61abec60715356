/** HOT PATH (bench rows over links). What messages between servers of all kinds have behind their verb. */
import type { Slab } from "../../bytes/pool.ts";
import type { QueueGroup } from "../../model/account/match.ts";
import type { Message } from "../../model/message.ts";
import { copyBytes } from "../../model/flow/outbox.ts";
import { LINE_ROOM, writeRest, writeSizes } from "../deliver/deliver-one.ts";
import type { RoutingHost } from "../host.ts";
import type { Link } from "../../model/link/link.ts";
import { type Latin1, utf8ToLatin1 } from "../../bytes/ascii.ts";

/** `subject [reply ]size` or, with groups, `subject | q1 size` / `subject + reply q1 size`; then the payload up to `end`. */
export function writeArguments(
  target: Slab,
  at: number,
  m: Message,
  groups: readonly QueueGroup[] | null,
  end: number,
): number {
  if (groups === null && m.restStart >= 0 && end !== 0 && m.restStart === m.subjectEnd + 1) {
    return copyBytes(target, at, m, m.subjectStart, end);
  }
  const out = target.bytes;
  at = copyBytes(target, at, m, m.subjectStart, m.subjectEnd);
  out[at++] = 32;
  if (groups === null) return writeRest(target, at, m, end);
  out[at++] = m.replyEnd === 0 ? 124 : 43; // | or +
  out[at++] = 32;
  if (m.replyEnd !== 0) {
    at = copyBytes(target, at, m, m.replyStart, m.replyEnd);
    out[at++] = 32;
  }
  for (const group of groups) {
    for (let i = 0; i < group.name.length; i++) out[at++] = group.name.charCodeAt(i);
    out[at++] = 32;
  }
  return writeSizes(target, at, m, end);
}

/** A peer does not tell its `max_control_line`: it is taken to have ours, or the default. */
export const USUAL_LINE = 4096;

export function hasLongLine(m: Message): boolean {
  return m.payloadStart - m.subjectStart > USUAL_LINE;
}

/**
 * The groups whose names fit into a line, the shortest first. For a longer line the peer would close the link, and all would
 * lose their messages. Null: subject and reply alone are too long, as imports and mappings can make them.
 */
export function fitting(
  engine: RoutingHost,
  source: Link | null,
  m: Message,
  link: Link,
  groups: readonly QueueGroup[],
): readonly QueueGroup[] | null {
  const most = Math.max(USUAL_LINE, engine.options.maxControlLine) * link.kind.controlLines;
  const { account } = groups[0]?.subs[0] ?? source ?? link;
  const names = link.route === null ? 0 : account.wireName.length + originOf(source).length;
  let room =
    most - LINE_ROOM - names - (m.subjectEnd - m.subjectStart) - (m.replyEnd - m.replyStart);
  let needed = 0;
  for (const { name } of groups) needed += name.length + 1;
  if (needed <= room) return groups;
  engine.limits.report("server_line", account.name);
  if (room < 0) return null;
  return groups
    .toSorted((a, b) => a.name.length - b.name.length)
    .filter(({ name }) => (room -= name.length + 1) >= 0);
}

/** The cluster of the leaf node that a message came from, as routes name it. */
export function originOf(source: Link | null): Latin1 {
  if (source === null) return "";
  return source.leaf === null
    ? (source.route?.origin ?? "")
    : utf8ToLatin1(source.leaf.remoteCluster);
}
