/** The checked values of a `spool` block. */
import type { Millis, Shaping } from "../core/index.ts";

/** A limit or rate of 0 means none. */
export interface SpoolOptions {
  readonly subjects: readonly string[];
  readonly store: "file" | "memory";
  /** Null: `spool` in `store_dir`, or in the working directory. */
  readonly dir: string | null;
  readonly maxBytes: number;
  readonly maxMsgs: number;
  readonly maxAge: Millis;
  readonly discard: "old" | "new";
  readonly sync: Millis | "always";
  /** Messages per second. */
  readonly rate: number;
  readonly noInterest: Millis | "keep" | "drop";
  readonly requests: boolean;
}

/** Null uses the value in `leafnodes`. */
export type ShapingOverrides = { readonly [K in keyof Shaping]: Shaping[K] | null };

/** A hub's entry for a leaf node, with `user` or `name` or both. It has a spool if it has subjects. */
export interface LeafSpoolOptions extends SpoolOptions, ShapingOverrides {
  readonly user: string | null;
  readonly name: string | null;
  /** Null: the account of `user`, or the default account of leaf nodes. */
  readonly account: string | null;
}

/** The directory of a spool's files. */
export function spoolDirectory({ dir }: SpoolOptions, storeDir: string | null): string {
  return dir ?? (storeDir === null ? "spool" : `${storeDir}/spool`);
}
