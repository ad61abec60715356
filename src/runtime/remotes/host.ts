/** What a leaf remote needs of its server. */
import type { LeafRemoteOptions, Options, OptionsOrigin, ServerUrl } from "../../config/index.ts";
import type { BaseEngine, ClosedState, Latin1, Link } from "../../core/index.ts";
import type { ConnectionHub } from "../connection.ts";
import type { LeafPlatform } from "../platform.ts";
import type { Events } from "../program/events.ts";
import type { HandshakeHost } from "./handshake.ts";

/** The server's options that apply to all its remotes. */
export interface DialOptions extends Pick<
  Options,
  "serverName" | "bounds" | "connectErrorReports" | "reconnectErrorReports"
> {
  readonly leafnodes: Pick<Options["leafnodes"], "reconnect" | "dialTimeout" | "tls">;
}

/** An address that a hub has advertised, and at which a link came up. */
export interface KeptAddress {
  readonly url: ServerUrl;
  /** The name that the certificate at any URL must have. `usual` is what the remote's URLs suggest. */
  serverName(url: ServerUrl, usual: string): string;
  /** The certificate at a URL did not have this name. */
  wrongName(url: ServerUrl, name: string): void;
}

/** Keeps one such address for each remote across restarts. */
export interface AddressStore {
  recall(remote: LeafRemoteOptions): KeptAddress | undefined;
  /** A link has come up at an advertised address. */
  keep(
    remote: { readonly options: LeafRemoteOptions; readonly addedByProgram: boolean },
    attempt: { readonly url: ServerUrl; readonly checkedName: string },
    isFromClearText: boolean,
  ): void;
  /**
   * A link has come up at a configured URL. Forgets the address unless that hub advertises it. If the
   * link has TLS, `checkedName` is not empty, and the address requires TLS from now on.
   */
  review(remote: LeafRemoteOptions, advertised: readonly string[], checkedName: string): void;
}

export interface RemoteHost extends HandshakeHost {
  readonly platform: LeafPlatform;
  readonly options: DialOptions;
  /** Tells which options were given. */
  readonly origin?: OptionsOrigin | null;
  readonly engine: BaseEngine;
  readonly hub: ConnectionHub;
  readonly advertised?: AddressStore;
  /** False for the interest of a feature that recovers from a lost message. */
  isLiveSubject?(link: Link, subject: Latin1): boolean;
  readonly mqtt?: { denyList(account: string, subjects: readonly string[]): readonly string[] };
  /** Why no link can be bound to this account now, as a log line; null if one can. */
  accountFault(account: string): Promise<string | null>;
  closeLink(link: Link, reason: ClosedState): void;
  /** Runs `work` as a call into the engine. */
  drive(work: () => void): void;
  readonly events: Pick<Events, "failed">;
}
