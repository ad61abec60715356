/**
 * Tracks the addresses that are advertised to clients and leaf nodes: this server's own and those
 * of the current cluster members.
 */
import type { EngineOptions, MemberInfo } from "../../core/index.ts";
import { isWildcard, joinHostPort } from "../../transports/address-format.ts";
import { parseAdvertise } from "../../runtime/advertise.ts";
import { reachableAddresses } from "../listen/urls.ts";
import { sendInfoToClients } from "../announce-info.ts";
import type { RoutesHost } from "./host.ts";

export class Addresses {
  readonly #host: RoutesHost;
  readonly #members = new MemberUrls();
  #isLameDuck = false;

  constructor(host: RoutesHost) {
    this.#host = host;
  }

  /** This server's own addresses. */
  get own(): Urls {
    const { options, listeners, takesClients } = this.#host;
    const { clientAdvertise, host, port, websocket, leafnodes } = options;
    const from = (
      name: "clients" | "websocket" | "leaves",
      at: { readonly advertise: string | null; readonly host: string; readonly port: number },
    ): string[] => ownUrls(at.advertise, at.host, listeners.port(name) || at.port);
    return {
      clients: takesClients ? from("clients", { advertise: clientAdvertise, host, port }) : [],
      websockets: websocket === null || websocket.port === 0 ? [] : from("websocket", websocket),
      leaves:
        leafnodes.port === 0 || leafnodes.noAdvertise ? [] : from("leaves", leafnodes).slice(0, 1),
    };
  }

  /** In lame duck mode, clients must be sent only to the other members. */
  get #offered(): Urls {
    return this.#isLameDuck ? { ...this.own, clients: [], websockets: [] } : this.own;
  }

  /** Removes this server's client addresses. The lame duck INFO that follows carries the change. */
  lameDuck(): void {
    this.#isLameDuck = true;
    const { options } = this.#host.engine;
    const { connectUrls, websocket } = this.amend(options);
    Object.assign(options, { connectUrls, websocket });
  }

  /** Adds the advertised addresses to the engine's options. */
  amend(options: EngineOptions): EngineOptions {
    const { clients, websockets, leaves } = this.#members.with(this.#offered);
    const isSilent = this.#host.options.cluster?.noAdvertise === true;
    const { websocket, leaf } = options;
    return {
      ...options,
      connectUrls: isSilent ? [] : clients,
      websocket: websocket && { ...websocket, connectUrls: isSilent ? [] : websockets },
      leaf: { ...leaf, urls: leaves },
    };
  }

  /** Records the addresses of a new or changed member. */
  set(member: string, info: MemberInfo): void {
    this.#members.set(member, info);
    this.#announce();
  }

  /** Removes the client addresses of a member in lame duck mode. */
  retire(member: string): void {
    this.#members.retire(member);
    this.#announce();
  }

  leave(member: string): void {
    this.#members.remove(member);
    this.#announce();
  }

  /** Sends a new INFO to clients, leaf nodes or both, if their list has changed. */
  #announce(): void {
    const { engine } = this.#host;
    const before = { ...engine.options };
    const { connectUrls, websocket, leaf } = this.amend(before);
    Object.assign(engine.options, { connectUrls, websocket, leaf });
    const hasChanged =
      !same(connectUrls, before.connectUrls) ||
      !same(websocket?.connectUrls, before.websocket?.connectUrls);
    if (hasChanged) sendInfoToClients(engine, engine.output.lameDuck);
    if (!same(leaf.urls, before.leaf.urls)) engine.protocols.leaf.announceUrls();
  }
}

const same = (a: readonly string[] = [], b: readonly string[] = []): boolean =>
  a.length === b.length && a.every((one, i) => one === b[i]);

/**
 * A listener's advertised address, or else its host. A wildcard expands to all reachable addresses.
 */
function ownUrls(advertise: string | null, host: string, port: number): string[] {
  if (advertise !== null && advertise !== "") {
    const parsed = parseAdvertise(advertise, port);
    if (typeof parsed !== "string") return [joinHostPort(parsed.host, parsed.port)];
  }
  const hosts = isWildcard(host) ? reachableAddresses() : [host];
  return hosts.map((one) => joinHostPort(one, port));
}

export interface Urls {
  readonly clients: readonly string[];
  readonly websockets: readonly string[];
  readonly leaves: readonly string[];
}

const NO_URLS: Urls = { clients: [], websockets: [], leaves: [] };

/** The addresses of each member. One that two members advertise stays until both have left. */
class MemberUrls {
  readonly #byMember = new Map<string, Urls>();
  /** Whether any member ever advertised client addresses. Only then do clients get a list. */
  #hasClientUrls = false;

  set(member: string, info: MemberInfo): void {
    const { connectUrls: clients, websocketUrls: websockets, leafnodeUrls: leaves } = info;
    this.#byMember.set(member, { clients, websockets, leaves });
    this.#hasClientUrls ||= clients.length + websockets.length > 0;
  }

  /** Removes a member's client addresses and keeps its leaf addresses. */
  retire(member: string): void {
    const known = this.#byMember.get(member);
    if (known !== undefined) this.#byMember.set(member, { ...NO_URLS, leaves: known.leaves });
  }

  remove(member: string): void {
    this.#byMember.delete(member);
  }

  /** All addresses without duplicates, `own` first. */
  with(own: Urls): Urls {
    const all = [own, ...this.#byMember.values()];
    const union = (list: keyof Urls): string[] => [...new Set(all.flatMap((urls) => urls[list]))];
    const leaves = union("leaves");
    if (!this.#hasClientUrls) return { ...NO_URLS, leaves };
    return { clients: union("clients"), websockets: union("websockets"), leaves };
  }
}
