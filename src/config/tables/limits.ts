/** Configuration rows for the limits in `core/contract/limits.ts`. */
import {
  ADVANCED_LIMITS,
  type AdvancedLimits,
  type LimitRow,
  LIMITS,
  MAX_HTTP_TIMEOUT,
} from "../../core/contract/limits.ts";
import { formatDuration } from "../../core/index.ts";
import type { Options } from "../options.ts";
import { duration, integer, size, unlessZero } from "./value-readers.ts";
import { defineSchema, type Kind, type Row } from "./rows.ts";
import { ownDuration, ownSize } from "./quantities.ts";

function kindOf(name: string, { unit, standard }: LimitRow): Kind<number> {
  if (unit === "duration") return standard ? duration(name) : ownDuration(name);
  if (unit === "size") return standard ? size : ownSize;
  return integer;
}

/** A top-level limit. Values out of range get the error texts of nats-server. */
function topLevelKind(name: string, limit: LimitRow): Kind<number> {
  const { min = -Infinity, max = Infinity, zero } = limit;
  const plain = kindOf(name, limit);
  // The options hold -1 for "refuse all clients".
  if (name === "max_connections") {
    return { ...plain, read: (node, reading, key) => plain.read(node, reading, key) || -1 };
  }
  const kind = zero === undefined && min <= 0 ? unlessZero(plain) : plain;
  return {
    ...kind,
    label: name === "max_sub_tokens" ? `number up to ${max}` : kind.label,
    read(node, reading, key) {
      const value = kind.read(node, reading, key);
      if (value === undefined) return undefined;
      if (value > max) return reading.error(node, `${key} value is too big`);
      return value < min ? reading.error(node, `${key} value can not be negative`) : value;
    },
  };
}

/** A limit of the `bounds` block: from 1 to its maximum. */
function advancedKind(name: string, limit: LimitRow): Kind<number> {
  return upTo(kindOf(name, limit), limit.max ?? Infinity);
}

function upTo(kind: Kind<number>, max: number): Kind<number> {
  const shown = kind.label === "duration" ? formatDuration(max) : String(max);
  return {
    ...kind,
    read(node, reading, key) {
      const value = unlessZero(kind).read(node, reading, key);
      if (value === undefined || (value >= 1 && value <= max)) return value;
      return reading.error(node, `${key} must be above 0 and at most ${shown}`);
    },
  };
}

/** A timeout of an HTTP server. */
export const timeKind = (name: string): Kind<number> => upTo(ownDuration(name), MAX_HTTP_TIMEOUT);

function rowsOf<Name extends string, Block>(
  table: Readonly<Record<Name, LimitRow>>,
  kind: (name: string, limit: LimitRow) => Kind<number>,
  note: (limit: LimitRow) => string,
): Record<Name, Row<number, Block>> {
  const rows = Object.entries<LimitRow>(table).map(([name, limit]) => {
    const zero = limit.zero === undefined ? "" : ` 0 ${limit.zero}.`;
    const row: Row<number, Block> = {
      aliases: limit.aliases ?? [],
      kind: kind(name, limit),
      fallback: limit.default,
      reload: limit.needsRestart ? "restart" : "hot",
      doc: `${limit.description}${zero}${note(limit)}`,
    };
    return [name, row];
  });
  return Object.fromEntries(rows) as Record<Name, Row<number, Block>>;
}

export const LIMIT_ROWS = rowsOf<keyof typeof LIMITS, Options>(LIMITS, topLevelKind, (limit) =>
  limit.standard ? "" : " Only Frond.",
);

export const BOUNDS = defineSchema<AdvancedLimits>({
  name: "bounds",
  computed: {},
  rows: rowsOf(ADVANCED_LIMITS, advancedKind, (limit) =>
    limit.max === limit.default ? " It can only be lowered." : "",
  ),
});
