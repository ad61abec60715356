/**
 * One outgoing route: dials until a connection has joined the cluster, and then ends. If that route
 * closes later, `routes.ts` decides whether to dial again, because another may have replaced it.
 */
import type { ServerUrl } from "../../config/index.ts";
import { type DialPolicy, type GossipMode, isAddress, type Link } from "../../core/index.ts";
import { joinHostPort } from "../../transports/address-format.ts";
import { inBackground } from "../../runtime/background-errors.ts";
import { DialLoop } from "../dial-loop.ts";
import { TLS_TIMEOUT } from "../../runtime/engine-options.ts";
import type { Runtime } from "../../runtime/platform.ts";
import type { Routes } from "./routes.ts";

const DIAL_TIMEOUT = 1000;
const DELAY = 1000;
const MAX_DELAY = 30_000;
const MAX_DOUBLINGS = 5;
/** A name that resolves only to this server is looked up again after at most this long. */
const MAX_SELF_DELAY = 4000;
const RESOLVES_TO_SELF = "the name resolves only to this server";

export interface RouteTarget {
  readonly url: ServerUrl;
  /** The route is in the configuration, and is retried for as long as it stays there. */
  readonly isExplicit: boolean;
  /** The account of a dedicated route, or "". */
  readonly account: string;
  readonly gossipMode: GossipMode;
  /** This replaces a route that was up before. */
  readonly isReconnect: boolean;
  /** The ID of the member that lacks this connection, if the dial is for a certain one. */
  readonly member?: string;
}

export class RouteDial {
  readonly target: RouteTarget;
  link: Link | null = null;
  readonly #routes: Routes;
  /** Addresses that led back to this server although no interface has them, as with NAT. */
  readonly #ownAddresses = new Set<string>();
  /** The `host:port` of the current attempt. */
  #dialled = "";
  readonly #loop: DialLoop<ServerUrl>;

  constructor(routes: Routes, runtime: Runtime, target: RouteTarget, delay: number) {
    this.#routes = routes;
    this.target = target;
    this.#loop = new DialLoop(runtime, [target.url], {
      policy: () => this.#policy(),
      isWanted: () => routes.isWanted(target),
      attempt: (url, signal) =>
        inBackground(routes.log, "route", this.#connect(url, signal), () => this.end()),
      ended: () => routes.forget(this),
    });
    this.#loop.start(delay);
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
    return this.#loop.dialler.attempts;
  }

  get lastError(): string {
    return this.#loop.dialler.lastError;
  }

  /** Whether the name resolves only to this server, in which case no route is missing. */
  get isSelf(): boolean {
    return this.lastError === RESOLVES_TO_SELF;
  }

  /** The link led back to this server. A name may later resolve to other members too. */
  reachedSelf(): void {
    if (this.#mayMove) {
      this.#ownAddresses.add(this.#dialled);
      this.refused(RESOLVES_TO_SELF);
    } else this.end();
  }

  get #mayMove(): boolean {
    return this.target.isExplicit && !isAddress(this.target.url.host);
  }

  /** Stops dialling for good; an open link stays. */
  end(): void {
    this.#loop.end();
  }

  /** The link ended before it joined the cluster. */
  refused(reason: string): void {
    this.link = null;
    this.#loop.down(reason);
  }

  #policy(): DialPolicy {
    const { connectRetries = 0, connectBackoff = false } = this.#routes.options ?? {};
    const doublings = Math.min(this.attempts - 1, MAX_DOUBLINGS);
    const maxDelay = this.isSelf ? MAX_SELF_DELAY : connectBackoff ? MAX_DELAY : DELAY;
    const delay = Math.min(DELAY * 2 ** Math.max(0, doublings), maxDelay);
    const retries = this.target.isExplicit ? Infinity : Math.max(0, connectRetries);
    return { delay, jitterMax: 0, lossDelay: 0, lossJitter: 0, retries };
  }

  async #connect(url: ServerUrl, signal: AbortSignal): Promise<void> {
    const routes = this.#routes;
    const tls = routes.options?.tls ?? null;
    // A name may stand for several members. Every second attempt looks it up, in case the member has moved.
    const reached = this.attempts % 2 === 1 ? routes.reachedHost(this.target) : undefined;
    const opening = routes.connector.connect(
      { ...url, host: reached ?? url.host },
      {
        timeoutMs: DIAL_TIMEOUT,
        signal,
        avoid: new Set([...routes.addressesToSelf(), ...this.#ownAddresses]),
        resolved: (where) => {
          this.#dialled = where;
          routes.log("debug", "", `Trying to connect to route on ${this.address} (${where})`);
        },
      },
    );
    const retried = opening.then((opened) => {
      if (opened === null && this.#mayMove) throw new Error(RESOLVES_TO_SELF);
      return opened;
    });
    const outgoing = await this.#loop.connect(retried, (error) => this.#logFailure(error));
    if (outgoing === null) return;
    const { wire, upgrade } = outgoing;
    if (tls !== null) {
      // Routes do the TLS handshake before the first INFO.
      const timeoutMs = tls.timeout ?? TLS_TIMEOUT;
      try {
        await upgrade?.tls({ serverName: routes.tlsName(url), timeoutMs });
      } catch (error) {
        if (signal.aborted) return;
        routes.tlsFailed(wire, error);
        this.refused("TLS Handshake Failure");
        return;
      }
    }
    if (signal.aborted) wire.destroy();
    else routes.open(this, wire);
  }

  #logFailure(error: string): void {
    if (this.isSelf) return;
    const every = this.#routes.errorReportInterval(this.target.isReconnect);
    const line = `Error trying to connect to route (attempt ${this.#loop.dialler.refusals}): ${error}`;
    this.#routes.log(this.#loop.shouldReport(every) ? "error" : "debug", "", line);
  }
}
