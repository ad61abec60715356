/**
 * The handshake of a route, from both sides:
 *
 *     accepting                                  dialling
 *     INFO {nonce, compression, pool size}  ->
 *                                           <-   CONNECT {…}          before reading INFO
 *     [                                     <-   INFO {compression}   S2 from here on
 *     INFO                                  ->  ]
 *                                           <-   INFO {place in the pool}
 *     RS+ …                                <->   RS+ …
 *
 * Each side takes the route into the cluster on reading the other's INFO; `join.ts` decides about
 * that.
 */
import type { AuthVerdict } from "../../contract/contract.ts";
import {
  GOSSIP,
  type GossipMode,
  type MemberInfo,
  type RouteSpec,
} from "../../contract/route-spec.ts";
import type { RouteCredentials, RouteOptions } from "../../contract/options.ts";
import type { LinksHost } from "../host.ts";
import { isOpen, type Link } from "../../model/link/link.ts";
import type { RouteState } from "../../model/link/route-state.ts";
import { pingInterval } from "../../runtime/schedule/deadlines.ts";
import { describeConnect, describeInfo } from "../../runtime/log/peer-text.ts";
import { traceOperation } from "../../runtime/log/protocol-trace.ts";
import { readFields } from "../peer-fields.ts";
import { type Fields, INFO, parseFields, ROUTE_CONNECT } from "../../protocol/connect.ts";
import { WIRE_ERRORS } from "../../protocol/errors.ts";
import { anonymousUser } from "../client/anonymous-user.ts";
import { makeNonce } from "../nonce.ts";
import { levelForRtt, needsCompression, S2_MODES, selectCompression } from "../leaf/compression.ts";
import { failHandshake } from "../leaf/handshake-common.ts";
import {
  type InfoOccasion,
  connectLine,
  memberInfo,
  ownInfo,
  forwardedInfo,
  withAccount,
} from "./info.ts";
import { joinCluster } from "./join.ts";
import { OneSidedAccounts } from "./one-sided-accounts.ts";
import { Pinning } from "./dedicated-routes.ts";
import { reconfigure, setPermissions } from "./reconfigure.ts";
import { processUpdate } from "./info-update.ts";
import { refuse, sendUtf8 } from "../../runtime/output/send.ts";
import { flushNow } from "../../runtime/output/flush.ts";
import { awaitVerdict } from "../base-protocol.ts";

export const ACCEPTED: AuthVerdict = anonymousUser(null);
export const REFUSED: AuthVerdict = {
  ok: false,
  error: WIRE_ERRORS.authorization.text,
  reason: "Authentication Failure",
  who: "",
};

export class RouteHandshake {
  readonly #engine: LinksHost;
  readonly #pinning: Pinning;
  readonly oneSided: OneSidedAccounts;

  constructor(engine: LinksHost) {
    this.#engine = engine;
    this.#pinning = new Pinning(engine);
    this.oneSided = new OneSidedAccounts(engine);
  }

  /** Starts the handshake of an accepted route. */
  opened(link: Link): void {
    const engine = this.#engine;
    const options = this.#begin(link);
    engine.log("notice", link, "Route connection created");
    if (options !== null && options.authorize !== null) {
      link.deadlines.auth = engine.now + options.authTimeout;
      link.deadlines.schedule();
    }
    this.#writeInfo(link, { compression: options?.compression ?? "" });
  }

  /** Starts the handshake of a route that this server dialled. */
  dialled(link: Link, spec: RouteSpec): void {
    const engine = this.#engine;
    const { route } = link;
    link.enter("dial");
    const options = this.#begin(link);
    engine.log("notice", link, `Route connection created (${spec.address})`);
    if (route === null || options === null) return;
    const line = connectLine(engine, link, route);
    sendUtf8(engine, link, line);
    engine.log("debug", link, "Route connect msg sent");
    if (!isInfoDelayed(options, spec)) this.#writeInfo(link, { compression: options.compression });
  }

  /** The setup shared by accepted and dialled routes. */
  #begin(link: Link): RouteOptions | null {
    const engine = this.#engine;
    const { route } = engine.options;
    link.verbose = link.pedantic = false;
    link.login.nonce = makeNonce(engine);
    link.maxPayload = link.maxSubscriptions = -1;
    if (link.route !== null && route !== null) {
      link.route.configured = route.compression;
      setPermissions(link.route, route.permissions);
    }
    // A silent peer gets the same timeout as one that stops answering PINGs.
    const interval = pingInterval(engine, link);
    link.deadlines.ping = engine.now + interval * ((route?.pingMax || engine.options.pingMax) + 1);
    link.deadlines.schedule();
    return route;
  }

  connect(link: Link, json: string): void {
    const engine = this.#engine;
    const { route } = link;
    const fields = readFields(engine, link, json, ROUTE_CONNECT);
    if (engine.options.trace) traceOperation(engine, link, "<<-", describeConnect(fields));
    if (route === null || typeof fields === "string" || link.state !== "awaitingConnect") {
      engine.log("error", link, typeof fields === "string" ? fields : "unexpected CONNECT");
      engine.close(link, "Protocol Violation");
      return;
    }
    link.enter("connect");
    route.pendingConnect = fields;
    const asked = {
      user: fields.string("user"),
      pass: fields.string("pass"),
      tls: link.tls,
      host: link.host,
      isWaiting: () => isOpen(link),
      knownPasswords: new Set<string>(),
    };
    route.credentials = asked;
    const allowed = this.#authorize(link, asked);
    if (allowed === null) awaitVerdict(engine, link);
    else this.decided(link, allowed);
  }

  /** Returns null if the result is asynchronous. If a reload intervenes, the check is repeated. */
  #authorize(link: Link, asked: RouteCredentials): boolean | null {
    const engine = this.#engine;
    const authorize = engine.options.route?.authorize ?? null;
    if (authorize === null) return true;
    return authorize(asked, (late) => {
      const isStale = late && engine.options.route?.authorize !== authorize;
      const allowed = isStale ? this.#authorize(link, asked) : late;
      if (allowed !== null) engine.authenticated(link, allowed ? ACCEPTED : REFUSED);
    });
  }

  decided(link: Link, isAllowed: boolean): void {
    const engine = this.#engine;
    const { route } = link;
    const fields = route?.pendingConnect ?? null;
    if (route === null || fields === null) return;
    route.pendingConnect = null;
    link.deadlines.auth = 0;
    if (!isAllowed) {
      engine.log("error", link, "authentication error");
      refuse(engine, link, "authorization");
      return;
    }
    const gateway = fields.string("gateway");
    if (fields.string("lang") !== "") {
      refuse(engine, link, "routeWrongPort");
    } else if (gateway !== "") {
      const text = `Rejecting connection from gateway "${gateway}" on the Route port`;
      failHandshake(engine, link, text, "Wrong Gateway");
    } else if (fields.string("cluster") === "_") {
      const text = `Rejecting connection, cluster name "_" is reserved`;
      failHandshake(engine, link, text, "Cluster Name Conflict");
    } else this.#connected(link, route, fields);
  }

  #connected(link: Link, route: RouteState, fields: Fields): void {
    const engine = this.#engine;
    const cluster = fields.string("cluster");
    const own = engine.options.clusterName;
    route.remoteId = fields.string("name");
    if (!agreeOnName(engine, link, cluster, fields.bool("cluster_dynamic") === true)) {
      const text = `Rejecting connection, cluster name "${cluster}" does not match "${own}"`;
      failHandshake(engine, link, text, "Cluster Name Conflict");
      return;
    }
    link.headers = engine.options.headers && fields.bool("headers") === true;
    learnOrigins(route, fields);
    link.enter("admit");
  }

  info(link: Link, json: string): void {
    const engine = this.#engine;
    const { route } = link;
    const fields = readFields(engine, link, json, INFO);
    if (engine.options.trace) traceOperation(engine, link, "<<-", describeInfo(fields));
    if (route === null || typeof fields === "string") {
      engine.log("error", link, typeof fields === "string" ? fields : "unexpected INFO");
      engine.close(link, "Protocol Violation");
      return;
    }
    const id = fields.string("server_id");
    if (id === engine.options.serverId) {
      route.remoteId = id;
      engine.close(link, "Duplicate Route");
      return;
    }
    const cluster = fields.string("cluster");
    const isDynamic = fields.bool("cluster_dynamic") === true;
    if (cluster === "_" || (cluster !== "" && !agreeOnName(engine, link, cluster, isDynamic, id))) {
      engine.close(link, "Cluster Name Conflict");
      return;
    }
    const info = memberInfo(fields, link.host);
    if (link.isRegistered) processUpdate(engine, link, fields, info, this.#pinning);
    else this.#first(link, route, fields, info);
  }

  #first(link: Link, route: RouteState, fields: Fields, info: MemberInfo): void {
    const engine = this.#engine;
    const options = engine.options.route;
    if (options === null) return;
    if (route.spec === null && info.serverName === engine.options.serverName) {
      engine.log("error", link, `Remote server has a duplicate name: "${info.serverName}"`);
      engine.close(link, "Duplicate Server Name");
      return;
    }
    if (route.agreedCompression === null) {
      if (this.#negotiate(link, route, options, fields.string("compression"))) return;
    }
    link.peer = { name: info.serverName, lang: "", version: fields.string("version") };
    route.info = withAccount(info, route.spec?.account ?? info.account);
    route.remoteId = info.serverId;
    route.remoteName = info.serverName;
    route.proto = fields.int("proto");
    link.headers = engine.options.headers && fields.bool("headers") === true;
    learnOrigins(route, fields);
    const wasDelayed = route.spec !== null && isInfoDelayed(options, route.spec);
    joinCluster(engine, link, route, options, fields, () => {
      if (wasDelayed) this.sendInfo(link);
    });
    this.oneSided.watch();
  }

  /**
   * Negotiates compression. Returns true if the route failed, or if S2 starts and a new INFO
   * follows.
   */
  #negotiate(link: Link, route: RouteState, options: RouteOptions, peer: string): boolean {
    const engine = this.#engine;
    const rtt = engine.now - link.opened;
    const mode = selectCompression(options.compression, peer, rtt, options.rttThresholds);
    if (mode instanceof Error) {
      failHandshake(engine, link, mode.message, "Protocol Violation");
      return true;
    }
    route.agreedCompression = mode;
    if (!S2_MODES.includes(mode)) return false;
    const compression = this.#announcedMode(route, options);
    if (route.spec !== null) this.#writeInfo(link, { compression });
    flushNow(engine, link);
    engine.outlet.compress(link.id, "write", mode);
    if (route.spec === null) this.#writeInfo(link, { compression });
    engine.outlet.compress(link.id, "read", mode);
    return true;
  }

  /** Sends INFO with the route's pool index, or the account of a dedicated route. */
  sendInfo(link: Link): void {
    const { route } = link;
    const options = this.#engine.options.route;
    if (route === null || options === null) return;
    this.#writeInfo(link, {
      compression: this.#announcedMode(route, options),
      poolIndex: route.poolIndex,
      account: route.isDedicated ? link.account.name : "",
      gossipMode: route.spec?.gossipMode ?? GOSSIP.default,
    });
  }

  /** Asks all members to confirm that these accounts move to dedicated routes. */
  pin(accounts: readonly string[], done: (isConfirmed: boolean) => void): void {
    const engine = this.#engine;
    const id = makeNonce(engine);
    const size = engine.options.route?.poolSize ?? 0;
    const ask = (link: Link, account: string): void => {
      // Omit our server ID: the peer echoes this INFO, which would look like a route to ourselves.
      const members = { route_pool_size: size, route_account: account, route_acc_add_reqid: id };
      sendUtf8(engine, link, `INFO ${JSON.stringify(members)}\r\n`);
    };
    this.#pinning.begin(id, accounts, ask, done);
  }

  /** Applies reloaded cluster options to all routes. */
  reconfigured(): void {
    const engine = this.#engine;
    const options = engine.options.route;
    if (options === null) return;
    for (const link of engine.links.values())
      if (link.route !== null) reconfigure(engine, link, options, () => this.sendInfo(link));
  }

  forwardInfo(to: Link, about: MemberInfo, gossipMode: GossipMode): void {
    const line = forwardedInfo(about, gossipMode);
    sendUtf8(this.#engine, to, line);
    if (!this.#engine.options.trace) return;
    const fields = parseFields(line.slice("INFO ".length), INFO);
    traceOperation(this.#engine, to, "->>", describeInfo(fields));
  }

  /** Handles a PONG: runs the pending `onAnswer` callback and adapts `s2_auto` to the new RTT. */
  answered(link: Link): void {
    const engine = this.#engine;
    const { route } = link;
    const options = engine.options.route;
    if (route === null || options === null) return;
    const { onAnswer } = route;
    route.onAnswer = null;
    onAnswer?.();
    if (options.compression !== "s2_auto" || !S2_MODES.includes(route.compression)) return;
    const mode = levelForRtt(link.rtt, options.rttThresholds);
    if (mode === route.compression) return;
    engine.log("debug", link, `Compression mode changed to ${mode}`);
    route.agreedCompression = mode;
    flushNow(engine, link);
    engine.outlet.compress(link.id, "write", mode);
  }

  #announcedMode(route: RouteState, options: RouteOptions): string {
    if (options.compression === "s2_auto" && S2_MODES.includes(route.compression)) return "s2_auto";
    return route.agreedCompression ?? options.compression;
  }

  #writeInfo(
    link: Link,
    occasion: Partial<InfoOccasion> & Pick<InfoOccasion, "compression">,
  ): void {
    const engine = this.#engine;
    const account = occasion.account ?? link.route?.spec?.account ?? "";
    const line = ownInfo(engine, link, {
      poolIndex: 0,
      gossipMode: GOSSIP.default,
      ...occasion,
      account,
    });
    sendUtf8(engine, link, line);
    if (engine.options.trace) traceOperation(engine, link, "->>", line.slice(0, -2));
  }
}

/**
 * Whether the dialling side must read the peer's INFO first, to learn its pool index or S2 mode.
 */
function isInfoDelayed(options: RouteOptions, spec: RouteSpec): boolean {
  return needsCompression(options.compression) || (spec.account === "" && options.poolSize >= 1);
}

function learnOrigins(route: RouteState, fields: Fields): void {
  route.knowsNameless = fields.bool("ln") === true;
  route.knowsOrigins = route.knowsNameless || fields.bool("lnoc") === true;
  route.endsOrigins = route.knowsNameless || fields.bool("lnocu") === true;
}

/**
 * Whether the peer's cluster name is ours, or replaces our generated one. A new name closes the
 * routes to other members and the dialled leaf links.
 */
function agreeOnName(
  engine: LinksHost,
  link: Link,
  theirs: string,
  isDynamic: boolean,
  id: string = link.route?.remoteId ?? "",
): boolean {
  const { options } = engine;
  const own = options.clusterName;
  if (theirs === own) return true;
  if (options.route?.isNameDynamic !== true || (isDynamic && own >= theirs)) return false;
  options.clusterName = theirs;
  options.route.isNameDynamic = isDynamic;
  engine.log("notice", null, `Cluster name updated to ${theirs}`);
  for (const other of engine.links.values()) {
    const isRoute = other.route !== null && other !== link && other.route.remoteId !== id;
    if (isRoute || other.leaf?.solicited === true) engine.close(other, "Cluster Name Conflict");
  }
  engine.observer.clusterRenamed?.(theirs, isDynamic);
  return true;
}
