/**
 * Converts between MQTT topics and NATS subjects, as nats-server does: an empty level is the token
 * `/`, and a dot is `//`. Frond adds `/%20` for a space, and `/%2A` and `/%3E` for a level that
 * NATS would read as a wildcard. No other topic converts to a `/` before `%`.
 */
import { latin1, type Latin1, latin1Bytes, putText } from "../../core/index.ts";
import { MAX_STRING, violation } from "../packets/codes.ts";
import { type Properties, PROPERTY } from "../packets/properties.ts";
import { isMqttText } from "../packets/reader.ts";

const [SPACE, HASH, PERCENT, STAR, PLUS, DOT, SLASH, GREATER] = [32, 35, 37, 42, 43, 46, 47, 62];
const ESCAPES: ReadonlyMap<number, string> = new Map([
  [SPACE, "/%20"],
  [STAR, "/%2A"],
  [GREATER, "/%3E"],
]);
/** The most bytes that one byte of a topic becomes. */
export const MAX_GROWTH = 4;
/** 1 for the bytes that are the same in topics and subjects, wherever they stand. */
const IS_PLAIN = Uint8Array.from({ length: 256 }, (_, c) =>
  c > 32 && c < 127 && !"#*+./>".includes(String.fromCharCode(c)) ? 1 : 0,
);

const isForbidden = (c: number): boolean =>
  c === HASH || c === PLUS || c === 9 || c === 10 || c === 12 || c === 13 || c === 127;

/** HOT PATH. Writes the subject of a topic name to `to`. Returns its length, or -1 if invalid. */
export function writeSubject(to: Uint8Array, from: Uint8Array, start: number, end: number): number {
  let at = 0;
  let level = start;
  let isAscii = true;
  for (let i = start; i < end; i++) {
    const c = from[i] as number;
    if (IS_PLAIN[c] === 1) to[at++] = c;
    else if (c === SLASH) {
      if (i === level) to[at++] = SLASH;
      to[at++] = DOT;
      level = i + 1;
    } else if (c === DOT) at = putText(to, at, "//");
    else if (isForbidden(c)) return -1;
    else {
      const isAlone = i === level && (i + 1 === end || from[i + 1] === SLASH);
      const escape = c === SPACE || isAlone ? ESCAPES.get(c) : undefined;
      if (escape === undefined) to[at++] = c;
      else at = putText(to, at, escape);
      isAscii &&= c > 0 && c < 128;
    }
  }
  if (start === end || !(isAscii || isMqttText(from, start, end))) return -1;
  if (level === end) to[at++] = SLASH;
  return at;
}

/** HOT PATH. Writes the topic of a subject to `to`. Returns its length, or -1 if MQTT forbids it. */
export function writeTopic(to: Uint8Array, from: Uint8Array, start: number, end: number): number {
  if (end - start > to.length) return -1;
  let at = 0;
  let isAscii = true;
  for (let i = start; i < end; i++) {
    const c = from[i] as number;
    if (IS_PLAIN[c] === 1) to[at++] = c;
    else if (c === DOT) to[at++] = SLASH;
    else if (c === HASH || c === PLUS) return -1;
    else if (c !== SLASH) {
      to[at++] = c;
      isAscii &&= c > 0 && c < 128;
    } else {
      const next = i + 1 < end ? from[i + 1] : DOT;
      const escaped = next === PERCENT && i + 3 < end ? unescaped(from, i) : 0;
      if (next === SLASH) to[at++] = DOT;
      else if (escaped !== 0) to[at++] = escaped;
      else if (next !== DOT || (i > start && from[i - 1] !== DOT)) to[at++] = SLASH;
      i += next === SLASH ? 1 : escaped === 0 ? 0 : 3;
    }
  }
  return at > 0 && at <= MAX_STRING && (isAscii || isMqttText(to, 0, at)) ? at : -1;
}

/** The character of the escape sequence at `at`, or 0 if it is none. */
function unescaped(bytes: Uint8Array, at: number): number {
  const text = latin1(bytes, at, at + 4);
  for (const [c, escape] of ESCAPES) if (escape === text) return c;
  return 0;
}

export function subjectOfTopic(topic: string): Latin1 | null {
  const to = new Uint8Array(MAX_GROWTH * topic.length);
  const length = writeSubject(to, latin1Bytes(topic), 0, topic.length);
  return length < 0 ? null : latin1(to, 0, length);
}

export function topicOfSubject(subject: string): Latin1 | null {
  const to = new Uint8Array(subject.length);
  const length = writeTopic(to, latin1Bytes(subject), 0, subject.length);
  return length < 0 ? null : latin1(to, 0, length);
}

/** The subject of a message's response topic, or "" if it has none. Throws if it is invalid. */
export function responseSubjectOf({ texts }: Properties): Latin1 {
  const topic = texts.get(PROPERTY.responseTopic);
  const subject = topic === undefined ? "" : subjectOfTopic(topic);
  if (subject === null) throw violation("invalid response topic");
  return subject;
}

export interface ParsedFilter {
  readonly subject: Latin1;
  /** The name of a shared subscription as a queue group, or "". */
  readonly queue: Latin1;
}

/** Converts a topic filter, which may begin with `$share/<group>/`. Null if it is invalid. */
export function parseFilter(filter: string): ParsedFilter | null {
  let levels = filter.split("/");
  let queue: Latin1 | null = "";
  if (levels[0] === "$share" && levels.length > 1) {
    const group = levels[1] ?? "";
    queue = (subjectOfTopic(group)?.replaceAll("//", ".") as Latin1 | undefined) ?? null;
    levels = levels.slice(2);
  }
  if (queue === null || levels.join("/") === "") return null;
  const tokens = levels.map((level, i) => {
    if (level === "#") return i === levels.length - 1 ? ">" : null;
    return level === "+" ? "*" : level === "" ? "/" : subjectOfTopic(level);
  });
  return tokens.includes(null) ? null : { subject: tokens.join(".") as Latin1, queue };
}

/**
 * The subject of `text` read as a topic or filter. Null unless its slashes or spaces show that it is
 * no subject that a topic converts to.
 */
export function subjectMeantBy(text: Latin1): Latin1 | null {
  if (!/[/ ]/.test(text) || subjectOfTopic(topicOfSubject(text) ?? "") === text) return null;
  return parseFilter(text)?.subject ?? null;
}

/** The topic filter that a subject with wildcards stands for. Null if there is none. */
export function filterOfSubject(subject: string): Latin1 | null {
  const special: Readonly<Record<string, string>> = { "*": "+", ">": "#", "/": "" };
  const levels = subject
    .split(".")
    .map((token) => (Object.hasOwn(special, token) ? special[token] : topicOfSubject(token)));
  return levels.includes(null) ? null : (levels.join("/") as Latin1);
}

/** The subjects that a filter stands for. In MQTT, `a/#` also matches `a`. */
export function subjectsOf(subject: Latin1): Latin1[] {
  return subject.endsWith(".>") ? [subject, subject.slice(0, -2) as Latin1] : [subject];
}
