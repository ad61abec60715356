/** The service import that a request came through. Its replies pass only while that import lasts. */
import { type Latin1, utf8ToLatin1 } from "../bytes/ascii.ts";
import { effort } from "../contract/effort.ts";
import type { AccountSpec, ServiceImportSpec } from "../model/account/account-spec.ts";
import type { Account } from "../model/account/account.ts";
import { isSubset } from "../subject/subject.ts";

/** The estimated size of a pending response includes a subject of this length. */
const USUAL_SUBJECT = 128;

export class ImportGrant {
  readonly #importer: Account;
  readonly #import: ServiceImportSpec;
  /** The request's subject in the exporting account, before that account's mappings. */
  readonly #subject: Latin1;
  /** The importer's last definition that allowed the request. */
  #allowedBy: AccountSpec | null;

  constructor(importer: Account, spec: ServiceImportSpec, subject: Latin1) {
    this.#importer = importer;
    this.#import = spec;
    this.#subject = subject;
    this.#allowedBy = importer.spec;
  }

  get extraBytes(): number {
    return Math.max(0, this.#subject.length - USUAL_SUBJECT);
  }

  /** Whether a current import, changed or not, would still take the request to the exporter. */
  get holds(): boolean {
    const { spec } = this.#importer;
    if (spec === this.#allowedBy) return true;
    const { account, subject } = this.#import;
    effort.steps += spec?.imports.length ?? 0;
    const isAllowed = spec?.imports.some(
      (item) =>
        item.kind === "service" &&
        item.account === account &&
        (item.subject === subject || isSubset(this.#subject, utf8ToLatin1(item.subject))),
    );
    if (isAllowed === true) this.#allowedBy = spec;
    return isAllowed === true;
  }
}
