/** Expands `{{name()}}` in the permissions of a configured user. */
import {
  forAnyName,
  isNameTemplate,
  type Permissions,
  type SubjectRules,
  withName,
} from "../../core/index.ts";

/** For a name that `withName` refuses, an allow entry is dropped and a deny entry covers all names. */
export function permissionsFor(name: string, permissions: Permissions | null): Permissions | null {
  if (permissions === null) return null;
  const publish = rulesFor(name, permissions.publish);
  const subscribe = rulesFor(name, permissions.subscribe);
  if (publish === permissions.publish && subscribe === permissions.subscribe) return permissions;
  return { ...permissions, publish, subscribe };
}

function rulesFor(name: string, rules: SubjectRules): SubjectRules {
  const { allow, deny } = rules;
  if (allow?.some(isNameTemplate) !== true && !deny.some(isNameTemplate)) return rules;
  const allowed = allow?.flatMap((entry) => withName(entry, name) ?? []) ?? null;
  const denied = deny.map((entry) => withName(entry, name) ?? forAnyName(subjectOf(entry)));
  // An allow list that has become empty must not allow everything.
  const isClosed = allowed?.length === 0 && allow?.length !== 0;
  return { allow: allowed, deny: isClosed ? [...denied, ">"] : denied };
}

/** An entry of a subscribe list may name a queue after the subject. */
const subjectOf = (entry: string): string => entry.trim().split(/[ \t\n\r\f]+/)[0] ?? entry;
