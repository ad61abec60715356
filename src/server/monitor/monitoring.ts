/** The monitoring of one server: its listener, and the state that every answer is made from. */
import type { Link } from "../../core/index.ts";
import { remoteIdentity } from "../../config/index.ts";
import type { MonitorState } from "../../monitoring/index.ts";
import type { ServerTls } from "../../transports/node/index.ts";
import { configuredFacts } from "../accounts/facts.ts";
import { now } from "../clock.ts";
import type { Monitor } from "./monitor-server.ts";
import { urlsOf } from "../listen/urls.ts";
import { ProcessMeter } from "../node/process-meter.ts";
import type { FrondServer } from "../server.ts";
import { ClosedRing } from "./closed-ring.ts";
import { rulePlace } from "./rule-places.ts";
import { configFacts } from "./state.ts";

export class Monitoring {
  readonly closed: ClosedRing;
  readonly #server: FrondServer;
  readonly #meter: ProcessMeter;
  readonly #requests = new Map<string, number>();
  #monitor: Monitor | null = null;

  constructor(server: FrondServer, commandLine: readonly string[]) {
    this.#server = server;
    this.#meter = new ProcessMeter(commandLine);
    this.closed = new ClosedRing(server.options.maxClosedClients, (work) =>
      server.slices.add(work),
    );
  }

  get urls(): string[] {
    return urlsOf(this.#server.options.httpsPort === 0 ? "http" : "https", this.#monitor);
  }

  /** A link is about to drop its subscriptions. */
  closing(link: Link): void {
    const { options, limits } = this.#server.engine;
    if (!this.closed.closing(link, options.bounds.endingSubscriptions))
      limits.report("ending_subscriptions", link.account.name);
  }

  async start(): Promise<void> {
    const { options, listeners } = this.#server;
    const https = options.httpsPort !== 0;
    if (options.httpPort === 0 && !https) return;
    const { startMonitor } = await import("./monitor-server.ts");
    this.#monitor = await startMonitor({
      host: options.httpHost ?? options.host,
      port: https ? options.httpsPort : options.httpPort,
      tls: https ? () => listeners.tls("clients") as ServerTls : null,
      basePath: options.httpBasePath,
      slices: this.#server.slices,
      requests: this.#requests,
      connectionsMost: () => this.#server.options.maxUnauthenticated,
      bounds: () => this.#server.options.bounds,
      state: () => this.state(),
      log: (level, text) => this.#server.log(level, "", text),
    });
  }

  async close(): Promise<void> {
    await this.#monitor?.close();
  }

  state(): MonitorState {
    const { options, engine, listeners, origin, remotes, authentication } = this.#server;
    const { operator } = authentication;
    const port = (configured: number): number =>
      configured === 0 ? 0 : (this.#monitor?.port ?? configured);
    const meter = this.#meter;
    return {
      engine,
      now: now(),
      start: this.#server.started,
      configLoadTime: this.#server.loaded,
      configDigest: origin?.digest ?? "",
      // Most answers do not say it.
      get process() {
        return meter.read();
      },
      http: {
        host: options.httpHost ?? options.host,
        httpPort: port(options.httpPort),
        httpsPort: port(options.httpsPort),
        basePath: options.httpBasePath,
      },
      requests: this.#requests,
      config: configFacts(options, {
        leafPort: listeners.port("leaves"),
        leafAuthTimeout: engine.options.leaf.authTimeout,
        routePort: listeners.port("routes"),
        routeAuthTimeout: engine.options.route?.authTimeout ?? 0,
        websocketPort: listeners.port("websocket"),
        websocketAuthTimeout: options.websocket?.authorization?.timeout ?? 0,
        clientTls: listeners.tls("clients"),
        leafTls: listeners.tls("leaves"),
        websocketTls: listeners.tls("websocket"),
        routeTls: listeners.tls("routes"),
      }),
      closed: this.closed,
      listeners: listeners.views,
      remotes: remotes.all,
      routeDials: this.#server.routes.dials,
      pinnedAccountFails: operator?.accounts.pinnedFails ?? 0,
      account: (name) =>
        operator === null
          ? configuredFacts(options, engine.accounts.get(name)?.spec ?? null)
          : operator.facts(name),
      place: (reason) =>
        rulePlace(reason, {
          origin,
          identities: options.leafnodes.remotes.map(remoteIdentity),
          remotes: remotes.all,
        }),
    };
  }
}
