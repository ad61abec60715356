/** Numbers in sentences and tables, and patterns of names. */

/** 1234567 as 1,234,567. A fraction keeps at most `digits` places. */
export function commas(value: number, digits = 0): string {
  // `toLocaleString` is slow, and a table of devices has tens of thousands of numbers.
  if (Number.isSafeInteger(value)) return String(value).replace(/\B(?=(\d{3})+$)/g, ",");
  return value.toLocaleString("en-US", { maximumFractionDigits: digits });
}

/** "1 message" or "1,200 messages". With `String` as the format, it is "1200 messages". */
export function counted(
  count: number,
  noun: string,
  format: (count: number) => string = commas,
): string {
  return `${format(count)} ${noun}${count === 1 ? "" : "s"}`;
}

/** Whether the whole name fits a pattern in which `*` stands for any characters. It never backtracks. */
export function matchesName(pattern: string, name: string): boolean {
  const [first = "", ...parts] = pattern.split("*");
  const last = parts.pop();
  if (last === undefined) return name === first;
  if (!name.startsWith(first)) return false;
  let at = first.length;
  for (const part of parts) {
    const found = name.indexOf(part, at);
    if (found < 0) return false;
    at = found + part.length;
  }
  return name.slice(at).endsWith(last);
}
