/** Sums traffic and subscriptions over open and closed links. */
import {
  type Account,
  each,
  type Engine,
  gather,
  KIND_CLIENT,
  KIND_LEAF,
  type KindCounts,
  type Link,
  type Task,
} from "../core/index.ts";
import type { Traffic } from "./connection-snapshot.ts";
import type { MonitorState } from "./state.ts";

/** All traffic of the server, and the clients' part of it. */
export function* serverTraffic(state: MonitorState): Task<{ all: Traffic; clients: Traffic }> {
  const { engine } = state;
  const all = new Sum(engine.counters.closed);
  const clients = new Sum(state.closed.totals.clients);
  yield* each(engine.links, (link) => {
    all.add(link);
    if (link.kind === KIND_CLIENT) clients.add(link);
  });
  return { all, clients };
}

/** All traffic of one account, and the leaf links' part of it. */
export function* accountTraffic(
  state: MonitorState,
  account: Account,
): Task<{ all: Traffic; leafs: Traffic }> {
  const closed = state.closed.totals.account(account.name);
  const all = new Sum(closed.all);
  const leafs = new Sum(closed.leafs);
  yield* each(account.clients, (link) => all.add(link));
  yield* each(account.leaves, (link) => {
    all.add(link);
    leafs.add(link);
  });
  return { all, leafs };
}

/** Leaf links that are past their handshake, of one account or, with "", of all. */
export function leafLinks(engine: Engine, account = ""): Task<Link[]> {
  return gather(engine.links, (link) =>
    link.kind === KIND_LEAF &&
    link.isRegistered &&
    (account === "" || link.account.name === account)
      ? link
      : undefined,
  );
}

export function* subscriptionCount(engine: Engine): Task<number> {
  let count = 0;
  yield* each(engine.accounts.values(), (account) => (count += account.subscriptionCount));
  return count;
}

class Sum implements Traffic {
  inMsgs: number;
  inBytes: number;
  outMsgs: number;
  outBytes: number;

  constructor({ inMsgs, inBytes, outMsgs, outBytes }: Traffic) {
    this.inMsgs = inMsgs;
    this.inBytes = inBytes;
    this.outMsgs = outMsgs;
    this.outBytes = outBytes;
  }

  add({ inMsgs, inBytes, outMsgs, outBytes }: Traffic): void {
    this.inMsgs += inMsgs;
    this.inBytes += inBytes;
    this.outMsgs += outMsgs;
    this.outBytes += outBytes;
  }
}

export const sumOf = ({ clients, routes, gateways, leafs }: KindCounts): number =>
  clients + routes + gateways + leafs;
