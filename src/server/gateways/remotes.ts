/**
 * The other clusters that this server knows, each with the loop that keeps one outbound connection
 * to it. The owner opens the connections, so the simulator runs this code too.
 */
import { parseServerUrl, type ServerUrl } from "../../config/index.ts";
import type { DialPolicy, GatewaySpec, KnownCluster, Link, Millis } from "../../core/index.ts";
import { joinHostPort } from "../../transports/address-format.ts";
import { DialLoop } from "../dial-loop.ts";
import type { Runtime } from "../../runtime/platform.ts";

const DELAY: Millis = 1000;
const MAX_DELAY: Millis = 30_000;
/** Keeps the servers of a cluster from reconnecting all at once. */
const JITTER: Millis = 100;
/** The most clusters, and addresses of one cluster, that gossip may add. */
const MAX_DISCOVERED = 256;

export interface GatewayDialling {
  readonly runtime: Runtime;
  /** The name of the local cluster. */
  readonly name: string;
  readonly connectRetries: number;
  readonly connectBackoff: boolean;
  /** The credentials for URLs that have none. */
  readonly user: string;
  readonly password: string;
  hasInbound(cluster: string): boolean;
  /** Opens one connection, and reports it to `remote.loop` and `remote.opened`. */
  attempt(remote: RemoteGateway, url: ServerUrl, signal: AbortSignal): void;
}

type Urls = readonly [ServerUrl, ...ServerUrl[]];

export class RemoteGateway {
  readonly name: string;
  readonly isExplicit: boolean;
  readonly loop: DialLoop<ServerUrl>;
  link: Link | null = null;
  readonly #owner: GatewayDialling;
  readonly #configured: readonly ServerUrl[];
  #discovered: readonly ServerUrl[];

  constructor(
    owner: GatewayDialling,
    { name, urls, isExplicit }: { name: string; urls: Urls; isExplicit: boolean },
    ended: () => void,
  ) {
    this.name = name;
    this.isExplicit = isExplicit;
    this.#owner = owner;
    this.#configured = isExplicit ? urls : [];
    this.#discovered = isExplicit ? [] : urls;
    const attempt = (url: ServerUrl, signal: AbortSignal): void => owner.attempt(this, url, signal);
    const policy = (): DialPolicy => this.#policy();
    this.loop = new DialLoop(owner.runtime, urls, { policy, attempt, ended }, true);
  }

  /** The number of the current pass over all URLs, from 1. */
  get round(): number {
    const { attempts, urls } = this.loop.dialler;
    return Math.floor(attempts / urls.length) + 1;
  }

  /** Adds addresses, or with `isComplete` replaces the discovered ones. Configured URLs stay. */
  learn(urls: readonly ServerUrl[], isComplete: boolean): void {
    const known = new Set(this.#configured.map(addressOf));
    const { user = null, password = null } = this.#configured[0] ?? {};
    const discovered = [...(isComplete ? [] : this.#discovered), ...urls]
      .filter((url) => !known.has(addressOf(url)) && known.add(addressOf(url)))
      .slice(0, MAX_DISCOVERED)
      .map((url) => ({ ...url, user, password }));
    const all = [...this.#configured, ...discovered];
    if (all.length === 0 || listOf(discovered) === listOf(this.#discovered)) return;
    this.#discovered = discovered;
    this.loop.dialler.setUrls(all, true);
  }

  specFor(url: ServerUrl): GatewaySpec {
    const { user, password } = url.user === null ? this.#owner : url;
    return {
      gateway: this.name,
      address: addressOf(url),
      isExplicit: this.isExplicit,
      user: user ?? "",
      pass: password ?? "",
    };
  }

  opened(link: Link): void {
    this.link = link;
    if (link.state === "closed") this.closed(link);
  }

  closed(link: Link): void {
    this.link = null;
    // A peer that refuses our CONNECT closes a registered link. Do not dial it in a tight loop.
    const isShortLived = this.#owner.runtime.clock.now() - link.opened < DELAY;
    const delay = link.isRegistered && (this.isExplicit || isShortLived) ? DELAY : 0;
    this.loop.down(link.gateway?.lastError || (link.shutdown.reason ?? ""), delay);
  }

  /** All URLs are tried in a row, and a pause follows each round. */
  #policy(): DialPolicy {
    const owner = this.#owner;
    const { attempts, urls } = this.loop.dialler;
    const doublings = owner.connectBackoff ? Math.max(0, this.round - 2) : 0;
    const pause = Math.min(DELAY * 2 ** doublings, MAX_DELAY);
    const isKept = this.isExplicit || owner.hasInbound(this.name);
    return {
      delay: attempts % urls.length === 0 ? pause : 0,
      jitterMax: 0,
      lossDelay: 0,
      lossJitter: JITTER,
      retries: isKept ? Infinity : (Math.max(0, owner.connectRetries) + 1) * urls.length - 1,
    };
  }
}

export class RemoteGateways {
  readonly #owner: GatewayDialling;
  readonly #remotes = new Map<string, RemoteGateway>();
  #isStopped = false;

  constructor(owner: GatewayDialling) {
    this.#owner = owner;
  }

  get all(): RemoteGateway[] {
    return [...this.#remotes.values()];
  }

  get known(): KnownCluster[] {
    return this.all.map(({ name, loop }) => ({ name, urls: loop.dialler.urls.map(addressOf) }));
  }

  has(name: string): boolean {
    return this.#remotes.has(name);
  }

  /** Adds a configured cluster. Dialling starts after a pause, so that routes can form first. */
  configure(name: string, urls: readonly ServerUrl[]): void {
    this.#add(name, urls, true)?.loop.start(DELAY);
  }

  /** Handles the addresses of a cluster that a gateway or a route has announced. */
  heard(name: string, addresses: readonly string[], isComplete: boolean): void {
    const urls = addresses.slice(0, MAX_DISCOVERED).flatMap((address) => {
      const url = parseServerUrl(`nats://${address}`, 0);
      return url === null || url.port === 0 || url.user !== null ? [] : url;
    });
    const known = this.#remotes.get(name);
    if (known !== undefined) known.learn(urls, isComplete);
    else if (this.#remotes.size < MAX_DISCOVERED) this.#add(name, urls, false)?.loop.start();
  }

  up(link: Link): void {
    this.#remoteOf(link)?.loop.up();
  }

  closed(link: Link): void {
    this.#remoteOf(link)?.closed(link);
  }

  stop(): void {
    this.#isStopped = true;
    for (const remote of this.all) remote.loop.end();
  }

  #remoteOf(link: Link): RemoteGateway | undefined {
    const remote = this.#remotes.get(link.gateway?.cluster ?? "");
    return remote?.link === link ? remote : undefined;
  }

  #add(name: string, urls: readonly ServerUrl[], isExplicit: boolean): RemoteGateway | null {
    const [first, ...rest] = urls;
    if (first === undefined || name === this.#owner.name || this.#isStopped) return null;
    this.#remotes.get(name)?.loop.end();
    const target = { name, urls: [first, ...rest] as const, isExplicit };
    const remote = new RemoteGateway(this.#owner, target, () => this.#remotes.delete(name));
    this.#remotes.set(name, remote);
    return remote;
  }
}

export const addressOf = ({ host, port }: ServerUrl): string => joinHostPort(host, port);
const listOf = (urls: readonly ServerUrl[]): string => urls.map(addressOf).sort().join();
