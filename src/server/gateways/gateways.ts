/** The server's side of gateways: their engine options, TLS, outgoing connections and log lines. */
import type { GatewayOptions, ServerUrl, TlsOptions } from "../../config/index.ts";
import { type EngineObserver, type EngineOptions, type Link, quoteText } from "../../core/index.ts";
import type { GatewayView } from "../../monitoring/index.ts";
import { isWildcard, joinHostPort } from "../../transports/address-format.ts";
import type { Wire } from "../../transports/wire.ts";
import { inBackground } from "../../runtime/background-errors.ts";
import { now } from "../../runtime/clock.ts";
import { Connection } from "../../runtime/connection.ts";
import { authTimeout, splitAdvertise, TLS_TIMEOUT } from "../../runtime/engine-options.ts";
import type { Connector } from "../../runtime/platform.ts";
import { routeAuthorizer } from "../routes/authorize.ts";
import type { RoutesHost } from "../routes/host.ts";
import { addressOf, type RemoteGateway, RemoteGateways } from "./remotes.ts";

const DIAL_TIMEOUT = 1000;
const MAX_PING_INTERVAL = 15_000;

export class Gateways {
  readonly #host: RoutesHost;
  #remotes: RemoteGateways | null = null;
  /** By the name of a remote with its own TLS block. The gateway block's connector is under "". */
  #connectors = new Map<string, Connector>();

  constructor(host: RoutesHost) {
    this.#host = host;
  }

  /** Null without gateways. */
  get options(): GatewayOptions | null {
    const { gateway } = this.#host.options;
    return gateway === null || gateway.port === 0 ? null : gateway;
  }

  get views(): GatewayView[] {
    return (this.#remotes?.all ?? []).map(({ name, isExplicit, loop: { dialler } }) => ({
      name,
      isConfigured: isExplicit,
      state: dialler.state,
      since: dialler.since,
      urls: dialler.urls.map(addressOf),
      attempts: dialler.attempts,
      lastError: dialler.lastError,
    }));
  }

  readonly observer: EngineObserver = {
    gatewayUp: (link) => this.#remotes?.up(link),
    gatewayHeard: (name, urls, isComplete) => this.#dialling()?.heard(name, urls, isComplete),
    gatewaysKnown: () => this.#dialling()?.known ?? [],
  };

  /** Adds the `gateway` block to the engine's options. */
  amend(options: EngineOptions): EngineOptions {
    const block = this.options;
    if (block === null) return options;
    const { listeners, platform } = this.#host;
    const { name, authorization, tls, gateways } = block;
    const at = splitAdvertise(
      block.advertise,
      block.host,
      listeners.port("gateways") || block.port,
    );
    const host = isWildcard(at.host) ? (listeners.bound.address() ?? at.host) : at.host;
    const url = joinHostPort(host, at.port);
    const routes = gateways.flatMap(({ urls }) => urls);
    const rules = { authorization, tls, routes, previousPassword: "" };
    const gateway = {
      name: name ?? "",
      host,
      port: at.port,
      url,
      tlsRequired: tls !== null,
      authTimeout: authTimeout(authorization?.timeout ?? null, tls?.timeout, tls !== null),
      authorize: routeAuthorizer(rules, platform.crypto, this.#host.engine),
      accepts: (cluster: string) =>
        !block.rejectUnknownCluster || this.#dialling()?.has(cluster) === true,
      pingInterval: Math.min(options.pingInterval, MAX_PING_INTERVAL),
      pingMax: options.pingMax,
      writeDeadline: block.writeDeadline ?? options.writeDeadline,
      writeTimeout: block.writeTimeout,
    };
    return { ...options, gateway, route: options.route && { ...options.route, gatewayUrl: url } };
  }

  /** Reads the certificates for outgoing connections. Throws, and changes nothing, if one is bad. */
  loadTls(block: GatewayOptions | null): void {
    if (block === null || block.port === 0) return;
    const host = this.#host;
    // As in nats-server, these pins also apply to a remote with its own TLS block.
    const pinnedCerts = block.tls?.pinnedCerts ?? [];
    const connector = (tls: TlsOptions | null): Connector =>
      host.platform.connector({ tls, pinnedCerts, limits: () => host.options.bounds });
    const connectors = new Map([["", connector(block.tls)]]);
    for (const { name, tls } of block.gateways)
      if (tls !== null) connectors.set(name, connector(tls));
    this.#connectors = connectors;
  }

  /** Call once the listener is up. */
  start(): void {
    const block = this.options;
    const { engine, listeners } = this.#host;
    const { gateway } = engine.options;
    if (block === null || gateway === null) return;
    const name = quoteText(gateway.name);
    const log = (level: "notice" | "warn", text: string): void => this.#host.log(level, "", text);
    log("notice", `Gateway name is ${gateway.name}`);
    const address = joinHostPort(block.host, listeners.port("gateways"));
    log("notice", `Listening for gateways connections on ${address}`);
    if (block.advertise !== null) {
      log("notice", `Advertise address for gateway ${name} is set to ${gateway.url}`);
    } else {
      const where = `gateway ${name} with listen specification ${quoteText(block.host)}`;
      if (isWildcard(gateway.host)) log("warn", `Could not find any non-local IP for ${where}`);
      log("notice", `Address for gateway ${name} is ${gateway.url}`);
    }
    if ([block, ...block.gateways].some(({ tls }) => tls?.insecure === true)) {
      const what = "TLS certificate chain and hostname of solicited gateways will not be verified";
      log("warn", `${what}. DO NOT USE IN PRODUCTION!`);
    }
    this.#dialling();
  }

  closed(link: Link): void {
    if (link.gateway !== null) this.#remotes?.closed(link);
  }

  stop(): void {
    this.#dialling()?.stop();
  }

  /** The remotes, made on first use, because a peer may connect before `start`. */
  #dialling(): RemoteGateways | null {
    const block = this.options;
    if (this.#remotes !== null || block === null) return this.#remotes;
    const host = this.#host;
    const log = host.log.bind(host);
    this.#remotes = new RemoteGateways({
      runtime: host.platform,
      name: block.name ?? "",
      connectRetries: block.connectRetries,
      connectBackoff: block.connectBackoff,
      user: block.authorization?.user ?? "",
      password: block.authorization?.password ?? "",
      hasInbound: (cluster) => host.engine.cluster.gateways.inboundFrom(cluster).length > 0,
      attempt: (remote, url, signal) =>
        inBackground(log, "gateway", this.#connect(remote, url, signal), () => remote.loop.end()),
    });
    for (const { name, urls } of block.gateways) this.#remotes.configure(name, urls);
    return this.#remotes;
  }

  async #connect(remote: RemoteGateway, url: ServerUrl, signal: AbortSignal): Promise<void> {
    const host = this.#host;
    const { loop, round } = remote;
    const connector = this.#connectors.get(remote.name) ?? this.#connectors.get("");
    if (connector === undefined) return;
    const { connectErrorReports, reconnectErrorReports } = host.options;
    const every = loop.dialler.wasEverUp ? reconnectErrorReports : connectErrorReports;
    const isReported = round === 1 || round % every === 0;
    const kind = remote.isExplicit ? "explicit" : "implicit";
    let address = addressOf(url);
    const target = (): string =>
      `${kind} gateway ${quoteText(remote.name)} (${addressOf(url)}) at ${address} (attempt ${round})`;
    const opening = connector.connect(url, {
      timeoutMs: DIAL_TIMEOUT,
      signal,
      avoid: new Set(),
      resolved: (where) => {
        address = where;
        host.log(isReported ? "notice" : "debug", "", `Connecting to ${target()}`);
      },
    });
    const outgoing = await loop.connect(opening, (error) =>
      host.log(isReported ? "error" : "debug", "", `Error connecting to ${target()}: ${error}`),
    );
    if (outgoing === null) return;
    const { wire, upgrade } = outgoing;
    const timeoutMs = this.#tlsTimeout(remote.name);
    try {
      if (timeoutMs !== null)
        await upgrade?.tls({ serverName: loop.dialler.serverName, timeoutMs });
    } catch (error) {
      wire.destroy();
      if (signal.aborted) return;
      host.tlsFailed("gateway", null, address, error);
      loop.dialler.wrongName();
      loop.down("TLS Handshake Failure");
      return;
    }
    if (signal.aborted) wire.destroy();
    else this.#open(remote, url, wire);
  }

  /** Null if connections to this cluster use no TLS. */
  #tlsTimeout(cluster: string): number | null {
    const shared = this.options?.tls ?? null;
    const own = this.options?.gateways.find(({ name }) => name === cluster)?.tls ?? null;
    return (own ?? shared) === null ? null : (own?.timeout ?? shared?.timeout ?? TLS_TIMEOUT);
  }

  #open(remote: RemoteGateway, url: ServerUrl, wire: Wire): void {
    const { hub, engine } = this.#host;
    const connection = new Connection(wire, hub);
    wire.handler = connection;
    const { remoteHost: host, remotePort: port, tls } = wire;
    const place = { host, port, tls, connectionType: "STANDARD" as const };
    const spec = remote.specFor(url);
    const link = hub.open(connection, () => engine.open("gateway", place, now(), spec));
    remote.opened(link);
    if (link.state !== "closed") wire.resume();
  }
}
