/** What the roster remembers of one device, and which leaf links count as a device. */
import { grantOf } from "../../auth/index.ts";
import { detached, type Link } from "../../core/index.ts";
import { announcedName, hasName, type KnownDevice } from "../../monitoring/index.ts";
import { authenticatedName, provenUser } from "../../runtime/spool/leaf-entries.ts";

/** The memory of an entry without its strings. */
const ENTRY_BYTES = 400;
const MAX_VERSION = 64;
/** A JWT may name any second, but RFC 3339 ends with the year 9999. */
const LAST_DATE = Date.UTC(9999, 11, 31);
const NO_LINKS: readonly Link[] = [];

export class RosterEntry implements KnownDevice {
  name: string;
  readonly account: string;
  accountName = "";
  login = "";
  identity = "";
  /** The server ID of its latest link. It changes when the device restarts. */
  serverId = "";
  server = "";
  ip = "";
  port = 0;
  version = "";
  firstSeen = 0;
  lastSeen = 0;
  since = 0;
  closeReason = "";
  refusal = "";
  refusedAt = 0;
  reconnects = 0;
  inMsgs = 0;
  inBytes = 0;
  outMsgs = 0;
  outBytes = 0;
  jwtExpires: number | null = null;
  certExpires: number | null = null;
  links = NO_LINKS;
  member = "";
  /** The size that is charged to its account. */
  bytes = 0;
  /** The sequence of its record in the store, or 0. */
  seq = 0;

  constructor(account: string, name: string) {
    this.account = account;
    this.name = name;
  }

  /** An estimate of its memory, at two bytes for each character that a peer can choose. */
  get size(): number {
    const { name, login, identity, serverId, version, accountName } = this;
    const chosen = name.length + login.length + version.length + accountName.length;
    return ENTRY_BYTES + 2 * chosen + identity.length + serverId.length;
  }

  /** Copies the facts of a login. The strings must not keep the whole CONNECT in memory. */
  describe(link: Link): void {
    const { user } = link;
    const grant = user && grantOf(user);
    this.accountName = link.account.nameTag === this.account ? "" : link.account.nameTag;
    this.login = detached(loginOf(link));
    this.identity = detached(user?.identity ?? "");
    this.serverId = detached(link.leaf?.remoteId.slice(0, MAX_VERSION) ?? "");
    this.ip = link.host;
    this.port = link.port;
    this.version = detached(link.peer?.version.slice(0, MAX_VERSION) ?? "");
    this.jwtExpires = dateOf(grant === null ? user?.expires : grant.expires);
    this.certExpires = dateOf(link.tls?.peerCertificates[0]?.notAfter);
  }
}

const dateOf = (date: number | null = null): number | null =>
  date === null || Number.isNaN(date) ? null : Math.max(0, Math.min(Math.floor(date), LAST_DATE));

/** The proven name of a link's user. A token is a shared secret, and so names nobody. */
export const loginOf = (link: Link): string => authenticatedName(link) || provenUser(link);

/** Whether two logins can be those of one device. A device may have had no named login so far. */
export const isSameLogin = (a: string, b: string): boolean => a === b || a === "" || b === "";

/**
 * The entries that `frond fleet forget NAME` means, in one account or, with "", in all. An account
 * may be given by name. A login means the entry that a device left behind when its login changed.
 */
export function entriesNamed(
  entries: Iterable<RosterEntry>,
  name: string,
  account: string,
): RosterEntry[] {
  const all = [...entries].filter((one) => ["", one.account, one.accountName].includes(account));
  const named = all.filter((one) => hasName(one, name));
  if (named.length > 0) return named;
  const keyOf = (one: RosterEntry): string => `${one.account} ${announcedName(one)}`;
  const latest = new Map<string, number>();
  for (const one of all)
    latest.set(keyOf(one), Math.max(one.firstSeen, latest.get(keyOf(one)) ?? 0));
  return all.filter((one) => one.login === name && one.firstSeen < (latest.get(keyOf(one)) ?? 0));
}

/**
 * The name under which the roster lists an incoming link, or "" if it has no stable one. A server
 * without a `server_name` sends its ID, which changes at each start, so its login names it. That
 * does not apply to WebSocket links, because the tabs of a site usually share one login.
 */
export function deviceName(link: Link): string {
  const { remoteName = "", remoteId = "" } = link.leaf ?? {};
  const isWebSocket = link.connectionType === "LEAFNODE_WS";
  if (remoteName === "" || remoteName === remoteId) return isWebSocket ? "" : loginOf(link);
  // Further tabs with one name get a suffix.
  return isWebSocket && /~\d+$/.test(remoteName) ? "" : remoteName;
}
