/**
 * Restores the original subject of JetStream deliveries from other servers. On the wire they have
 * the consumer's subject, and the stored subject follows an `@` in the reply. Local subscribers get
 * the stored subject and the reply without that suffix. Other servers and imports get the message
 * unchanged.
 */
import { KIND_CLIENT } from "../../model/link/kinds.ts";
import {
  buildResult,
  Match,
  MatchResult,
  partOf,
  type QueueGroup,
  queueGroup,
} from "../../model/account/match.ts";
import { copyOf } from "../../bytes/ascii.ts";
import type { RoutingHost } from "../host.ts";
import { type Message, subjectOf } from "../../model/message.ts";
import { deliver } from "../deliver/deliver.ts";
import type { SubjectBytes } from "./rewrite.ts";
import { storedSubjectAt } from "../../subject/jetstream-subjects.ts";
import { hashBytes } from "../../subject/hash.ts";
import { type Link, readerOf } from "../../model/link/link.ts";
import { deliverOrAnswer } from "../publish.ts";

const DOLLAR = 36;

/** The subject and reply that local subscribers see. */
export interface StoredNames {
  readonly subject: SubjectBytes;
  readonly reply: Uint8Array;
}

/** HOT PATH. Delivers a message from another server, after announcing pending interest. */
export function takeFromPeer(engine: RoutingHost, link: Link, m: Message, match: Match): void {
  const verdict = m.replyEnd === 0 ? null : engine.hooks.screens?.(link, m);
  if (verdict === "refused") return;
  if (verdict === "repeat") match = withoutClients(engine, match);
  engine.hooks.fromPeer?.(link, m);
  if (m.replyEnd !== 0 && m.bytes[m.replyStart] === DOLLAR) {
    engine.output.announcer.announceNow();
    deliverFromPeer(engine, link, m, match);
  } else deliverOrAnswer(engine, link, m, match);
}

/**
 * The receivers of a spool's repeat. Clients and queue groups have the first copy. A stream may have
 * refused that, and service imports and other servers may lead to one. For a Frond leaf node, that is known.
 */
function withoutClients(engine: RoutingHost, { result }: Match): Match {
  const subs = [...result.singles, ...result.servers].filter((sub) => {
    const { kind, leaf } = readerOf(sub).link;
    if (leaf?.peerKind !== "frond") return kind !== KIND_CLIENT;
    return leaf.peerReachesJetStream || leaf.peerIsClustered;
  });
  return new Match(buildResult([partOf(subs)], engine.output.pool), null);
}

/** Delivers `m`, restoring its stored subject for local subscribers if the reply carries one. */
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

/** Splits the stored subject off the reply. Null if the reply carries none. */
export function storedNames(
  engine: RoutingHost,
  source: Link | null,
  m: Message,
): StoredNames | null {
  // Only other servers and this server's JetStream may set a stored subject.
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

/**
 * The split of a result of at least this size is cached. The parts share most of the result's
 * memory and are freed with it.
 */
const HEAVY_BYTES = 4096;
const known = new WeakMap<MatchResult, Parts>();

export function partsOf(result: MatchResult): Parts {
  if (result.weight < HEAVY_BYTES) return separate(result);
  const parts = known.get(result) ?? separate(result);
  known.set(result, parts);
  return parts;
}

/**
 * Splits a result into local receivers and servers. A queue group with local members stays local.
 */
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
