/** Where clients and leaf nodes may go instead: the addresses of this server, and of those that are in its cluster now. */
import type { EngineOptions, MemberInfo } from "../../core/index.ts";
import { isWildcard, joinHostPort } from "../../transports/address.ts";
import { parseAdvertise } from "../listen/advertise.ts";
import { reachableAddresses } from "../listen/urls.ts";
import { tellClients } from "../announce-info.ts";
import type { RoutesHost } from "./host.ts";
import { MemberUrls, type Urls } from "./urls.ts";

export class Addresses {
  readonly #host: RoutesHost;
  readonly #members = new MemberUrls();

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

  /** What clients and leaf nodes are told. */
  amend(options: EngineOptions): EngineOptions {
    const { clients, websockets, leaves } = this.#members.with(this.own);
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
