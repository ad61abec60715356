/**
 * JetStream deliveries that cross leaf links: their reply carries the subject of the stored message behind an
 * `@`, since the wire's subject is the consumer's. Local receivers get the one and an acknowledgement subject
 * without it; other servers, and imports on the way to them, get the message as it came.
 */
import { type Match, MatchResult, type QueueGroup, queueGroup } from "../../model/account/match.ts";
import { copyOf } from "../../bytes/ascii.ts";
import type { RoutingHost } from "../host.ts";
import { type Message, subjectOf } from "../../model/message.ts";
import { deliver } from "../deliver/deliver.ts";
import type { SubjectBytes } from "./rewrite.ts";
import { storedSubjectAt } from "../../subject/jetstream.ts";
import { hashBytes } from "../../subject/hash.ts";
import type { Link } from "../../model/link/link.ts";
import { deliverOrAnswer } from "../publish.ts";

const DOLLAR = 36;

/** What receivers here see of a message in place of its subject and its reply. */
export interface StoredNames {
  readonly subject: SubjectBytes;
  readonly reply: Uint8Array;
}

/** HOT PATH. The last step for whatever another server sends. Interest that changed is announced before `m` can overtake it. */
export function takeFromPeer(engine: RoutingHost, link: Link, m: Message, match: Match): void {
  if (m.replyEnd !== 0 && m.bytes[m.replyStart] === DOLLAR) {
    engine.output.announcer.announceNow();
    deliverFromPeer(engine, link, m, match);
  } else deliverOrAnswer(engine, link, m, match);
}

/** Delivers `m`, which `source` may have sent with the subject that it was stored under. */
export function deliverFromPeer(
  engine: RoutingHost,
  source: Link | null,
  m: Message,
  match: Match,
): number {
  const { singles, count } = match.result;
  // A receiver inside the server gets the message as it came, as an import or a mirror needs it.
  if (count === 1 && (singles[0]?.receiver ?? null) !== null)
    return deliver(engine, source, m, match);
  const names = storedNames(engine, source, m);
  if (names === null) return deliver(engine, source, m, match);
  const { local, wire } = partsOf(match.result);
  let delivered = 0;
  const view = engine.router.rewriter.enter(m, names.subject, names.reply, null);
  if (view !== null) {
    view.wire = m;
    view.sentTo = subjectOf(m);
    delivered = deliver(engine, source, view, local.shared);
    engine.router.rewriter.leave();
  }
  return delivered + deliver(engine, source, m, wire.shared);
}

/** Null: the message goes out under its own subject. */
export function storedNames(
  engine: RoutingHost,
  source: Link | null,
  m: Message,
): StoredNames | null {
  // Only other servers and this server's own JetStream speak for stored messages.
  if (source !== null && !source.kind.isServer) return null;
  const at = storedSubjectAt(m.bytes, m.replyStart, m.replyEnd);
  if (at < 0) return null;
  const bytes = copyOf(m.bytes, at + 1, m.replyEnd);
  const subject = { bytes, hash: hashBytes(engine.accounts.hashKey, bytes, 0, bytes.length) };
  return { subject, reply: copyOf(m.bytes, m.replyStart, at) };
}

interface Parts {
  readonly local: MatchResult;
  readonly wire: MatchResult;
}

/** Results from this weight on are taken apart once. Their parts share most of their memory, and go with them. */
const HEAVY_BYTES = 4096;
const known = new WeakMap<MatchResult, Parts>();

function partsOf(result: MatchResult): Parts {
  if (result.weight < HEAVY_BYTES) return separate(result);
  const parts = known.get(result) ?? separate(result);
  known.set(result, parts);
  return parts;
}

/** Receivers here, and receivers behind leaf links. A queue group with members here stays here. */
function separate(result: MatchResult): Parts {
  const here: QueueGroup[] = [];
  const away: QueueGroup[] = [];
  for (const group of result.queues) {
    const subs = group.subs.filter((sub) => !sub.link.kind.isServer);
    if (subs.length === 0) away.push(group);
    else here.push(group.remote ? queueGroup(group.name, subs) : group);
  }
  return {
    local: new MatchResult(result.singles, result.fans, [], null, here),
    wire: new MatchResult([], [], result.servers, result.leafBatch, away),
  };
}
