/**
 * Subjects of servers on leaf links: the prefix that gateways put before a reply, and the replies of service imports
 * (`_R_.<account's block>.<request>`). Looking like one gives no rights: only an answer that is awaited has them.
 */
import { latin1, type Latin1 } from "../bytes/ascii.ts";
import { askerOf, type Link, type Subscription } from "../model/link.ts";
import type { Message } from "../model/message.ts";
import { TrackedReplies } from "../model/tracked-replies.ts";
import type { RoutingHost } from "./host.ts";
import { permittedAs } from "../subject/gateway.ts";

const UNDERSCORE = 95;
const UPPER_I = 73;
const BLOCK = /^(_R_\.[0-9A-Za-z]{6}\.)[0-9A-Za-z]{6}/;

/** An answer to a request through a service import, which may come when nobody awaits it any more. */
export function isAnswer(subject: Latin1): boolean {
  return permittedAs(subject).startsWith("_R_.");
}

/** Whether a message from `link` answers a request that this server has made, or passed on for another server. */
export function isAwaited(link: Link, subject: Latin1): boolean {
  return isAwaitedHere(link, subject) || awaitedBy(link, subject).length > 0;
}

export function isAwaitedHere(link: Link, subject: Latin1): boolean {
  return link.account.responses?.awaits(subject) === true;
}

/**
 * The interest of the servers that wait for this answer: nobody else gets it. A member of a cluster cannot know their requests,
 * which may have gone through another member, and takes the word of those that announced the answer's block.
 */
export function awaitedBy(link: Link, full: Latin1): readonly Subscription[] {
  const subject = permittedAs(full);
  const block = BLOCK.exec(subject)?.[1];
  if (block === undefined) return [];
  const { sublist, passedReplies, interest } = link.account;
  return sublist
    .match(subject, [])
    .filter((sub) => sub.link.kind.isServer && sub.link !== link && sub.subject === `${block}>`)
    .filter(
      (sub) =>
        interest.members !== null || passedReplies?.get(keyOf(sub.link, subject)) !== undefined,
    );
}

/** HOT PATH. Whether the reply of `m` may be that of a service import, also behind a gateway's prefix. */
export function mayAwaitAnswer({ bytes, replyStart, replyEnd }: Message): boolean {
  return replyEnd !== 0 && bytes[replyStart] === UNDERSCORE && bytes[replyStart + 1] !== UPPER_I;
}

/** A message leaves over a link with rules for what comes back: its answers and traces are awaited by who sent it. */
export function passedOn(engine: RoutingHost, to: Link, m: Message): void {
  const from = engine.output.current;
  if (from === null || from.leaf === null) return;
  if (mayAwaitAnswer(m)) expectAnswers(engine, from, to, latin1(m.bytes, m.replyStart, m.replyEnd));
  if (m.trace !== null) expectAnswers(engine, from, to, m.trace.via);
}

/** `from` waits for answers of `to` on `reply`, or still does: the oldest requests are forgotten first. */
export function expectAnswers(engine: RoutingHost, from: Link, to: Link, reply: Latin1): void {
  const { account } = to;
  if (from.account !== account || account.interest.members !== null || !isAnswer(reply)) return;
  if (to.leaf?.receiveFilter?.allows(reply) !== false) return;
  account.passedReplies ??= new TrackedReplies(account.caches);
  account.passedReplies.add(keyOf(from, permittedAs(reply)), askerOf(from), engine.now);
}

function keyOf(asking: Link, reply: Latin1): Latin1 {
  return `${asking.id} ${reply}` as Latin1;
}

/** HOT PATH. Whether `m` is for this server's own requests and answers none: another member may have taken it for an answer. */
export function isStrayAnswer({ account }: Link, m: Message): boolean {
  const { responses } = account;
  if (responses === null || m.bytes[m.subjectStart] !== UNDERSCORE) return false;
  if (m.bytes[m.subjectStart + 1] === UPPER_I) return false;
  const subject = latin1(m.bytes, m.subjectStart, m.subjectEnd);
  return responses.owns(permittedAs(subject)) && !responses.awaits(subject);
}
