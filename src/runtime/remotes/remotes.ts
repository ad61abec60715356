/**
 * Implements `server.remotes`: the state and history of each outgoing leaf link, and changes to one
 * link that leave the others alone. A reload keeps the remotes that a program added.
 */
import type { LeafRemoteOptions, RemoteOptionsInput } from "../../config/index.ts";
import { type RemoteLogin, secretFunctions, withLogin } from "../../config/remote-login.ts";
import type { SecretFunction } from "../../config/secret-function.ts";
import { joinHostPort } from "../../transports/address-format.ts";
import type { BaseEngine, DialState, Millis } from "../../core/index.ts";
import {
  type CredentialsKind,
  type LinkHealth,
  type MonitorState,
  remoteHealth,
  roundTripStats,
} from "../../monitoring/index.ts";
import type { SpoolState } from "../../spool/types.ts";
import { now } from "../clock.ts";
import type { SpoolSlot } from "../spool/slot.ts";
import type { LeafRemotes } from "./leaf-remotes.ts";
import type { Remote } from "./remote.ts";
import { StartError } from "../start-error.ts";

/** The credentials for the hub: a credentials file, an nkey seed (`SU…`), a user, or a token. */
export type RemoteCredentials =
  | { readonly credentials: string | SecretFunction }
  | { readonly nkey: string }
  | { readonly user: string; readonly password: string | SecretFunction }
  | { readonly token: string | SecretFunction };

/** The state of a remote at one moment. `link` is null while it is not connected. */
export interface RemoteSnapshot {
  /** Identifies the remote in `server.remotes` and `/linkz`. */
  readonly id: number;
  /** The local account that the link binds to. */
  readonly account: string;
  /** `disabled`, `waiting`, `connecting`, `handshake`, `up` or `stopped`. */
  readonly state: DialState;
  /** When `state` was entered, in milliseconds since the epoch. */
  readonly since: Millis;
  /** Whether `/healthz?links=1` depends on this link. */
  readonly required: boolean;
  /** The URL that is in use, or was last tried, without credentials. */
  readonly url: string;
  /** The configured and the discovered URLs, without credentials. */
  readonly urls: readonly string[];
  /** The kind of login: `creds`, `nkey`, `user`, `token` or `none`. */
  readonly credentials: CredentialsKind;
  /** Why the last attempt failed or the last link closed; "" if neither has happened. */
  readonly lastError: string;
  /** When `lastError` occurred, or null. */
  readonly lastErrorAt: Millis | null;
  /** When the link became suspect: it is up, but the hub does not answer. Otherwise null. */
  readonly suspectSince?: Millis | null;
  /** The unspooled messages that were sent on links which ended before the hub confirmed them. */
  readonly unconfirmed?: number;
  /** Failed attempts since the link was last up. */
  readonly attempts: number;
  /** When the next attempt starts, or null if none is scheduled. */
  readonly nextRetry: Millis | null;
  /** How often the link went down after it had been up. */
  readonly flaps: number;
  /** The `last` round trip, and the percentiles `p50` and `p99`; null until measured. */
  readonly rtt: {
    readonly last: Millis | null;
    readonly p50: Millis | null;
    readonly p99: Millis | null;
  };
  /** The link's peer, compression, TLS, interest and traffic; null without a link. */
  readonly link: RemoteLink | null;
  /** Null if the remote has no spool. */
  readonly spool: SpoolState | null;
  /** What `frond links` and the dashboard show: a level, sentences, and the spool's losses. */
  readonly health?: LinkHealth;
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

/** Checks a program's input. Both methods throw if it is invalid. */
export interface RemoteReader<Input> {
  remote(input: Input): LeafRemoteOptions;
  /** The keys in new credentials, as a remote's options hold them. */
  keys(given: RemoteCredentials): Pick<LeafRemoteOptions, "credentials" | "nkey">;
}

interface RemotesServer {
  readonly engine: BaseEngine;
  readonly remotes: LeafRemotes;
  readonly spools: SpoolSlot;
  readonly jetstream?: { readonly service: { readonly view: MonitorState["jetstream"] } | null };
  readonly fleet?: { readonly devices: MonitorState["fleet"]; reloaded(): Promise<void> };
}

export class Remotes<Input = RemoteOptionsInput> implements Iterable<RemoteSnapshot> {
  readonly #server: RemotesServer;
  readonly #reader: RemoteReader<Input>;

  /** @internal */
  constructor(server: RemotesServer, reader: RemoteReader<Input>) {
    this.#server = server;
    this.#reader = reader;
  }

  *[Symbol.iterator](): Iterator<RemoteSnapshot> {
    for (const remote of this.#server.remotes.all) yield this.#snapshot(remote);
  }

  /** Returns a snapshot of each remote. */
  list(): RemoteSnapshot[] {
    return [...this];
  }

  /** Returns a remote's snapshot, or null for an unknown ID. */
  get(id: number): RemoteSnapshot | null {
    const remote = this.#server.remotes.all.find((one) => one.id === id);
    return remote === undefined ? null : this.#snapshot(remote);
  }

  /**
   * Adds a remote and starts dialling it. Throws a `ConfigError` for invalid options, or a
   * `StartError` if they conflict with the server's.
   */
  add(input: Input): RemoteSnapshot {
    const server = this.#server;
    const options = this.#reader.remote(input);
    const remote = server.remotes.addByProgram(options);
    server.spools.remotesChanged();
    if (options.fleet) void server.fleet?.reloaded();
    return this.#snapshot(remote);
  }

  /** Closes a remote's link and removes it. A reload restores a remote that is still configured. */
  remove(id: number): void {
    const remote = this.#find(id);
    this.#server.remotes.remove(remote);
    this.#server.spools.remotesChanged();
    if (remote.options.fleet) void this.#server.fleet?.reloaded();
  }

  /** Changes a remote's credentials and reconnects it at once. Other remotes are not affected. */
  rotate(id: number, credentials: RemoteCredentials): void {
    const remote = this.#find(id);
    const keys = this.#reader.keys(credentials);
    remote.rotate((before) => ({
      ...before,
      ...keys,
      secrets: secretFunctions(credentials),
      urls: before.urls.map((url) => withLogin(url, credentials as RemoteLogin)),
    }));
    remote.redial();
  }

  /** Closes a remote's link and stops dialling until `enable` is called, or a reload changes its `disabled`. */
  disable(id: number): void {
    const remote = this.#find(id);
    if (remote.state === "disabled") return;
    remote.replaceOptions({ ...remote.options, disabled: true });
    remote.stop("Client Closed", false);
  }

  /** Lets a disabled remote dial again. */
  enable(id: number): void {
    const remote = this.#find(id);
    if (remote.state !== "disabled") return;
    remote.replaceOptions({ ...remote.options, disabled: false });
    remote.start();
  }

  #snapshot(remote: Remote): RemoteSnapshot {
    const { engine, spools: slot } = this.#server;
    const fleet = this.#server.fleet?.devices ?? null;
    const spools = slot.service?.views().filter((one) => one.remoteId === remote.id) ?? [];
    const jetstream = this.#server.jetstream?.service?.view;
    const health = remoteHealth({ engine, now: now(), spools, fleet, jetstream }, remote);
    return { ...snapshot(remote), spool: spools[0]?.state ?? null, health };
  }

  #find(id: number): Remote {
    const remote = this.#server.remotes.all.find((one) => one.id === id);
    if (remote === undefined) throw new StartError("BAD_OPTIONS", `no remote has the id ${id}`);
    return remote;
  }
}

function snapshot(remote: Remote): Omit<RemoteSnapshot, "spool"> {
  const { link, currentUrl } = remote;
  const { leaf = null, tls = null } = link ?? {};
  return {
    id: remote.id,
    account: remote.account,
    state: remote.state,
    since: remote.since,
    required: remote.required,
    url: `${currentUrl.scheme}://${joinHostPort(currentUrl.host, currentUrl.port)}`,
    urls: remote.urls,
    credentials: remote.credentials,
    lastError: remote.lastError,
    lastErrorAt: remote.lastErrorAt,
    suspectSince: remote.suspectSince,
    unconfirmed: remote.unconfirmed,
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
