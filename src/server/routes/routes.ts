/**
 * Decides which routes to dial: the configured ones, and those that gossip names. The members and
 * their open routes belong to the engine.
 */
import type { ClusterOptions, Options, ServerUrl, TlsOptions } from "../../config/index.ts";
import { parseServerUrl } from "../../config/index.ts";
import {
  type Engine,
  type EngineObserver,
  type EngineOptions,
  GOSSIP,
  isAddress,
  type Link,
  type LogLevel,
  type MemberInfo,
  nuidOf,
  redactedUrl,
  type RouteSpec,
} from "../../core/index.ts";
import { routeLinks } from "../../monitoring/index.ts";
import type { Wire } from "../../transports/wire.ts";
import type { Connector } from "../../runtime/platform.ts";
import { now } from "../../runtime/clock.ts";
import { joinHostPort } from "../../transports/address-format.ts";
import { Connection } from "../../runtime/connection.ts";
import { addressesToSelf } from "../listen/urls.ts";
import { routeAuthorizer } from "./authorize.ts";
import { RouteDial, type RouteTarget } from "./dial.ts";
import { Gossip } from "./gossip.ts";
import { pinnedAccounts, routeOptions } from "./options.ts";
import { Addresses } from "./addresses.ts";
import type { RoutesHost } from "./host.ts";

/**
 * The delay before a lost route is redialled. Jitter keeps both ends from dialling at the same
 * time.
 */
const REDIAL_DELAY = 1000;
const REDIAL_JITTER = 100;

export class Routes {
  /** Opens outgoing routes with the current TLS settings. */
  connector: Connector;
  readonly #host: RoutesHost;
  readonly #dials = new Set<RouteDial>();
  readonly #addresses: Addresses;
  readonly #gossip: Gossip;
  /** The cluster name in use if none is configured. */
  #dynamicName: string | null = null;
  #isNameDynamic = true;
  /** No more routes are dialled. */
  #isStopped = false;
  /** All connections are about to close. */
  #isEnding = false;

  constructor(host: RoutesHost) {
    this.#host = host;
    this.#addresses = new Addresses(host);
    this.#gossip = new Gossip(host);
    this.connector = this.#newConnector(null);
  }

  /** Null without a cluster. */
  get options(): ClusterOptions | null {
    const { cluster } = this.#host.options;
    return cluster === null || cluster.port === 0 ? null : cluster;
  }

  /** The pending dials, for monitoring. */
  get dials(): RouteDial[] {
    return [...this.#dials].filter((dial) => !dial.isSelf);
  }

  get #engine(): Engine {
    return this.#host.engine;
  }

  readonly log = (level: LogLevel, label: string, text: string): void =>
    this.#host.log(level, label, text);

  /** The route events to subscribe to. Pass this to the engine's constructor. */
  readonly observer: EngineObserver = {
    routeUp: (link, isFirst) => this.#up(link, isFirst),
    routeDown: (link, isLast) => this.#down(link, isLast),
    routeWanted: (link, account) => {
      const { spec = null, remoteId = "" } = link.route ?? {};
      if (spec !== null) this.#dialAgain({ ...spec, account }, remoteId, 0);
    },
    memberGossiped: (link, info) => this.#onGossip(link, info),
    memberChanged: (link, info) => this.#changed(link, info),
    memberLameDuck: (link) => this.#addresses.retire(link.route?.remoteId ?? ""),
    clusterRenamed: (name, isDynamic) => {
      this.#dynamicName = name;
      this.#isNameDynamic = isDynamic;
    },
  };

  /** Adds the cluster's settings to the engine's options. */
  amend(options: EngineOptions): EngineOptions {
    const cluster = this.options;
    if (cluster === null) return options;
    const name = cluster.name ?? this.#host.options.gateway?.name ?? null;
    if (name === null) this.#dynamicName ??= nuidOf(this.#host.platform.crypto.randomBytes(22));
    const clusterName = name ?? this.#dynamicName ?? "";
    const route = routeOptions(this.#host.options, cluster, {
      port: this.#host.listeners.port("routes") || cluster.port,
      isNameDynamic: name === null && this.#isNameDynamic,
      urls: this.#addresses.own,
      authorize: routeAuthorizer(cluster, this.#host.platform.crypto, this.#host.engine),
      accountsComeLater: this.#host.authentication.operator !== null,
    });
    return this.#addresses.amend({ ...options, clusterName, route });
  }

  /** Dials the configured routes. Call it once the listener is open. */
  start(): void {
    const cluster = this.options;
    if (cluster === null) return;
    this.log("notice", "", `Cluster name is ${this.#engine.options.clusterName}`);
    if (this.#engine.options.route?.isNameDynamic === true) {
      this.log("warn", "", "Cluster name was dynamically generated, consider setting one");
    }
    const at = joinHostPort(cluster.host, this.#host.listeners.port("routes"));
    this.log("notice", "", `Listening for route connections on ${at}`);
    this.loadTls();
    this.#solicit(cluster.routes, ["", ...pinnedAccounts(this.#host.options, cluster)]);
  }

  loadTls(): void {
    const tls = this.options?.tls ?? null;
    this.connector = this.#newConnector(tls);
    if (tls?.insecure !== true) return;
    const what = "TLS certificate chain and hostname of solicited routes will not be verified";
    this.log("warn", "", `${what}. DO NOT USE IN PRODUCTION!`);
  }

  #newConnector(tls: TlsOptions | null): Connector {
    return this.#host.platform.connector({ tls, limits: () => this.#host.options.bounds });
  }

  /** Asks the members to confirm new dedicated accounts, before the reload takes effect. */
  async askToPin(next: Options): Promise<void> {
    const before = this.options;
    if (before === null || next.cluster === null) return;
    const old = pinnedAccounts(this.#host.options, before);
    const added = pinnedAccounts(next, next.cluster).filter((name) => !old.includes(name));
    if (added.length === 0) return;
    const isConfirmed = await new Promise<boolean>((resolve) => {
      this.#host.drive(() => this.#engine.protocols.route.pin(added, resolve));
    });
    if (isConfirmed) return;
    const what = "confirmation from all routes regarding per-account routes changes";
    this.log("warn", "", `Timed out waiting for ${what}`);
  }

  /** Updates the routes after a reload. */
  reloaded(before: ClusterOptions | null): void {
    const cluster = this.options;
    if (cluster === null || before === null) return;
    this.loadTls();
    const has = (list: readonly ServerUrl[], { text }: ServerUrl): boolean =>
      list.some((one) => one.text === text);
    const isAt = (list: readonly ServerUrl[], { host, port }: ServerUrl): boolean =>
      list.some((one) => one.host === host && one.port === port);
    // A URL that only changes its password keeps its route; the next connection uses the new one.
    for (const url of before.routes) if (!isAt(cluster.routes, url)) this.#remove(url);
    const { options } = this.#host;
    const accounts = pinnedAccounts(options, cluster);
    const added = cluster.routes.filter(
      (url) => !has(before.routes, url) && !(isAt(before.routes, url) && this.#isUp(url)),
    );
    this.#solicit(added, ["", ...accounts]);
    const old = pinnedAccounts(options, before);
    const newlyPinned = accounts.filter((name) => !old.includes(name));
    const kept = cluster.routes.filter((url) => !added.includes(url));
    this.#solicit(kept, newlyPinned);
    // The pool size is agreed in the handshake, so a new size needs new routes.
    const isOther = cluster.poolSize !== before.poolSize;
    if (isOther) this.#renew();
    else {
      this.#host.drive(() => {
        const { route } = this.#engine.protocols;
        route.oneSided.returnToPool(old.filter((name) => !accounts.includes(name)));
        route.reconfigured();
      });
    }
    const advertised = ({ advertise, noAdvertise }: ClusterOptions): unknown => [
      advertise,
      noAdvertise,
    ];
    if (!isOther && !same(advertised(cluster), advertised(before))) this.#sendInfoToMembers();
  }

  #isUp({ host, port }: ServerUrl): boolean {
    const address = joinHostPort(host, port);
    return routeLinks(this.#engine).some(({ route }) => route?.redial?.address === address);
  }

  #remove(url: ServerUrl): void {
    for (const dial of this.#dials) if (dial.target.url.text === url.text) dial.end();
    const address = joinHostPort(url.host, url.port);
    for (const link of routeLinks(this.#engine)) {
      const { redial = null } = link.route ?? {};
      if (redial?.isExplicit !== true || redial.address !== address) continue;
      this.#host.closeLink(link, "Route Removed");
    }
    this.log("notice", "", `Removed route ${redactedUrl(url.text)}`);
  }

  #renew(): void {
    for (const link of routeLinks(this.#engine)) this.#host.closeLink(link, "Route Removed");
  }

  stop(): void {
    this.#isStopped = this.#isEnding = true;
    this.#gossip.stop();
    for (const dial of this.#dials) dial.end();
  }

  /** Stops dialling, and tells the members to stop advertising this server to their clients. */
  lameDuck(): void {
    this.#isStopped = true;
    for (const dial of this.#dials) dial.end();
    if (this.options !== null) this.#addresses.lameDuck();
    this.#sendInfoToMembers();
  }

  #solicit(urls: readonly ServerUrl[], accounts: readonly string[]): void {
    const fixed = { isExplicit: true, gossipMode: GOSSIP.default, isReconnect: false };
    for (const account of accounts) for (const url of urls) this.#dial({ url, account, ...fixed });
  }

  #dial(target: RouteTarget, delay = 0): void {
    if (!this.#isStopped) this.#dials.add(new RouteDial(this, this.#host.platform, target, delay));
  }

  // Methods that `RouteDial` calls.

  forget(dial: RouteDial): void {
    this.#dials.delete(dial);
  }

  /** Whether the current configuration still needs this route. */
  isWanted({ url, isExplicit, account }: RouteTarget): boolean {
    const cluster = this.options;
    if (cluster === null || this.#isStopped) return false;
    if (account !== "" && !pinnedAccounts(this.#host.options, cluster).includes(account)) {
      return false;
    }
    return !isExplicit || cluster.routes.some((one) => one.text === url.text);
  }

  /** The IP address at which the target's URL has reached its member, while that connection is open. */
  reachedHost({ url, member = "" }: RouteTarget): string | undefined {
    const address = joinHostPort(url.host, url.port);
    const { routes = [] } = this.#engine.cluster.members.get(member) ?? {};
    return routes.find(({ route }) => route?.spec?.address === address)?.host;
  }

  addressesToSelf(): ReadonlySet<string> {
    return addressesToSelf(this.#host.listeners.port("routes"));
  }

  /** Every n-th failed attempt is logged as an error. */
  errorReportInterval(isReconnect: boolean): number {
    const { connectErrorReports, reconnectErrorReports } = this.#host.options;
    return isReconnect ? reconnectErrorReports : connectErrorReports;
  }

  /** The name to verify in the certificate. For an IP address it is that of a configured route. */
  tlsName({ host }: ServerUrl): string {
    if (!isAddress(host)) return host;
    return this.options?.routes.find((url) => !isAddress(url.host))?.host ?? host;
  }

  tlsFailed(wire: Wire, error: unknown): void {
    this.#host.tlsFailed("route", null, `${wire.remoteHost}:${wire.remotePort}`, error);
    wire.destroy();
  }

  open(dial: RouteDial, wire: Wire): void {
    const { url, isExplicit, account, gossipMode } = dial.target;
    const connection = new Connection(wire, this.#host.hub);
    wire.handler = connection;
    const place = {
      host: wire.remoteHost,
      port: wire.remotePort,
      connectionType: "STANDARD" as const,
      tls: wire.tls,
    };
    const spec: RouteSpec = {
      address: joinHostPort(url.host, url.port),
      isExplicit,
      account,
      gossipMode,
      user: url.user ?? "",
      pass: url.password ?? "",
    };
    const { hub, engine } = this.#host;
    const link = hub.open(connection, () => engine.open("route", place, now(), spec));
    if (link.state === "closed") dial.refused(link.shutdown.reason ?? "");
    else {
      dial.link = link;
      wire.resume();
    }
  }

  // Route events.

  #dialOf(link: Link): RouteDial | undefined {
    return [...this.#dials].find((dial) => dial.link === link);
  }

  /** Whether a name or a balancer has led the dial to another member, while its own still lacks the connection. */
  #hasMissed({ target }: RouteDial, { route }: Link): boolean {
    const member = this.#engine.cluster.members.get(target.member ?? "");
    if (member === undefined || member.isAlone || member.id === route?.remoteId) return false;
    const { account } = target;
    if (account !== "") return !member.dedicated.has(account) && !member.onPool.has(account);
    return member.pool.includes(null);
  }

  #up(link: Link, isFirst: boolean): void {
    const dial = this.#dialOf(link);
    dial?.end();
    if (dial !== undefined && this.#hasMissed(dial, link)) this.#dial(dial.target, REDIAL_DELAY);
    const { route } = link;
    if (route === null || route.info === null) return;
    this.#engine.protocols.gateway.membersChanged(link);
    if (isFirst) this.#addresses.set(route.remoteId, route.info);
    const { pool = [] } = this.#engine.cluster.members.get(route.remoteId) ?? {};
    const isFirstOfPool = pool.filter((one) => one !== null).length === 1;
    // A dedicated route may come up before the first route of the pool.
    if (route.isDedicated || isFirstOfPool) this.#gossip.announce(link, route.info);
  }

  #down({ route }: Link, isLast: boolean): void {
    if (isLast && !this.#isEnding) this.#engine.protocols.gateway.membersChanged(null);
    // If this server is stopping, its clients and leaf nodes must keep the other addresses.
    if (isLast && !this.#isEnding) this.#addresses.leave(route?.remoteId ?? "");
    // The member may have returned the account to the pool.
    if (!isLast && route?.isDedicated === true) this.#engine.protocols.route.oneSided.watch();
  }

  /** Handles a closed route link, whether or not it had joined the cluster. */
  closed(link: Link): void {
    const { route } = link;
    if (route === null) return;
    const dial = this.#dialOf(link);
    if (route.remoteId === this.#engine.options.serverId) {
      if (route.spec === null) return;
      this.log("debug", "", `Detected route to self, ignoring "${route.spec.address}"`);
      dial?.reachedSelf();
      return;
    }
    if (dial === undefined) {
      if (!link.isRegistered) return;
      if (route.redial !== null) this.#redial(route.redial, route.info);
      if (route.configuredRedial !== null) this.#redial(route.configuredRedial, route.info);
    } else if (route.redial === null && !this.#hasMissed(dial, link)) dial.end();
    else dial.refused(link.shutdown.reason ?? "");
  }

  #redial(spec: RouteSpec, info: MemberInfo | null): void {
    const jitter = this.#host.platform.random() * REDIAL_JITTER;
    const delay = (spec.isExplicit ? REDIAL_DELAY : 0) + jitter;
    for (const account of this.#accountsToRedial(spec, info)) {
      this.#dialAgain({ ...spec, account }, info?.serverId ?? "", delay);
    }
  }

  /**
   * A member without pools may come back with them, so its dedicated routes get one new attempt.
   */
  #accountsToRedial({ account }: RouteSpec, info: MemberInfo | null): readonly string[] {
    const cluster = this.options;
    const hadPool = Number(info?.members["route_pool_size"] ?? 0) > 0;
    if (hadPool || cluster === null) return [account];
    return [account, ...pinnedAccounts(this.#host.options, cluster)];
  }

  #dialAgain(spec: RouteSpec, member: string, delay: number): void {
    const configured = this.options?.routes.find(
      (url) => spec.isExplicit && joinHostPort(url.host, url.port) === spec.address,
    );
    const url = configured ?? parseServerUrl(`nats-route://${spec.address}`, 0);
    if (url === null) return;
    // The password may have changed since.
    const { user, password } = this.options?.authorization ?? { ...spec, password: spec.pass };
    const credentials = spec.user === "" ? { user: null, password: null } : { user, password };
    const { isExplicit, account } = spec;
    this.#dial(
      {
        url: configured ?? { ...url, ...credentials },
        isExplicit,
        account,
        gossipMode: GOSSIP.default,
        isReconnect: true,
        member,
      },
      delay,
    );
  }

  #changed({ route }: Link, info: MemberInfo): void {
    if (route !== null) this.#addresses.set(route.remoteId, info);
  }

  // Gossip.

  /**
   * Dials a server that a member gossiped about, unless a route to it exists or is being dialled.
   */
  #onGossip(link: Link, info: MemberInfo): void {
    const cluster = this.options;
    const { serverId, account } = info;
    if (cluster === null || serverId === this.#engine.options.serverId) return;
    if (account !== "" && cluster.poolSize < 0) return;
    if (this.#engine.cluster.members.get(serverId)?.isJoinedFor(account) === true) return;
    const url = parseServerUrl(info.ip, 0);
    if (url === null || isConfigured(cluster.routes, info, url)) return;
    const { user = "", password = "" } = cluster.authorization ?? {};
    const credentials = info.authRequired ? { user, password } : { user: null, password: null };
    const accounts = [account];
    // A member without pooling does not gossip about dedicated accounts.
    if (
      account === "" &&
      this.#engine.cluster.members.get(link.route?.remoteId ?? "")?.isAlone === true
    ) {
      accounts.push(...pinnedAccounts(this.#host.options, cluster));
    }
    for (const name of accounts) {
      const { gossipMode } = info;
      const fixed = { isExplicit: false, isReconnect: false, gossipMode, account: name };
      const isUnderWay = [...this.#dials].some(
        ({ target }) =>
          target.account === name && target.url.host === url.host && target.url.port === url.port,
      );
      if (!isUnderWay) this.#dial({ url: { ...url, ...credentials }, ...fixed });
    }
  }

  /** Sends this server's INFO again, over one route of each member. */
  #sendInfoToMembers(): void {
    const { cluster, protocols } = this.#engine;
    this.#host.drive(() => {
      for (const { pool } of cluster.members) {
        const link = pool.find((one) => one !== null);
        if (link != null) protocols.route.sendInfo(link);
      }
    });
  }
}

const same = (a: unknown, b: unknown): boolean => JSON.stringify(a) === JSON.stringify(b);

function isConfigured(routes: readonly ServerUrl[], info: MemberInfo, url: ServerUrl): boolean {
  const hosts = [info.host.toLowerCase(), url.host.toLowerCase()];
  return routes.some(({ host, port }) => port === info.port && hosts.includes(host.toLowerCase()));
}
