/** Where clients and leaf nodes may go instead: the addresses of this server, and of those that are in its cluster now. */
import type { EngineOptions, MemberInfo } from "../../core/index.ts";
import { isWildcard, joinHostPort } from "../../transports/address.ts";
import { parseAdvertise } from "../listen/advertise.ts";
import { reachableAddresses } from "../listen/urls.ts";
import { tellClients } from "../announce-info.ts";
import type { RoutesHost } from "./host.ts";

export class Addresses {
  readonly #host: RoutesHost;
  readonly #members = new MemberUrls();
  #isLameDuck = false;

  constructor(host: RoutesHost) {
    this.#host = host;
  }

  /** This server's alone. */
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

  /** What clients and leaf nodes are told. */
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

  /** A member has come, or says something else of itself. */
  come(member: string, info: MemberInfo): void {
    this.#members.set(member, info);
    this.#tell();
  }

  /** A member takes no more clients. */
  retire(member: string): void {
    this.#members.retire(member);
    this.#tell();
  }

  leave(member: string): void {
    this.#members.remove(member);
    this.#tell();
  }

  /** Only those hear of it for whom something is new. */
  #tell(): void {
    const { engine } = this.#host;
    const before = { ...engine.options };
    const { connectUrls, websocket, leaf } = this.amend(before);
    Object.assign(engine.options, { connectUrls, websocket, leaf });
    const isNews =
      !same(connectUrls, before.connectUrls) ||
      !same(websocket?.connectUrls, before.websocket?.connectUrls);
    if (isNews) tellClients(engine, engine.output.lameDuck);
    if (!same(leaf.urls, before.leaf.urls)) engine.protocols.leaf.announceUrls();
  }
}

const same = (a: readonly string[] = [], b: readonly string[] = []): boolean =>
  a.length === b.length && a.every((one, i) => one === b[i]);

/** How others reach a listener: as advertised, else by its host, which may stand for all addresses. */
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

/** Which member told which addresses; one that two members told stays until both have gone. */
class MemberUrls {
  readonly #byMember = new Map<string, Urls>();
  /** Some member told addresses once: from then on clients are told our own too. */
  #wereTold = false;

  set(member: string, info: MemberInfo): void {
    const { connectUrls: clients, websocketUrls: websockets, leafnodeUrls: leaves } = info;
    this.#byMember.set(member, { clients, websockets, leaves });
    this.#wereTold ||= clients.length + websockets.length > 0;
  }

  /** It takes no more clients; its leaf nodes may stay a little. */
  retire(member: string): void {
    const known = this.#byMember.get(member);
    if (known !== undefined) this.#byMember.set(member, { ...NO_URLS, leaves: known.leaves });
  }

  remove(member: string): void {
    this.#byMember.delete(member);
  }

  /** All that there are, `own` first. */
  with(own: Urls): Urls {
    const all = [own, ...this.#byMember.values()];
    const union = (list: keyof Urls): string[] => [...new Set(all.flatMap((urls) => urls[list]))];
    const leaves = union("leaves");
    if (!this.#wereTold) return { ...NO_URLS, leaves };
    return { clients: union("clients"), websockets: union("websockets"), leaves };
  }
}
