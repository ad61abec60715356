/** Finds the existing spool of each configured one, after URLs or credentials may have changed. */
import type { SpoolOwner } from "./folder.ts";

interface Claim {
  readonly owner: SpoolOwner;
  /** The running server has this spool open. */
  readonly isOpen?: boolean;
}

type Rule = (wanted: SpoolOwner, found: SpoolOwner) => boolean;

const samePeers: Rule = (a, b) => a.peers.toSorted().join() === b.peers.toSorted().join();
const sharePeer: Rule = (a, b) => a.kind === "remote" && a.peers.some((p) => b.peers.includes(p));
const sameLink: Rule = (a, b) => (samePeers(a, b) || sharePeer(a, b)) && a.login === b.login;

/** Whether both have the same account, peer and login. */
export const isSameLink: Rule = (a, b) =>
  a.kind === b.kind && a.account === b.account && sameLink(a, b);

/** Frond 0.1 kept a no-break space next to an unquoted `server_name`, and stored it with the spool. */
export const isSameName = (a: string, b: string): boolean => a.trim() === b.trim();

/** Whether both have the same `server_name`, or else the same configuration file. */
export const isSameServer: Rule = (a, b) =>
  (a.server !== "" && isSameName(a.server, b.server)) || (a.config !== "" && a.config === b.config);

/** A program without a name or a file. At the same hub, a new login is probably a renewed one. */
const isSameProgram: Rule = (a, b) =>
  [a, b].every(({ server, config }) => server === "" && config === "") && sharePeer(a, b);

/** Whether a relative path of credentials has become an absolute one, as it can in the image. */
const sameFile: Rule = (a, b) => a.login.endsWith(`/${b.login.replace(/^(\.+\/)+/, "")}`);

/** The best match comes first. */
const RULES: readonly Rule[] = [
  (a, b) => samePeers(a, b) && a.login === b.login,
  sameLink,
  (a, b) => !b.removed && sharePeer(a, b) && sameFile(a, b),
  (a, b) => !b.removed && sharePeer(a, b),
  sharePeer,
];

/**
 * Pairs wanted spools with existing ones of the same account. If exactly one remote and one spool
 * are left, the hub has moved, and they are paired too. A spool that another server may have
 * written is paired only with the same peer and login, because its messages are meant for those.
 */
export function assign<W extends Claim, F extends Claim>(
  wanted: readonly W[],
  found: readonly F[],
): Map<W, F> {
  const pairs = new Map<W, F>();
  if (found.length === 0) return pairs;
  const free = new Set(found);
  const groups = new Map<string, F[]>();
  for (const other of found) {
    const group = groups.get(groupOf(other));
    if (group === undefined) groups.set(groupOf(other), [other]);
    else group.push(other);
  }
  const candidates = (one: W): F[] =>
    (groups.get(groupOf(one)) ?? []).filter((other) => free.has(other) && mayTake(one, other));
  const pair = (one: W, other: F | undefined): void => {
    if (other !== undefined && free.delete(other)) pairs.set(one, other);
  };
  const unpaired = (): W[] => wanted.filter((one) => !pairs.has(one));
  for (const rule of RULES) {
    for (const one of unpaired()) {
      const match = candidates(one).find((other) => rule(one.owner, other.owner));
      pair(one, match);
    }
  }
  const remotes = unpaired().filter(({ owner }) => owner.kind === "remote");
  for (const one of remotes) {
    // A remote without a `spool` block must not get the backlog of a removed remote that had one.
    const left = candidates(one).filter(
      ({ owner }) => !owner.removed && (owner.implicit ?? !one.owner.implicit),
    );
    const rivals = remotes.filter((other) => isAlike(one, other));
    if (left.length === 1 && rivals.length === 1) pair(one, left[0]);
  }
  return pairs;
}

/** The spool of a leaf node is paired only with the same peer, so thousands need no search. */
function groupOf({ owner: { kind, account, peers } }: Claim): string {
  return kind === "leaf" ? JSON.stringify([account, ...peers.toSorted()]) : account;
}

function isAlike({ owner: a }: Claim, { owner: b }: Claim): boolean {
  return a.kind === b.kind && a.account === b.account;
}

function mayTake(wanted: Claim, found: Claim): boolean {
  const [a, b] = [wanted.owner, found.owner];
  if (!isAlike(wanted, found)) return false;
  return found.isOpen === true || isSameServer(a, b) || isSameProgram(a, b) || sameLink(a, b);
}
