/** `frond fleet issue`. A device's archive is written last, so every archive belongs to a device that the hub knows. */
import { existsSync, rmSync } from "node:fs";
import { decodeWhole, decoratedJwt } from "../../../../../auth/index.ts";
import { printable } from "../../../../../core/index.ts";
import { COMMANDS_STREAM } from "../../../../../fleet/contract/names.ts";
import { inParallel } from "../../../../../fleet/manager/api.ts";
import { cannot } from "../../../../../fleet/manager/errors.ts";
import type { FleetManager } from "../../../../../fleet/manager/index.ts";
import { checkNames } from "../../../../../fleet/manager/members.ts";
import { counted, someOf } from "../../../../../fleet/manager/words.ts";
import {
  makeFoldersDurably,
  syncDirectory,
} from "../../../../../server/node/files/durable-folders.ts";
import { credsText } from "../../../../../auth/keys/creds-text.ts";
import { crypto } from "../../../client/nsc-store.ts";
import { CliError } from "../../../errors.ts";
import { shellWord } from "../../../text/shell-words.ts";
import type { Globals } from "../../../globals.ts";
import { outLine } from "../../../text/output.ts";
import { DEVICE_ROLE } from "../../auth/account.ts";
import { checkName } from "../../auth/claims.ts";
import type { Place } from "../../auth/issuer.ts";
import { credsOf, sortUsers, type SortedUsers } from "../../auth/many-users.ts";
import { revokedAt } from "../../auth/revocation.ts";
import { isLocal } from "../../doctor/ports.ts";
import { warn } from "../streams/manager.ts";
import { withProgress } from "../streams/progress.ts";
import { printAdded, streamLine } from "../streams/run.ts";
import { DEVICE_CREDS, readArchive, writeArchive } from "./archive.ts";
import { DeviceConfig } from "./device-config.ts";
import { FleetFolder, withLock } from "./folder.ts";
import { printStep } from "./next-steps.ts";
import { atHub, OFFICE_USER, placeOfFleet } from "./office.ts";
import { clusterName, hubName, isCluster, type Plan } from "./plan.ts";
import { ensureReadings } from "./readings-stream.ts";
import { checkIssuable } from "./serials.ts";

const CLUSTER_REPLICAS = 3;
const LOGINS_AT_ONCE = 100;
const PARALLEL_WRITES = 16;

export function issue(
  globals: Globals,
  dir: string,
  names: readonly string[],
  isForced: boolean,
): Promise<void> {
  checkDeviceNames(FleetFolder.open(dir).record, names);
  return withLock(dir, async () => {
    const folder = FleetFolder.open(dir);
    const config = new DeviceConfig(folder);
    for (const warning of config.warnings) warn(warning);
    const place = placeOfFleet(folder);
    const users = sortUsers(place, names, DEVICE_ROLE);
    for (const name of users.missing) await checkNoKeyIsLost(archiveOf(folder, name), place);
    const revoked = new Set(users.revoked.map(({ name }) => name));
    const wanted = names.filter((name) => !revoked.has(name));
    for (const name of revoked) rmSync(archiveOf(folder, name), { force: true });
    if (wanted.length > 0)
      await atHub(globals, folder, async (fleet) => {
        await ensureStreams(fleet, folder.record);
        if (!isForced) await checkIssuable(fleet, config);
        printAdded(await withProgress(fleet, fleet.add(wanted)));
        const logins = await withProgress(fleet, ensureLogins(fleet, place, users));
        if (users.missing.length > 0) outLine(`Created ${counted(users.missing.length, "login")}`);
        if (config.hasChanged)
          warn(
            `device.conf has changed. Installed devices get it with: frond fleet push ${shellWord(dir)} '*'`,
          );
        config.commit();
        await withProgress(fleet, packDevices(fleet, folder, config, logins));
        outLine(
          `Wrote ${counted(wanted.length, "archive")} to ${folder.path("devices")}${config.serial === 0 ? "" : `, with serial ${config.serial} of device.conf`}`,
        );
        printInstallStep(folder, wanted);
      });
    if (revoked.size === 0) return;
    const { name } = folder.record;
    const text = `revoked devices get no archive: ${someOf([...revoked])}. To give such a name a new key, first run "frond auth user rm -f NAME ${name} --operator ${name}"`;
    // A list of all devices may well keep the names of lost ones.
    if (wanted.length === 0) throw new CliError(text);
    warn(text);
  });
}

function checkDeviceNames(plan: Plan, names: readonly string[]): void {
  checkNames(names);
  const reserved = new Set([
    OFFICE_USER,
    clusterName(plan),
    ...plan.hubs.map((hub) => hubName(plan, hub)),
  ]);
  for (const name of names) {
    // A spool marks its reply subjects with "~".
    if (name.includes("~"))
      throw new CliError(`"${printable(name)}" cannot name a device: omit the ~`);
    if (reserved.has(checkName(name)))
      throw new CliError(
        `"${printable(name)}" cannot name a device, because the fleet's office or hub has that name`,
      );
  }
}

/** A login that the key store lacks cannot be revoked by its name, and its archive may be its last record. */
async function checkNoKeyIsLost(path: string, { account }: Place): Promise<void> {
  if (!existsSync(path)) return;
  const login = decodeWhole(
    crypto,
    decoratedJwt((await readArchive(path)).files[DEVICE_CREDS] ?? ""),
  );
  if (login.ok && revokedAt(account, login.claims) === null)
    throw new CliError(
      `${path} has a valid login that the key store lacks. Restore a newer backup of the key store. Or move the archive away to get a second key, while the first stays valid`,
    );
}

async function ensureStreams(fleet: FleetManager, plan: Plan): Promise<void> {
  const isNew =
    (await fleet.api.stream(COMMANDS_STREAM).catch(cannot(`read ${COMMANDS_STREAM}`))) === null;
  // Otherwise a cluster whose third member is not installed yet would get single copies for good.
  const options = isNew && isCluster(plan) ? { replicas: CLUSTER_REPLICAS } : {};
  const { streams, notes, warnings } = await fleet.init(options);
  const readings = await ensureReadings(fleet.api, streams[0]?.replicas ?? 1);
  for (const stream of streams.concat(readings ?? []))
    if (stream.action !== "kept") outLine(streamLine(stream));
  for (const note of notes) outLine(note);
  for (const warning of warnings) warn(warning);
}

/** Resolves with the text of each device's `.creds` file, by its name. */
async function ensureLogins(
  { api }: FleetManager,
  place: Place,
  { issuer, missing, existing }: SortedUsers,
): Promise<Map<string, string>> {
  const logins = new Map(existing.map((user) => [user.name, credsOf(place, user)]));
  for (let done = 0; done < missing.length; done += LOGINS_AT_ONCE) {
    api.onProgress?.("Creating logins", done / missing.length);
    const users = missing.slice(done, done + LOGINS_AT_ONCE).map((name) => issuer.create(name));
    await place.store.saveNewUsers(place.operator.name, place.account.name, users);
    for (const { name, jwt, seed } of users) logins.set(name, credsText(jwt, seed));
  }
  return logins;
}

const archiveOf = (folder: FleetFolder, name: string): string => folder.path(`devices/${name}.tar`);

async function packDevices(
  { api }: FleetManager,
  folder: FleetFolder,
  config: DeviceConfig,
  logins: ReadonlyMap<string, string>,
): Promise<void> {
  const { name: fleet, account = "" } = folder.record;
  const packed = folder.nextDate();
  makeFoldersDurably(folder.path("devices"));
  let done = 0;
  await inParallel([...logins], PARALLEL_WRITES, async ([name, credentials]) => {
    const manifest = { kind: "device", name, fleet, account, packed } as const;
    await writeArchive(archiveOf(folder, name), {
      manifest,
      files: config.filesOf(name, credentials),
    });
    api.onProgress?.("Writing archives", ++done / logins.size);
  });
  await syncDirectory(folder.path("devices"));
}

function printInstallStep(folder: FleetFolder, [first = "", second]: readonly string[]): void {
  const path = archiveOf(folder, first);
  if (folder.record.hubs.every(({ host }) => isLocal(host)))
    printStep(
      "Next, install a device on this machine:",
      `frond fleet install ${shellWord(path)} --dir ${shellWord(first)}`,
    );
  else
    printStep(
      `Next, copy ${second === undefined ? path : "each archive"} to its device, and install it there:`,
      `sudo frond fleet install ${shellWord(`${first}.tar`)}`,
    );
}
