/** HOT PATH. Recognises a date and time of RFC 3339 without creating a string. */
const [QUOTE, PLUS, MINUS, DOT, ZERO, UPPER_Z] = [34, 43, 45, 46, 48, 90];
const [DATE_AND_TIME, OFFSET] = ['"0000-00-00T00:00:00', '00:00"'];
const MONTH_DAYS = [0, 31, 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31];

const isDigit = (bytes: Uint8Array, at: number): boolean => ((bytes[at] as number) ^ ZERO) < 10;
const twoDigits = (bytes: Uint8Array, at: number): number =>
  10 * ((bytes[at] as number) - ZERO) + (bytes[at + 1] as number) - ZERO;
const isHourAndMinute = (bytes: Uint8Array, at: number): boolean =>
  twoDigits(bytes, at) < 24 && twoDigits(bytes, at + 3) < 60;

/** A 0 in `shape` stands for any digit. */
function hasShape(bytes: Uint8Array, at: number, shape: string): boolean {
  for (let i = 0; i < shape.length; i++) {
    const wanted = shape.charCodeAt(i);
    if (wanted === ZERO ? !isDigit(bytes, at + i) : bytes[at + i] !== wanted) return false;
  }
  return true;
}

function isDate(bytes: Uint8Array, at: number): boolean {
  const isLeapYear = (twoDigits(bytes, at + 2) || twoDigits(bytes, at)) % 4 === 0;
  const month = twoDigits(bytes, at + 5);
  const day = twoDigits(bytes, at + 8);
  return day > 0 && day <= (month === 2 && isLeapYear ? 29 : (MONTH_DAYS[month] ?? 0));
}

/** Whether the JSON value at `start` is such a time. Many readers refuse lower case and leap seconds, so this does too. */
export function isTimeString(bytes: Uint8Array, start: number): boolean {
  if (!hasShape(bytes, start, DATE_AND_TIME) || !isDate(bytes, start + 1)) return false;
  let at = start + DATE_AND_TIME.length;
  if (!isHourAndMinute(bytes, at - "00:00:00".length) || twoDigits(bytes, at - 2) > 59)
    return false;
  if (bytes[at] === DOT && isDigit(bytes, at + 1)) for (at++; isDigit(bytes, at);) at++;
  const zone = bytes[at++];
  if (zone === UPPER_Z) return bytes[at] === QUOTE;
  return (
    (zone === PLUS || zone === MINUS) && hasShape(bytes, at, OFFSET) && isHourAndMinute(bytes, at)
  );
}
