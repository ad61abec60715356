/** The names in a fleet's folder, and what the caller supplies at the office: its key store and its contexts. */
import type { Warn } from "./errors.ts";
import type { FleetFolder } from "./folder.ts";

export const OFFICE_USER = "office";
export const OFFICE_CREDS = "office.creds";
export const CONFIG_KEY = "config.key";

export type Permissions = Record<"publish" | "subscribe", string[]>;

export interface Office {
  readonly warn: Warn;
  /** Runs when another command holds the lock of the fleet's folder. */
  readonly onWait: () => void;
  /** Throws if an operator or a context has the name. */
  checkNameIsFree(name: string): void;
  /** Throws if the key store cannot hold a user of this name. */
  checkUserName(name: string): void;
  /** Creates what is missing of a fleet's operator and account, and returns the account's public key. */
  ensureAccount(name: string): string;
  /** Throws if the key store lacks the fleet's account. */
  readonly accountOf: (folder: FleetFolder) => FleetAccount;
  /** Lets the devices' logins open only leaf links, unless the user has chosen their connection types. */
  restrictDevicesToLinks(folder: FleetFolder): Promise<void>;
  saveContext(folder: FleetFolder, warn: Warn): void;
}

/** A fleet's account in the key store. A login is the text of a `.creds` file. */
export interface FleetAccount {
  readonly key: string;
  /** The date of its JWT, in seconds. */
  readonly issuedAt: number;
  /** The key store's folders. */
  readonly folders: readonly string[];
  /** The operator and its accounts, as a server's configuration. */
  configText(): string;
  hasUser(name: string): boolean;
  /** The names of the operator's other accounts that have a role for devices. */
  otherDeviceAccounts(): string[];
  /** The login of a user with all rights, which is created if it is missing. */
  ensureUser(name: string): Promise<string>;
  /** The same for a user with these permissions. A user with `earlier` ones gets them too. Throws if the user has any others. */
  ensureLimitedUser(
    name: string,
    permissions: Permissions,
    earlier: readonly Permissions[],
  ): Promise<string>;
  /** Whether the login is readable and not revoked. */
  admits(login: string): boolean;
  /** False only if the role of the devices is certain to deny the subject. */
  deviceMay(name: string, action: keyof Permissions, subject: string): boolean;
  /** Throws for a name that a device cannot have. */
  devices(names: readonly string[]): Users;
}

export interface Users {
  readonly missing: readonly string[];
  readonly revoked: readonly string[];
  /** Creates the missing users, and resolves with each login that is not revoked, by its name. */
  ensureLogins(onProgress: (share: number) => void): Promise<Map<string, string>>;
}

/** Gives revoked devices new keys, or readers if `permissions` is given. Resolves with each login by its name. */
export type ReplaceKeys = (
  folder: FleetFolder,
  names: readonly string[],
  permissions?: Permissions,
) => Promise<Map<string, string>>;

/** For example `ca.pem`, and then `ca2.pem`. A device never overwrites a file, so each authority needs its own name. */
export const numbered = (stem: string, number: number, ending: string): string =>
  `${stem}${number === 1 ? "" : number}${ending}`;

export const authorityFile = (number: number): string => numbered("ca", number, ".pem");

/** The numbers of the authorities, oldest first. The user retires an earlier one by deleting its file. */
export function trustedAuthorities(folder: FleetFolder): number[] {
  const { authority } = folder.record;
  const all = Array.from({ length: authority }, (_, i) => i + 1);
  return all.filter((number) => number === authority || folder.has(authorityFile(number)));
}
