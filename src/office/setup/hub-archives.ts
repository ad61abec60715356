/** Makes, checks and writes the archive of each hub machine. */
import { existsSync, rmSync } from "node:fs";
import { posix } from "node:path";
import type { LoadedOptions } from "../../config/index.ts";
import { messageOf, printable } from "../../core/index.ts";
import { makeFoldersDurably, syncDirectory } from "../../platform/files/durable-folders.ts";
import { nodeHost } from "../../platform/host.ts";
import { tlsReadWith } from "../../platform/platform.ts";
import { querySystem } from "../../platform/system-query.ts";
import {
  DEVICE_CONF,
  type Files,
  readArchive,
  SERVER_CONF,
  UNIT,
  writeArchive,
} from "./archive.ts";
import { SetupError } from "./errors.ts";
import type { FleetFolder } from "./folder.ts";
import { deviceDoubts } from "./fronts.ts";
import { Groups } from "./groups/groups.ts";
import { checkHub, type Examine, type Verdict } from "./hub-checks.ts";
import { hasPrivilegedPort } from "./install/listeners.ts";
import { ACCOUNTS } from "./install/revocations.ts";
import type { FleetAccount } from "./office.ts";
import { OfficePositions, type Sources } from "./office-positions.ts";
import { loadPacked, unpackedWarnings } from "./packed-config.ts";
import { type Hub, hubName, isCluster, machinesOf, type Plan } from "./plan.ts";
import {
  confOf,
  devicePortsConf,
  deviceServerConf,
  hubServerConf,
  packedUnit,
} from "./templates.ts";

export interface HubArchive {
  readonly hub: Hub;
  readonly files: Files;
  readonly loaded: LoadedOptions;
  readonly positions: OfficePositions;
}

/** Windows allows no colon in a file name. */
export const archiveOf = (folder: FleetFolder, { host }: Hub): string =>
  folder.path(`hubs/${process.platform === "win32" ? host.replaceAll(":", "-") : host}.tar`);

const kindOf = (plan: Plan, { isFront }: Hub): "member" | "hub" =>
  isCluster(plan) && !isFront ? "member" : "hub";

const accountsFile = (account: FleetAccount): Files => ({
  [ACCOUNTS]: `${account.configText()}\n`,
});

/** A machine may still run under a former name, so that archive also gets the new certificate and revocations. */
export function hubArchives(
  folder: FleetFolder,
  account: FleetAccount,
  certificates: Files,
): HubArchive[] {
  const { record } = folder;
  const former = record.formerHubs.filter((hub) => existsSync(archiveOf(folder, hub)));
  const moved = former.filter((hub) => record.hubs.some(({ member }) => member === hub.member));
  return [...machinesOf(record), ...moved].map((hub) => {
    const [kind, source] = [kindOf(record, hub), folder.path(confOf(hub))];
    const shared = folder.read(confOf(hub));
    const files = {
      [SERVER_CONF]: hubServerConf(record, hub, shared),
      ...accountsFile(account),
      ...certificates,
    };
    const sources: Sources = { [SERVER_CONF]: [[source, shared]] };
    const loaded = loadPacked(kind, files, sources);
    if (isCluster(record) && loaded.options.cluster === null)
      throw new SetupError(
        `${source} has no cluster block, so its machines would be separate hubs`,
      );
    const unit = packedUnit(record, hub, hasPrivilegedPort(loaded.options));
    const positions = new OfficePositions(files, sources);
    return { hub, files: { ...files, [UNIT]: unit }, loaded, positions };
  });
}

/** `generated` is the text that an unedited `device.conf` is about to get. */
export function checkArchives(
  folder: FleetFolder,
  archives: readonly HubArchive[],
  generated: string,
  examine: Examine,
): Verdict {
  const { record } = folder;
  const device = deviceOf(folder, generated);
  const current = archives.filter(({ hub }) => machinesOf(record).includes(hub));
  const examined = examine(
    current.map(({ loaded }) => loaded),
    device,
  );
  const verdicts = [
    current.map(({ hub, loaded }) => checkHub(record, hub, loaded.options, device.options)),
    current.map(checkFiles),
    examined,
  ].flatMap((ofAll) => current.map((archive, i) => ({ archive, verdict: ofAll[i] })));
  const all = (kind: keyof Verdict): string[] => [
    ...new Set(
      verdicts.flatMap(
        ({ archive, verdict }) =>
          verdict?.[kind].map((text) => printable(archive.positions.named(text))) ?? [],
      ),
    ),
  ];
  const doubts = deviceDoubts(record, device.options).map((text) =>
    printable(`${folder.path("device.conf")}: ${text}`),
  );
  return { refusals: all("refusals"), warnings: [...all("warnings"), ...doubts] };
}

/** A mistake in the devices' files must not delay a revocation, so the generated texts then stand in. */
function deviceOf(folder: FleetFolder, generated: string): LoadedOptions {
  const load = (textOf: (name: string, fresh: string) => string, variables = ""): LoadedOptions =>
    loadPacked("device", {
      [SERVER_CONF]: deviceServerConf(
        folder.record,
        "device",
        textOf("device-ports.conf", devicePortsConf(folder.record)),
      ),
      [DEVICE_CONF]: `${variables}\n${textOf("device.conf", generated)}`,
    });
  const edited = (name: string, fresh: string): string =>
    folder.isGenerated(name, folder.read(name)) ? fresh : folder.read(name);
  // `device.conf` may need a group's variables, and the first group that loads then stands for all.
  for (const group of [null, ...querySystem(() => new Groups(folder).all, [])]) {
    const loaded = querySystem(() => load(edited, group ? folder.read(group.conf) : ""), null);
    if (loaded !== null) return loaded;
  }
  return load((_, fresh) => fresh);
}

function checkFiles({ files, loaded: { options } }: HubArchive): Verdict {
  const warnings = unpackedWarnings(options, Object.keys(files), "each hub machine");
  const read = (path: string): Buffer => Buffer.from(files[posix.normalize(path)] ?? "");
  // `install` checks the certificates that only the machines have.
  const { leafnodes, websocket, mqtt, cluster } = options;
  const blocks =
    warnings.length > 0
      ? []
      : [options, leafnodes, websocket, mqtt, ...(mqtt?.listeners ?? []), cluster];
  return {
    refusals: blocks.flatMap(
      (one) => (one?.tls && nodeHost().checkTls?.(tlsReadWith(read, one.tls), true)) ?? [],
    ),
    warnings,
  };
}

export async function packHubs(
  folder: FleetFolder,
  account: FleetAccount,
  archives: readonly HubArchive[],
): Promise<void> {
  const { record } = folder;
  folder.update({ accountDate: account.issuedAt });
  makeFoldersDurably(folder.path("hubs"));
  const about = { fleet: record.name, account: account.key, packed: folder.nextDate() };
  for (const { hub, files } of archives)
    await writeArchive(archiveOf(folder, hub), {
      manifest: { kind: kindOf(record, hub), ...about, name: hubName(record, hub) },
      files,
    });
  for (const hub of [...record.formerHubs, ...(record.formerFronts ?? [])])
    if (!archives.some((one) => one.hub.host === hub.host))
      rmSync(archiveOf(folder, hub), { force: true });
  await syncDirectory(folder.path("hubs"));
}

/**
 * Replaces only `accounts.conf` in the hub's archives, so that no unfinished edit of another file is
 * packed or delays a revocation. Resolves with the fault of each archive that it could not change.
 */
export async function packAccounts(folder: FleetFolder, account: FleetAccount): Promise<string[]> {
  const { record } = folder;
  const former = record.formerHubs.filter((hub) => existsSync(archiveOf(folder, hub)));
  const faults: string[] = [];
  folder.update({ accountDate: account.issuedAt });
  const packed = folder.nextDate();
  for (const path of [...machinesOf(record), ...former].map((hub) => archiveOf(folder, hub)))
    try {
      const { manifest, files } = await readArchive(path);
      await writeArchive(path, {
        manifest: { ...manifest, packed },
        files: { ...files, ...accountsFile(account) },
      });
      await syncDirectory(folder.path("hubs"));
    } catch (error) {
      faults.push(messageOf(error));
    }
  return faults;
}
