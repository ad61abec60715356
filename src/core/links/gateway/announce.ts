/**
 * What a server tells a new inbound gateway: its queue groups, the clusters it knows, and each
 * account's plain interest. The peer's INFO switches every account to interest-only mode.
 */
import { type Latin1, quoteText } from "../../bytes/ascii.ts";
import { each, type Task } from "../../contract/task.ts";
import type { Account } from "../../model/account/account.ts";
import type { GatewayState } from "../../model/link/gateway-state.ts";
import { isOpen, type Link } from "../../model/link/link.ts";
import { traceOperation, traceText } from "../../runtime/log/protocol-trace.ts";
import { writeGatewayInterest } from "../../runtime/output/gateway-interest.ts";
import { send } from "../../runtime/output/send.ts";
import type { LinksHost } from "../host.ts";
import { COMMAND, sendGossip, sendListMark } from "./info.ts";
import type { Match } from "../../model/account/match.ts";
import { type Message, subjectOf } from "../../model/message.ts";

/** The most refused accounts, and refused subjects, that are remembered for one connection. */
const MAX_REFUSED = 1000;
const ACCOUNTS_PER_STEP = 32;

/** The link's input waits until this task is done, so no request arrives that could not be answered. */
export function* announceAll(engine: LinksHost, link: Link, gateway: GatewayState): Task {
  const accounts = [...engine.accounts.values()];
  for (const account of accounts) yield* announceEntries(engine, link, account, true);
  // Include unconnected clusters, or two that join at once would never hear of each other.
  for (const known of engine.observer.gatewaysKnown?.() ?? [])
    if (known.name !== gateway.cluster && isOpen(link)) sendGossip(engine, link, known);
  for (const [i, account] of accounts.entries()) {
    yield* announceAccount(engine, link, account);
    if (i % ACCOUNTS_PER_STEP === ACCOUNTS_PER_STEP - 1) yield;
  }
}

/** Switches one account to interest-only mode. */
export function* announceAccount(engine: LinksHost, link: Link, account: Account): Task {
  const { gateway } = link;
  if (gateway === null || !isOpen(link) || gateway.announced.has(account)) return;
  const text = describeSwitch(gateway, account.name);
  engine.log("debug", link, text);
  gateway.refused.delete(account.wireName);
  gateway.announced.add(account);
  sendListMark(engine, link, COMMAND.listStart, account.name);
  yield* announceEntries(engine, link, account, false);
  if (!isOpen(link)) return;
  sendListMark(engine, link, COMMAND.listComplete, account.name);
  engine.log("debug", link, `${text} complete`);
}

/** The log line of both sides when an account switches to interest-only mode. */
export function describeSwitch({ cluster }: GatewayState, account: string): string {
  return `Gateway ${quoteText(cluster)}: switching account ${quoteText(account)} to Interest-Only mode`;
}

function announceEntries(engine: LinksHost, link: Link, account: Account, isQueue: boolean): Task {
  return each(account.interest.gateways?.entries() ?? [], (entry) => {
    if (entry.isAnnounced && entry.isQueue === isQueue && isOpen(link))
      writeGatewayInterest(engine, link, account, entry);
  });
}

/** Asks the peer, once, to send no messages of an account that this server does not know. */
export function refuseAccount(
  engine: LinksHost,
  link: Link,
  { refused }: GatewayState,
  name: Latin1,
): void {
  if (refused.has(name)) return;
  if (refused.size >= MAX_REFUSED) refused.clear();
  refused.add(name);
  send(engine, link, `A- ${name}\r\n`);
  if (engine.options.trace) traceOperation(engine, link, "->>", `A- ${traceText(name)}`);
}

/**
 * Optimistic mode, which lasts until the peer's INFO: refuses a subject without plain subscribers
 * once. After too many of them, the account is switched to interest-only mode instead.
 */
export function refuseIfUnwanted(engine: LinksHost, link: Link, m: Message, match: Match): void {
  const { gateway, account } = link;
  if (gateway === null || gateway.announced.has(account)) return;
  const { singles, fans, servers } = match.result;
  const isWanted =
    fans.length > 0 ||
    singles.some(({ receiver }) => receiver?.isLocal !== true) ||
    servers.some((sub) => sub.link.gateway === null);
  if (isWanted) return;
  const line = `RS- ${account.wireName} ${subjectOf(m)}` as Latin1;
  if (account.subscriptionCount === 0) refuseAccount(engine, link, gateway, account.wireName);
  else if (gateway.refusedSubjects.has(line)) return;
  else if (gateway.refusedSubjects.size >= MAX_REFUSED) {
    gateway.refusedSubjects.clear();
    engine.scheduler.jobs.addFor(link, announceAccount(engine, link, account));
  } else {
    gateway.refusedSubjects.add(line);
    send(engine, link, `${line}\r\n`);
    if (engine.options.trace) traceOperation(engine, link, "->>", traceText(line));
  }
}
