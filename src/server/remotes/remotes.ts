/**
 * Implements `server.remotes`: the state and history of each outgoing leaf link, and changes to one
 * link that leave the others alone. A reload keeps the remotes that a program added.
 */
import {
  type ConfigHost,
  optionsFromObject,
  validateOptions,
  type LeafRemoteOptions,
  type RemoteOptionsInput,
  type ServerUrl,
} from "../../config/index.ts";
import type { DialState, Millis } from "../../core/index.ts";
import { roundTripStats, type CredentialsKind } from "../../monitoring/index.ts";
import type { SpoolState } from "../../spool/types.ts";
import type { SpoolSlot } from "../spool/slot.ts";
import type { LeafRemotes } from "./leaf-remotes.ts";
import type { Remote, RemoteHost } from "./remote.ts";
import { StartError } from "../start-error.ts";

/** The credentials for the hub: a credentials file, an nkey seed (`SU…`), a user, or a token. */
export type RemoteCredentials =
  | { readonly credentials: string }
  | { readonly nkey: string }
  | { readonly user: string; readonly password: string }
  | { readonly token: string };

/** The state of a remote at one moment. `link` is null while it is not connected. */
export interface RemoteSnapshot {
  readonly id: number;
  readonly account: string;
  readonly state: DialState;
  /** When `state` was entered, in milliseconds since the epoch. */
  readonly since: Millis;
  readonly required: boolean;
  /** The URL that is in use, or was last tried, without credentials. */
  readonly url: string;
  readonly urls: readonly string[];
  readonly credentials: CredentialsKind;
  /** Why the last attempt failed or the last link closed; "" if neither has happened. */
  readonly lastError: string;
  readonly lastErrorAt: Millis | null;
  /** Failed attempts since the link was last up. */
  readonly attempts: number;
  readonly nextRetry: Millis | null;
  /** How often the link went down after it had been up. */
  readonly flaps: number;
  readonly rtt: {
    readonly last: Millis | null;
    readonly p50: Millis | null;
    readonly p99: Millis | null;
  };
  readonly link: RemoteLink | null;
  /** Null if the remote has no spool. */
  readonly spool: SpoolState | null;
}

export interface RemoteLink {
  readonly id: number;
  readonly remoteServer: string;
  readonly remoteAccount: string;
  readonly isSpoke: boolean;
  readonly compression: string;
  readonly tls: { readonly version: string; readonly cipher: string } | null;
  readonly interest: { readonly received: number; readonly announced: number };
  readonly in: { readonly msgs: number; readonly bytes: number; readonly refused: number };
  readonly out: {
    readonly msgs: number;
    readonly bytes: number;
    readonly refused: number;
    readonly dropped: number;
  };
}

interface RemotesServer extends Pick<RemoteHost, "options" | "platform"> {
  readonly remotes: LeafRemotes;
  readonly spools: SpoolSlot;
}

export class Remotes implements Iterable<RemoteSnapshot> {
  readonly #server: RemotesServer;

  /** @internal */
  constructor(server: RemotesServer) {
    this.#server = server;
  }

  *[Symbol.iterator](): Iterator<RemoteSnapshot> {
    for (const remote of this.#server.remotes.all) yield this.#snapshot(remote);
  }

  list(): RemoteSnapshot[] {
    return [...this];
  }

  get(id: number): RemoteSnapshot | null {
    const remote = this.#server.remotes.all.find((one) => one.id === id);
    return remote === undefined ? null : this.#snapshot(remote);
  }

  /**
   * Adds a remote and starts dialling it. Throws a `ConfigError` for invalid options, or a
   * `StartError` if they conflict with the server's.
   */
  add(input: RemoteOptionsInput): RemoteSnapshot {
    const server = this.#server;
    const loaded = optionsFromObject(
      { leafnodes: { remotes: [input] } },
      server.platform.files.config,
    );
    const options = loaded.options.leafnodes.remotes[0] as LeafRemoteOptions;
    const { leafnodes } = server.options;
    const faults = validateOptions({
      ...server.options,
      leafnodes: { ...leafnodes, remotes: [options] },
    });
    if (faults.length > 0) throw new StartError("BAD_OPTIONS", faults.join("\n"));
    const remote = server.remotes.addByProgram(options);
    if (options.spool !== null) server.spools.remotesChanged();
    return this.#snapshot(remote);
  }

  /** Closes a remote's link and removes it. A reload restores a remote that is still configured. */
  remove(id: number): void {
    const remote = this.#find(id);
    this.#server.remotes.remove(remote);
    if (remote.options.spool !== null) this.#server.spools.remotesChanged();
  }

  /** Changes a remote's credentials and reconnects it at once. Other remotes are not affected. */
  rotate(id: number, credentials: RemoteCredentials): void {
    const remote = this.#find(id);
    remote.rotate(checkedRotation(remote.options, credentials, this.#server.platform.files.config));
    remote.redial();
  }

  /** Closes a remote's link and stops dialling until `enable` is called. */
  disable(id: number): void {
    const remote = this.#find(id);
    if (remote.state === "disabled") return;
    remote.replaceOptions({ ...remote.options, disabled: true });
    remote.stop("Client Closed", false);
  }

  enable(id: number): void {
    const remote = this.#find(id);
    if (remote.state !== "disabled") return;
    remote.replaceOptions({ ...remote.options, disabled: false });
    remote.start();
  }

  #snapshot(remote: Remote): RemoteSnapshot {
    const spool = this.#server.spools.service?.views().find((one) => one.remoteId === remote.id);
    return { ...snapshot(remote), spool: spool?.state ?? null };
  }

  #find(id: number): Remote {
    const remote = this.#server.remotes.all.find((one) => one.id === id);
    if (remote === undefined) throw new StartError("BAD_OPTIONS", `no remote has the id ${id}`);
    return remote;
  }
}

/**
 * Builds the change to a remote's options, validating first so that bad credentials change nothing.
 */
function checkedRotation(
  options: LeafRemoteOptions,
  given: RemoteCredentials,
  configHost: ConfigHost,
): (options: LeafRemoteOptions) => LeafRemoteOptions {
  const change = (before: LeafRemoteOptions): LeafRemoteOptions => ({
    ...before,
    credentials: "credentials" in given ? given.credentials : null,
    nkey: "nkey" in given ? given.nkey : null,
    urls: before.urls.map((url) => withUser(url, given)),
  });
  const { credentials, nkey } = change(options);
  const urls = options.urls.map(({ scheme, host, port }) => addressOf(scheme, host, port));
  // The option parser validates the seed and the file name.
  optionsFromObject({ leafnodes: { remotes: [{ urls, credentials, nkey }] } }, configHost);
  return change;
}

function withUser(url: ServerUrl, given: RemoteCredentials): ServerUrl {
  const [user, password] =
    "user" in given
      ? [given.user, given.password]
      : "token" in given
        ? [given.token, null]
        : [null, null];
  const parts = [user, password].filter((part) => part !== null).map(encodeURIComponent);
  const userinfo = parts.length === 0 ? "" : `${parts.join(":")}@`;
  const address = addressOf(url.scheme, userinfo + bracketed(url.host), url.port);
  return { ...url, user, password, text: `${address}${url.path}` };
}

const bracketed = (host: string): string => (host.includes(":") ? `[${host}]` : host);

const addressOf = (scheme: string, host: string, port: number): string =>
  `${scheme}://${host.includes(":") && !/[@\]]/.test(host) ? `[${host}]` : host}:${port}`;

function snapshot(remote: Remote): Omit<RemoteSnapshot, "spool"> {
  const { link, currentUrl } = remote;
  const { leaf = null, tls = null } = link ?? {};
  return {
    id: remote.id,
    account: remote.account,
    state: remote.state,
    since: remote.since,
    required: remote.required,
    url: addressOf(currentUrl.scheme, bracketed(currentUrl.host), currentUrl.port),
    urls: remote.urls,
    credentials: remote.credentials,
    lastError: remote.lastError,
    lastErrorAt: remote.lastErrorAt,
    attempts: remote.attempts,
    nextRetry: remote.nextRetry,
    flaps: remote.flaps,
    rtt: roundTripStats(link, remote.rtts),
    link:
      link === null || leaf === null
        ? null
        : {
            id: link.id,
            remoteServer: leaf.remoteName,
            remoteAccount: leaf.remoteAccount,
            isSpoke: leaf.isSpoke,
            compression: leaf.compression,
            tls: tls && { version: tls.version, cipher: tls.cipher },
            interest: { received: link.subs?.size ?? 0, announced: leaf.announced },
            in: { msgs: link.inMsgs, bytes: link.inBytes, refused: leaf.refusedIn },
            out: {
              msgs: link.outMsgs,
              bytes: link.outBytes,
              refused: leaf.refusedOut,
              dropped: remote.dropped,
            },
          },
  };
}
