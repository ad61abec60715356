/** Numbers as people write them in prose, which the configuration language does not read. */
import { parseBytes } from "../../core/index.ts";

const THOUSANDS =
  /^(\d{1,3}(?:(?:[,_'’\p{Zs}]\d{2,3})*[,_'’\p{Zs}]\d{3}|(?:\.\d{3}){2,}))(\.\d+)?( ?[a-z]*)$/iu;
const DECIMAL_COMMA = /^(\d[\d.]*),(\d+ ?[a-z]*)$/i;

/**
 * Rewrites a number with thousands separators or a decimal comma, such as `10,000` or `1,5GB`.
 * Returns null for any other text.
 */
export function withoutSeparators(text: string): string | null {
  const [, whole, fraction = "", unit = ""] = THOUSANDS.exec(text) ?? [];
  if (whole !== undefined) return whole.replace(/\D/g, "") + fraction + unit.trim();
  const [, before, after] = DECIMAL_COMMA.exec(text) ?? [];
  return before === undefined ? null : withoutFraction(`${before.replaceAll(".", "")}.${after}`);
}

/** Rewrites a size such as `1.5GB` in a smaller unit, which every option takes. */
export function withoutFraction(text: string): string {
  const bytes = /(?:b|[KMGT])$/.test(text.replace(/B$/, "b")) ? parseBytes(text) : null;
  if (bytes === null) return text;
  if (bytes % 2 ** 20 === 0) return `${bytes / 2 ** 20}MB`;
  return bytes % 1024 === 0 ? `${bytes / 1024}KB` : String(bytes);
}
