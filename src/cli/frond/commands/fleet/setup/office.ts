/** The office's access to a fleet: its key store, its context and its connection to the hub. */
import { setTimeout as sleep } from "node:timers/promises";
import { redactedUrl } from "../../../../../core/index.ts";
import type { FleetManager } from "../../../../../office/manager/index.ts";
import type { FleetFolder } from "../../../../../office/setup/folder.ts";
import {
  authorityFile,
  type Office,
  OFFICE_CREDS,
  trustedAuthorities,
} from "../../../../../office/setup/office.ts";
import { hubUrls } from "../../../../../office/setup/plan.ts";
import type { Target } from "../../../client/connect.ts";
import {
  type ContextSettings,
  ContextStore,
  emptySettings,
} from "../../../client/context-store.ts";
import { NscStore } from "../../../client/nsc-store.ts";
import { CliError, errorText, isUnreachable } from "../../../errors.ts";
import { warn } from "../../../text/output.ts";
import type { Globals } from "../../../globals.ts";
import { checkName } from "../../auth/claims.ts";
import { withManager } from "../streams/manager.ts";
import { accountOf, ensureAccount, restrictDevicesToLinks } from "./key-store.ts";

const RETRY_PAUSE = 500;

export const officeOf = (dir: string): Office => ({
  warn,
  onWait: () => void process.stderr.write(`Waiting for another command that uses ${dir}\n`),
  checkNameIsFree,
  checkUserName: checkName,
  ensureAccount,
  accountOf,
  restrictDevicesToLinks,
  saveContext,
});

/** A new fleet must not take over the logins or the context of another. Some file systems ignore letter case. */
function checkNameIsFree(name: string): void {
  const isSame = (other: string): boolean => other.toLowerCase() === name.toLowerCase();
  const operator = new NscStore().operatorNames().find(isSame);
  const context = new ContextStore().names().find(isSame);
  const taken = [
    operator && `an operator ("frond auth operator rm -f ${operator}")`,
    context && `a context ("frond context rm -f ${context}")`,
  ].filter(Boolean);
  if (taken.length > 0)
    throw new CliError(
      `the name ${name} is in use. Give the folder of that fleet, or choose another name. If nothing needs them, you can instead delete ${taken.join(" and ")}`,
    );
}

function ownSettings(folder: FleetFolder): Pick<ContextSettings, "url" | "creds" | "ca"> {
  const { record } = folder;
  return {
    url: hubUrls(record, record.ports.port).join(","),
    creds: folder.absolute(OFFICE_CREDS),
    // The oldest authority verifies the hub both before and after it gets a new archive.
    ca: folder.absolute(authorityFile(Math.min(...trustedAuthorities(folder)))),
  };
}

function savedContext({ record: { name } }: FleetFolder): ContextSettings | null {
  const contexts = new ContextStore();
  return contexts.has(name) ? contexts.load(name) : null;
}

/** Keeps each value that the user has changed in the context, such as the URL of a tunnel, and warns if the fleet's changes. */
function saveContext(folder: FleetFolder, tell: Office["warn"]): void {
  const { name } = folder.record;
  const saved = savedContext(folder);
  const settings = { ...(saved ?? { ...emptySettings(), description: `The fleet ${name}` }) };
  const own = ownSettings(folder);
  const keys = ["url", "creds", "ca"] as const;
  for (const key of keys) {
    if (saved === null || folder.isGenerated(`context ${key}`, saved[key]))
      settings[key] = own[key];
    else if (saved[key] !== own[key] && !folder.isGenerated(`context ${key}`, own[key]))
      tell(`The context ${name} keeps your value for "${key}". The fleet's is ${own[key]}`);
  }
  new ContextStore().save(name, settings);
  for (const key of keys) folder.noteGenerated(`context ${key}`, own[key]);
}

/** Uses the folder's files, so that another selected context or login cannot lead to another account. */
export function hubTarget(globals: Globals, folder: FleetFolder): Target {
  const own = ownSettings(folder);
  const saved = savedContext(folder);
  const base = saved?.creds === own.creds ? saved : { ...emptySettings(), ...own };
  return { globals, settings: { ...base, url: globals.server ?? base.url } };
}

export function atHub<T>(
  globals: Globals,
  folder: FleetFolder,
  work: (fleet: FleetManager) => Promise<T>,
): Promise<T> {
  return loggedIn(hubTarget(globals, folder), folder, withManager, work);
}

/** Runs `work` with the connection that `open` makes. It waits for a hub that is starting. */
export async function loggedIn<Connection, T>(
  to: Target,
  folder: FleetFolder,
  open: (to: Target, work: (connection: Connection) => Promise<T>) => Promise<T>,
  work: (connection: Connection) => Promise<T>,
): Promise<T> {
  const deadline = performance.now() + to.globals.timeoutMs;
  for (;;) {
    let isConnected = false;
    try {
      return await open(to, (connection) => {
        isConnected = true;
        return work(connection);
      });
    } catch (error) {
      if (isConnected) throw error;
      // A script may have started the hub a moment ago.
      const mayBeStarting =
        error instanceof Error && error.cause instanceof Error && isUnreachable(error.cause);
      if (!mayBeStarting || performance.now() > deadline)
        throw new CliError(
          `cannot log in at ${redactedUrl(to.settings.url)}: ${errorText(error)}. Check that the hub runs with its archive from ${folder.path("hubs")}, and that its port is open to the office`,
        );
      await sleep(RETRY_PAUSE);
    }
  }
}
