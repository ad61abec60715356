/**
 * Reads and writes nsc's store: the JWTs of operators, accounts and users, and their keys. File
 * names, locations and modes are nsc's, so both tools can work on the same store.
 */
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { homedir } from "node:os";
import { dirname, join } from "node:path";
import { decodeWhole, type WholeJwt } from "../../../auth/index.ts";
import { NodeCrypto } from "../../../platform/crypto/crypto.ts";
import { credsText } from "../../../auth/keys/creds-text.ts";
import type { NewKey } from "../../../service/setup/init.ts";
import { writeAtomicallySync, replaceFiles } from "../../../platform/files/atomic-write.ts";
import { removeDurably, makeFoldersDurably } from "../../../platform/files/durable-folders.ts";
import { CliError } from "../errors.ts";

export const crypto = new NodeCrypto();

interface NscConfig {
  readonly store_root?: string;
  readonly operator?: string;
  readonly account?: string;
}

/** A JWT in the store, with the name of its file. */
export interface Entry {
  readonly name: string;
  readonly jwt: string;
  readonly token: WholeJwt;
}

/** A user that has been signed, but is not in the store yet. */
export interface NewUser extends NewKey {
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

  operators(): readonly Entry[] {
    return namesIn(this.#stores).flatMap((name) => {
      return this.#read(join(this.#stores, name, `${name}.jwt`), name) ?? [];
    });
  }

  /** The named operator, or else the selected one, or else the only one. */
  operator(name?: string): Entry {
    const all = this.operators();
    const wanted = name ?? this.#config.operator;
    const found = all.find((each) => each.name === wanted || each.token.subject === wanted);
    if (found !== undefined) return found;
    const [only, ...others] = all;
    if (name === undefined && only !== undefined && others.length === 0) return only;
    throw new CliError(name === undefined ? "no operator is selected" : `unknown operator ${name}`);
  }

  accounts(operator: string): readonly Entry[] {
    const dir = join(this.#stores, operator, "accounts");
    return namesIn(dir).flatMap((name) => this.#read(join(dir, name, `${name}.jwt`), name) ?? []);
  }

  account(operator: string, name?: string): Entry {
    const wanted = name ?? this.#config.account;
    const found =
      this.findAccount(operator, wanted ?? "") ??
      this.accounts(operator).find((each) => each.token.subject === wanted);
    if (found !== undefined) return found;
    throw new CliError(name === undefined ? "no account is selected" : `unknown account ${name}`);
  }

  /** Verifies only this account's JWT, because an operator may have thousands. */
  findAccount(operator: string, name: string): Entry | null {
    const dir = join(this.#stores, operator, "accounts");
    return namesIn(dir).includes(name) ? this.#read(join(dir, name, `${name}.jwt`), name) : null;
  }

  /** Counts the users' files without reading them. */
  userCount(operator: string, account: string): number {
    return filesIn(join(this.#stores, operator, "accounts", account, "users"), ".jwt").length;
  }

  users(operator: string, account: string): readonly Entry[] {
    const dir = join(this.#stores, operator, "accounts", account, "users");
    return filesIn(dir, ".jwt").flatMap((name) => this.#read(join(dir, `${name}.jwt`), name) ?? []);
  }

  user(operator: string, account: string, name: string): Entry {
    const found = this.findUser(operator, account, name);
    if (found !== null) return found;
    throw new CliError(`unknown user ${name}`);
  }

  /** Verifies only this user's JWT, because an account may have thousands. */
  findUser(operator: string, account: string, name: string): Entry | null {
    const dir = join(this.#stores, operator, "accounts", account, "users");
    return filesIn(dir, ".jwt").includes(name) ? this.#read(join(dir, `${name}.jwt`), name) : null;
  }

  /** Whether the operator is managed: a service holds its keys and signs its accounts. */
  isManaged(operator: string): boolean {
    const file = join(this.#stores, operator, ".nsc");
    return existsSync(file) && /"managed":\s*true/.test(readFileSync(file, "utf8"));
  }

  /** The seed of a public key; null if it is not here. */
  seed(key: string): string | null {
    const file = this.#keyFile(key);
    return existsSync(file) ? readFileSync(file, "utf8").trim() : null;
  }

  saveKey({ key, seed }: NewKey): void {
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
    writeSecret(join(dir, `${name}.jwt`), jwt);
    if (!isNew) return;
    const others = keepsSelection ? this.operators().filter((one) => one.name !== name) : [];
    if (others.length > 1 || (others.length > 0 && this.#config.operator)) return;
    // The only operator was selected without being named.
    const operator = others[0]?.name ?? name;
    this.#config = { store_root: this.#stores, ...this.#config, operator, account: "" };
    writeSecret(this.#configFile, JSON.stringify(this.#config));
  }

  saveAccount(operator: string, name: string, jwt: string): void {
    writeSecret(join(this.#stores, operator, "accounts", name, `${name}.jwt`), jwt);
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

  #userFile(operator: string, account: string, name: string): string {
    return join(this.#stores, operator, "accounts", account, "users", `${name}.jwt`);
  }

  #credsFile(operator: string, account: string, name: string): string {
    return join(this.#keys, "creds", operator, account, `${name}.creds`);
  }

  #keyFile(key: string): string {
    return join(this.#keys, "keys", key.slice(0, 1), key.slice(1, 3), `${key}.nk`);
  }

  #read(file: string, name: string): Entry | null {
    if (!existsSync(file)) return null;
    const jwt = readFileSync(file, "utf8").trim();
    const decoded = decodeWhole(crypto, jwt);
    return decoded.ok ? { name, jwt, token: decoded.claims } : null;
  }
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

function namesIn(dir: string): readonly string[] {
  if (!existsSync(dir)) return [];
  return readdirSync(dir, { withFileTypes: true })
    .filter((each) => each.isDirectory())
    .map((each) => each.name)
    .sort();
}

function filesIn(dir: string, ending: string): readonly string[] {
  if (!existsSync(dir)) return [];
  return readdirSync(dir)
    .filter((name) => name.endsWith(ending))
    .map((name) => name.slice(0, -ending.length))
    .sort();
}

function writeSecret(file: string, text: string): void {
  makeFoldersDurably(dirname(file), { keepsOwner: false });
  writeAtomicallySync(file, text);
}
