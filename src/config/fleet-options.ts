/** The checked values of a remote's `fleet`. */
import { withName } from "../core/index.ts";
import { quote } from "./language/value.ts";

export const DEFAULT_COMMAND_SUBJECTS: readonly string[] = ["commands.{{name()}}.>"];

export interface FleetOptions {
  /** Null: the name of the login. */
  readonly name: string | null;
  /** `{{name()}}` stands for the device's name. */
  readonly subjects: readonly string[];
  readonly store: "file" | "memory";
  /** Null: `fleet` in `store_dir`, or in the working directory. */
  readonly dir: string | null;
  readonly maxBytes: number;
  readonly requestsOnly: boolean;
  readonly stripPrefix: boolean;
  /** The public keys that may replace the file with this option. */
  readonly configKeys: readonly string[];
}

export const hasConfigKeys = (fleet: FleetOptions | null): boolean =>
  fleet !== null && fleet.configKeys.length > 0;

/** Why a name cannot be both a token of a subject and the name of a consumer, or null. */
export function deviceNameFault(name: string): string | null {
  if (withName("a.{{name()}}", name) !== null && !/[/\\]/.test(name)) return null;
  return `${quote(name)} cannot name a device: use 1 to 255 characters, without spaces or any of . * > / \\`;
}

/** The directory of a remote's command queue, or "" if it has none on disk. */
export function queueDirectory(fleet: FleetOptions | null, storeDir: string | null): string {
  if (fleet?.store !== "file") return "";
  return fleet.dir ?? (storeDir === null ? "fleet" : `${storeDir}/fleet`);
}
