/**
 * `frond auth user add-many`: creates the logins of a fleet. It checks all names before it writes
 * anything, and a repeat creates only what is missing.
 */
import { existsSync } from "node:fs";
import { join } from "node:path";
import type { Command } from "commander";
import { counted, printable } from "../../../../core/index.ts";
import { credsText } from "../../../../auth/keys/creds-text.ts";
import { replaceFiles } from "../../../../platform/files/atomic-write.ts";
import type { Entry } from "../../client/nsc-store.ts";
import { CliError } from "../../errors.ts";
import { NAMES_FLAG, readNames } from "../../text/names.ts";
import { outLine, warn } from "../../text/output.ts";
import { ofOperator } from "./account.ts";
import { checkName, ownKey } from "./claims.ts";
import { KEY_FLAG, type Place, placeOf, type UserIssuer, userIssuer } from "./issuer.ts";
import { revokedAt } from "./revocation.ts";
import { nameWarning } from "./user-warnings.ts";

interface Flags {
  readonly key: string;
  readonly dir: string;
  readonly names?: string;
}

export function addManyUsers(user: Command): void {
  const command = ofOperator(user.command("add-many"))
    .description("Create the users that are missing, with a .creds file for each")
    .argument("<account>", "The account's name")
    .argument("[names...]", "The users' names")
    .option(...NAMES_FLAG)
    // Without a key, every user would silently get all permissions.
    .requiredOption(...KEY_FLAG)
    .option("--dir <folder>", "Where to write NAME.creds", "creds");
  command.action(async (account: string, args: string[], flags: Flags) => {
    const names = await readNames(args, flags.names, { allowsEmpty: true });
    return addUsers(placeOf(command, account), names.map(checkName), flags);
  });
}

export interface SortedUsers {
  readonly issuer: UserIssuer;
  readonly missing: readonly string[];
  /** Without the revoked ones. */
  readonly existing: readonly Entry[];
  readonly revoked: readonly Entry[];
}

/** Finds which users of a signing key exist, and throws for a name that the key cannot have. */
export function sortUsers(place: Place, names: readonly string[], key: string): SortedUsers {
  const { store, operator, account } = place;
  const issuer = userIssuer(place, { key });
  const stored = new Map(store.users(operator.name, account.name).map((one) => [one.name, one]));
  const missing = names.filter((name) => !stored.has(name));
  checkLetterCase([...stored.keys()], missing);
  for (const name of missing) {
    const fault = nameWarning(account, { name, issuer: issuer.key });
    if (fault !== null) throw new CliError(printable(fault));
  }
  const found = names.flatMap((name) => stored.get(name) ?? []);
  const foreign = found.find(({ token }) => token.issuer !== issuer.key);
  if (foreign !== undefined)
    throw new CliError(`user ${foreign.name} already exists, and the key ${key} did not sign it`);
  const isRevoked = ({ token }: Entry): boolean => revokedAt(account, token) !== null;
  return {
    issuer,
    missing,
    existing: found.filter((user) => !isRevoked(user)),
    revoked: found.filter(isRevoked),
  };
}

async function addUsers(place: Place, names: readonly string[], flags: Flags): Promise<void> {
  const { store, operator, account } = place;
  const { issuer, missing, existing, revoked } = sortUsers(place, names, flags.key);
  const fileOf = (name: string): string => join(flags.dir, `${name}.creds`);
  for (const name of missing)
    if (existsSync(fileOf(name))) throw new CliError(`${fileOf(name)} already exists`);
  for (const { name } of revoked) warn(`skipped ${name}, which is revoked`);
  const files = new Map<string, string>();
  for (const user of existing)
    if (!existsSync(fileOf(user.name))) files.set(fileOf(user.name), credsOf(place, user));
  const created = missing.map((name) => issuer.create(name));
  for (const { name, jwt, seed } of created) files.set(fileOf(name), credsText(jwt, seed));
  await store.saveNewUsers(operator.name, account.name, created);
  await replaceFiles(files);
  const existed = existing.length + revoked.length;
  const kept = existed === 0 ? "" : ` (${existed} existed)`;
  const added = `Added ${counted(created.length, "user")} to ${account.name}${kept}`;
  outLine(`${added}, and wrote ${counted(files.size, "file")} to ${flags.dir}`);
}

/** On macOS and Windows, the files of one such user would replace those of the other. */
export function checkLetterCase(stored: readonly string[], added: readonly string[]): void {
  const spellings = new Map(stored.map((name) => [name.toLowerCase(), name]));
  for (const name of added) {
    const other = spellings.get(name.toLowerCase());
    if (other !== undefined)
      throw new CliError(`the names ${other} and ${name} differ only in letter case`);
    spellings.set(name.toLowerCase(), name);
  }
}

export const credsOf = ({ store }: Place, user: Entry): string =>
  credsText(user.jwt, ownKey(store, user).seed);
