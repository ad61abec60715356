/** Expands `{{name()}}`, the authenticated name of a login, in the subjects of a configuration. */

const PLACEHOLDER = /\{\{name\(\)\}\}/i;
const ONE_TOKEN = /^[^.*>\s\p{Cc}\p{Cs}]{1,255}$/u;
/** Servers and inboxes use subjects that start with these characters. */
const RESERVED = /^[$_]/;

/** Why `withName` refuses a name, for messages. */
export const NAME_RULE =
  "a name may have at most 255 characters, no dot, space or wildcard, and no leading $ or _ at the start of a subject";

export const isNameTemplate = (subject: string): boolean => PLACEHOLDER.test(subject);

/** Null if the name could make the result match the subjects of another name, or of the server. */
export function withName(template: string, name: string): string | null {
  const parts = template.split(PLACEHOLDER);
  if (parts.length === 1) return template;
  const isSafe = ONE_TOKEN.test(name) && !(parts[0] === "" && RESERVED.test(name));
  return isSafe ? parts.join(name) : null;
}

/** A pattern that covers the template's result for every name, also for one of several tokens. */
export function forAnyName(template: string): string {
  const [before = "", after] = template.split(PLACEHOLDER);
  return after === undefined ? template : `${before.slice(0, before.lastIndexOf(".") + 1)}>`;
}
