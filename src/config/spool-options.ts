/** The checked values of a `spool` block. */
import { type Millis, type Shaping, textsCollide, withName } from "../core/index.ts";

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
  readonly acknowledge?: boolean | undefined;
  readonly confirm: "auto" | "stream" | "hub";
  readonly batch?: boolean;
  readonly latest: readonly string[];
  readonly timestamp?: "off" | "header" | "json" | undefined;
}

/** Null uses the value in `leafnodes`. */
export type ShapingOverrides = {
  readonly [K in Exclude<keyof Shaping, "hasLinger">]: Shaping[K] | null;
};

/** A hub's entry for a leaf node, with `user` or `name` or both. It has a spool if it has subjects. */
export interface LeafSpoolOptions extends SpoolOptions, ShapingOverrides {
  readonly user: string | null;
  readonly name: string | null;
  /** Null: the account of `user`, or the default account of leaf nodes. */
  readonly account: string | null;
  /** The limits of a template: the size of all its spools together, and their number. */
  readonly maxTotalBytes?: number | undefined;
  readonly maxDevices?: number | undefined;
}

/** A template gives each login a spool of its own. */
export const isSpoolTemplate = ({ user, name }: Pick<LeafSpoolOptions, "user" | "name">): boolean =>
  user === "*" && name === null;

/** The directory of a spool's files. */
export function spoolDirectory({ dir }: SpoolOptions, storeDir: string | null): string {
  return dir ?? (storeDir === null ? "spool" : `${storeDir}/spool`);
}

const ofAnyName = (subject: string): string => withName(subject, "a") ?? subject;

/** What is wrong with a spool's lists of subjects, or null. */
export function spoolSubjectsFault({
  subjects,
  latest,
}: SpoolOptions): { option: "subjects" | "latest"; text: string } | null {
  if (subjects.length === 0)
    return {
      option: "subjects",
      text: 'a spool needs subjects, such as subjects: ["telemetry.>"]',
    };
  const unused = latest.find(
    (one) =>
      !one.startsWith("$MQTT.") &&
      !subjects.some((own) => textsCollide(ofAnyName(own), ofAnyName(one))),
  );
  return unused === undefined
    ? null
    : {
        option: "latest",
        text: `spool latest has "${unused}", which is not in the spool's subjects`,
      };
}
