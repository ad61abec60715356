/** Finds numbers whose unit or separators are read in another way than they were meant. */
import { parseBytes } from "../../core/index.ts";
import { withoutSeparators } from "../language/separators.ts";
import type { ConfigValue } from "../language/value.ts";
import type { Advice, Setting } from "./mistake.ts";

/** Options with the label `number` that count bytes. */
const COUNTS_BYTES = /payload|memory|store|bytes|size|_len$/;
/** Counts that are never in the millions, and that are easily taken for a time. */
const SMALL_COUNT = /^(?:ping_max|connect_retries|log_max_num)$/;
/** The option that limits bytes, by the option that limits messages. */
const IN_BYTES: Readonly<Record<string, string>> = {
  max_msgs: "max_bytes",
  rate: "max_bandwidth",
  max_buffered_msgs: "max_buffered_size",
};

export function numberAdvice(value: ConfigValue, setting: Setting): Advice | null {
  const written = "written" in value ? value.written : value.kind === "string" ? value.text : null;
  if (written === null || !/^\d/.test(written)) return null;
  if (/duration|seconds/.test(setting.label)) return durationAdvice(value, written, setting);
  if (!/^(?:number|size|port)/.test(setting.label)) return null;
  return separatorAdvice(written, setting) ?? unitAdvice(written, setting);
}

function durationAdvice(value: ConfigValue, written: string, setting: Setting): Advice | null {
  if (value.kind !== "integer") return null;
  const isMinutes = written.endsWith("m");
  if (isMinutes && setting.readsUnits) return null;
  const count = Number.parseInt(written, 10);
  const minutes = setting.label === "seconds" ? String(count * 60) : `"${count}m"`;
  const meaning = `the number ${value.value}, which in seconds is ${roughly(Number(value.value))}`;
  return {
    problem: `${setting.key}: ${written} has a size suffix and means ${meaning}`,
    fix: /m$/i.test(written)
      ? `for minutes, write ${minutes}`
      : 'write a duration such as "30s" or "2m"',
  };
}

function roughly(seconds: number): string {
  const units = { years: 365 * 86_400, days: 86_400, hours: 3600, minutes: 60 };
  const [unit, size] = Object.entries(units).find(([, one]) => seconds >= 2 * one) ?? ["s", 1];
  return `${Math.floor(seconds / size)} ${unit}`;
}

function separatorAdvice(written: string, { key, readsUnits }: Setting): Advice | null {
  if (/^[1-9]\d{0,2}\.\d{3}$/.test(written)) {
    const problem = `${key}: ${written} has a decimal point and means ${Number(written)}`;
    return { problem, fix: `write ${written.replace(".", "")}` };
  }
  if (/^\d+\.0+$/.test(written) && !readsUnits) {
    const problem = `${key}: ${written} has a decimal point, so it is not a whole number`;
    return { problem, fix: `write ${Number(written)}` };
  }
  const plain = withoutSeparators(written);
  if (plain === null) return null;
  return { problem: `${key}: ${written} is text, not a number`, fix: `write ${plain}` };
}

function unitAdvice(written: string, { key, name, label }: Setting): Advice | null {
  const amount = parseBytes(written);
  if (amount === null) return null;
  if (name === "max_bandwidth" && /[KMG]b$/.test(written)) {
    const [bits, bytes] = [`${written.replace("K", "k")}it/s`, written.toUpperCase()];
    return {
      problem: `${key}: ${written} means ${amount} bytes per second, not bits`,
      fix: `write "${bits}" for bits, or "${bytes}" for bytes`,
    };
  }
  if (label !== "number" || COUNTS_BYTES.test(name)) return null;
  if (SMALL_COUNT.test(name) && written.endsWith("m")) {
    const problem = `${key}: ${written} means a count of ${amount}, not a time`;
    return { problem, fix: "write a number without a unit" };
  }
  if (!/b$/i.test(written)) return null;
  const other = Object.hasOwn(IN_BYTES, name) ? `, or limit bytes with ${IN_BYTES[name]}` : "";
  return {
    problem: `${key}: ${written} means a count of ${amount}, not a size`,
    fix: `write a number without a unit${other}`,
  };
}
