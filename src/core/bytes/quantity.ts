/** Parses sizes, rates and durations as people type them, for the options that only Frond has. */
import type { Millis } from "../contract/contract.ts";
import { GO_UNITS, parseDuration } from "./duration.ts";

const [SECOND, MINUTE, HOUR, DAY] = [1000, 60_000, 3_600_000, 86_400_000];
const WORDS = {
  sec: SECOND,
  second: SECOND,
  min: MINUTE,
  minute: MINUTE,
  hour: HOUR,
  day: DAY,
  week: 7 * DAY,
};
const PLURALS = Object.fromEntries(Object.entries(WORDS).map(([word, time]) => [`${word}s`, time]));
const TIME_UNITS = { ...GO_UNITS, ...WORDS, ...PLURALS, d: DAY, w: 7 * DAY };

/** Go's durations, and also `7d`, `2w` or `1 hour 30 min`. Null for anything else. */
export function parseTime(text: string): Millis | null {
  const time = parseDuration(text.replaceAll(/ +(?=\D)|(?<=[a-z]) +/g, ""), TIME_UNITS);
  return typeof time === "number" ? time : null;
}

/** As in a configuration file, `K` is 1000, and `KB`, `Ki` and `KiB` are 1024. */
export function parseBytes(text: string): number | null {
  const match = /^(\d+(?:\.\d+)?) ?(?:([kmgt])(i?b?)|b?)$/i.exec(text);
  return match && scaled(Number(match[1]), match[3] ? 1024 : 1000, match[2]);
}

/** Bytes per second: a size with an optional `/s`, or bits as in `64kbit/s` and `2Mbps`. */
export function parseRate(text: string): number | null {
  const bits = /^(\d+(?:\.\d+)?) ?([kKmMgG]?)(?:[bB]its?(?:\/s)?|bps|b\/s)$/.exec(text);
  return bits ? scaled(Number(bits[1]) / 8, 1000, bits[2]) : parseBytes(text.replace(/\/s$/, ""));
}

/** Never rounds down to 0, because 0 often means no limit. */
function scaled(count: number, base: number, prefix = ""): number | null {
  const exact = count * base ** " kmgt".indexOf(prefix.toLowerCase());
  const value = exact < 1 ? Math.ceil(exact) : Math.round(exact);
  return Number.isSafeInteger(value) ? value : null;
}
