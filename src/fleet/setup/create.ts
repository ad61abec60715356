/** Creates or renews a fleet's folder. Each step makes only what is missing, so the command can be repeated or interrupted. */
import { existsSync, rmSync, statSync } from "node:fs";
import { basename, resolve } from "node:path";
import { makeFoldersDurably, syncDirectory } from "../../server/node/files/durable-folders.ts";
import { SetupError } from "./errors.ts";
import { ensureConfigKey } from "./signing.ts";
import { type Files, SERVER_CONF, UNIT, writeArchive } from "./archive.ts";
import { renewCertificates } from "./certificates.ts";
import { FleetFolder, type FleetRecord, readRecord, withLock } from "./folder.ts";
import { writeHubConf } from "./hub-settings.ts";
import {
  authorityFile,
  CONFIG_KEY,
  type FleetAccount,
  type Office,
  OFFICE_CREDS,
  OFFICE_USER,
} from "./office.ts";
import { loadPacked } from "./packed-config.ts";
import {
  type CreateFlags,
  type Hub,
  hubName,
  hubUrls,
  isCluster,
  type Plan,
  planOf,
} from "./plan.ts";
import { deviceConf, devicePortsConf, hubServerConf, NATS_SERVER_UNIT } from "./templates.ts";

export interface CreateReport {
  readonly record: FleetRecord;
  readonly isNew: boolean;
  /** When the hub's certificate expires. */
  readonly expires: Date;
  readonly secretFolders: readonly string[];
  /** The path of each hub machine's archive. */
  readonly archives: readonly string[];
  /** The URLs that installed devices dial, and that the hub no longer has. */
  readonly formerUrls: readonly string[];
  readonly needsPush: boolean;
}

export function createFleet(
  office: Office,
  dir: string,
  flags: CreateFlags,
): Promise<CreateReport> {
  if (statSync(dir, { throwIfNoEntry: false })?.isDirectory() === false)
    throw new SetupError(`${dir} is not a folder`);
  // A wrong flag leaves no empty folder behind.
  nextRecord(office, dir, flags);
  makeFoldersDurably(dir);
  return withLock(dir, office.onWait, async () => {
    const before = readRecord(dir);
    const folder = new FleetFolder(dir, nextRecord(office, dir, flags));
    const { packed, authority, config } = folder.record;
    folder.update({});
    const account = await ensureLogins(office, folder);
    const { files, expires } = await renewCertificates(folder);
    const keyFile = folder.path(CONFIG_KEY);
    await folder.ensureKey(CONFIG_KEY, () => ensureConfigKey(keyFile));
    const forDevices = deviceConf(
      folder.record,
      authorityFile(authority),
      ensureConfigKey(keyFile).publicKey,
    );
    const needsPush = config !== undefined && !folder.isGenerated("device.conf", forDevices);
    writeHubConf(folder, flags.update === true, office.warn);
    folder.offer("device-ports.conf", devicePortsConf(folder.record), office.warn);
    folder.offer("device.conf", forDevices, office.warn);
    office.saveContext(folder);
    await packHubs(folder, account, files);
    const { record } = folder;
    return {
      record,
      isNew: packed === 0,
      expires,
      secretFolders: [resolve(dir), ...account.folders],
      archives: record.hubs.map((hub) => archiveOf(folder, hub)),
      formerUrls: before?.config === undefined ? [] : formerUrls(before, record),
      needsPush,
    };
  });
}

/** Creates what is missing of the operator, the account and the office's login. */
async function ensureLogins(office: Office, folder: FleetFolder): Promise<FleetAccount> {
  if (folder.record.account === undefined)
    folder.update({ account: office.ensureAccount(folder.record.name) });
  const account = office.accountOf(folder);
  if (!folder.has(OFFICE_CREDS)) folder.write(OFFICE_CREDS, await account.ensureUser(OFFICE_USER));
  else if (!account.hasUser(OFFICE_USER))
    office.warn(
      `The account has no user ${OFFICE_USER}. For a new one, delete ${folder.path(OFFICE_CREDS)} and repeat the command`,
    );
  return account;
}

function nextRecord(office: Office, dir: string, flags: CreateFlags): FleetRecord {
  const before = readRecord(dir);
  if (before === null) {
    const plan = planOf(basename(resolve(dir)), flags);
    office.checkNameIsFree(plan.name);
    return { ...plan, keys: [], generated: {}, hasHubSettings: true, packed: 0 };
  }
  if (before.account !== undefined) checkNothingIsLost(office, new FleetFolder(dir, before));
  const plan = planOf(before.name, flags, before);
  if (before.config !== undefined && isCluster(plan) !== isCluster(before) && flags.force !== true)
    throw new SetupError(
      `the hub of ${before.name} is ${isCluster(before) ? "a cluster" : "one server"}, and its streams would not survive this change. Name all of its machines with --hub, or back the streams up and add --force`,
    );
  return { ...before, ...plan };
}

function checkNothingIsLost(office: Office, folder: FleetFolder): void {
  const { accountDate = 0, config, keys } = folder.record;
  if (office.accountOf(folder).issuedAt < accountDate)
    throw new SetupError(
      "the key store has an older account than the hub, so new archives could undo revocations. Restore a newer backup of it, or revoke those devices again",
    );
  const retired = config?.files?.find((name) => keys.includes(name) && !folder.has(name));
  if (retired !== undefined)
    throw new SetupError(
      `the devices still trust only ${folder.path(retired)}. Put it back with its key, until you have pushed a device.conf with the new authority`,
    );
}

function formerUrls(before: Plan, now: Plan): string[] {
  const current = hubUrls(now, now.ports.leafPort);
  return hubUrls(before, before.ports.leafPort).filter((url) => !current.includes(url));
}

/** Windows allows no colon in a file name. */
const archiveOf = (folder: FleetFolder, { host }: Hub): string =>
  folder.path(`hubs/${process.platform === "win32" ? host.replaceAll(":", "-") : host}.tar`);

/** A machine may still run under a former name, so that archive also gets the new certificate and revocations. */
async function packHubs(
  folder: FleetFolder,
  account: FleetAccount,
  certificates: Files,
): Promise<void> {
  const { record } = folder;
  const kind = isCluster(record) ? "member" : "hub";
  const shared = folder.read("hub.conf");
  const former = record.formerHubs.filter((hub) => existsSync(archiveOf(folder, hub)));
  const moved = former.filter((hub) => record.hubs.some(({ member }) => member === hub.member));
  const archives = [...record.hubs, ...moved].map((hub) => {
    const files = {
      [SERVER_CONF]: hubServerConf(record, hub, shared),
      "accounts.conf": `${account.configText()}\n`,
      ...certificates,
      [UNIT]: NATS_SERVER_UNIT,
    };
    const { cluster } = loadPacked(kind, files, {
      [SERVER_CONF]: [folder.path("hub.conf"), shared],
    }).options;
    if (kind === "member" && cluster === null)
      throw new SetupError(
        `${folder.path("hub.conf")} has no cluster block, so its machines would be separate hubs`,
      );
    return { hub, files };
  });
  folder.update({ accountDate: account.issuedAt });
  makeFoldersDurably(folder.path("hubs"));
  const about = {
    kind,
    fleet: record.name,
    account: account.key,
    packed: folder.nextDate(),
  } as const;
  for (const { hub, files } of archives)
    await writeArchive(archiveOf(folder, hub), {
      manifest: { ...about, name: hubName(record, hub) },
      files,
    });
  for (const hub of former) if (!moved.includes(hub)) rmSync(archiveOf(folder, hub));
  await syncDirectory(folder.path("hubs"));
}
