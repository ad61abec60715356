/**
 * What a server tells a new inbound gateway: its queue groups, the clusters it knows, and each
 * account's plain interest. Every account is switched to interest-only mode at once.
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

/** The number of unknown accounts that are remembered. Beyond it, `A-` may be sent again. */
const MAX_REFUSED = 1000;

/** The link's input waits until this task is done, so no request arrives that could not be answered. */
export function* announceAll(engine: LinksHost, link: Link, gateway: GatewayState): Task {
  const accounts = [...engine.accounts.values()];
  for (const account of accounts) yield* announceEntries(engine, link, account, true);
  for (const [name, outbound] of engine.cluster.gateways.outbound)
    if (name !== gateway.cluster && isOpen(link)) sendGossip(engine, link, outbound);
  for (const [i, account] of accounts.entries()) {
    yield* announceAccount(engine, link, account);
    if (i % ACCOUNTS_PER_STEP === ACCOUNTS_PER_STEP - 1) yield;
  }
}

const ACCOUNTS_PER_STEP = 32;

/** Switches one account to interest-only mode. */
export function* announceAccount(engine: LinksHost, link: Link, account: Account): Task {
  const { gateway } = link;
  if (gateway === null || !isOpen(link) || gateway.announced.has(account)) return;
  const names = `Gateway ${quoteText(gateway.cluster)}: switching account ${quoteText(account.name)}`;
  engine.log("debug", null, `${names} to Interest-Only mode`);
  gateway.refused.delete(account.wireName);
  gateway.announced.add(account);
  sendListMark(engine, link, COMMAND.listStart, account.name);
  yield* announceEntries(engine, link, account, false);
  if (!isOpen(link)) return;
  sendListMark(engine, link, COMMAND.listComplete, account.name);
  engine.log("debug", null, `${names} to Interest-Only mode complete`);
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
