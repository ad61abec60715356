/**
 * The revocations of users that a server keeps beside its account JWTs. A memory resolver forgets a
 * pushed JWT at a restart, and a newer JWT may lack a revocation, so neither can hold one for good.
 */
import { messageOf } from "../../core/index.ts";

/** By a user's key or `*`, the date up to which its JWTs are refused. */
export type Revocations = ReadonlyMap<string, number>;
export type RevocationsByAccount = ReadonlyMap<string, Revocations>;

export interface RevocationFile {
  /** Whether a push adds to the file. What the file already has is enforced in any case. */
  savesPushes(): boolean;
  /** Null if there is no file. Throws if it is damaged or unreadable. */
  read(): RevocationsByAccount | null;
  /** Returns when the content is synced, or throws. */
  write(accounts: RevocationsByAccount): void;
}

/** The later date of each user. */
function union(lists: readonly (Revocations | undefined)[]): Revocations {
  const all = new Map<string, number>();
  for (const list of lists)
    for (const [user, date] of list ?? []) all.set(user, Math.max(date, all.get(user) ?? date));
  return all;
}

export class SavedRevocations {
  readonly #file: RevocationFile;
  #accounts: Map<string, Revocations>;
  /** Whether the last write has failed, so that the file may lack revocations. */
  #isUnsaved = false;

  /** Throws if the file is damaged, because ignoring it would let revoked users in. */
  constructor(file: RevocationFile) {
    this.#file = file;
    this.#accounts = new Map(file.read());
  }

  get savesPushes(): boolean {
    return this.#file.savesPushes();
  }

  /** An account's own revocations together with its saved ones. */
  beside(account: string, own: Revocations): Revocations {
    const saved = this.#accounts.get(account);
    return saved === undefined ? own : union([own, saved]);
  }

  /** Returns an error text or null. After an error, the revocations last until the server stops. */
  add(account: string, lists: readonly Revocations[]): string | null {
    const all = union([this.#accounts.get(account), ...lists]);
    if (all.size === 0) return null;
    this.#accounts.set(account, all);
    return this.#write();
  }

  /**
   * Follows a change of the file, and returns the accounts whose revocations differ now. A missing
   * or damaged file lifts no revocation, because its disk may only be away.
   */
  reread(failed: (fault: string) => void): string[] {
    const before = this.#accounts;
    try {
      this.#accounts = new Map(this.#file.read() ?? before);
    } catch (error) {
      failed(messageOf(error));
      return [];
    }
    if (this.#isUnsaved) {
      for (const [account, list] of before) this.#accounts.set(account, this.beside(account, list));
      const fault = this.#write();
      if (fault !== null) failed(fault);
    }
    return [...new Set([...before.keys(), ...this.#accounts.keys()])].filter((account) => {
      const [was, is] = [before.get(account), this.#accounts.get(account)];
      return was?.size !== is?.size || [...(was ?? [])].some(([user, at]) => is?.get(user) !== at);
    });
  }

  #write(): string | null {
    this.#isUnsaved = true;
    try {
      this.#file.write(this.#accounts);
    } catch (error) {
      return messageOf(error);
    }
    this.#isUnsaved = false;
    return null;
  }
}
