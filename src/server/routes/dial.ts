/**
 * One route that this server wants: dials until a connection takes part in the cluster, and is forgotten then. What
 * becomes of a route that ends is decided anew (`routes.ts`), since another one may have taken its place.
 */
import type { ServerUrl } from "../../config/index.ts";
import {
  Dialler,
  type DialPolicy,
  type GossipMode,
  type Link,
  messageOf,
} from "../../core/index.ts";
import { joinHostPort } from "../../transports/address.ts";
import {
  dialTcp,
  resolveHost,
  upgradeClientTls,
  type SocketWire,
  type WireHandler,
} from "../../transports/node/index.ts";
import { clearTimeout, setTimeout, type Timer } from "../../transports/timers.ts";
import { inBackground } from "../background.ts";
import { now } from "../clock.ts";
import type { Routes } from "./routes.ts";
import { TLS_TIMEOUT } from "../engine-options.ts";

const DIAL_TIMEOUT = 1000;
const DELAY = 1000;
const MAX_DELAY = 30_000;
const MAX_DOUBLINGS = 5;
/** Until the engine's connection takes over, nobody listens. */
const DEAF: WireHandler = { data: () => {}, drained: () => {}, closed: () => {} };

export interface RouteTarget {
  readonly url: ServerUrl;
  /** Configured: tried for ever, as long as it is. */
  readonly isExplicit: boolean;
  /** The account that the route is for alone, or "". */
  readonly account: string;
  readonly gossipMode: GossipMode;
  /** There was one before. */
  readonly isAgain: boolean;
}

export class RouteDial {
  readonly target: RouteTarget;
  link: Link | null = null;
  readonly #routes: Routes;
  readonly #dialler: Dialler<ServerUrl>;
  readonly #stop = new AbortController();
  #timer: Timer | null = null;

  constructor(routes: Routes, target: RouteTarget, delay: number) {
    this.#routes = routes;
    this.target = target;
    const policy = (): DialPolicy => this.#policy();
    const host = {
      get policy(): DialPolicy {
        return policy();
      },
      random: Math.random,
      discovered: (): ServerUrl => target.url,
    };
    this.#dialler = new Dialler(host, [target.url], false, now());
    this.#dialler.start(now(), delay);
    this.#arm();
  }

  get address(): string {
    return joinHostPort(this.target.url.host, this.target.url.port);
  }

  get isConfigured(): boolean {
    return this.target.isExplicit;
  }

  get account(): string {
    return this.target.account;
  }

  get attempts(): number {
    return this.#dialler.attempts;
  }

  get lastError(): string {
    return this.#dialler.lastError;
  }

  /** For good; a link that there may be lives on. */
  end(): void {
    if (this.#dialler.state === "stopped") return;
    this.#dialler.end(now());
    this.#stop.abort();
    this.#arm();
    this.#routes.forget(this);
  }

  /** The link ended before it took part. */
  refused(reason: string): void {
    this.link = null;
    if (this.#dialler.state === "stopped") return;
    this.#dialler.down(now(), reason, 0);
    this.#next();
  }

  #policy(): DialPolicy {
    const { connectRetries = 0, connectBackoff = false } = this.#routes.options ?? {};
    const doublings = Math.min(this.#dialler.attempts - 1, MAX_DOUBLINGS);
    const delay = connectBackoff ? Math.min(DELAY * 2 ** doublings, MAX_DELAY) : DELAY;
    const retries = this.target.isExplicit ? Infinity : Math.max(0, connectRetries);
    return { delay, jitterMax: 0, lossDelay: 0, lossJitter: 0, retries };
  }

  #next(): void {
    if (this.#dialler.state === "stopped") this.#routes.forget(this);
    this.#arm();
  }

  #arm(): void {
    if (this.#timer !== null) clearTimeout(this.#timer);
    this.#timer = null;
    const deadline = this.#dialler.nextDeadline();
    if (deadline === null) return;
    this.#timer = setTimeout(() => this.#dial(), Math.max(0, deadline - now()));
  }

  #dial(): void {
    if (!this.#routes.isWanted(this.target)) {
      this.end();
      return;
    }
    const url = this.#dialler.dial(now());
    if (url === null) {
      this.#arm();
      return;
    }
    inBackground(this.#routes.log, "route", this.#connect(url), () => this.end());
  }

  async #connect(url: ServerUrl): Promise<void> {
    const { signal } = this.#stop;
    let wire: SocketWire | null;
    try {
      wire = await this.#reach(url);
    } catch (error) {
      if (!signal.aborted) this.#unreachable(error);
      return;
    }
    if (signal.aborted) wire?.destroy();
    // The name leads to this server alone.
    else if (wire === null) this.end();
    else {
      this.#dialler.connected(now());
      await this.#open(wire, url);
    }
  }

  async #reach({ host, port }: ServerUrl): Promise<SocketWire | null> {
    const { signal } = this.#stop;
    const avoid = this.#routes.addressesToSelf();
    const options = { host, port, timeoutMs: DIAL_TIMEOUT, signal, avoid };
    const address = await resolveHost(options);
    const where = joinHostPort(address, port);
    if (address !== host && avoid.has(where)) return null;
    const text = `Trying to connect to route on ${joinHostPort(host, port)} (${where})`;
    this.#routes.log("debug", "", text);
    return dialTcp({ ...options, host: address }, DEAF);
  }

  #unreachable(error: unknown): void {
    const dialler = this.#dialler;
    const text = messageOf(error);
    dialler.failed(now(), text);
    const attempt = dialler.refusals;
    const isLoud = this.#routes.isReported(attempt, !this.target.isAgain);
    const line = `Error trying to connect to route (attempt ${attempt}): ${text}`;
    this.#routes.log(isLoud ? "error" : "debug", "", line);
    this.#next();
  }

  /** TLS comes before the first INFO. */
  async #open(wire: SocketWire, url: ServerUrl): Promise<void> {
    const { tls, tlsTimeout } = this.#routes;
    if (tls !== null) {
      const serverName = this.#routes.tlsName(url);
      const timeoutMs = tlsTimeout ?? TLS_TIMEOUT;
      try {
        await upgradeClientTls(wire, tls, { serverName, timeoutMs });
      } catch (error) {
        if (this.#stop.signal.aborted) return;
        this.#routes.tlsFailed(wire, error);
        this.refused("TLS Handshake Failure");
        return;
      }
    }
    if (this.#stop.signal.aborted) wire.destroy();
    else this.#routes.open(this, wire);
  }
}
