/** Finds the time, the value and the numbers in a stored reading, whose bytes a device controls. */
import { isUtf8 } from "node:buffer";
import { commas } from "../../../core/index.ts";
import type { Stored } from "../stored.ts";

const MAX_TEXT = 2048;
const [MAX_FIELDS, MAX_DEPTH, MAX_PATH] = [32, 4, 100];
/** A time that is further ahead of its arrival is wrong. Trusting it would hide a dead sensor. */
export const MAX_LEAD = 60_000;
const RFC_3339 = /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(?:\.\d{1,9})?(?:Z|[+-]\d\d:\d\d)$/i;
/** What a spool puts at the start of an object, whatever its `time_key` is. */
const SPOOL_STAMP = /^\s*\{"([^"\\]{1,64})":"[\dT:-]{19}\.\d{6}Z",?(?:"time_uncertain":true,?)?/;
/** A number as sensors write it in text, such as `21.50`, `-3,5`, `-.5` or `+1e3`. */
export const NUMBER = String.raw`[+-]?(?:\d+(?:[.,]\d*)?|[.,]\d+)(?:e[+-]?\d+)?`;
const WHOLE_NUMBER = new RegExp(`^${NUMBER}$`, "i");

const decoder = new TextDecoder();

type Members = Record<string, unknown>;

export interface Decoded {
  readonly seq: number;
  readonly size: number;
  /** When the hub stored it, in milliseconds since 1970. */
  readonly stored: number;
  /** The time of its publish as the device wrote it, which all repeats share. */
  readonly stamp: string | undefined;
  /** The time of `stamp`, or else `stored`. */
  readonly time: number;
  readonly isUncertain: boolean;
  readonly value: unknown;
  readonly text: string;
  readonly isTruncated: boolean;
  /** By their path, such as `ENERGY.Power`. */
  readonly numbers: ReadonlyMap<string, number>;
}

export const isNested = (value: unknown): value is Members =>
  typeof value === "object" && value !== null;
const isTime = (value: unknown): value is string =>
  typeof value === "string" && RFC_3339.test(value) && !Number.isNaN(Date.parse(value));
const isControl = (byte: number): boolean => byte < 32 && byte !== 9 && byte !== 10 && byte !== 13;

/** Charts and the export both use this rule. */
export const isNumber = (text: string): boolean => WHOLE_NUMBER.test(text.trim());

export const trustedTime = ({ time, stored, isUncertain }: Decoded): number =>
  isUncertain ? stored : Math.min(time, stored);

export function parsed(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return text;
  }
}

export const decodeReading = (message: Stored): Decoded => decodeWhole(message)[0];

/** Also returns the whole text, which is null for a binary payload, and the member that has its time. */
export function decodeWhole({
  seq,
  size,
  time: stored,
  data,
  headers,
}: Stored): [reading: Decoded, payload: string | null, timeKey: string | undefined] {
  const payload = isUtf8(data) && !data.some(isControl) ? decoder.decode(data) : null;
  const header = [headers.get("Frond-Time")].find(isTime);
  const content: Content =
    payload === null
      ? { value: null, text: `(binary, ${commas(size)} B)` }
      : contentOf(payload, header === undefined);
  const { value, text, stamp = header } = content;
  const time = stamp === undefined ? stored : Date.parse(stamp);
  const isMarked = content.isMarked ?? headers.get("Frond-Time-Uncertain") === "true";
  const isTruncated = text.length > MAX_TEXT;
  const reading = {
    seq,
    size,
    stored,
    stamp,
    time,
    isUncertain: isMarked || time > stored + MAX_LEAD,
    value: isTruncated ? null : value,
    // A slice alone would keep the whole payload in memory.
    text: Buffer.from(text.slice(0, MAX_TEXT)).toString(),
    isTruncated,
    numbers: numbersOf(isNested(value) ? value : { value }),
  };
  return [reading, payload, content.key];
}

interface Content {
  readonly value: unknown;
  readonly text: string;
  readonly key?: string;
  readonly stamp?: string;
  readonly isMarked?: boolean;
}

/** Undoes `timestamp: json`. The text is cut from the payload, because parsing rounds a long number. */
function contentOf(payload: string, needsTime: boolean): Content {
  const whole = parsed(payload);
  if (!needsTime || !isNested(whole)) return { value: whole, text: payload.trim() };
  const [start = "", spoolKey = "time"] = SPOOL_STAMP.exec(payload) ?? [];
  const key = ["published", spoolKey, "time"].find((one) => isTime(whole[one]));
  if (key === undefined) return { value: whole, text: payload.trim() };
  const { [key]: stamp, time_uncertain: mark, ...rest } = whole;
  const time = { key, stamp: stamp as string, isMarked: mark === true };
  const text = (start && key === spoolKey ? `{${payload.slice(start.length)}` : payload).trim();
  if (Object.keys(rest).join() !== "value") return { ...time, value: rest, text };
  const { value } = rest;
  if (typeof value === "string") return { ...time, value, text: value };
  const literal = text === payload.trim() ? undefined : /^\{"value":(.*)\}$/s.exec(text)?.[1];
  return { ...time, value, text: literal ?? (isNested(value) ? text : String(value)) };
}

/** Numbers in text come last, because many are identifiers, and a chart starts with the first. */
function numbersOf(root: Members): Map<string, number> {
  const [found, inText] = [new Map<string, number>(), new Map<string, number>()];
  const add = (to: Map<string, number>, path: string, value: number): void => {
    if (to.size < MAX_FIELDS && Math.abs(value) <= Number.MAX_SAFE_INTEGER) to.set(path, value);
  };
  const visit = (members: Members, prefix: string, depth: number): void => {
    for (const name of Object.keys(members)) {
      const [path, value] = [prefix + name, members[name]];
      if (found.size === MAX_FIELDS) return;
      // A sensor's own clock is no measurement.
      if (path.length > MAX_PATH || path === "time") continue;
      if (typeof value === "number") add(found, path, value);
      else if (typeof value === "string" && isNumber(value))
        add(inText, path, Number(value.replace(",", ".")));
      else if (isNested(value) && depth < MAX_DEPTH) visit(value, `${path}.`, depth + 1);
    }
  };
  visit(root, "", 1);
  for (const [path, value] of inText) add(found, path, value);
  return found;
}
