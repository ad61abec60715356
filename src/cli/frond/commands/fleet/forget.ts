/** `frond fleet forget`: asks the hubs on the system account, or leaves a request in a hub's files. */
import { existsSync } from "node:fs";
import { resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { isSpoolTemplate, loadConfig, spoolDirectory } from "../../../../config/index.ts";
import { messageOf } from "../../../../core/index.ts";
import { nodeHost } from "../../../../server/node/host.ts";
import { writeRequest } from "../../../../server/node/roster-folder.ts";
import type { RosterEntry } from "../../../../server/roster/entry.ts";
import { type Forgotten, rosterPath } from "../../../../server/roster/slot.ts";
import { RosterStore } from "../../../../server/roster/store.ts";
import { deviceFolderName, readFolders } from "../../../../spool/index.ts";
import type { StorageHost } from "../../../../storage/index.ts";
import type { Target } from "../../client/connect.ts";
import { askAll, hasLogin } from "../../client/reports.ts";
import { connectToSystem, givenMonitor } from "../../client/monitoring.ts";
import { readUnlocked } from "../../client/stored-data.ts";
import { CliError } from "../../errors.ts";
import { reachable } from "../../../own-address.ts";

/** A running hub answers within this time, even if it has to wait for a cluster member. */
const FILE_TIMEOUT = 3000;
const POLL_INTERVAL = 50;
const FILES = "give the hub's file with -c FILE";
const WAYS = `log in as a user of the system account, or ${FILES}`;

const ignore = (): void => {};
/** A reader runs no tasks. A running hub's last write may look torn, so nothing is logged. */
const READER_HOST: StorageHost = {
  defer: ignore,
  after: () => ignore,
  random: () => 0,
  log: ignore,
};

export interface ForgetFlags {
  readonly config?: string;
  readonly storeDir?: string;
  readonly account?: string;
}

/** Returns the line to print. */
export async function forgetDevice(to: Target, name: string, flags: ForgetFlags): Promise<string> {
  const { config, storeDir, account = "" } = flags;
  if (storeDir !== undefined) return inFiles(storeDir, [resolve(storeDir, "spool")], name, account);
  if (config === undefined) return onSystemAccount(to, name, account);
  const { options } = loadConfig(nodeHost(), config);
  const { server, user, token, creds, nkey, jwt } = to.globals;
  if ((user ?? token ?? creds ?? nkey ?? jwt) !== undefined) {
    const url = server ?? `nats://${reachable(options.host, options.port)}`;
    return onSystemAccount({ ...to, settings: { ...to.settings, url } }, name, account);
  }
  const templates = options.leafnodes.spools.filter(isSpoolTemplate);
  const spoolDirs = templates.map((one) => spoolDirectory(one, options.storeDir));
  if (options.storeDir !== null) return inFiles(options.storeDir, spoolDirs, name, account);
  throw new CliError(`${config} has no store_dir: log in as a user of the system account`);
}

const unknown = (name: string): CliError => new CliError(`no device is named "${name}"`);
const online = (name: string): CliError =>
  new CliError(`"${name}" is online: switch it off or revoke its credentials first`);

async function onSystemAccount(to: Target, name: string, account: string): Promise<string> {
  if (givenMonitor(to) !== null)
    throw new CliError(`the monitoring port cannot forget a device: ${WAYS}`);
  if (!hasLogin(to) && to.globals.server === undefined) throw new CliError(WAYS);
  const link = await connectToSystem(to, WAYS);
  const body = { name, account };
  const answers = await askAll<Forgotten>(to, link, "FORGET", body, FILES).finally(() =>
    link.close(),
  );
  if (answers.some((answer) => answer.online > 0)) throw online(name);
  if (answers.every((answer) => answer.forgotten === 0)) throw unknown(name);
  const discarded = answers.reduce((sum, answer) => sum + answer.discarded, 0);
  return `Forgot ${name}${discarded > 0 ? ` and discarded ${discarded} waiting messages` : ""}`;
}

/** The accounts in which a template has made a spool for this login. */
function accountsWithSpool(spoolDirs: readonly string[], login: string): string[] {
  return spoolDirs
    .flatMap((dir) => (existsSync(dir) ? readUnlocked(resolve(dir), readFolders) : []))
    .flatMap(({ folder, owner }) =>
      owner?.peers[0] === `user ${login}` && folder === deviceFolderName(owner)
        ? owner.account
        : [],
    );
}

async function inFiles(
  storeDir: string,
  spoolDirs: readonly string[],
  name: string,
  account: string,
): Promise<string> {
  const path = resolve(rosterPath(storeDir));
  if (!existsSync(path)) throw new CliError(`there is no roster in ${path}, or no access to it`);
  const entries = (): RosterEntry[] =>
    readUnlocked(path, (disk) => [...new RosterStore(disk, READER_HOST).read()]);
  const isListed = (): boolean =>
    entries().some(
      (entry) => entry.name === name && ["", entry.account, entry.accountName].includes(account),
    );
  const hasOnlySpool = (): boolean =>
    accountsWithSpool(spoolDirs, name).some(
      (own) =>
        ["", own].includes(account) &&
        !entries().some((entry) => entry.account === own && entry.login === name),
    );
  const isKnown = isListed() ? isListed : hasOnlySpool;
  if (!isKnown()) throw unknown(name);
  let request: string;
  try {
    request = writeRequest(path, name, account);
  } catch (error) {
    throw new CliError(`cannot write to ${path}: ${messageOf(error)}`, 1, error);
  }
  for (const end = performance.now() + FILE_TIMEOUT; existsSync(request);) {
    if (performance.now() > end) return `The hub will forget ${name} when it runs again`;
    await sleep(POLL_INTERVAL);
  }
  if (isKnown()) throw online(name);
  return `Forgot ${name}`;
}
