/**
 * What a service import still allows after its account has changed. Replies pass only while their
 * request would. All requests through one import share its grant.
 */
import { type Latin1, utf8ToLatin1 } from "../bytes/ascii.ts";
import { effort } from "../contract/effort.ts";
import type { AccountSpec, ServiceImportSpec } from "../model/account/account-spec.ts";
import type { Account } from "../model/account/account.ts";
import { isSubset } from "../subject/subject.ts";

export class ImportGrant {
  readonly #importer: Account;
  readonly #import: ServiceImportSpec;
  /** The importer's definition that `#others` was computed for. */
  #checked: AccountSpec | null;
  /** Null while the import exists. Then the subjects of the other imports from its exporter. */
  #others: readonly Latin1[] | null = null;

  constructor(importer: Account, spec: ServiceImportSpec) {
    this.#importer = importer;
    this.#import = spec;
    this.#checked = importer.spec;
  }

  /** Whether a current import, changed or not, would take a request to this subject of the exporter. */
  allows(request: Latin1): boolean {
    if (this.#importer.spec !== this.#checked) this.#check();
    const others = this.#others;
    if (others === null) return true;
    effort.steps += others.length;
    for (const subject of others) if (isSubset(request, subject)) return true;
    return false;
  }

  #check(): void {
    this.#checked = this.#importer.spec;
    const imports = this.#checked?.imports ?? [];
    effort.steps += imports.length;
    const subjects = imports
      .filter(({ kind, account }) => kind === "service" && account === this.#import.account)
      .map(({ subject }) => subject);
    this.#others = subjects.includes(this.#import.subject)
      ? null
      : subjects.map((subject) => utf8ToLatin1(subject));
  }
}
