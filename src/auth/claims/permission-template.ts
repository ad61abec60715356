/**
 * Expands the permission templates of scoped signing keys. A template's subjects may refer to the
 * user and its account (`{{name()}}`, `{{tag(region)}}`). A tag yields one subject per value.
 */
import { isValidSubject } from "../../core/subject/subject.ts";
import type { AccountClaims, UserScope } from "./account.ts";
import { isBlank, type SubjectClaims, type UserClaims, type UserRights } from "./user.ts";

const MAX_EXPANSIONS = 4096;
const NOT_ASCII = /[\u0080-\uffff]/;
/** Yields each `{{…}}` placeholder and its content, in linear time. */
function* placeholders(template: string): Generator<[whole: string, inner: string]> {
  for (let open = template.indexOf("{{"); open >= 0;) {
    const close = template.indexOf("}", open + 2);
    if (close < 0) return;
    const isWhole = close > open + 2 && template[close + 1] === "}";
    if (isWhole) yield [template.slice(open, close + 2), template.slice(open + 2, close)];
    open = template.indexOf("{{", close + (isWhole ? 2 : 1));
  }
}

/**
 * Limits template expansion, which a long name could use to fill the heap. nats-server does not.
 */
export interface TemplateLimit {
  /** The maximum bytes generated for one user, including intermediate results. */
  maxBytes(): number;
  /** Reports that a user of this account exceeded the limit. */
  reached(account: string): void;
}

export type ScopedRights =
  | { readonly ok: true; readonly rights: UserRights }
  | { readonly ok: false; readonly fault: "blank" | "template"; readonly error: string };

/** The rights that the scope gives this user. */
export function scopedRights(
  scope: UserScope,
  user: UserClaims,
  account: AccountClaims,
  limit: TemplateLimit,
): ScopedRights {
  if (!isBlank(user.rights)) {
    const error = "scoped users require no permissions or limits set";
    return { ok: false, fault: "blank", error };
  }
  try {
    const { permissions } = scope.template;
    const expand = new Expansion(user, account, limit);
    const publish = expand.lists(permissions.publish);
    const subscribe = expand.lists(permissions.subscribe);
    return {
      ok: true,
      rights: { ...scope.template, permissions: { ...permissions, publish, subscribe } },
    };
  } catch (cause) {
    if (cause instanceof TemplateError) {
      return { ok: false, fault: "template", error: cause.message };
    }
    throw cause;
  }
}

/** Whether a new name or new tags of the account can take a right from the scope's users. */
export function narrowsScope(
  scope: UserScope,
  before: AccountClaims,
  after: AccountClaims,
): boolean {
  const { publish, subscribe } = scope.template.permissions;
  const lacksValue = (list: readonly string[], from: AccountClaims, to: AccountClaims): boolean => {
    const kept = new Set(accountValues(list, to));
    return accountValues(list, from).some((value) => !kept.has(value));
  };
  const deny = [...publish.deny, ...subscribe.deny];
  // A deny entry whose tag is missing refuses the login.
  const all = [...publish.allow, ...subscribe.allow, ...deny];
  return lacksValue(all, before, after) || lacksValue(deny, after, before);
}

/** The account's name and tags, as far as these templates refer to them. */
function accountValues(templates: readonly string[], { name, tags }: AccountClaims): string[] {
  const stem = (operation: string): string =>
    operation
      .trim()
      .toLowerCase()
      .replace(/[:)].*/s, "");
  const used = new Set(
    templates.flatMap((each) => Array.from(placeholders(each), ([, inner]) => stem(inner))),
  );
  if (used.size === 0) return [];
  const values = [`account-name()${name}`, ...tags.map((tag) => `account-tag(${tag})`)];
  return values.filter((value) => used.has(stem(value)));
}

class TemplateError extends Error {}

class Expansion {
  readonly #user: UserClaims;
  readonly #account: AccountClaims;
  readonly #limit: TemplateLimit;
  #spent = 0;

  constructor(user: UserClaims, account: AccountClaims, limit: TemplateLimit) {
    this.#limit = limit;
    this.#user = user;
    this.#account = account;
  }

  lists({ allow, deny }: SubjectClaims): SubjectClaims {
    const allowed = this.#list(allow, false);
    const denied = this.#list(deny, true);
    // An allow list that expands to nothing must not allow everything.
    const closed = allow.length > 0 && allowed.length === 0;
    return { allow: allowed, deny: closed ? [...denied, ">"] : denied };
  }

  /**
   * Expands a list. An invalid result is an error in a deny list (`strict`), and dropped otherwise.
   */
  #list(list: readonly string[], strict: boolean): readonly string[] {
    if (!list.some((subject) => placeholders(subject).next().done !== true)) return list;
    const out: string[] = [];
    for (const template of list) {
      for (const subject of this.#subjects(template, strict)) {
        if (isValidSubject(subject)) out.push(subject);
        else if (strict) throw new TemplateError("generated invalid subject");
      }
      if (out.length > MAX_EXPANSIONS) throw tooMany();
    }
    return out;
  }

  #subjects(template: string, strict: boolean): readonly string[] {
    let subjects: readonly string[] = [template];
    for (const [whole, inner] of placeholders(template)) {
      const values = this.#values(template, inner.trim(), strict);
      if (subjects.length * values.length > MAX_EXPANSIONS) throw tooMany();
      // Each placeholder multiplies the results, but a value replaces all its occurrences at once.
      subjects = subjects.flatMap((subject) => {
        const parts = subject.split(whole);
        return values.map((value) => {
          const length = subject.length + (parts.length - 1) * value.length;
          // Non-ASCII text is stored twice: as UTF-16 and as UTF-8 bytes.
          this.#spend(NOT_ASCII.test(value) || NOT_ASCII.test(subject) ? 4 * length : length);
          return parts.join(value);
        });
      });
    }
    return [...new Set(subjects)];
  }

  #spend(bytes: number): void {
    this.#spent += bytes;
    const max = this.#limit.maxBytes();
    if (this.#spent <= max) return;
    this.#limit.reached(this.#account.subject);
    throw tooMany(`${max} bytes`);
  }

  #values(template: string, operation: string, strict: boolean): readonly string[] {
    const name = operation.toLowerCase();
    if (name === "name()") return [this.#user.name];
    if (name === "subject()") return [this.#user.subject];
    if (name === "account-name()") return [this.#account.name];
    if (name === "account-subject()") return [this.#user.issuerAccount];
    const [, whose, tag] = /^(tag|account-tag)\((.*)\)$/.exec(name) ?? [];
    if (whose === undefined || tag === undefined) {
      throw new TemplateError(`template operation in "${template}": "${operation}" is not defined`);
    }
    const tags = whose === "tag" ? this.#user.tags : this.#account.tags;
    this.#spend(tags.length);
    const prefix = `${tag}:`;
    const values = tags.filter((t) => t.startsWith(prefix)).map((t) => t.slice(prefix.length));
    if (values.length > 0) return values;
    if (strict) {
      const cause = `"${tag}" is not defined`;
      throw new TemplateError(`generated invalid subject "${template}": ${cause}`);
    }
    // Becomes an invalid subject, which an allow list drops.
    return [" "];
  }
}

function tooMany(limit = String(MAX_EXPANSIONS)): TemplateError {
  return new TemplateError(`template expansion exceeds limit: ${limit}`);
}
