/** A plan is a set of limits for an account's token, with the texts that describe it to users. */
import { counted, decimalBytes } from "../../core/index.ts";

/** The numeric fields of an account token's `limits`. -1 means unlimited. */
export const LIMIT_NUMBERS = [
  "subs",
  "data",
  "payload",
  "imports",
  "exports",
  "conn",
  "leaf",
] as const;

/** The numeric JetStream limits. They default to 0, which grants nothing. */
export const JETSTREAM_NUMBERS = [
  "mem_storage",
  "disk_storage",
  "streams",
  "consumer",
  "max_ack_pending",
  "mem_max_stream_bytes",
  "disk_max_stream_bytes",
] as const;

export const LIMIT_FLAGS = ["wildcards", "disallow_bearer", "max_bytes_required"] as const;

/** The `limits` object of an account token. */
export type Limits = Readonly<Record<string, number | boolean>>;

export interface Plan {
  readonly name: string;
  /** Free text that is shown to users. */
  readonly price: string;
  readonly default: boolean;
  /** Whether an address must be verified first. */
  readonly email: "none" | "required";
  /** What happens when an account has used its month's `data`. */
  readonly overLimit: "warn" | "block";
  readonly limits: Limits;
}

/** Fills in the defaults of all limits that are not given. */
export function completeLimits(given: Limits): Limits {
  const limits: Record<string, number | boolean> = {};
  for (const name of LIMIT_NUMBERS) limits[name] = given[name] ?? -1;
  for (const name of JETSTREAM_NUMBERS) limits[name] = given[name] ?? 0;
  limits["wildcards"] = given["wildcards"] ?? true;
  limits["disallow_bearer"] = given["disallow_bearer"] ?? false;
  limits["max_bytes_required"] = given["max_bytes_required"] ?? false;
  return limits;
}

const closed = new WeakMap<Limits, Limits>();

/** The same limits with no connections allowed. This closes an account without deleting it. */
export function closedLimits(limits: Limits): Limits {
  const known = closed.getOrInsertComputed(limits, () => ({ ...limits, conn: 0, leaf: 0 }));
  return known;
}

/** Replaces the storage that these limits grant. With 0, servers stop the streams and keep the files. */
export function withStorage(limits: Limits, bytes: number): Limits {
  const { disk_storage: disk, mem_storage: memory } = limits;
  return { ...limits, disk_storage: disk ? bytes : 0, mem_storage: memory ? bytes : 0 };
}

/** `data` a month, in bytes; -1 without a limit. */
export function monthlyData(plan: Plan): number {
  return Number(plan.limits["data"] ?? -1);
}

const GIGA = 1_000_000_000;

/** The plans of a service that configures none. */
export const DEFAULT_PLANS: readonly Plan[] = [
  {
    name: "Free",
    price: "no charge",
    default: true,
    email: "none",
    overLimit: "warn",
    limits: completeLimits({
      conn: 10,
      leaf: 0,
      payload: 4000,
      subs: 10,
      data: GIGA,
      wildcards: false,
    }),
  },
  {
    name: "Developer",
    price: "$0.00/month",
    default: false,
    email: "required",
    overLimit: "warn",
    limits: completeLimits({
      conn: 50,
      leaf: 2,
      payload: 4000,
      subs: 50,
      data: 5 * GIGA,
      wildcards: false,
    }),
  },
];

/** One sentence of what a plan allows, for people. */
export function describePlan({ limits }: Pick<Plan, "limits">): string {
  const count = (name: string, one: string): string => {
    const value = Number(limits[name]);
    if (value < 0) return `unlimited ${one}s`;
    return value === 0 ? `no ${one}s` : counted(value, one, String);
  };
  const data = Number(limits["data"]);
  return [
    count("conn", "connection"),
    count("leaf", "leaf node"),
    data < 0 ? "unlimited data" : `${decimalBytes(data)} of data a month`,
    ...storageText(limits, "disk_storage", "disk"),
    ...storageText(limits, "mem_storage", "memory"),
  ].join(", ");
}

function storageText(limits: Limits, name: string, place: string): string[] {
  const bytes = Number(limits[name] ?? 0);
  if (bytes === 0) return [];
  return [`${bytes < 0 ? "unlimited" : `${decimalBytes(bytes)} of`} ${place} for streams`];
}

/** Whether accounts on this plan have JetStream. */
export function grantsStorage({ limits }: Plan): boolean {
  return (limits["disk_storage"] ?? 0) !== 0 || (limits["mem_storage"] ?? 0) !== 0;
}
