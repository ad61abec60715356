/** Numbers in sentences and tables. */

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
