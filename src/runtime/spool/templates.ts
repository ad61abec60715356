/** Makes the spool of one device from a template, the entry with `user: "*"`. */
import type { LeafSpoolOptions } from "../../config/index.ts";
import { withName } from "../../core/index.ts";
import type { SpoolOwner } from "../../spool/index.ts";
import { explicitUsers, templateEntry } from "./leaf-entries.ts";
import { namedSubjects, type WantedSpool } from "./wanted.ts";

/** The name appears in logs and files even if no subject contains it. */
const PRINTABLE = /^[^\p{Cc}\p{Cs}]{1,255}$/u;
const USER_PREFIX = "user ";

/** The templates of one configuration. */
export class Templates {
  readonly all: readonly WantedSpool[];
  readonly #entries: readonly LeafSpoolOptions[];
  readonly #systemAccount: string;

  constructor(wanted: readonly WantedSpool[], systemAccount: string) {
    this.all = wanted.filter((one) => one.isTemplate);
    this.#entries = this.all[0]?.entries ?? [];
    this.#systemAccount = systemAccount;
  }

  of(account: string): WantedSpool | undefined {
    const entry = templateEntry(this.#entries, account, this.#systemAccount);
    return entry && this.all.find(({ leaf }) => leaf === entry);
  }

  /** The spool that a template wants for the owner of an existing one, unless an entry names it. */
  forOwner({ kind, account, peers }: SpoolOwner): WantedSpool | null {
    const [peer = ""] = peers;
    if (kind !== "leaf" || peers.length !== 1 || !peer.startsWith(USER_PREFIX)) return null;
    const [template, name] = [this.of(account), peer.slice(USER_PREFIX.length)];
    const isExempt = explicitUsers(this.#entries, name).some(
      (one) =>
        one.subjects.length === 0 && one.name === null && (one.account ?? account) === account,
    );
    return template === undefined || isExempt ? null : deviceSpool(template, account, name);
  }
}

/** Null if the name could reach the subjects of another device. */
export function deviceSpool(
  template: WantedSpool,
  account: string,
  name: string,
): WantedSpool | null {
  const { policy, urgent } = template;
  const entry = template.leaf as LeafSpoolOptions;
  const isSafe = [...entry.subjects, ...entry.latest].every((one) => withName(one, name) !== null);
  if (!isSafe || !PRINTABLE.test(name)) return null;
  const subjects = policy.withCopies(namedSubjects(entry.subjects, name));
  const latest = namedSubjects(entry.latest, name);
  const options = { ...entry, user: name, account, subjects, latest };
  const peer = USER_PREFIX + name;
  const owner = { ...template.owner, account, peers: [peer] };
  return {
    ...template,
    options,
    urgent: namedSubjects(urgent, name),
    owner,
    peer,
    leaf: options,
    isTemplate: false,
    template,
  };
}
