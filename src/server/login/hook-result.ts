/**
 * Recognises results of an `authenticate` hook that are not meant as a user with all rights: the
 * outcome of a failed lookup, or permissions in the wrong member. Unknown members alone are no
 * fault, because a database row or a class instance is a valid identity.
 */

type Members = Readonly<Record<string, unknown>>;

const RESTRICTIONS = ["account", "permissions", "expires"];
const OUTCOMES = ["success", "valid", "active", "allow", "allowed", "authorized", "authenticated"];
const RULE_KEY = /^(?:pub|publish|sub|subscribe|allow|deny|allow_?responses)$/i;

const isObject = (value: unknown): value is Members => typeof value === "object" && value !== null;

/** Why a truthy result is refused, or null. The text shows no value, which might be a secret. */
export function hookResultFault(result: unknown): string | null {
  if (!isObject(result)) return `expected an identity object, got a ${typeof result}`;
  const failure = failureIn(result);
  if (failure !== null) return `expected an identity object, got ${failure}`;
  if (result["permissions"] !== undefined) return null;
  const keys = ["permission", "publish", "subscribe", ...Object.keys(result)];
  const key = keys.find(
    (one) =>
      (RULE_KEY.test(one) || /^perm(?:s|is+ions?)?$/i.test(one)) && holdsRules(one, result[one]),
  );
  return key === undefined
    ? null
    : `the identity's "${key}" restricts nothing; return permissions: { publish, subscribe }`;
}

function failureIn(result: Members): string | null {
  if (Array.isArray(result)) return failureInList(result);
  // The tag also identifies the objects of another realm.
  const tag = Object.prototype.toString.call(result).slice("[object ".length, -1);
  if (tag === "Error" || result instanceof Error) return "an error";
  if ((tag === "Map" || tag === "Set") && result["size"] === 0) return `an empty ${tag}`;
  if (result["ok"] === false) return tag === "Response" ? "a failed Response" : "{ ok: false }";
  // In a user's row, the remaining members may be columns with any meaning.
  if (["id", "name", ...RESTRICTIONS].some((key) => result[key] !== undefined)) return null;
  const { rows, error, status } = result;
  if (Array.isArray(rows)) return failureInList(rows);
  if (error) return "{ error }";
  if (typeof status === "number" && status >= 400 && status < 600) return `status ${status}`;
  const outcome = OUTCOMES.find((key) => result[key] === false);
  return outcome === undefined ? null : `{ ${outcome}: false }`;
}

/** A list that only shows that something was found, such as a match, counts as `true`. */
function failureInList(list: readonly unknown[]): string | null {
  // Some database drivers return `[rows, fields]`.
  const first: unknown = Array.isArray(list[0]) ? list[0][0] : list[0];
  if (first === undefined || list.every((one) => one === null || one === false))
    return "an empty list";
  const isIgnored = isObject(first) && RESTRICTIONS.some((key) => Boolean(first[key]));
  return isIgnored ? "a list; return its entry" : null;
}

function holdsRules(key: string, value: unknown): boolean {
  const isDirection = /^(?:publish|subscribe)$/i.test(key);
  // Text under another key may be a role, or the `sub` of a token.
  if (typeof value === "string") return isDirection || /(?:^|\.)>$|\.\*|\*\./.test(value);
  if (Array.isArray(value)) return isDirection || value.some((one) => holdsRules(key, one));
  return isObject(value) && Object.keys(value).some((one) => RULE_KEY.test(one));
}
