/**
 * Publishes the server's advisories on the system account: connects, disconnects, failed logins,
 * connection counts per account, statistics and shutdown.
 */
import { clientTypeOf } from "../../core/contract/contract.ts";
import {
  KIND_LEAF,
  IdMap,
  type Account,
  type ClosedState,
  type Engine,
  type Link,
  type Millis,
  type RefusedUser,
  type Task,
} from "../../core/index.ts";
import {
  accountStat,
  omit,
  statsz,
  dated,
  type JsonObject,
  type MonitorState,
} from "../../monitoring/index.ts";
import { now } from "../../runtime/clock.ts";
import type { SystemBus } from "./bus.ts";
import type { SystemPeers } from "./peers.ts";
import { Timer } from "../../runtime/timer.ts";

const CONNECT = "io.nats.server.advisory.v1.client_connect";
const DISCONNECT = "io.nats.server.advisory.v1.client_disconnect";
const CONNECTIONS = "io.nats.server.advisory.v1.account_connections";
const GLOBAL = "$G";
const STATSZ_FIRST: Millis = 250;
const MAX_STATSZ: Millis = 10_000;
const CONNECTIONS_EVERY: Millis = 30_000;

export class SystemEvents {
  readonly #bus: SystemBus;
  readonly #engine: Engine;
  readonly #peers: SystemPeers;
  /** The account for which each link's connect advisory was published. */
  readonly #announced = new IdMap<Account>();
  readonly #refused = new WeakSet<Link>();
  readonly #statszTimer = new Timer(() => this.#statszDue(), { unref: true });
  #connectionsTimer: Timer | null = null;
  #interval = STATSZ_FIRST;
  #isRunning = false;

  constructor(bus: SystemBus, peers: SystemPeers) {
    this.#bus = bus;
    this.#peers = peers;
    this.#engine = bus.engine;
  }

  start(): void {
    if (this.#bus.account === null) return;
    this.#isRunning = true;
    this.#statszTimer.after(this.#interval);
    const publishCounts = (): void => {
      for (const account of this.#engine.accounts.values()) {
        if (account.clients.size + account.leaves.size > 0) this.#connections(account);
      }
    };
    const at = (): void => this.#engine.at(now(), publishCounts);
    this.#connectionsTimer = new Timer(at, { unref: true }).every(CONNECTIONS_EVERY);
  }

  /** Publishes the shutdown advisory, which is the last one. */
  stop(): void {
    if (!this.#isRunning) return;
    this.#isRunning = false;
    this.#statszTimer.cancel();
    this.#connectionsTimer?.cancel();
    this.#bus.publish(`$SYS.SERVER.${this.#id}.SHUTDOWN`, () => this.#bus.info());
  }

  lameDuck(): void {
    this.#bus.publish(`$SYS.SERVER.${this.#id}.LAMEDUCK`, () => this.#bus.info());
  }

  /** A reload has changed what STATSZ says about this server. */
  serverChanged(): void {
    if (this.#isRunning) this.#engine.at(now(), () => this.publishStatsz());
  }

  publishStatsz(): void {
    const bus = this.#bus;
    bus.publishLater(`$SYS.SERVER.${this.#id}.STATSZ`, function* () {
      const state = bus.state();
      return { server: bus.info(state), statsz: yield* statsz(state) };
    });
  }

  /** Announces a client or leaf link that is ready, or that a reload moved to another account. */
  connected(link: Link): void {
    if (!this.#isRunning) return;
    const { account } = link;
    const before = this.#announced.get(link.id);
    this.#announced.set(link.id, account);
    if (before !== undefined && before !== account) this.#connections(before);
    if (before !== account) this.#connections(account);
    if (account.clients.size + account.leaves.size === 1) this.#peers.requestCounts(account);
    // Older servers in other clusters switch the account to interest-only mode at this event.
    if (link.kind === KIND_LEAF && this.#engine.options.gateway !== null) {
      const body = (): JsonObject => ({ server: this.#bus.info(), acc: account.name });
      this.#bus.publish(`$SYS.ACCOUNT.${account.name}.LEAFNODE.CONNECT`, body);
    }
    this.#bus.publish(`$SYS.ACCOUNT.${account.name}.CONNECT`, () => ({
      ...this.#bus.head(this.#bus.state(), CONNECT),
      client: clientJson(this.#bus.state(), link, null),
    }));
  }

  refused(link: Link, verdict: RefusedUser): void {
    if (!this.#isRunning) return;
    this.#refused.add(link);
    const body = (): JsonObject => this.#disconnectEvent(link, verdict.reason);
    this.#bus.publish(`$SYS.SERVER.${this.#id}.CLIENT.AUTH.ERR`, body);
    const { eventAccount = link.account.name, eventReason = verdict.reason } = verdict;
    const account = this.#bus.engine.accounts.get(eventAccount);
    if (account === undefined) return;
    this.#bus.publish(
      "$SYS.ACCOUNT.CLIENT.AUTH.ERR",
      () => this.#disconnectEvent(link, eventReason),
      account,
    );
  }

  closed(link: Link, reason: ClosedState): void {
    if (!this.#isRunning) return;
    const account = this.#announced.get(link.id);
    const solicited = link.leaf?.solicited === true;
    // An unannounced link with a user had authenticated, but exceeded its account's limit.
    const isKnown = this.#refused.has(link) || solicited || link.user !== null;
    if (account === undefined && !isKnown) return;
    this.#announced.delete(link.id);
    if (account !== undefined) this.#connections(account);
    this.#bus.publish(`$SYS.ACCOUNT.${link.account.name}.DISCONNECT`, () =>
      this.#disconnectEvent(link, reason),
    );
  }

  get #id(): string {
    return this.#engine.options.serverId;
  }

  #connections(account: Account): void {
    if (account.name === GLOBAL) return;
    const bus = this.#bus;
    let event: JsonObject | null = null;
    const body = function* (): Task<JsonObject> {
      const state = bus.state();
      // The same event goes to two subjects, each time with a new sequence number.
      if (event !== null) return { ...event, server: bus.info(state) };
      event = { ...bus.head(state, CONNECTIONS), ...(yield* accountStat(state, account)) };
      return event;
    };
    bus.publishLater(`$SYS.SERVER.ACCOUNT.${account.name}.CONNS`, body);
    bus.publishLater(`$SYS.ACCOUNT.${account.name}.SERVER.CONNS`, body);
  }

  #disconnectEvent(link: Link, reason: string): JsonObject {
    const state = this.#bus.state();
    return {
      ...this.#bus.head(state, DISCONNECT),
      client: clientJson(state, link, now()),
      sent: { msgs: link.inMsgs, bytes: link.inBytes },
      received: { msgs: link.outMsgs, bytes: link.outBytes },
      reason,
    };
  }

  /** The interval doubles each time, up to its maximum. */
  #statszDue(): void {
    this.#interval = Math.min(this.#interval * 2, MAX_STATSZ);
    this.#engine.at(now(), () => this.publishStatsz());
    this.#statszTimer.after(this.#interval);
  }
}

/** Describes a connection in an advisory. `stop` is null while it is open. */
function clientJson(state: MonitorState, link: Link, stop: Millis | null): JsonObject {
  const { user, account, peer } = link;
  const isLeaf = link.kind === KIND_LEAF;
  // A leaf node may send its token as the user name.
  const claimed = isLeaf ? null : link.login.credentials;
  return {
    start: dated(state, link.opened),
    host: link.host,
    id: link.id,
    acc: account.name,
    user: omit(user?.authorizedUser || claimed?.user || ""),
    name: omit(peer?.name),
    lang: omit(peer?.lang),
    ver: omit(peer?.version),
    rtt: stop === null || isLeaf ? undefined : omit(Math.round(link.rtt * 1e6)),
    stop: stop === null ? undefined : dated(state, stop),
    jwt: omit(user?.jwt || claimed?.jwt || ""),
    issuer_key: omit(user?.issuerKey),
    name_tag: account.nameTag,
    tags: omit(user?.tags),
    kind: isLeaf ? "Leafnode" : "Client",
    client_type: isLeaf ? undefined : clientTypeOf(link.connectionType),
    client_id: omit(link.codec?.id),
  };
}
