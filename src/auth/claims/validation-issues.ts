/**
 * The results of validating JWT claims: errors, time issues (expired or not yet valid), warnings.
 */
import type { Millis } from "../../core/index.ts";
import type { CommonClaims } from "./jwt.ts";

export interface Issue {
  readonly level: "error" | "time" | "warning";
  readonly text: string;
}

/** Whether the issues make the JWT unusable. */
export function isBlocking(issues: readonly Issue[], includingTime: boolean): boolean {
  return issues.some(
    (issue) => issue.level === "error" || (includingTime && issue.level === "time"),
  );
}

/** Issues as Go prints its validation results. */
export function describeIssues(issues: readonly Issue[]): string {
  return `&{Issues:[${listIssues(issues)}]}`;
}

/** One JWT can have enough issues to fill many megabytes of a reply and of the log. */
const MAX_LISTED = 100;

export function listIssues(issues: readonly Issue[]): string {
  const texts = issues.slice(0, MAX_LISTED).map((issue) => issue.text);
  if (issues.length > MAX_LISTED) texts.push(`(and ${issues.length - MAX_LISTED} more)`);
  return texts.join(" ");
}

export function error(text: string): Issue {
  return { level: "error", text };
}

export function warning(text: string): Issue {
  return { level: "warning", text };
}

/** Reports claims that are expired or not yet valid. JWT times are compared in whole seconds. */
export function timeIssues(claims: CommonClaims, now: Millis): readonly Issue[] {
  const seconds = Math.floor(now / 1000);
  const issues: Issue[] = [];
  if (claims.expires > 0 && seconds > claims.expires) {
    issues.push({ level: "time", text: "claim is expired" });
  }
  if (claims.notBefore > 0 && claims.notBefore > seconds) {
    issues.push({ level: "time", text: "claim is not yet valid" });
  }
  return issues;
}

/** Validates a subject in a claim. */
export function subjectIssues(subject: string): readonly Issue[] {
  if (subject === "") return [error("subject cannot be empty")];
  const issues: Issue[] = [];
  if (subject.includes(" ")) issues.push(error(`subject "${subject}" cannot have spaces`));
  if (subject.startsWith(".") || subject.endsWith(".")) {
    issues.push(error(`subject "${subject}" cannot start or end with a \`.\``));
  }
  if (subject.includes("..")) {
    issues.push(error(`subject "${subject}" cannot contain consecutive \`.\``));
  }
  return issues;
}
