/** The leaf remotes of a server: adds and removes them, and finds the remote of a link. */
import { type LeafRemoteOptions, remoteIdentity, remoteName } from "../../config/index.ts";
import type { Link } from "../../core/index.ts";
import { StartError } from "../start-error.ts";
import { credentialsFault, credentialsWarning } from "./credentials.ts";
import type { RemoteHost } from "./host.ts";
import { Remote } from "./remote.ts";

export class LeafRemotes {
  readonly all: Remote[] = [];
  readonly #host: RemoteHost;
  readonly #byLink = new Map<Link, Remote>();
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

  /** Call this for every link that ends, of any kind. */
  closed(link: Link): void {
    const owner = this.#byLink.get(link);
    this.#byLink.delete(link);
    owner?.linkClosed(link);
    if (link.leaf?.solicited === true) for (const remote of this.all) remote.otherLinkClosed(link);
  }
}
