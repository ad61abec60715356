/** The office's access to a fleet: its operator and account in the key store, its login and its context. */
import { setTimeout as sleep } from "node:timers/promises";
import { redactedUrl } from "../../../../../core/index.ts";
import type { FleetManager } from "../../../../../fleet/manager/index.ts";
import {
  type ContextSettings,
  ContextStore,
  emptySettings,
} from "../../../client/context-store.ts";
import { NscStore } from "../../../client/nsc-store.ts";
import { CliError, errorText, isUnreachable } from "../../../errors.ts";
import type { Globals } from "../../../globals.ts";
import { addAccount } from "../../auth/account.ts";
import { type Place, userIssuer } from "../../auth/issuer.ts";
import { credsOf } from "../../auth/many-users.ts";
import { addOperator } from "../../auth/operator.ts";
import { warn, withManager } from "../streams/manager.ts";
import type { FleetFolder } from "./folder.ts";
import { hubUrls } from "./plan.ts";

export const OFFICE_USER = "office";
export const CONFIG_KEY = "config.key";
const RETRY_PAUSE = 500;
const OFFICE_CREDS = "office.creds";

/** For example `ca.pem`, and then `ca2.pem`. A device never overwrites a file, so each authority needs its own name. */
export const numbered = (stem: string, number: number, ending: string): string =>
  `${stem}${number === 1 ? "" : number}${ending}`;

export const authorityFile = (number: number): string => numbered("ca", number, ".pem");

/** The numbers of the authorities, oldest first. The user retires an earlier one by deleting its file. */
export function trustedAuthorities(folder: FleetFolder): number[] {
  const { authority } = folder.record;
  const all = Array.from({ length: authority }, (_, i) => i + 1);
  return all.filter((number) => number === authority || folder.has(authorityFile(number)));
}

/** A new fleet must not take over the logins or the context of another. Some file systems ignore letter case. */
export function checkNameIsFree(name: string): void {
  const isSame = (other: string): boolean => other.toLowerCase() === name.toLowerCase();
  const operator = new NscStore().operators().find((one) => isSame(one.name))?.name;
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

export function placeOfFleet({ dir, record }: FleetFolder): Place {
  const store = new NscStore();
  const account = store.accounts(record.name).find(({ token }) => token.subject === record.account);
  if (account === undefined)
    throw new CliError(
      `this user's key store lacks the account of ${dir}. Run the command as the user who created the fleet, or restore ${store.folders.join(" and ")} from your backup`,
    );
  return { store, operator: store.operator(record.name), account };
}

/** Creates what is missing of the operator, the account and the office's login. */
export async function ensureLogins(folder: FleetFolder): Promise<Place> {
  const { name } = folder.record;
  if (folder.record.account === undefined) {
    const store = new NscStore();
    if (!store.operators().some((one) => one.name === name))
      addOperator(store, name, { keepsSelection: true });
    if (!store.accounts(name).some((one) => one.name === name))
      addAccount(store, store.operator(name), name, { fleet: true, jetstream: true });
    folder.update({ account: store.account(name, name).token.subject });
  }
  const place = placeOfFleet(folder);
  const { store, account } = place;
  if (folder.has(OFFICE_CREDS)) {
    if (store.findUser(name, account.name, OFFICE_USER) === null)
      warn(
        `The account has no user ${OFFICE_USER}. For a new one, delete ${folder.path(OFFICE_CREDS)} and repeat the command`,
      );
    return place;
  }
  if (store.findUser(name, account.name, OFFICE_USER) === null)
    await store.saveNewUsers(name, account.name, [userIssuer(place, {}).create(OFFICE_USER)]);
  folder.write(OFFICE_CREDS, credsOf(place, store.user(name, account.name, OFFICE_USER)));
  return place;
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

/** Keeps each value that the user has changed in the context, such as the URL of a tunnel. */
export function saveContext(folder: FleetFolder): void {
  const { name } = folder.record;
  const saved = savedContext(folder);
  const settings = { ...(saved ?? { ...emptySettings(), description: `The fleet ${name}` }) };
  const own = ownSettings(folder);
  const keys = ["url", "creds", "ca"] as const;
  for (const key of keys) {
    if (saved === null || folder.isGenerated(`context ${key}`, saved[key]))
      settings[key] = own[key];
    else if (saved[key] !== own[key])
      warn(`The context ${name} keeps your value for "${key}". The fleet's is ${own[key]}`);
  }
  new ContextStore().save(name, settings);
  for (const key of keys) folder.noteGenerated(`context ${key}`, own[key]);
}

/** Logs in with the folder's files, so that another selected context or login cannot lead to another account. */
export async function atHub<T>(
  globals: Globals,
  folder: FleetFolder,
  work: (fleet: FleetManager) => Promise<T>,
): Promise<T> {
  const own = ownSettings(folder);
  const saved = savedContext(folder);
  const base = saved?.creds === own.creds ? saved : { ...emptySettings(), ...own };
  const settings = { ...base, url: globals.server ?? base.url };
  const deadline = performance.now() + globals.timeoutMs;
  for (;;) {
    let isConnected = false;
    try {
      return await withManager({ globals, settings }, (fleet) => {
        isConnected = true;
        return work(fleet);
      });
    } catch (error) {
      if (isConnected) throw error;
      // A script may have started the hub a moment ago.
      const mayBeStarting =
        error instanceof Error && error.cause instanceof Error && isUnreachable(error.cause);
      if (!mayBeStarting || performance.now() > deadline)
        throw new CliError(
          `cannot log in at ${redactedUrl(settings.url)}: ${errorText(error)}. Check that the hub runs with its archive from ${folder.path("hubs")}, and that its port is open to the office`,
        );
      await sleep(RETRY_PAUSE);
    }
  }
}
