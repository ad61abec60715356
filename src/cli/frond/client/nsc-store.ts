/**
 * Reads and writes nsc's store: the JWTs of operators, accounts and users, and their keys. File
 * names, locations and modes are nsc's, so both tools can work on the same store.
 */
import { existsSync, readFileSync } from "node:fs";
import { homedir } from "node:os";
import { dirname, join, basename } from "node:path";
import { type KeyPair, findSeed, idOfKey, isKeyId, keyPairOf } from "../../../auth/index.ts";
import { credsText } from "../../../auth/keys/creds-text.ts";
import { writeAtomicallySync, replaceFiles } from "../../../platform/files/atomic-write.ts";
import { removeDurably, makeFoldersDurably } from "../../../platform/files/durable-folders.ts";
import { CliError } from "../errors.ts";
import { algorithmOfNkey } from "../../../core/bytes/ml-dsa-nkey.ts";
import {
  allOf,
  crypto,
  type Entry,
  entryOfKey,
  findEntry,
  foldersIn,
  listEntries,
  type Listing,
  namesIn,
  type Shelf,
  unlessMissing,
  UnreadableEntry,
} from "./nsc-entries.ts";

export { crypto, type Entry };

/** The name of the system account that `frond auth operator add` creates. */
export const SYSTEM_ACCOUNT = "SYSTEM";

interface NscConfig {
  readonly store_root?: string;
  readonly operator?: string;
  readonly account?: string;
}

/** A user that has been signed, but is not in the store yet. */
export interface NewUser extends KeyPair {
  readonly name: string;
  readonly jwt: string;
}

export class NscStore {
  readonly #configFile: string;
  #config: NscConfig;
  readonly #keys: string;
  readonly #stores: string;

  constructor(env: NodeJS.ProcessEnv = process.env) {
    const home = env["HOME"] || homedir();
    const config =
      env["NSC_HOME"] ||
      currentOrLegacy(
        join(env["XDG_CONFIG_HOME"] || join(home, ".config"), "nats", "nsc"),
        join(home, ".nsc"),
        "nsc.json",
      );
    const data = join(env["XDG_DATA_HOME"] || join(home, ".local", "share"), "nats", "nsc");
    this.#configFile = join(config, "nsc.json");
    this.#config = readConfig(this.#configFile);
    this.#keys = env["NKEYS_PATH"] || currentOrLegacy(join(data, "keys"), join(home, ".nkeys"));
    this.#stores =
      this.#config.store_root || currentOrLegacy(join(data, "stores"), join(home, ".nsc", "nats"));
  }

  /** The folders with the JWTs and the keys, for a backup. */
  get folders(): readonly string[] {
    return [this.#stores, this.#keys];
  }

  get selectedOperator(): string | undefined {
    return this.#config.operator;
  }

  /** An interrupted `operator add` leaves a folder with only a system account, which is no entry. */
  operatorNames(): readonly string[] {
    return foldersIn(this.#stores).filter((name) => {
      if (existsSync(this.#operatorFile(name))) return true;
      return this.accountNames(name).some((account) => account !== SYSTEM_ACCOUNT);
    });
  }

  listOperators(): Listing {
    return listEntries(this.#operators());
  }

  /** The named operator, or else the selected one, or else the only one. */
  operator(name?: string): Entry {
    const shelf = this.#operators();
    const wanted = name ?? this.#config.operator ?? "";
    const found = findEntry(shelf, wanted) ?? byKey(shelf, wanted);
    if (found !== null) return found;
    const [only, ...others] = name === undefined ? allOf(listEntries(shelf)) : [];
    if (only !== undefined && others.length === 0) return only;
    throw new CliError(name === undefined ? "no operator is selected" : `unknown operator ${name}`);
  }

  /** An interrupted `account add` leaves a folder without a JWT and users, which is no entry. */
  accountNames(operator: string): readonly string[] {
    const dir = join(this.#stores, operator, "accounts");
    return foldersIn(dir).filter((name) =>
      namesIn(join(dir, name)).some((file) => file === `${name}.jwt` || file === "users"),
    );
  }

  listAccounts(operator: string): Listing {
    return listEntries(this.#accounts(operator));
  }

  /** Throws if any of them cannot be read. */
  accounts(operator: string): readonly Entry[] {
    return allOf(this.listAccounts(operator));
  }

  /** The account with this name or key, or else the selected one. */
  account(operator: string, name?: string): Entry {
    const found = this.findAccount(operator, name ?? this.#config.account ?? "");
    if (found !== null) return found;
    throw new CliError(name === undefined ? "no account is selected" : `unknown account ${name}`);
  }

  /** For a name, it verifies only that account's JWT, because an operator may have thousands. */
  findAccount(operator: string, nameOrKey: string): Entry | null {
    const shelf = this.#accounts(operator);
    return findEntry(shelf, nameOrKey) ?? byKey(shelf, nameOrKey);
  }

  /** Counts the users' files without reading them. */
  userCount(operator: string, account: string): number {
    return this.#users(operator, account).names.length;
  }

  listUsers(operator: string, account: string): Listing {
    return listEntries(this.#users(operator, account));
  }

  /** Throws if any of them cannot be read. */
  users(operator: string, account: string): readonly Entry[] {
    return allOf(this.listUsers(operator, account));
  }

  user(operator: string, account: string, name: string): Entry {
    const found = this.findUser(operator, account, name);
    if (found !== null) return found;
    throw new CliError(`unknown user ${name}`);
  }

  /** Verifies only this user's JWT, because an account may have thousands. */
  findUser(operator: string, account: string, name: string): Entry | null {
    return findEntry(this.#users(operator, account), name);
  }

  /** Whether the operator is managed: a service holds its keys and signs its accounts. */
  isManaged(operator: string): boolean {
    const file = join(this.#stores, operator, ".nsc");
    return existsSync(file) && /"managed":\s*true/.test(readFileSync(file, "utf8"));
  }

  /** The key pair that claims name by `key`; null if its seed is not here. */
  keyPair(key: string): KeyPair | null {
    const file = this.#keyFile(key);
    const text = unlessMissing(file, () => readFileSync(file, "utf8"));
    if (text === null) return null;
    const pair = keyPairOf(crypto, findSeed(text) ?? "");
    if (pair?.key !== key) throw new UnreadableEntry(file, "it does not hold the seed of that key");
    return pair;
  }

  saveKey({ key, seed }: KeyPair): void {
    writeSecret(this.#keyFile(key), seed);
  }

  /** Saves an operator. As in nsc, a new one becomes the selected operator, unless `keepsSelection`. */
  saveOperator(name: string, jwt: string, keepsSelection = false): void {
    const dir = join(this.#stores, name);
    const info = join(dir, ".nsc");
    const isNew = !existsSync(info);
    if (isNew) {
      const about = { managed: false, name, kind: "operator", version: "1" };
      writeSecret(info, JSON.stringify(about));
    }
    writeSecret(this.#operatorFile(name), jwt);
    if (!isNew) return;
    const others = keepsSelection ? this.operatorNames().filter((one) => one !== name) : [];
    if (others.length > 1 || (others.length > 0 && this.#config.operator)) return;
    // The only operator was selected without being named.
    const operator = others[0] ?? name;
    this.#config = { store_root: this.#stores, ...this.#config, operator, account: "" };
    writeSecret(this.#configFile, JSON.stringify(this.#config));
  }

  saveAccount(operator: string, name: string, jwt: string): void {
    writeSecret(this.#accountFile(operator, name), jwt);
  }

  saveUser(operator: string, account: string, name: string, jwt: string): void {
    writeSecret(this.#userFile(operator, account, name), jwt);
  }

  /** Saves the JWTs last, so that an interruption leaves no user without its key. */
  async saveNewUsers(operator: string, account: string, users: readonly NewUser[]): Promise<void> {
    const secrets = new Map<string, string>();
    const jwts = new Map<string, string>();
    for (const { name, key, seed, jwt } of users) {
      secrets.set(this.#keyFile(key), seed);
      secrets.set(this.#credsFile(operator, account, name), credsText(jwt, seed));
      jwts.set(this.#userFile(operator, account, name), jwt);
    }
    await replaceFiles(secrets);
    await replaceFiles(jwts);
  }

  /** Saves a user's creds file where nsc keeps it, and returns the path. */
  saveCreds(operator: string, account: string, name: string, text: string): string {
    const file = this.#credsFile(operator, account, name);
    writeSecret(file, text);
    return file;
  }

  /** Removes JWTs. The keys stay, because JWTs that they signed may still be in use. */
  remove(operator: string, account?: string, user?: string): void {
    const root = join(this.#stores, operator);
    if (account === undefined) removeDurably(root, { recursive: true });
    else if (user === undefined)
      removeDurably(join(root, "accounts", account), { recursive: true });
    else {
      removeDurably(this.#userFile(operator, account, user));
      removeDurably(this.#credsFile(operator, account, user), { force: true });
    }
  }

  #operators(): Shelf {
    return {
      kind: "operator",
      names: this.operatorNames(),
      fileOf: (name) => this.#operatorFile(name),
      issuerKeys: () => undefined,
    };
  }

  #accounts(operator: string): Shelf {
    return {
      kind: "account",
      names: this.accountNames(operator),
      fileOf: (name) => this.#accountFile(operator, name),
      issuerKeys: () => this.operator(operator).token.keys,
    };
  }

  #users(operator: string, account: string): Shelf {
    const files = namesIn(join(this.#stores, operator, "accounts", account, "users"));
    return {
      kind: "user",
      names: files
        .filter((file) => file.endsWith(".jwt"))
        .map((file) => basename(file, ".jwt"))
        .sort(),
      fileOf: (name) => this.#userFile(operator, account, name),
      issuerKeys: () => this.account(operator, account).token.keys,
    };
  }

  #operatorFile(name: string): string {
    return join(this.#stores, name, `${name}.jwt`);
  }

  #accountFile(operator: string, name: string): string {
    return join(this.#stores, operator, "accounts", name, `${name}.jwt`);
  }

  #userFile(operator: string, account: string, name: string): string {
    return join(this.#stores, operator, "accounts", account, "users", `${name}.jwt`);
  }

  #credsFile(operator: string, account: string, name: string): string {
    return join(this.#keys, "creds", operator, account, `${name}.creds`);
  }

  #keyFile(key: string): string {
    // All ML-DSA IDs of one kind and algorithm start alike, so nsc adds a level for them.
    const shard =
      algorithmOfNkey(key) === "ed25519" ? [key.slice(1, 3)] : [key.slice(1, 4), key.slice(4, 6)];
    return join(this.#keys, "keys", key.slice(0, 1), ...shard, `${key}.nk`);
  }
}

/** Null unless the text is a public key or its ID, and the shelf has an entry about it. */
function byKey(shelf: Shelf, text: string): Entry | null {
  const key = idOfKey(crypto, text);
  return isKeyId(key) ? (entryOfKey(listEntries(shelf), key) ?? null) : null;
}

/** As nsc does, uses the legacy location if it exists and the current one does not. */
function currentOrLegacy(place: string, old: string, file = ""): string {
  return !existsSync(join(place, file)) && existsSync(join(old, file)) ? old : place;
}

function readConfig(file: string): NscConfig {
  if (!existsSync(file)) return {};
  try {
    return JSON.parse(readFileSync(file, "utf8")) as NscConfig;
  } catch {
    throw new CliError(`${file} cannot be read: it is not valid JSON`);
  }
}

function writeSecret(file: string, text: string): void {
  makeFoldersDurably(dirname(file), { keepsOwner: false });
  writeAtomicallySync(file, text);
}
