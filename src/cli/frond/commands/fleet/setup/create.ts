/** `frond fleet create`. Each step makes only what is missing, so the command can be repeated or interrupted. */
import { existsSync, rmSync, statSync } from "node:fs";
import { basename, resolve } from "node:path";
import {
  makeFoldersDurably,
  syncDirectory,
} from "../../../../../server/node/files/durable-folders.ts";
import { CliError } from "../../../errors.ts";
import { shellWord } from "../../../text/shell-words.ts";
import { outLine } from "../../../text/output.ts";
import type { Place } from "../../auth/issuer.ts";
import { configText } from "../../auth/operator.ts";
import { isLocal } from "../../doctor/ports.ts";
import { ensureConfigKey } from "../signing.ts";
import { warn } from "../streams/manager.ts";
import { type Files, SERVER_CONF, UNIT, writeArchive } from "./archive.ts";
import { renewCertificates } from "./certificates.ts";
import { FleetFolder, type FleetRecord, readRecord, withLock } from "./folder.ts";
import { printStep } from "./next-steps.ts";
import {
  authorityFile,
  checkNameIsFree,
  CONFIG_KEY,
  ensureLogins,
  placeOfFleet,
  saveContext,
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
import {
  deviceConf,
  devicePortsConf,
  hubConf,
  hubServerConf,
  NATS_SERVER_UNIT,
} from "./templates.ts";

export function create(dir: string, flags: CreateFlags): Promise<void> {
  if (statSync(dir, { throwIfNoEntry: false })?.isDirectory() === false)
    throw new CliError(`${dir} is not a folder`);
  // A wrong flag leaves no empty folder behind.
  nextRecord(dir, flags);
  makeFoldersDurably(dir);
  return withLock(dir, async () => {
    const before = readRecord(dir);
    const folder = new FleetFolder(dir, nextRecord(dir, flags));
    const { name, packed, authority, config } = folder.record;
    folder.update({});
    const place = await ensureLogins(folder);
    const { files, expires } = await renewCertificates(folder);
    const keyFile = folder.path(CONFIG_KEY);
    await folder.ensureKey(CONFIG_KEY, () => ensureConfigKey(keyFile));
    const forDevices = deviceConf(
      folder.record,
      authorityFile(authority),
      ensureConfigKey(keyFile).publicKey,
    );
    const needsPush = config !== undefined && !folder.isGenerated("device.conf", forDevices);
    folder.offer("hub.conf", hubConf(folder.record));
    folder.offer("device-ports.conf", devicePortsConf(folder.record));
    folder.offer("device.conf", forDevices);
    saveContext(folder);
    await packHubs(folder, place, files);
    outLine(
      `${packed === 0 ? "Created" : "Updated"} the fleet ${name} in ${dir}, and the context ${name}.`,
    );
    outLine(
      `The hub's certificate expires on ${expires.toISOString().slice(0, 10)}. Repeat this command to renew it.`,
    );
    if (packed === 0)
      printStep(
        "Back up these folders, and keep them secret:",
        resolve(dir),
        ...place.store.folders,
      );
    if (before?.config !== undefined) warnOfFormerUrls(before, folder.record);
    printInstallStep(folder);
    if (config === undefined)
      printStep("Then add devices:", `frond fleet issue ${shellWord(dir)} NAME...`);
    if (needsPush)
      printStep("Then send device.conf to the devices:", `frond fleet push ${shellWord(dir)} '*'`);
  });
}

function nextRecord(dir: string, flags: CreateFlags): FleetRecord {
  const before = readRecord(dir);
  if (before === null) {
    const plan = planOf(basename(resolve(dir)), flags);
    checkNameIsFree(plan.name);
    return { ...plan, keys: [], generated: {}, packed: 0 };
  }
  if (before.account !== undefined) checkNothingIsLost(new FleetFolder(dir, before));
  const plan = planOf(before.name, flags, before);
  if (before.config !== undefined && isCluster(plan) !== isCluster(before) && flags.force !== true)
    throw new CliError(
      `the hub of ${before.name} is ${isCluster(before) ? "a cluster" : "one server"}, and its streams would not survive this change. Name all of its machines with --hub, or back the streams up and add --force`,
    );
  return { ...before, ...plan };
}

function checkNothingIsLost(folder: FleetFolder): void {
  const { accountDate = 0, config, keys } = folder.record;
  if (placeOfFleet(folder).account.token.issuedAt < accountDate)
    throw new CliError(
      "the key store has an older account than the hub, so new archives could undo revocations. Restore a newer backup of it, or revoke those devices again",
    );
  const retired = config?.files?.find((name) => keys.includes(name) && !folder.has(name));
  if (retired !== undefined)
    throw new CliError(
      `the devices still trust only ${folder.path(retired)}. Put it back with its key, until you have pushed a device.conf with the new authority`,
    );
}

function warnOfFormerUrls(before: Plan, now: Plan): void {
  const current = hubUrls(now, now.ports.leafPort);
  const former = hubUrls(before, before.ports.leafPort).filter((url) => !current.includes(url));
  if (former.length > 0)
    warn(
      `Installed devices dial ${former.join(", ")}. Forward that to the hub before you install it, until "frond fleet" shows the new address for every device`,
    );
}

/** Windows allows no colon in a file name. */
const archiveOf = (folder: FleetFolder, { host }: Hub): string =>
  folder.path(`hubs/${process.platform === "win32" ? host.replaceAll(":", "-") : host}.tar`);

/** A machine may still run under a former name, so that archive also gets the new certificate and revocations. */
async function packHubs(
  folder: FleetFolder,
  { store, operator, account }: Place,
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
      "accounts.conf": `${configText(store, operator)}\n`,
      ...certificates,
      [UNIT]: NATS_SERVER_UNIT,
    };
    const { cluster } = loadPacked(kind, files, {
      [SERVER_CONF]: [folder.path("hub.conf"), shared],
    }).options;
    if (kind === "member" && cluster === null)
      throw new CliError(
        `${folder.path("hub.conf")} has no cluster block, so its machines would be separate hubs`,
      );
    return { hub, files };
  });
  folder.update({ accountDate: account.token.issuedAt });
  makeFoldersDurably(folder.path("hubs"));
  const about = {
    kind,
    fleet: record.name,
    account: account.token.subject,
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

function printInstallStep(folder: FleetFolder): void {
  const { record } = folder;
  const { hubs, ports } = record;
  const paths = hubs.map((hub) => archiveOf(folder, hub));
  if (hubs.every(({ host }) => isLocal(host))) {
    const commands = paths.map(
      (path, i) =>
        `frond fleet install ${shellWord(path)} --dir hub${isCluster(record) ? `-${i + 1}` : ""}`,
    );
    return printStep("Next, install the hub on this machine:", ...commands);
  }
  const commands = paths.map((path) => `sudo frond fleet install ${shellWord(basename(path))}`);
  const open = `port ${ports.leafPort} to the devices and ${ports.port} to the office`;
  if (!isCluster(record))
    return printStep(
      `Next, copy ${paths.join("")} to the hub, open its ${open}, and run there:`,
      ...commands,
    );
  printStep(
    `Next, copy each archive in ${folder.path("hubs")} to its machine, which needs nats-server. Open ${open}, and ${ports.clusterPort} to the other members. Run there:`,
    ...commands,
  );
  outLine(`Without Frond on those machines, follow the first lines of ${UNIT} in the archive.`);
}
