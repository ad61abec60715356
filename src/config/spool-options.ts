/** The checked values of a `spool` block. */
import type { Millis } from "../core/index.ts";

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

/** A hub's spool for a leaf node. At least one of `user` and `name` is set. */
export interface LeafSpoolOptions extends SpoolOptions {
  readonly user: string | null;
  readonly name: string | null;
  /** Null: the account of `user`, or the default account of leaf nodes. */
  readonly account: string | null;
}

/** The directory of a spool's files. */
export function spoolDirectory({ dir }: SpoolOptions, storeDir: string | null): string {
  return dir ?? (storeDir === null ? "spool" : `${storeDir}/spool`);
}
