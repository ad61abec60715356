/** Finds the entries of `leafnodes.spools` that apply to an incoming leaf link. */
import { isSpoolTemplate, type LeafSpoolOptions } from "../../config/index.ts";
import type { Link } from "../../core/index.ts";

type Entries = readonly LeafSpoolOptions[];

const USER_KEY = /^U(?:[A-Z2-7]{55}|PQ[235][A-Z2-7]{56,})$/;

class EntryIndex {
  readonly templates: Entries;
  /** The positions of the other entries, by their user or else their name. */
  readonly positions = new Map<string, number[]>();

  constructor(entries: Entries) {
    this.templates = entries.filter(isSpoolTemplate);
    for (const [position, entry] of entries.entries()) {
      if (isSpoolTemplate(entry)) continue;
      const key = entry.user === null ? `leaf ${entry.name}` : `user ${entry.user}`;
      this.positions.set(key, [...(this.positions.get(key) ?? []), position]);
    }
  }
}

const indexes = new WeakMap<Entries, EntryIndex>();

function indexOf(entries: Entries): EntryIndex {
  const index = indexes.get(entries) ?? new EntryIndex(entries);
  indexes.set(entries, index);
  return index;
}

/** The identity is proven, whereas the user in a CONNECT may be only a claim. */
export const provenUser = ({ user }: Link): string =>
  /^\w+:(.*)$/s.exec(user?.identity ?? "")?.[1] ?? "";

/** What `{{name()}}` stands for, or "" if the login has no name. */
export function authenticatedName(link: Link): string {
  const proven = provenUser(link);
  if (link.user?.identity.startsWith("jwt:") !== true) return proven;
  // A JWT that is named after another user's key must not get that user's spool.
  const { nameTag } = link.user;
  return USER_KEY.test(nameTag) && nameTag !== proven ? "" : nameTag;
}

/** The entries that name the link's login or server, in the order of the configuration. */
export function explicitEntries(entries: Entries, link: Link): LeafSpoolOptions[] {
  const { positions } = indexOf(entries);
  if (positions.size === 0) return [];
  const users = [provenUser(link), authenticatedName(link)].filter((user) => user !== "");
  const keys = new Set([...users.map((user) => `user ${user}`), `leaf ${link.name}`]);
  return [...keys]
    .flatMap((key) => positions.get(key) ?? [])
    .sort((a, b) => a - b)
    .map((position) => entries[position] as LeafSpoolOptions)
    .filter(({ name }) => name === null || name === link.name)
    .filter(({ account }) => account === null || account === link.account.name);
}

/** The entries with this `user`. */
export function explicitUsers(entries: Entries, user: string): LeafSpoolOptions[] {
  const positions = indexOf(entries).positions.get(`user ${user}`) ?? [];
  return positions.map((position) => entries[position] as LeafSpoolOptions);
}

/** The template that names the account, or else the one for all but the system account. */
export function templateEntry(
  entries: Entries,
  account: string,
  systemAccount: string,
): LeafSpoolOptions | undefined {
  const { templates } = indexOf(entries);
  const own = templates.find((one) => one.account === account);
  if (own !== undefined || account === systemAccount) return own;
  return templates.find((one) => one.account === null);
}
