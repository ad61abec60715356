/** Lists the spools that a configuration asks for, each with the peer that it belongs to. */
import {
  allNkeys,
  allUsers,
  isSpoolTemplate,
  type LeafRemoteOptions,
  type LeafSpoolOptions,
  type Options,
  remoteIdentity,
  spoolDirectory,
  type SpoolOptions,
} from "../../config/index.ts";
import { SPOOL_DEFAULTS } from "../../config/remote-defaults.ts";
import { DEFAULT_SPOOL_DIRECTORY } from "../../config/spool-options.ts";
import { type GivenId, type Latin1, type Link, type Message, withName } from "../../core/index.ts";
import type { SpoolOwner } from "../../spool/index.ts";
import { joinHostPort } from "../../transports/address-format.ts";

/** The rules of a feature that publishes copies of messages on other subjects, as MQTT does. */
export interface SubjectPolicy {
  /** The subjects together with those of their copies. */
  withCopies(subjects: readonly string[]): readonly string[];
  /** Whether a message for which the peer has no interest is of no use to a later subscriber. */
  isUnneeded(link: Link, subject: Latin1): boolean;
  /** Whether a message is a copy that the peer has not asked for, and that waits only for its original. */
  awaitsOriginal?(link: Link, subject: Latin1): boolean;
  /** The ID of the message that is being routed, if its publisher has chosen one. */
  idOf?(m: Message): GivenId | null;
  spoolsCopies?(): boolean;
  /** Whether the permissions of a link stop all copies. */
  deniesCopies?(link: Link): boolean;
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
  /** The spool is that of a site's uplink, and so takes over the messages of other spools. */
  readonly isOfSite: boolean;
  /** Set for a hub's spool. */
  readonly leaf: LeafSpoolOptions | null;
  /** A template is not opened. Each device gets a copy of it, whose `template` is the original. */
  readonly isTemplate: boolean;
  readonly template: WantedSpool | null;
  /** All of `leafnodes.spools`. */
  readonly entries: readonly LeafSpoolOptions[];
}

/** Whether neither `dir` nor `store_dir` has chosen the directory. */
export const hasDefaultDirectory = ({ directory, options }: WantedSpool): boolean =>
  options.dir === null && directory === DEFAULT_SPOOL_DIRECTORY;

interface IdentifiedRemote {
  readonly identity: string;
  readonly options: LeafRemoteOptions;
}

export type WantedRemotes = readonly (LeafRemoteOptions | IdentifiedRemote)[];

/** The server's options that decide which spools it has. */
export interface SpoolsOptions extends Pick<
  Options,
  "serverName" | "storeDir" | "authorization" | "accounts"
> {
  readonly leafnodes: Pick<
    Options["leafnodes"],
    "remotes" | "spools" | "authorization" | "urgent"
  > &
    Partial<Pick<Options["leafnodes"], "port">>;
}

/** The spool of a site's uplink that has none. It takes only the messages of other spools. */
const IMPLICIT_SPOOL: SpoolOptions = SPOOL_DEFAULTS;

const IMPLICIT_IN_MEMORY: SpoolOptions = { ...IMPLICIT_SPOOL, store: "memory", maxBytes: 2 ** 26 };

/** `sites` are the accounts whose uplinks get an implicit spool. */
export function wantedSpools(
  all: SpoolsOptions,
  remotes: WantedRemotes,
  policy = NO_COPIES,
  sites?: ReadonlySet<string>,
): WantedSpool[] {
  const common = { server: all.serverName ?? "", config: "", removed: false };
  const directoryOf = (options: SpoolOptions): string =>
    options.store === "memory" ? "" : spoolDirectory(options, all.storeDir);
  const implicit = all.storeDir === null ? IMPLICIT_IN_MEMORY : IMPLICIT_SPOOL;
  const shared = { policy, template: null, entries: all.leafnodes.spools };
  const wanted = new Map<unknown, WantedSpool>();
  for (const one of remotes) {
    const remote = "identity" in one ? one : { identity: remoteIdentity(one), options: one };
    const { spool, account, urls, credentials, urgent, hub, disabled } = remote.options;
    const isNeeded = !hub && !disabled && sites?.has(account) === true;
    const options = spool ?? (isNeeded ? implicit : null);
    if (options === null || wanted.has(remote.identity)) continue;
    const peers = urls.map((url) => joinHostPort(url.host, url.port));
    // A user without a password is a token, which must not be written to the disk.
    const login = credentials ?? urls.find((url) => url.password !== null)?.user ?? "";
    const marks = { implicit: spool === null || undefined };
    const owner = { ...common, ...marks, kind: "remote", account, peers, login } as const;
    const place = { directory: directoryOf(options), peer: peers[0] ?? "" };
    wanted.set(remote.identity, {
      ...shared,
      options,
      urgent,
      owner,
      ...place,
      remote,
      isOfSite: isNeeded || (!hub && Boolean(all.leafnodes.port)),
      leaf: null,
      isTemplate: false,
    });
  }
  const accountOf = accountFinder(all);
  for (const leaf of all.leafnodes.spools) {
    if (leaf.subjects.length === 0) continue;
    const isTemplate = isSpoolTemplate(leaf);
    const named = (subjects: readonly string[]): readonly string[] =>
      isTemplate ? subjects : namedSubjects(subjects, leaf.user);
    const options = { ...leaf, subjects: named(leaf.subjects), latest: named(leaf.latest) };
    const urgent = named(leaf.urgent ?? all.leafnodes.urgent);
    const peers = peersOf(leaf);
    const owner = { ...common, kind: "leaf", account: accountOf(leaf), peers, login: "" } as const;
    const place = { directory: directoryOf(leaf), peer: peers.join(", ") };
    wanted.set(leaf, {
      ...shared,
      options,
      urgent,
      owner,
      ...place,
      remote: null,
      isOfSite: false,
      leaf,
      isTemplate,
    });
  }
  return [...wanted.values()].map((one) => ({
    ...one,
    options: { ...one.options, subjects: policy.withCopies(one.options.subjects) },
  }));
}

/** Expands `{{name()}}`, and leaves out the subjects in which the name cannot stand. */
export function namedSubjects(subjects: readonly string[], name: string | null): readonly string[] {
  if (subjects.length === 0 || name === null) return subjects;
  return subjects.flatMap((one) => withName(one, name) ?? []);
}

export function peersOf({ user, name }: Pick<LeafSpoolOptions, "user" | "name">): string[] {
  return [user && `user ${user}`, name && `leaf ${name}`].flatMap((peer) => peer ?? []);
}

function accountFinder(options: SpoolsOptions): (entry: LeafSpoolOptions) => string {
  if (options.leafnodes.spools.length === 0) return () => "$G";
  const { authorization } = options.leafnodes;
  const accounts = new Map<string | null, string>();
  const logins = [...(authorization?.users ?? []), ...allUsers(options), ...allNkeys(options)];
  for (const login of logins) {
    const user = "user" in login ? login.user : login.nkey;
    if (!accounts.has(user) && login.account) accounts.set(user, login.account);
  }
  return ({ account, user }) => account ?? accounts.get(user) ?? authorization?.account ?? "$G";
}
