/** Formats numbers, sizes and times for the page. */
import { sizeText } from "../core/bytes/size.ts";
import { counted } from "../core/bytes/words.ts";
import type { SpoolSize } from "../monitoring/dashboard/views.ts";

export { KIND_NAMES } from "../monitoring/dashboard/views.ts";
export { roughDuration as duration } from "../monitoring/link-status.ts";

export const NONE = "–";

const WHOLE = new Intl.NumberFormat("en");
const SHORT = new Intl.NumberFormat("en", { notation: "compact", maximumSignificantDigits: 3 });

export const count = (value: number): string => WHOLE.format(value);

export const plural = (value: number, noun: string): string => counted(value, noun, count);

export const rate = (value: number): string => SHORT.format(value < 10 ? value : Math.round(value));

export const size = (bytes: number): string => sizeText(bytes, "\u00a0");

/** "540 of 10,000 msgs", or "540 msgs" without a limit. */
export const spoolCount = ({ msgs, maxMsgs }: SpoolSize, noun: string): string =>
  maxMsgs > 0 ? `${count(msgs)} of ${plural(maxMsgs, noun)}` : plural(msgs, noun);

/** "153 KiB of 1 GiB", or "153 KiB" without a limit. */
export const spoolBytes = ({ bytes, maxBytes }: SpoolSize): string =>
  maxBytes > 0 ? `${size(bytes)} of ${size(maxBytes)}` : size(bytes);

export function roundTrip(ms: number | null): string {
  if (ms === null || ms === 0) return NONE;
  return ms >= 1000
    ? `${(ms / 1000).toFixed(1)} s`
    : `${Number(ms.toPrecision(ms < 10 ? 2 : 3))} ms`;
}

export const clockTime = (at: number): string => new Date(at).toLocaleTimeString("en-GB");

export const dateText = (date?: string | number): string =>
  date === undefined
    ? NONE
    : new Date(date).toLocaleString([], { dateStyle: "medium", timeStyle: "medium" });

export const sentence = (text: string): string =>
  `${text.charAt(0).toUpperCase()}${text.slice(1)}.`;

export const linkHref = (key: string): string => `#/link/${encodeURIComponent(key)}`;

/** `account` owns the named item. A user of another account gets a notice instead. */
export const messagesHref = (source: string, name = "", account = ""): string =>
  `#/messages/${[source, name, account].filter(Boolean).map(encodeURIComponent).join("/")}`;
