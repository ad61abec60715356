/** Formats sizes. Each format but the dashboard's equals that of a NATS program. */

const BINARY_UNITS = ["B", "KiB", "MiB", "GiB", "TiB", "PiB"];

/** The size in the largest unit that it fills. */
function scale(bytes: number, base: number, units: readonly string[]): [number, string] {
  let power = 0;
  while (power < units.length - 1 && bytes >= base ** (power + 1)) power++;
  return [bytes / base ** power, units[power] as string];
}

/** As nats-server logs it: `64.00 MB`. */
export function friendlyBytes(bytes: number): string {
  const [value, unit] = scale(bytes, 1024, ["B", "KB", "MB", "GB", "TB", "PB", "EB"]);
  return `${unit === "B" ? value : value.toFixed(2)} ${unit}`;
}

/** As the `nats` command prints it: `128 B`, `1.0 KiB`, `967 MiB`. */
export function binaryBytes(bytes: number): string {
  if (bytes < 10) return `${Math.floor(bytes)} B`;
  const [value, unit] = scale(bytes, 1024, BINARY_UNITS);
  const rounded = Math.round(value * 10) / 10;
  return `${rounded.toFixed(rounded < 10 ? 1 : 0)} ${unit}`;
}

/** As nsc prints it, in powers of 1000: `5 GB`, `1.5 kB`. */
export function decimalBytes(bytes: number): string {
  const [value, unit] = scale(bytes, 1000, ["B", "kB", "MB", "GB", "TB", "PB"]);
  return `${Number(value.toFixed(1))} ${unit}`;
}

/** As the dashboard shows it: `1 GiB`, `12.5 KiB`. */
export function sizeText(bytes: number, space = " "): string {
  const [value, unit] = scale(bytes, 1024, BINARY_UNITS);
  return `${Number(value.toFixed(unit === "B" || value >= 100 ? 0 : 1))}${space}${unit}`;
}
