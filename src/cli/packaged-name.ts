/** The name that the Debian package gave to this device, also for commands outside its unit. */
import { existsSync, readFileSync, realpathSync } from "node:fs";
import { querySystem } from "../platform/system-query.ts";

const PACKAGED_CONFIG = "/etc/frond/server.conf";
const PACKAGED_STATE = "/var/lib/frond";
const NAME_SCRIPT = "/usr/lib/frond/name-device";

/** The name in the file that the package keeps in its state directory. */
export function nameIn(directory: string): string | undefined {
  const text = querySystem(() => readFileSync(`${directory}/name`, "latin1"), "");
  return /^FROND_DEFAULT_NAME=([\w-]+)$/m.exec(text)?.[1];
}

const isPackaged = (file: string): boolean =>
  existsSync(NAME_SCRIPT) &&
  querySystem(() => realpathSync(file) === realpathSync(PACKAGED_CONFIG), false);

/** `FROND_DEFAULT_NAME` as the server of this file has it. It is empty for a package without a name. */
export function defaultName(file: string): string | undefined {
  const given = process.env["FROND_DEFAULT_NAME"];
  // The unit passes an empty name if a drop-in has removed its `ExecStartPre` steps.
  return given || (isPackaged(file) ? (nameIn(PACKAGED_STATE) ?? "") : given);
}

/** A run outside the unit, such as one for debugging, is still the same device with the same spools. */
export function adoptPackagedEnvironment(file: string): void {
  if (!isPackaged(file)) return;
  process.env["FROND_DEFAULT_NAME"] = defaultName(file);
  process.env["STATE_DIRECTORY"] ??= PACKAGED_STATE;
}
