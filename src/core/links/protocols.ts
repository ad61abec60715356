/** The interface of a link protocol, and the table that has one protocol for each kind of link. */
import type { AcceptedUser, AuthVerdict } from "../contract/contract.ts";
import type { DialledSpec, LinksHost } from "./host.ts";
import type { WireKind } from "../model/link/kinds.ts";
import type { Link } from "../model/link/link.ts";
import type { LinkPlace } from "../registry/link-origin.ts";
import type { Protocol } from "../protocol/parser.ts";
import { ClientProtocol } from "./client/client.ts";
import { removeForeignReply } from "./confinement.ts";
import { LeafAcceptor } from "./leaf/acceptor.ts";
import { LeafProtocol } from "./leaf/leaf.ts";
import { RouteProtocol } from "./route/route.ts";
import { GatewayProtocol } from "./gateway/gateway.ts";

export interface LinkProtocol extends Protocol {
  /** Called when the transport is connected. `remote` is null if the peer dialled this server. */
  opened(link: Link, place: LinkPlace, remote: DialledSpec | null): void;
  /** The TLS handshake that the protocol asked for is done. */
  tlsEstablished(link: Link): void;
  /** Applies the result of authentication, whether it came synchronously or later. */
  decided(link: Link, verdict: AuthVerdict): void;
  /** New rules for the user of a live link. */
  userChanged(link: Link, user: AcceptedUser): void;
}

/** The part of an engine that Node and browsers share. A link needs a protocol for its kind. */
export interface BaseProtocols extends Readonly<Partial<Record<WireKind, LinkProtocol>>> {
  readonly client: ClientProtocol;
  readonly leaf: LeafProtocol;
}

export interface Protocols extends Readonly<Record<WireKind, LinkProtocol>> {
  readonly client: ClientProtocol;
  readonly leaf: LeafProtocol;
  readonly route: RouteProtocol;
  readonly gateway: GatewayProtocol;
}

/** Only a server confines logins, so these two classes keep that code out of a browser. */
class ServerClientProtocol extends ClientProtocol {
  readonly #engine: LinksHost;

  constructor(engine: LinksHost) {
    super(engine);
    this.#engine = engine;
  }

  override accept(link: Link): void {
    const restore = removeForeignReply(this.#engine, link, this.message);
    super.accept(link);
    restore?.();
  }
}

class ServerLeafProtocol extends LeafProtocol {
  readonly #engine: LinksHost;

  constructor(engine: LinksHost) {
    super(engine, new LeafAcceptor(engine));
    this.#engine = engine;
  }

  override accept(link: Link): void {
    const restore = removeForeignReply(this.#engine, link, this.message);
    super.accept(link);
    restore?.();
  }
}

export function protocolsOf(engine: LinksHost): Protocols {
  return {
    client: new ServerClientProtocol(engine),
    leaf: new ServerLeafProtocol(engine),
    route: new RouteProtocol(engine),
    gateway: new GatewayProtocol(engine),
  };
}
