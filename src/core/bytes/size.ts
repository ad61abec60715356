/** Sizes as nats-server logs them. */

const BYTE_UNITS = ["KB", "MB", "GB", "TB", "PB", "EB"];

/** For example `64.00 MB`. */
export function friendlyBytes(bytes: number): string {
  if (bytes < 1024) return `${bytes} B`;
  const power = Math.min(Math.floor(Math.log2(bytes) / 10), BYTE_UNITS.length);
  return `${(bytes / 1024 ** power).toFixed(2)} ${BYTE_UNITS[power - 1]}`;
}
