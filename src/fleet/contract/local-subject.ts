/** With `strip_prefix`, finds the subject on which local programs get a command. */
import { isNameTemplate, isSubset, type Latin1, utf8ToLatin1, withName } from "../../core/index.ts";

/** The commands that match `pattern` lose their first `tokens`. */
export interface CommandPrefix {
  readonly pattern: Latin1;
  readonly tokens: number;
}

/** A prefix ends with the device's name, or in a subject without the name before the first wildcard. */
export function commandPrefixes(templates: readonly string[], name: string): CommandPrefix[] {
  return templates.flatMap((template) => {
    const [pattern, parts] = [withName(template, name), template.split(".")];
    if (pattern === null) return [];
    const afterName = parts.findIndex(isNameTemplate) + 1 || parts.lastIndexOf(name) + 1;
    const tokens = afterName || parts.findIndex((one) => one === "*" || one === ">");
    return tokens > 0 && tokens < parts.length ? { pattern: utf8ToLatin1(pattern), tokens } : [];
  });
}

export function localSubject(subject: Latin1, prefixes: readonly CommandPrefix[] = []): Latin1 {
  const prefix = prefixes.find(({ pattern }) => isSubset(subject, pattern));
  return prefix ? (subject.split(".").slice(prefix.tokens).join(".") as Latin1) : subject;
}
