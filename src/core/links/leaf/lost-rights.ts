/** Compares two sets of permissions, to tell whether a leaf link must reconnect. */
import type { Permissions, SubjectRules } from "../../contract/contract.ts";
import { parseRule } from "../../model/link/permissions.ts";
import { withMqttCopies } from "../../subject/mqtt-subjects.ts";
import { intersect, isSubset } from "../../subject/subject.ts";

type Rule = ReturnType<typeof parseRule>;

const EVERYTHING: SubjectRules = { allow: null, deny: [] };
const NOTHING: SubjectRules = { allow: null, deny: [">"] };

/**
 * Whether `after` forbids something that `before` allows. Entries are compared one by one, so a
 * right that only several new entries cover together counts as lost.
 */
export function losesRight(before: Permissions | null, after: Permissions | null): boolean {
  if (after === null) return false;
  return (
    narrows(publishRules(before), publishRules(after)) ||
    narrows(before?.subscribe ?? EVERYTHING, after.subscribe) ||
    losesResponses(before?.responses ?? null, after)
  );
}

function publishRules(permissions: Permissions | null): SubjectRules {
  if (permissions === null) return EVERYTHING;
  const { publish, responses } = permissions;
  return responses !== null && publish.allow === null ? NOTHING : publish;
}

function losesResponses(before: Permissions["responses"], after: Permissions): boolean {
  if (before === null || !narrows(EVERYTHING, publishRules(after))) return false;
  const { responses } = after;
  return (
    responses === null ||
    isLower(responses.max, before.max) ||
    isLower(responses.expires, before.expires)
  );
}

/** A negative limit means none. */
const isLower = (limit: number, than: number): boolean => limit >= 0 && (than < 0 || limit < than);

function narrows(before: SubjectRules, after: SubjectRules): boolean {
  const [allowed, stillAllowed] = [allowList(before), allowList(after)];
  const denied = withMqttCopies(before.deny).map(parseRule);
  const unaffected = [...stillAllowed.map(parseRule), ...denied];
  if (without(allowed, stillAllowed).some((rule) => !isCovered(rule, unaffected))) return true;
  const patterns = allowed.map((entry) => parseRule(entry).subject.split("."));
  return without(withMqttCopies(after.deny), withMqttCopies(before.deny)).some(
    ({ subject, queue }) =>
      // An allow entry also allows its subject behind a gateway's reply prefix.
      (subject.startsWith("_GR_.") ? [[">"]] : patterns).some((pattern) => {
        const common = intersect(pattern, subject.split("."));
        return common !== null && !isCovered({ subject: common, queue }, denied);
      }),
  );
}

const allowList = ({ allow }: SubjectRules): readonly string[] =>
  allow === null || allow.length === 0 ? [">"] : allow;

function without(entries: readonly string[], others: readonly string[]): Rule[] {
  const known = new Set(others);
  return entries.filter((entry) => !known.has(entry)).map(parseRule);
}

function isCovered({ subject, queue }: Rule, rules: readonly Rule[]): boolean {
  return rules.some(
    (rule) => (rule.queue === "" || rule.queue === queue) && isSubset(subject, rule.subject),
  );
}
