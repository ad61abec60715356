/** Formats option values as Go does, for the log lines and refusals of a reload. */
import { formatDuration } from "../../core/index.ts";
import type { LeafAuthorizationOptions } from "../options.ts";

/** Formats a list as `[a b]`, a map as `map[k:v]`, and an unset value as "". */
export function showOption(value: unknown): string {
  if (value === null || value === undefined) return "";
  if (Array.isArray(value)) return `[${value.map(showOption).join(" ")}]`;
  if (typeof value === "string") return value;
  if (typeof value !== "object") return JSON.stringify(value);
  const members = Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1));
  return `map[${members.map(([name, member]) => `${name}:${showOption(member)}`).join(" ")}]`;
}

/** Formats a duration. An unset one prints as `0s`. */
export function showMillis(value: unknown): string {
  return formatDuration(typeof value === "number" ? value : 0);
}

export const showSecret = (text: string | null | undefined): string => (text ? "[REDACTED]" : "");

/** Describes the first difference between two leaf authorizations, with passwords redacted. */
export function authorizationDifference(
  old: LeafAuthorizationOptions | null,
  next: LeafAuthorizationOptions | null,
): string {
  const line = (field: string, a: string, b: string): string =>
    `field "${field}": old=${a}, new=${b}`;
  if ((old?.user ?? "") !== (next?.user ?? "")) {
    return line("Username", old?.user ?? "", next?.user ?? "");
  }
  if ((old?.password ?? "") !== (next?.password ?? "")) {
    return line("Password", showSecret(old?.password), showSecret(next?.password));
  }
  if (JSON.stringify(old?.users ?? []) !== JSON.stringify(next?.users ?? [])) {
    return `field "Users": ${userChanges(old?.users ?? [], next?.users ?? [])}`;
  }
  if ((old?.nkey ?? "") !== (next?.nkey ?? "")) {
    return line("Nkey", old?.nkey ?? "", next?.nkey ?? "");
  }
  if ((old?.timeout ?? 0) !== (next?.timeout ?? 0)) {
    return line(
      "AuthTimeout",
      String((old?.timeout ?? 0) / 1000),
      String((next?.timeout ?? 0) / 1000),
    );
  }
  if ((old?.account ?? "") !== (next?.account ?? "")) {
    return line("Account", old?.account ?? "", next?.account ?? "");
  }
  return 'field "Authorization" has changed';
}

type LeafUsers = LeafAuthorizationOptions["users"];

/** Names the first user that differs, and how. */
function userChanges(old: LeafUsers, next: LeafUsers): string {
  const before = new Map(old.map((entry) => [entry.user, entry]));
  for (const entry of next) {
    const [earlier, name] = [before.get(entry.user), JSON.stringify(entry.user)];
    if (earlier === undefined) return `the user ${name} is new`;
    if (earlier.password !== entry.password) return `the password of ${name} has changed`;
    if (JSON.stringify(earlier) !== JSON.stringify(entry)) return `the user ${name} has changed`;
    before.delete(entry.user);
  }
  const [removed] = before.keys();
  return removed === undefined
    ? "their order has changed"
    : `the user ${JSON.stringify(removed)} was removed`;
}
