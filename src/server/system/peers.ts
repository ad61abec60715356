/**
 * Tracks the other servers on the system account and their connection counts per account, because
 * an account's connection limits apply across all servers.
 */
import { int, readStruct, string, struct, type ValueOf } from "../../core/bytes/json-struct.ts";
import {
  NO_LIMIT,
  type Account,
  type InternalMessage,
  type Millis,
  utf8Text,
} from "../../core/index.ts";
import { Timer } from "../../runtime/timer.ts";
import { closeYoungest } from "../accounts/apply-claims.ts";
import { now } from "../../runtime/clock.ts";
import type { SystemBus } from "./bus.ts";

/** A server that is silent for this long is considered gone. Servers report every ten seconds. */
const PEER_TIMEOUT: Millis = 150_000;
const CHECK_INTERVAL: Millis = 90_000;
const COUNT_TIMEOUT: Millis = 500;

interface Peer {
  lastSeen: Millis;
  /** The server's connection counts by account. Accounts without connections are absent. */
  readonly connections: Map<string, { readonly clients: number; readonly leaves: number }>;
}

export class SystemPeers {
  readonly #bus: SystemBus;
  /** Called when a new server appears, so that this server announces itself too. */
  readonly #greet: () => void;
  readonly #peers = new Map<string, Peer>();
  /** The pending subscriber counts, each with the handler for a server's response. */
  readonly #counts = new Map<string, (answer: number) => void>();
  readonly #timer = new Timer(() => this.#forgetSilent(), { unref: true });
  #lastCount = 0;

  constructor(bus: SystemBus, greet: () => void) {
    this.#bus = bus;
    this.#greet = greet;
  }

  get count(): number {
    return this.#peers.size;
  }

  start(): void {
    const bus = this.#bus;
    if (bus.account === null) return;
    bus.subscribeToPeers("$SYS.SERVER.*.STATSZ", (message) =>
      this.#touch(serverOf(bodyOf(message))),
    );
    for (const end of ["SHUTDOWN", "LAMEDUCK"]) {
      bus.subscribeToPeers(`$SYS.SERVER.*.${end}`, ({ subject }) =>
        this.lost(subject.split(".")[2] ?? ""),
      );
    }
    const onCounts = (message: InternalMessage): void => this.#onCounts(bodyOf(message));
    bus.subscribeToPeers("$SYS.SERVER.ACCOUNT.*.CONNS", onCounts);
    bus.subscribeToPeers(this.#inbox, onCounts);
    bus.subscribeToPeers(`${this.#inbox}.*`, (message) => {
      const answer = Number.parseInt(textOf(message), 10);
      this.#counts.get(message.subject.split(".")[3] ?? "")?.(answer > 0 ? answer : 0);
    });
    this.#timer.every(CHECK_INTERVAL);
  }

  stop(): void {
    this.#timer.cancel();
  }

  /** Forgets the connections of a server that has stopped or lost its last route. */
  lost(serverId: string): void {
    const peer = this.#peers.get(serverId);
    if (peer === undefined) return;
    this.#peers.delete(serverId);
    for (const name of peer.connections.keys()) this.#sum(name);
  }

  /** Requests the other servers' connection counts for an account that has connection limits. */
  requestCounts(account: Account): void {
    const { maxConnections, maxLeafNodes } = account.limits;
    if (this.#peers.size === 0 || (maxConnections === NO_LIMIT && maxLeafNodes === NO_LIMIT))
      return;
    this.#bus.ask(`$SYS.REQ.ACCOUNT.${account.name}.CONNS`, this.#inbox, () => ({
      server: this.#bus.info(),
      acc: account.name,
    }));
  }

  /**
   * Counts the subscribers on all other servers. `done` is called once, at the latest on timeout.
   */
  countSubscribers(request: Readonly<Record<string, string>>, done: (count: number) => void): void {
    if (this.#peers.size === 0) {
      done(0);
      return;
    }
    const id = String(++this.#lastCount);
    let awaited = this.#peers.size;
    let count = 0;
    const end = (): void => {
      if (this.#counts.delete(id)) this.#bus.engine.at(now(), () => done(count));
    };
    this.#counts.set(id, (answer) => {
      count += answer;
      if (--awaited === 0) end();
    });
    new Timer(end, { unref: true }).after(COUNT_TIMEOUT);
    this.#bus.ask("$SYS.REQ.ACCOUNT.NSUBS", `${this.#inbox}.${id}`, () => request);
  }

  get #inbox(): string {
    return `$SYS._INBOX_.${this.#bus.engine.options.serverId}`;
  }

  #touch(serverId: string): Peer | null {
    const { engine } = this.#bus;
    if (serverId === "" || serverId === engine.options.serverId) return null;
    let peer = this.#peers.get(serverId);
    if (peer === undefined) {
      peer = { lastSeen: now(), connections: new Map() };
      this.#peers.set(serverId, peer);
      this.#greet();
      for (const account of engine.accounts.values()) {
        if (account.clients.size + account.leaves.size > 0) this.requestCounts(account);
      }
    }
    peer.lastSeen = now();
    return peer;
  }

  #onCounts(body: Body): void {
    const name = body.acc ?? "";
    const peer = this.#touch(serverOf(body));
    const account = this.#bus.engine.accounts.get(name);
    if (peer === null || account === undefined) return;
    const clients = Math.max(0, body.conns ?? 0);
    const leaves = Math.max(0, body.leafnodes ?? 0);
    if (clients + leaves === 0) peer.connections.delete(name);
    else peer.connections.set(name, { clients, leaves });
    this.#sum(name);
    const { engine } = this.#bus;
    const { clients: here, leaves: leafNodes, limits, elsewhere } = account;
    const room = (limit: number, others: number): number =>
      limit === NO_LIMIT ? limit : Math.max(0, limit - others);
    // Simultaneous logins on several servers can exceed the limit. Every server closes its newest
    // connections, and those reconnect if there is room.
    const max = room(limits.maxConnections, elsewhere.clients);
    for (const _ of closeYoungest(engine, [here, leafNodes], max));
    for (const _ of closeYoungest(
      engine,
      [leafNodes],
      room(limits.maxLeafNodes, elsewhere.leaves),
    ));
  }

  #sum(name: string): void {
    const account = this.#bus.engine.accounts.get(name);
    if (account === undefined) return;
    const sum = { clients: 0, leaves: 0 };
    for (const { connections } of this.#peers.values()) {
      sum.clients += connections.get(name)?.clients ?? 0;
      sum.leaves += connections.get(name)?.leaves ?? 0;
    }
    account.elsewhere = sum;
  }

  #forgetSilent(): void {
    for (const [id, { lastSeen }] of this.#peers)
      if (now() - lastSeen > PEER_TIMEOUT) this.lost(id);
  }
}

const BODY = struct("server.AccountNumConns", {
  server: struct("server.ServerInfo", { id: string }),
  acc: string,
  conns: int,
  leafnodes: int,
});

type Body = ValueOf<typeof BODY>;

const textOf = ({ payload }: InternalMessage): string => utf8Text(payload);

function bodyOf(message: InternalMessage): Body {
  const read = readStruct(textOf(message), BODY);
  return read.ok ? read.value : {};
}

const serverOf = ({ server }: Body): string => server?.id ?? "";
