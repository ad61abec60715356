/** Cron patterns with six fields: second, minute, hour, day of month, month, day of week. */
import { detached, effort } from "../../../core/index.ts";

interface Field {
  readonly values: ReadonlySet<number>;
  /** Written as `*` or `?`. */
  readonly isOpen: boolean;
}

type Cron = readonly [Field, Field, Field, Field, Field, Field];

/** The offset from UTC in seconds at a time in seconds since 1970. */
export type Zone = (time: number) => number;

const RANGES: readonly (readonly [min: number, max: number, names?: string])[] = [
  [0, 59],
  [0, 59],
  [0, 23],
  [1, 31],
  [1, 12, "jan feb mar apr may jun jul aug sep oct nov dec"],
  [0, 6, "sun mon tue wed thu fri sat"],
];

const HOUR = 3600;
const DAY = 24 * HOUR;
/** A pattern that matches nothing within this time is invalid. */
const SEARCH_LIMIT = 6 * 365 * DAY;

export function parseCron(pattern: string): Cron | null {
  const texts = pattern.trim().split(/\s+/);
  if (texts.length !== RANGES.length) return null;
  const fields = RANGES.map((range, i) => parseField(texts[i] ?? "", ...range));
  return fields.includes(null) ? null : (fields as unknown as Cron);
}

function parseField(text: string, min: number, max: number, names = ""): Field | null {
  const valueOf = (word: string): number => {
    const index = word === "" ? -1 : names.split(" ").indexOf(word.toLowerCase());
    return index >= 0 ? min + index : /^\d+$/.test(word) ? Number(word) : Number.NaN;
  };
  const values = new Set<number>();
  let isOpen = false;
  effort.steps += text.length;
  for (const item of new Set(text.split(","))) {
    effort.steps += 32;
    if (item === "") continue;
    const match = /^(?:([*?])|(\w+)(?:-(\w+))?)(?:\/(\d+))?$/.exec(item);
    if (match === null) return null;
    const [, star, low = "", high, stepText] = match;
    const step = Number(stepText ?? 1);
    const first = star === undefined ? valueOf(low) : min;
    const reachesMax = star !== undefined || stepText !== undefined;
    const last = high === undefined ? (reachesMax ? max : first) : valueOf(high);
    if (!(min <= first && first <= last && last <= max && step > 0)) return null;
    for (let value = first; value <= last; value += step) values.add(value);
    isOpen ||= star !== undefined && step === 1;
  }
  return values.size === 0 ? null : { values, isOpen };
}

/** The first matching second after `after`, both in seconds since 1970; null if there is none. */
export function nextMatch(cron: Cron, zone: Zone, after: number): number | null {
  for (let time = after + 1; time < after + SEARCH_LIMIT;) {
    const offset = zone(time);
    const local = nextLocalMatch(cron, time + offset, after + SEARCH_LIMIT);
    if (local === null) return null;
    // The match only holds if the offset stays the same until then. Zones change it months apart.
    let until = time;
    const match = local - offset;
    do {
      time = until;
      until = Math.min(time + 7 * DAY, match);
    } while (until < match && zone(until) === offset);
    if (zone(until) === offset) return match;
    time = firstChange(zone, time, until);
  }
  return null;
}

/** The first second in `(from, to]` with another offset than `from`. */
function firstChange(zone: Zone, from: number, to: number): number {
  const offset = zone(from);
  let [low, high] = [from, to];
  while (high - low > 1) {
    const middle = Math.floor((low + high) / 2);
    if (zone(middle) === offset) low = middle;
    else high = middle;
  }
  return high;
}

function nextLocalMatch(cron: Cron, from: number, limit: number): number | null {
  const [seconds, minutes, hours, days, months, weekdays] = cron;
  for (let time = from; time < limit;) {
    effort.steps += 4;
    const date = new Date(time * 1000);
    const byDay = days.values.has(date.getUTCDate());
    const byWeekday = weekdays.values.has(date.getUTCDay());
    const dayMatches = days.isOpen || weekdays.isOpen ? byDay && byWeekday : byDay || byWeekday;
    let unit = 1;
    if (!dayMatches || !months.values.has(date.getUTCMonth() + 1)) unit = DAY;
    else if (!hours.values.has(date.getUTCHours())) unit = HOUR;
    else if (!minutes.values.has(date.getUTCMinutes())) unit = 60;
    else if (seconds.values.has(date.getUTCSeconds())) return time;
    time = (Math.floor(time / unit) + 1) * unit;
  }
  return null;
}

/** By lower-case name, because a formatter is slow to make and large. There are about 600 zones. */
const zones = new Map<string, Zone>();

/** The IANA zone of this name, from the runtime's own database; null if there is none. */
export function findZone(name: string): Zone | null {
  if (!/^[A-Z][\w/+-]{0,63}$/.test(name)) return null;
  const key = name === "Local" ? name : name.toLowerCase();
  const zone = zones.get(key) ?? loadZone(name);
  if (zone !== null) zones.set(detached(key), zone);
  return zone;
}

function loadZone(name: string): Zone | null {
  effort.steps += 2048;
  let format: Intl.DateTimeFormat;
  try {
    format = new Intl.DateTimeFormat("en-US", {
      timeZone: name === "Local" ? undefined : name,
      timeZoneName: "longOffset",
    });
  } catch {
    return null;
  }
  return (time) => {
    effort.steps += 64;
    const match = /GMT([+-])(\d\d):(\d\d)/.exec(format.format(time * 1000));
    if (match === null) return 0;
    return (match[1] === "-" ? -60 : 60) * (Number(match[2]) * 60 + Number(match[3]));
  };
}
