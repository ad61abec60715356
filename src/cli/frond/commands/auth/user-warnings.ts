/** Warnings about a login that will not do what its issuer probably expects. */
import type { Entry } from "../../client/nsc-store.ts";
import { warn } from "../../text/output.ts";
import { membersOf, scopeOf, texts } from "./claims.ts";
import { revokedAt } from "./revocation.ts";

const NAME = /\{\{\s*name\(\)\s*\}\}/gi;

/** Writes the warnings to standard error. They never change the exit code. */
export function warnAboutUser(account: Entry, user: Entry): void {
  for (const text of [nameWarning(account, user.token), revocationWarning(account, user)])
    if (text !== null) warn(text);
}

/** Servers put a name into a template as it is, so it can add tokens or wildcards to a subject. */
export function nameWarning(
  account: Entry,
  { name, issuer }: Pick<Entry["token"], "name" | "issuer">,
): string | null {
  const scope = scopeOf(account, issuer);
  if (scope === null || !/[.\s*>]/.test(name)) return null;
  const rules = (["pub", "sub"] as const).flatMap((way) =>
    (["allow", "deny"] as const).flatMap((list) => {
      const subjects = texts(membersOf(scope.template[way])[list])
        .filter((template) => template.search(NAME) >= 0)
        .map((template) => template.replaceAll(NAME, () => name));
      const verb = `may ${list === "deny" ? "not " : ""}${way === "pub" ? "publish" : "subscribe"}`;
      return subjects.length === 0 ? [] : [`${verb} to ${subjects.join(", ")}`];
    }),
  );
  if (rules.length === 0) return null;
  return (
    `the role ${scope.role} puts the name "${name}" into subjects, so this user ${rules.join(" and ")}. ` +
    `${effectOf(name)}. Use a name without dots, spaces, * and >`
  );
}

function effectOf(name: string): string {
  const [first = "", ...others] = name.split(".");
  if (/\s/.test(name) || others.includes("")) return "Servers reject such subjects";
  if (first === "*" || first === ">") return "A wildcard matches the subjects of every other user";
  if (others.length > 0) return `These can lie within the subjects of a user named "${first}"`;
  return "Some clients reject such subjects";
}

function revocationWarning(account: Entry, { name, token }: Entry): string | null {
  if (revokedAt(account, token) === null) return null;
  return (
    `user ${name} is revoked, so servers refuse these credentials. ` +
    "To let the user in again, repeat the command with --reinstate"
  );
}
