/** The leaf remotes of a server: adds and removes them, and finds the remote of a link. */
import { type LeafRemoteOptions, remoteIdentity, remoteName } from "../../config/index.ts";
import type { LeafState, Link } from "../../core/index.ts";
import { queueMicrotask } from "../../transports/timers.ts";
import { StartError } from "../start-error.ts";
import { credentialsFault, credentialsWarning } from "./credentials.ts";
import { Remote, type RemoteHost } from "./remote.ts";

export class LeafRemotes {
  readonly all: Remote[] = [];
  readonly #host: RemoteHost;
  readonly #byLink = new Map<Link, Remote>();
  /** The second login that reads the current permissions of a link. */
  readonly #checks = new Map<Link, Remote>();
  #nextId = 1;

  constructor(host: RemoteHost) {
    this.#host = host;
  }

  of(link: Link): Remote | undefined {
    return this.#byLink.get(link);
  }

  add(options: LeafRemoteOptions): Remote {
    const remote = this.create(options);
    remote.start();
    return remote;
  }

  /** Adds a remote that is not in the configuration; reloads keep it. */
  addByProgram(options: LeafRemoteOptions): Remote {
    const identity = remoteIdentity(options);
    if (this.all.some((other) => other.identity === identity)) {
      throw new StartError("BAD_OPTIONS", `duplicate remote ${remoteName(options)}`);
    }
    const remote = this.create(options);
    remote.addedByProgram = true;
    this.defaultClusterName();
    remote.start();
    return remote;
  }

  /** Adds a remote that does not dial until it is started. */
  create(options: LeafRemoteOptions): Remote {
    const host = this.#host;
    const remote: Remote = new Remote(this.#nextId++, options, host, (link) => {
      this.#byLink.set(link, remote);
    });
    this.all.push(remote);
    const warning = credentialsWarning(options, host.platform);
    if (warning !== null) host.log("warn", "", warning);
    const fault = credentialsFault(options, host.platform);
    if (fault !== null) host.log("error", "", fault);
    return remote;
  }

  /** A server with remotes and no cluster uses its own name as the cluster name. */
  defaultClusterName(): void {
    const { engine, options } = this.#host;
    if (engine.options.clusterName !== "" || !this.all.some((one) => one.addedByProgram)) return;
    engine.options.clusterName = options.serverName ?? "";
  }

  remove(remote: Remote): void {
    const index = this.all.indexOf(remote);
    if (index >= 0) this.all.splice(index, 1);
    remote.stop("Client Closed", true);
  }

  /** Logs in a second time, and replaces `link` if the permissions of a new link are better. */
  redialIf(link: Link, isBetter: (fresh: LeafState) => boolean): void {
    const remote = this.of(link);
    const state = this.#checks.get(link)?.state;
    if (remote === undefined || state === "connecting" || state === "handshake") return;
    const urls = [remote.currentUrl, ...remote.options.urls];
    const options = { ...remote.options, urls, noRandomize: true, ignoreDiscoveredServers: true };
    const check: Remote = new Remote(0, options, this.#host, (own) => this.#byLink.set(own, check));
    check.permissionsRead = () => {
      const fresh = check.link?.leaf ?? null;
      if (fresh === null || remote.link !== link || !isBetter(fresh)) return;
      this.#host.log(
        "notice",
        link.label,
        "The hub has changed the link's permissions; reconnecting",
      );
      queueMicrotask(() => remote.redial());
    };
    this.#checks.set(link, check);
    check.start();
  }

  /** Call this for every link that ends, of any kind. */
  closed(link: Link): void {
    const owner = this.#byLink.get(link);
    this.#byLink.delete(link);
    owner?.linkClosed(link);
    const check = owner?.permissionsRead === undefined ? this.#checks.get(link) : owner;
    this.#checks.delete(link);
    if (check !== undefined) queueMicrotask(() => check.stop("Client Closed", true));
    if (link.leaf?.solicited === true) for (const remote of this.all) remote.otherLinkClosed(link);
  }
}
