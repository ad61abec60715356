/** Lists the spools that a configuration asks for, each with the peer that it belongs to. */
import {
  allNkeys,
  allUsers,
  type LeafRemoteOptions,
  type LeafSpoolOptions,
  type Options,
  remoteIdentity,
  spoolDirectory,
  type SpoolOptions,
} from "../../config/index.ts";
import type { Latin1, Link } from "../../core/index.ts";
import type { SpoolOwner } from "../../spool/index.ts";
import { joinHostPort } from "../../transports/address-format.ts";

/** The rules of a feature that publishes copies of messages on other subjects, as MQTT does. */
export interface SubjectPolicy {
  /** The subjects together with those of their copies. */
  withCopies(subjects: readonly string[]): readonly string[];
  /** Whether a message for which the peer has no interest is of no use to a later subscriber. */
  isUnneeded(link: Link, subject: Latin1): boolean;
}

const NO_COPIES: SubjectPolicy = { withCopies: (subjects) => subjects, isUnneeded: () => false };

export interface WantedSpool {
  readonly policy: SubjectPolicy;
  readonly options: SpoolOptions;
  /** The `urgent` subjects of its link. */
  readonly urgent: readonly string[];
  /** `withIdentity` completes it. */
  readonly owner: SpoolOwner;
  /** "" for a spool in memory. */
  readonly directory: string;
  /** The peer, as logs and monitoring name it. */
  readonly peer: string;
  /** Set for the spool of a remote. */
  readonly remote: IdentifiedRemote | null;
  /** Set for a hub's spool. */
  readonly leaf: LeafSpoolOptions | null;
}

interface IdentifiedRemote {
  readonly identity: string;
  readonly options: LeafRemoteOptions;
}

/** The server's options that decide which spools it has. */
export interface SpoolsOptions extends Pick<
  Options,
  "serverName" | "storeDir" | "authorization" | "accounts"
> {
  readonly leafnodes: Pick<Options["leafnodes"], "remotes" | "spools" | "authorization" | "urgent">;
}

export function wantedSpools(
  all: SpoolsOptions,
  remotes: readonly (LeafRemoteOptions | IdentifiedRemote)[],
  policy = NO_COPIES,
): WantedSpool[] {
  const common = { server: all.serverName ?? "", config: "", removed: false };
  const directoryOf = (options: SpoolOptions): string =>
    options.store === "memory" ? "" : spoolDirectory(options, all.storeDir);
  const wanted = new Map<unknown, WantedSpool>();
  for (const one of remotes) {
    const remote = "identity" in one ? one : { identity: remoteIdentity(one), options: one };
    const { spool: options, account, urls, credentials, urgent } = remote.options;
    if (options === null || wanted.has(remote.identity)) continue;
    const peers = urls.map((url) => joinHostPort(url.host, url.port));
    // A user without a password is a token, which must not be written to the disk.
    const login = credentials ?? urls.find((url) => url.password !== null)?.user ?? "";
    const owner = { ...common, kind: "remote", account, peers, login } as const;
    const place = { directory: directoryOf(options), peer: peers[0] ?? "" };
    wanted.set(remote.identity, { policy, options, urgent, owner, ...place, remote, leaf: null });
  }
  for (const leaf of all.leafnodes.spools) {
    if (leaf.subjects.length === 0) continue;
    const urgent = leaf.urgent ?? all.leafnodes.urgent;
    const peers = [leaf.user && `user ${leaf.user}`, leaf.name && `leaf ${leaf.name}`].flatMap(
      (name) => name ?? [],
    );
    const account = accountOf(leaf, all);
    const owner = { ...common, kind: "leaf", account, peers, login: "" } as const;
    const place = { directory: directoryOf(leaf), peer: peers.join(", ") };
    wanted.set(leaf, { policy, options: leaf, urgent, owner, ...place, remote: null, leaf });
  }
  return [...wanted.values()].map((one) => ({
    ...one,
    options: { ...one.options, subjects: policy.withCopies(one.options.subjects) },
  }));
}

/** Whether an entry of `leafnodes.spools` names the leaf node behind an incoming link. */
export function isEntryFor({ user, name, account }: LeafSpoolOptions, link: Link): boolean {
  // The identity is proven, whereas the user in a CONNECT may be only a claim.
  const proven = /^\w+:(.*)$/s.exec(link.user?.identity ?? "")?.[1];
  const isInAccount = account === null || account === link.account.name;
  return isInAccount && (user ?? proven) === proven && (name ?? link.name) === link.name;
}

function accountOf({ account, user }: LeafSpoolOptions, options: SpoolsOptions): string {
  const { authorization } = options.leafnodes;
  const users = [...(authorization?.users ?? []), ...allUsers(options)];
  return (
    account ??
    users.find((one) => one.user === user)?.account ??
    allNkeys(options).find((one) => one.nkey === user)?.account ??
    authorization?.account ??
    "$G"
  );
}
