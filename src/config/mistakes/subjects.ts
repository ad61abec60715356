/**
 * Finds subjects that are valid, but match only themselves although a pattern or a list was meant.
 * NATS gives no meaning to `#`, `+`, `/` and commas, or to a wildcard inside a token.
 */
import { isValidSubject } from "../../core/index.ts";
import { quote } from "../language/value.ts";
import type { Advice, Setting } from "./mistake.ts";
import { cleaned, hasCurlyQuote, invisibleIn } from "./text.ts";

/** A function of a template or a mapping, such as `{{name()}}` or `{{split(1,-)}}`. */
const TEMPLATE = /\{\{[^{}]*\)\s*\}\}/g;
/** Replaces a template during the checks. It is a private-use character, which no rule matches. */
const MASK = "\ue000";
/** Stands for `{{name()}}` in a repaired subject. */
const NAME_MASK = "\ue001";
/** Real subjects are far shorter, and some patterns below need quadratic time. */
const MAX_LENGTH = 1024;

interface Rule {
  /** Why the subject is literal. */
  readonly reason: string;
  /** The subjects that were probably meant, or null if the rule does not apply. */
  repair(subject: string): readonly string[] | null;
}

const QUOTES: Rule = {
  reason: "the quotes or brackets are part of it",
  repair(subject) {
    const bare = subject.replace(/^\[(.*)\]$/, "$1").replace(/^["'`“”„‟‘’‚«»]|["'`“”‟‘’«»]$/g, "");
    return bare === subject ? null : [bare];
  },
};

const ESCAPED_WILDCARDS: Rule = {
  reason: "only the plain characters * and > are wildcards",
  repair(subject) {
    const plain = subject.replace(/&gt;|＞|\\>/g, ">").replace(/[＊∗]|\\\*/g, "*");
    return plain === subject ? null : [plain];
  },
};

/** A wildcard in its place would give each login the subjects of all. */
const NAME_WITHOUT_CALL: Rule = {
  reason: "the name of a login is written {{name()}}",
  repair(subject) {
    const called = subject.replace(/\$?\{+ ?name ?\}+|<name>/gi, NAME_MASK);
    return called === subject ? null : [called];
  },
};

/** Left over from a shell or a template engine: `${SITE}`, `{{site}}`, `{site}` or `<site>`. */
const PLACEHOLDERS: Rule = {
  reason: "its placeholder is not replaced with a value",
  repair(subject) {
    const plain = subject.replace(/\$?\{+ ?[a-z_]\w* ?\}+|<\w+>/gi, "*");
    return plain === subject ? null : [plain];
  },
};

const ALTERNATIVES: Rule = {
  reason: "subjects have no alternatives",
  repair(subject) {
    const [, head, choices, tail] = /^(.*)[{(]([^{}()]*[,|][^{}()]*)[})](.*)$/.exec(subject) ?? [];
    return choices?.split(/[,|]/).map((choice) => `${head}${choice.trim()}${tail}`) ?? null;
  },
};

const LIST: Rule = {
  reason: "one string is one subject",
  repair(subject) {
    // Commas also occur in numbers and in distinguished names.
    if (subject.includes("=")) return null;
    const parts = subject.split(/\s*(?:[;|]|(?<!\d),|,(?!\d))\s*|(?<=[*>])\s+/);
    return parts.length > 1 ? parts.filter((part) => part !== "") : null;
  },
};

/** A separator that is no part of a name, because a wildcard, a quote or a space is beside it. */
const SURE_SEPARATOR = /(?<=[*>"'\s]|[./][#+])[,;|]|[,;|](?=\s)|[,;](?=[*>])/;

/** For a deny entry. Splitting a name such as `auth0|123` would open the subject that the entry denies. */
const SURE_LIST: Rule = {
  reason: LIST.reason,
  repair(subject) {
    if (LIST.repair(subject) === null) return null;
    const separator = SURE_SEPARATOR.exec(subject)?.[0] ?? "";
    const parts = subject.split(new RegExp(`\\s*[${separator}]\\s*|(?<=[*>])\\s+`));
    return parts.length > 1 ? parts.filter((part) => part !== "") : null;
  },
};

const MQTT_WILDCARDS: Rule = {
  reason: "# and + are wildcards only in MQTT",
  repair(subject) {
    if (!/(?:^|[./])[#+](?:$|[./])|^[^.]+#$/.test(subject)) return null;
    const levels = withDots(subject)
      .replace(/(?<=[^.])#$/, ".#")
      .split(".");
    return [levels.map((level) => (level === "#" ? ">" : level === "+" ? "*" : level)).join(".")];
  },
};

/** An MQTT topic with a dot or an empty level gives a subject with slashes, which is correct. */
const MQTT_LEVELS: Rule = {
  reason: "tokens are separated by dots, not by slashes",
  repair: (subject) =>
    /^\/?[^./]+(?:\/[^./]+)+$|[^./]\/[*>]$/.test(subject) ? [withDots(subject)] : null,
};

const PARTIAL_WILDCARDS: Rule = {
  reason: "* and > are wildcards only as whole tokens",
  repair(subject) {
    const tokens = subject.split(".");
    const whole = tokens.map((token, at) => wholeWildcard(token, at === tokens.length - 1));
    return whole.join(".") === subject ? null : [whole.join(".")];
  },
};

/** In the order in which they are undone. */
const rulesWith = (list: Rule): readonly Rule[] => [
  QUOTES,
  ESCAPED_WILDCARDS,
  NAME_WITHOUT_CALL,
  PLACEHOLDERS,
  ALTERNATIVES,
  list,
  QUOTES,
  MQTT_WILDCARDS,
  MQTT_LEVELS,
  PARTIAL_WILDCARDS,
];

/**
 * Converts a topic as the MQTT listener does: an empty level becomes `/`, and a dot `//`. A dot
 * before the first slash, or beside a wildcard, more probably separates the tokens of a subject.
 */
function withDots(topic: string): string {
  const [first = "", ...rest] = topic.split("/");
  const isSubject = (level: string): boolean => /(?:^|\.)[#+*>](?:$|\.)/.test(level);
  const levels = rest.map((level) => (isSubject(level) ? level : level.replaceAll(".", "//")));
  return [first, ...levels].map((level) => level || "/").join(".");
}

function wholeWildcard(token: string, isLast: boolean): string {
  if (token.length < 2 || !/[*>]/.test(token)) return token;
  if (/^[*>]+$/.test(token)) return isLast ? ">" : "*";
  const prefix = /^([^*><]*[^*><_|-])[*>]+$/.exec(token)?.[1];
  return isLast && prefix !== undefined ? `${prefix}.>` : "*";
}

/** A subscribe permission may name a queue group after its subject. */
const WITH_QUEUE = /^(\S*[^\s,;|])[ \t]+[^\s,;|]+$/;

export function subjectAdvice(written: string, setting: Setting): Advice | null {
  // Brackets leave no doubt that a list was meant.
  if (!setting.name.startsWith("deny") || written.startsWith("["))
    return adviceWith(LIST, written, setting);
  const sure = adviceWith(SURE_LIST, written, setting);
  if (sure !== null) return sure;
  const guess = adviceWith(LIST, written, setting);
  return guess && { problem: guess.problem, fix: `if you mean a list, ${guess.fix}` };
}

function adviceWith(list: Rule, written: string, { key, name, label }: Setting): Advice | null {
  const hasQueues = label.startsWith("permissions");
  const expandsNames = hasQueues || ["subjects", "latest", "urgent"].includes(name);
  const text = (hasQueues ? WITH_QUEUE.exec(written)?.[1] : undefined) ?? written;
  if (text.length > MAX_LENGTH || /^[\w$-]+(?:\.(?:[\w$-]+|[*>]))*$/.test(text)) return null;
  const templates: readonly string[] = text.match(TEMPLATE) ?? [];
  const masked = text.replace(TEMPLATE, (one) => `${MASK}${templates.indexOf(one)}_`);
  const invisible = invisibleIn(masked);
  let reason = invisible === null ? null : `it includes ${invisible}`;
  if (hasCurlyQuote(masked)) reason ??= "the curly quotes are part of it";
  let subjects: readonly string[] = [cleaned(masked)];
  for (const rule of rulesWith(list)) {
    // A mapping is the way to rename the subjects of a client that uses slashes.
    if (rule === MQTT_LEVELS && label === "mapping") continue;
    if (rule === NAME_WITHOUT_CALL && !expandsNames) continue;
    subjects = subjects.flatMap((subject) => {
      const repaired = rule.repair(subject);
      if (repaired !== null) reason ??= rule.reason;
      return repaired ?? subject;
    });
  }
  if (reason === null) return null;
  const unmask = (subject: string): string =>
    subject
      .replace(/\ue000(\d+)_/g, (_, at: string) => templates[Number(at)] ?? "")
      .replaceAll(NAME_MASK, "{{name()}}");
  const meant = subjects.filter(isValidSubject).map((subject) => quote(unmask(subject)));
  const spelling = meant.length > 1 ? `[${meant.join(", ")}]` : meant[0];
  // A deny entry that misses its subjects leaves them open. A name with a slash may be meant as it is.
  // So may one with a wide space between its words, as in Japanese.
  const mayBeMeant =
    reason === MQTT_LEVELS.reason
      ? !/[*>]$/.test(text)
      : reason.includes("U+3000") && /\p{L}\u3000\p{L}/u.test(text);
  const isIdle = name.startsWith("deny") && !mayBeMeant;
  return {
    ...(isIdle && { isRefused: true }),
    problem: `${quote(text)} in ${key} is taken literally, because ${reason}`,
    fix: `write ${spelling ?? 'a subject such as "telemetry.>"'}`,
  };
}
