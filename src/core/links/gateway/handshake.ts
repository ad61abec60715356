/**
 * The handshake of a gateway from both sides, and the gossip that follows it:
 *
 *     inbound                              outbound
 *     INFO                            ->
 *                                     <-   CONNECT {gateway}, INFO
 *     RS+ …, gossip, lists of RS+     ->
 *                                     <-   RMSG …
 */
import { latin1, latin1ToUtf8, quoteText } from "../../bytes/ascii.ts";
import { decodeSignature } from "../../bytes/base64.ts";
import type { GatewaySpec } from "../../contract/gateway-spec.ts";
import type { GatewayState } from "../../model/link/gateway-state.ts";
import { isOpen, type Link } from "../../model/link/link.ts";
import { type Fields, INFO, ROUTE_CONNECT } from "../../protocol/connect.ts";
import { describeConnect, describeInfo } from "../../runtime/log/peer-text.ts";
import { traceOperation } from "../../runtime/log/protocol-trace.ts";
import { fail, refuse } from "../../runtime/output/send.ts";
import { firstPing, pingInterval } from "../../runtime/schedule/deadlines.ts";
import { shortHash } from "../../subject/gateway-reply.ts";
import { awaitVerdict } from "../base-protocol.ts";
import type { LinksHost } from "../host.ts";
import { endHandshake, failHandshake } from "../leaf/handshake-common.ts";
import { readFields } from "../peer-fields.ts";
import { ACCEPTED, REFUSED } from "../route/handshake.ts";
import { announceAll, describeSwitch } from "./announce.ts";
import { clusterUrls, COMMAND, gossipOutbound, sendConnect, sendOwnInfo } from "./info.ts";
import { endLoopWithPeer } from "./leaf-loops.ts";
import type { RemoteInterest } from "./remote-interest.ts";

const MAX_FIRST_PING = 1000;

export class GatewayHandshake {
  readonly #engine: LinksHost;
  readonly #interest: RemoteInterest;
  /** The local cluster's addresses as inbound gateways last heard them. */
  #announcedUrls = "";

  constructor(engine: LinksHost, interest: RemoteInterest) {
    this.#engine = engine;
    this.#interest = interest;
  }

  opened(link: Link, spec: GatewaySpec | null): void {
    const engine = this.#engine;
    const { deadlines } = link;
    link.verbose = link.pedantic = false;
    link.maxPayload = link.maxSubscriptions = -1;
    // A silent peer gets as long as one that answers no PING.
    deadlines.ping = engine.now + pingInterval(engine, link) * (engine.options.pingMax + 1);
    if (spec === null) {
      engine.log("notice", link, "Processing inbound gateway connection");
      deadlines.auth = engine.now + (engine.options.gateway?.authTimeout ?? 0);
      sendOwnInfo(engine, link);
    } else {
      link.enter("dial");
      const name = quoteText(spec.gateway);
      engine.log("notice", link, `Creating outbound gateway connection to ${name}`);
    }
    deadlines.schedule();
  }

  connect(link: Link, gateway: GatewayState, json: string): void {
    const engine = this.#engine;
    const fields = readFields(engine, link, json, ROUTE_CONNECT);
    if (engine.options.trace) traceOperation(engine, link, "<<-", describeConnect(fields));
    if (typeof fields === "string") {
      endHandshake(engine, link, fields);
      return;
    }
    if (link.state !== "awaitingConnect") return;
    link.enter("connect");
    gateway.pendingConnect = fields;
    const asked = {
      user: fields.string("user"),
      pass: fields.string("pass"),
      tls: link.tls,
      host: link.host,
      isWaiting: () => isOpen(link),
    };
    const later = (isAllowed: boolean): void =>
      engine.authenticated(link, isAllowed ? ACCEPTED : REFUSED);
    const authorize = engine.options.gateway?.authorize ?? null;
    const isAllowed = authorize === null || authorize(asked, later);
    if (isAllowed === null) awaitVerdict(engine, link);
    else this.decided(link, isAllowed);
  }

  decided(link: Link, isAllowed: boolean): void {
    const engine = this.#engine;
    const { gateway } = link;
    if (gateway === null || gateway.pendingConnect === null) return;
    gateway.cluster = gateway.pendingConnect.string("gateway");
    gateway.pendingConnect = null;
    link.deadlines.auth = 0;
    if (!isAllowed) {
      engine.log("error", link, "authentication error");
      refuse(engine, link, "authorization");
    } else if (gateway.cluster === "") {
      failHandshake(engine, link, "attempted to connect to gateway port", "Incorrect Port");
    } else if (this.#accepts(link, gateway.cluster)) link.enter("admit");
  }

  info(link: Link, gateway: GatewayState, json: string): void {
    const engine = this.#engine;
    const fields = readFields(engine, link, json, INFO);
    if (engine.options.trace) traceOperation(engine, link, "<<-", describeInfo(fields));
    if (typeof fields === "string") endHandshake(engine, link, fields);
    else if (gateway.spec !== null) this.#outboundInfo(link, gateway, gateway.spec, fields);
    else if (!link.isRegistered) this.#registerInbound(link, gateway, fields);
  }

  /** A route has come or gone. A new one hears of the other clusters, and they of our addresses. */
  membersChanged(newRoute: Link | null): void {
    const engine = this.#engine;
    const { inbound, outbound } = engine.cluster.gateways;
    if (engine.options.gateway === null) return;
    if (newRoute?.route?.isDedicated === false && newRoute.route.poolIndex === 0)
      for (const link of outbound.values()) gossipOutbound(engine, newRoute, link);
    const urls = clusterUrls(engine).join();
    if (urls === this.#announcedUrls) return;
    this.#announcedUrls = urls;
    for (const link of inbound) sendOwnInfo(engine, link);
  }

  /** Applies `reject_unknown_cluster`. */
  #accepts(link: Link, cluster: string): boolean {
    const engine = this.#engine;
    const { gateway } = engine.options;
    if (gateway?.accepts(cluster) === true) return true;
    engine.log("error", link, `Rejecting connection from gateway ${quoteText(cluster)}`);
    const own = quoteText(gateway?.name ?? "");
    fail(engine, link, `Connection to gateway ${own} rejected`, "Wrong Gateway");
    return false;
  }

  #registerInbound(link: Link, gateway: GatewayState, fields: Fields): void {
    const engine = this.#engine;
    // The name in INFO counts, so it must pass the same check as the one in CONNECT.
    gateway.cluster = fields.string("gateway") || gateway.cluster;
    if (!this.#accepts(link, gateway.cluster) || !this.#identify(link, gateway, fields)) return;
    engine.output.announcer.announceNow();
    // Lists that were sent before the INFO were not kept up to date.
    gateway.announced.clear();
    gateway.refusedSubjects.clear();
    engine.cluster.gateways.inbound.add(link);
    this.#register(link, gateway, "Inbound gateway connection from");
    engine.observer.gatewayHeard?.(gateway.cluster, gateway.urls, false);
    engine.scheduler.jobs.addFor(link, announceAll(engine, link, gateway));
  }

  #outboundInfo(link: Link, gateway: GatewayState, spec: GatewaySpec, fields: Fields): void {
    const engine = this.#engine;
    const name = fields.string("gateway");
    const command = link.isRegistered ? fields.int("gateway_cmd") : 0;
    const urls = fields.strings("gateway_urls") ?? [];
    if (name === "") {
      const text = `Attempt to connect to gateway ${quoteText(spec.gateway)} using wrong port`;
      failHandshake(engine, link, text, "Incorrect Port");
    } else if (name !== spec.gateway) {
      if (command !== COMMAND.gossip) this.#refuseName(link, spec.gateway, name);
      else if (engine.options.gateway?.accepts(name) === true)
        engine.observer.gatewayHeard?.(name, urls, false);
    } else if (command !== 0) this.#command(link, gateway, command, fields);
    else if (link.isRegistered || this.#registerOutbound(link, gateway, spec, fields)) {
      if (urls.length > 0) gateway.urls = urls;
      engine.observer.gatewayHeard?.(name, urls, urls.length > 0);
      for (const { pool } of engine.cluster.members) {
        const route = pool.find((one) => one !== null) ?? null;
        if (route !== null) gossipOutbound(engine, route, link);
      }
    }
  }

  #refuseName(link: Link, wanted: string, got: string): void {
    const engine = this.#engine;
    const [own, want, is] = [engine.options.gateway?.name ?? "", wanted, got].map(quoteText);
    const failure = `Failing connection to gateway ${want}, remote gateway name is ${is}`;
    engine.log("error", link, failure);
    const text = `Connection from ${own} rejected, wanted to connect to ${want}, this is ${is}`;
    fail(engine, link, text, "Wrong Gateway");
  }

  #registerOutbound(link: Link, gateway: GatewayState, spec: GatewaySpec, fields: Fields): boolean {
    const engine = this.#engine;
    const { outbound } = engine.cluster.gateways;
    if (!this.#identify(link, gateway, fields)) return false;
    if (outbound.has(gateway.cluster)) {
      engine.close(link, "Wrong Gateway");
      return false;
    }
    sendConnect(engine, link, spec);
    engine.log("debug", link, `Gateway connect protocol sent to ${quoteText(gateway.cluster)}`);
    sendOwnInfo(engine, link);
    gateway.isOptimistic = link.checksDelivery = fields.bool("gateway_iom") !== true;
    outbound.set(gateway.cluster, link);
    this.#register(link, gateway, "Outbound gateway connection to");
    if (gateway.isOptimistic)
      for (const account of engine.accounts.values()) this.#interest.adopt(link, account);
    return true;
  }

  /** Records who the peer is. Returns false if the link was closed for a duplicate name. */
  #identify(link: Link, gateway: GatewayState, fields: Fields): boolean {
    const engine = this.#engine;
    const name = fields.string("server_name");
    gateway.remoteId = fields.string("server_id");
    gateway.remoteName = name;
    gateway.proto = fields.int("proto");
    gateway.urls = fields.strings("gateway_urls") ?? [];
    gateway.clusterHash = shortHash(gateway.cluster);
    link.headers = engine.options.headers && fields.bool("headers") === true;
    const names = [engine.options.serverName, ...[...engine.cluster.members].map((m) => m.name)];
    if (name === "" || !names.includes(name)) return true;
    engine.log("error", link, `Remote server has a duplicate name: ${quoteText(name)}`);
    engine.close(link, "Duplicate Server Name");
    return false;
  }

  #register(link: Link, { cluster, remoteId }: GatewayState, what: string): void {
    const engine = this.#engine;
    link.enter("accept");
    engine.limits.preAuth.releaseLogin(link);
    link.enter("register");
    engine.log("notice", link, `${what} ${quoteText(cluster)} (${remoteId}) registered`);
    firstPing(engine, link, MAX_FIRST_PING);
    for (const other of engine.links.values())
      if (other.leaf !== null && other.isRegistered) endLoopWithPeer(engine, other);
    engine.observer.gatewayUp?.(link);
  }

  #command(link: Link, gateway: GatewayState, command: number, fields: Fields): void {
    const engine = this.#engine;
    const isStart = command === COMMAND.listStart;
    if (!isStart && command !== COMMAND.listComplete) {
      const from = quoteText(gateway.cluster);
      engine.log("warn", link, `Received unknown command ${command} from gateway ${from}`);
      return;
    }
    const bytes = decodeSignature(fields.string("gateway_cmd_payload"));
    if (bytes === null || bytes.length === 0) {
      const which = `receive-all-subscriptions-${isStart ? "start" : "complete"}`;
      failHandshake(engine, link, `Account absent from ${which} command`, "Protocol Violation");
      return;
    }
    const scope = { link, gateway, name: latin1(bytes, 0, bytes.length) };
    this.#interest.setMode(scope, isStart ? "Transitioning" : "Interest-Only");
    const text = describeSwitch(gateway, latin1ToUtf8(scope.name));
    engine.log("debug", link, isStart ? text : `${text} complete`);
  }
}
