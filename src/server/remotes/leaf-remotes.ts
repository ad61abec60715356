/** The remotes of a server: how they come and go, which link is whose, and what they ask of the server. */
import type { AdvancedLimits } from "../../core/contract/limits.ts";
import type { Crypto } from "../../auth/index.ts";
import { type LeafRemoteOptions, remoteIdentity, remoteName } from "../../config/index.ts";
import type {
  ClosedState,
  Link,
  LinkPlace,
  LogLevel,
  RemoteSpec,
  TlsState,
} from "../../core/index.ts";
import { buildClientTls, type ClientTls } from "../../transports/node/index.ts";
import { now } from "../clock.ts";
import type { Connection, ConnectionHub } from "../connection.ts";
import type { FrondServer } from "../server.ts";
import { StartError } from "../start-error.ts";
import { credentialsFault, credentialsWarning } from "./credentials.ts";
import type { RemoteHost } from "./host.ts";
import { Remote } from "./remote.ts";

export class LeafRemotes implements RemoteHost {
  readonly all: Remote[] = [];
  readonly #server: FrondServer;
  /** Whose a link is, and whom to tell of its end. */
  readonly #byLink = new Map<Link, { remote: Remote; closed: (link: Link) => void }>();
  #next = 1;

  constructor(server: FrondServer) {
    this.#server = server;
  }

  of(link: Link): Remote | undefined {
    return this.#byLink.get(link)?.remote;
  }

  add(options: LeafRemoteOptions): Remote {
    const remote = this.#make(options);
    remote.start();
    return remote;
  }

  /** One that no configuration names: it stays through reloads. */
  addByProgram(options: LeafRemoteOptions): Remote {
    const identity = remoteIdentity(options);
    if (this.all.some((other) => other.identity === identity)) {
      throw new StartError("BAD_OPTIONS", `duplicate remote ${remoteName(options)}`);
    }
    const remote = this.#make(options);
    remote.addedByProgram = true;
    this.lendName();
    remote.start();
    return remote;
  }

  #make(options: LeafRemoteOptions): Remote {
    const remote = new Remote(this.#next++, options, this);
    this.all.push(remote);
    const warning = credentialsWarning(options);
    if (warning !== null) this.log("warn", "", warning);
    const fault = credentialsFault(options);
    if (fault !== null) this.log("error", "", fault);
    return remote;
  }

  /** As for configured remotes: a name instead of that of a cluster. */
  lendName(): void {
    const { engine, options } = this.#server;
    if (engine.options.clusterName !== "" || !this.all.some((one) => one.addedByProgram)) return;
    engine.options.clusterName = options.serverName ?? "";
  }

  remove(remote: Remote): void {
    const index = this.all.indexOf(remote);
    if (index >= 0) this.all.splice(index, 1);
    remote.stop("Client Closed", true);
  }

  /** A link of any kind has ended. */
  closed(link: Link): void {
    const known = this.#byLink.get(link);
    this.#byLink.delete(link);
    known?.closed(link);
    if (link.leaf?.solicited === true) for (const remote of this.all) remote.ended(link);
  }

  // What remotes ask for.

  get hub(): ConnectionHub {
    return this.#server.hub;
  }

  get crypto(): Crypto {
    return this.#server.crypto;
  }

  get reconnect(): number {
    return this.#server.options.leafnodes.reconnect;
  }

  get bounds(): AdvancedLimits {
    return this.#server.options.bounds;
  }

  get dialTimeout(): number {
    return this.#server.options.leafnodes.dialTimeout;
  }

  get connectErrorReports(): number {
    return this.#server.options.connectErrorReports;
  }

  get reconnectErrorReports(): number {
    return this.#server.options.reconnectErrorReports;
  }

  log(level: LogLevel, label: string, text: string): void {
    this.#server.log(level, label, text);
  }

  clientTls(remote: LeafRemoteOptions): ClientTls | null {
    if (remote.tls === null) return null;
    const tls = buildClientTls(remote.tls, this.bounds);
    // The block's list holds for solicited links too, as in nats-server.
    const pinned = this.#server.options.leafnodes.tls?.pinnedCerts ?? [];
    return pinned.length === 0 ? tls : { ...tls, pinnedCerts: new Set(pinned) };
  }

  defaultTls(): ClientTls | null {
    return buildClientTls(null, this.bounds);
  }

  accountFault(account: string): Promise<string | null> {
    return this.#server.authentication.operator?.accountFault(account) ?? Promise.resolve(null);
  }

  openRemote(
    remote: Remote,
    connection: Connection,
    place: LinkPlace,
    spec: RemoteSpec,
    closed: (link: Link) => void,
  ): void {
    const { hub, engine } = this.#server;
    const link = hub.open(connection, () => engine.open("leaf", place, now(), spec));
    remote.link = link;
    if (link.state === "closed") closed(link);
    else this.#byLink.set(link, { remote, closed });
  }

  tlsEstablished(link: Link, tls: TlsState): void {
    this.#server.tlsEstablished(link, tls);
  }

  transportFailed(link: Link, reason: ClosedState): void {
    this.#server.transportFailed(link, reason);
  }

  closeLink(link: Link, reason: ClosedState): void {
    this.#server.closeLink(link, reason);
  }
}
