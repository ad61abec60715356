/**
 * The rule of `frond.front`. A front has no streams, so its devices' readings go nowhere while it
 * has no route to a JetStream member. Its links would still answer every PING, and no device would
 * leave. After `GRACE` the front is therefore cut off: it closes its leaf links, and refuses new ones.
 *
 * It sends no -ERR in either case, because leaf nodes wait longer after a refused login.
 */
import { FRONT, isFront } from "../../config/index.ts";
import {
  type ClosedState,
  type Engine,
  formatDuration,
  type Link,
  type Member,
  type Millis,
  type Task,
} from "../../core/index.ts";
import type { Platform } from "../../runtime/platform.ts";
import { Timer } from "../../runtime/timer.ts";
import { failingRoutes, type FrontView, type MonitorState } from "../../monitoring/index.ts";
import type { HandshakeQueue } from "../listen/handshake-queue.ts";
import { BatchWindow } from "./batch-window.ts";
import { FrontAccounts, type FrontAccountsHost } from "./front-accounts.ts";

/** Longer than a member's restart, or the repair of a lost route. */
const GRACE: Millis = 30_000;
/** An account also gains and loses a route without an event, when it moves between the pool and its own. */
const CHECK_INTERVAL: Millis = 1000;
/** The reasons are those of nats-server, and this is the nearest. */
const REASON: ClosedState = "Route Removed";
const SERVED = "A route to a JetStream member is up";

interface FrontHost extends FrontAccountsHost {
  readonly engine: Engine;
  readonly platform: Platform;
  readonly routes: { readonly dials: MonitorState["routeDials"] };
  readonly slices: { add(task: Task): void };
  readonly unauthenticated: { readonly handshakes: HandshakeQueue };
  readonly isStopping: boolean;
}

const isIncomingLeaf = ({ leaf }: Link): boolean => leaf !== null && !leaf.solicited;

const hasJetStream = ({ routes }: Member): boolean =>
  routes.some(({ route }) => route?.info?.members["jetstream"] === true);

export class Front {
  isCutOff = false;
  readonly jwts: FrontAccounts;
  readonly #host: FrontHost;
  /** Null unless this server is a front. */
  #timer: Timer | null = null;
  #batches: BatchWindow | null = null;
  /** When a check first found the route missing. A front that was paused does not count that pause. */
  #missingSince: Millis | null = null;
  /** The accounts in which leaf nodes have logged in. Each uses its own route to a member. */
  readonly #accounts = new Set<string>();

  constructor(host: FrontHost) {
    this.#host = host;
    this.jwts = new FrontAccounts(host, () => this.#members.length > 0);
  }

  /** Null unless this server is a front. */
  get view(): FrontView | null {
    if (this.#timer === null) return null;
    const pausedLinks = this.#batches?.pausedLinks ?? 0;
    return {
      members: this.#members.length,
      memberNames: this.#members
        .filter((member) => ![...this.#accounts].some((name) => this.#lacksRoute(member, name)))
        .map(({ name }) => name),
      pausedLinks,
      fault: this.isCutOff ? this.#fault : null,
    };
  }

  /** Follows the setting, at the start and at each reload. */
  applyOptions(): void {
    const { options, engine, platform, isStopping } = this.#host;
    if (isStopping || isFront(options) === (this.#timer !== null)) return;
    if (this.#timer !== null) {
      this.#resume(`${FRONT} is off`);
      this.stop();
      return this.jwts.release();
    }
    this.#timer = new Timer(() => this.#check(), { clock: platform.clock, unref: true });
    this.#timer.every(CHECK_INTERVAL);
    this.#batches = new BatchWindow(engine);
    this.#host.unauthenticated.handshakes.isSlowed = () => this.#batches?.isCrowded === true;
    for (const link of engine.links.values()) if (link.isRegistered) this.leafUp(link);
    this.#check();
  }

  stop(): void {
    this.#timer?.cancel();
    this.#batches?.stop();
    this.jwts.stop();
    this.#timer = this.#batches = null;
    this.#accounts.clear();
  }

  /** Closes a new link of a leaf node while the front is cut off. */
  opened(link: Link, close: (reason: ClosedState) => void): void {
    if (this.isCutOff && isIncomingLeaf(link)) close(REASON);
  }

  leafUp(link: Link): void {
    if (this.#timer !== null && isIncomingLeaf(link)) this.#accounts.add(link.account.name);
  }

  routeUp(): void {
    if (this.#timer === null) return;
    this.jwts.routeUp();
    if (this.#isServed) this.#resume(SERVED);
  }

  #check(): void {
    this.jwts.check();
    if (this.#isServed) return this.#resume(SERVED);
    const now = this.#host.platform.clock.now();
    this.#missingSince ??= now;
    if (this.isCutOff || now - this.#missingSince < GRACE) return;
    this.isCutOff = true;
    this.#host.log("error", "", `Closing all leafnode connections: ${this.#fault}`);
    this.#host.slices.add(this.#closeLinks());
  }

  #resume(why: string): void {
    if (this.isCutOff) this.#host.log("notice", "", `${why}: accepting leafnode connections again`);
    this.isCutOff = false;
    this.#missingSince = null;
  }

  /** Also closes the links that are still in their handshake or login. */
  *#closeLinks(): Task {
    const { engine } = this.#host;
    for (const link of [...engine.links.values()].filter(isIncomingLeaf)) {
      if (!this.isCutOff) return;
      engine.close(link, REASON);
      yield;
    }
  }

  get #members(): Member[] {
    return [...this.#host.engine.cluster.members].filter(hasJetStream);
  }

  get #isServed(): boolean {
    return this.#members.length > 0 && this.#unroutedAccount === undefined;
  }

  get #unroutedAccount(): string | undefined {
    const members = this.#members;
    return [...this.#accounts].find((name) => members.every((one) => this.#lacksRoute(one, name)));
  }

  #lacksRoute(member: Member, accountName: string): boolean {
    const { accounts, options } = this.#host.engine;
    const [account, { route }] = [accounts.get(accountName), options];
    return Boolean(account && route && member.routeOf(account, route) === null);
  }

  get #fault(): string {
    const { platform, routes } = this.#host;
    const missingFor = platform.clock.now() - (this.#missingSince ?? 0);
    const time = formatDuration(1000 * Math.floor(missingFor / 1000));
    const problem = `this front has had no route to a JetStream member for ${time}, so it refuses leaf nodes`;
    return [problem, this.#cause, failingRoutes(routes.dials)].filter(Boolean).join("; ");
  }

  get #cause(): string {
    const { options, cluster } = this.#host.engine;
    if (options.route === null) return "its configuration has no cluster port";
    if (this.#members.length > 0)
      return `the route of account ${this.#unroutedAccount ?? ""} is missing, while others are up`;
    const names = [...cluster.members].map(({ name }) => name);
    return names.length === 0 ? "" : `its routes lead only to ${names.join(", ")}`;
  }
}
