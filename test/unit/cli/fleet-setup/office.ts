/** Runs a fleet's set-up in this process, with a key store of its own. */
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join, relative } from "node:path";
import { examineHubs } from "../../../../src/cli/frond/commands/fleet/setup/examine-hubs.ts";
import { officeOf } from "../../../../src/cli/frond/commands/fleet/setup/office.ts";
import type { StreamDevice } from "../../../../src/fleet/contract/rows.ts";
import { type Archive, readArchive } from "../../../../src/office/setup/archive.ts";
import { createFleet } from "../../../../src/office/setup/create.ts";
import { DeviceConfig } from "../../../../src/office/setup/device-config.ts";
import { FleetFolder } from "../../../../src/office/setup/folder.ts";
import {
  applyInstall,
  checkInstall,
  type Machine,
} from "../../../../src/office/setup/install/install.ts";
import { Layout } from "../../../../src/office/setup/install/layout.ts";
import type { CreateFlags } from "../../../../src/office/setup/plan.ts";
import { PORT_NAMES, type Ports } from "../../../../src/office/setup/ports.ts";
import { directory } from "../../../../src/testing/servers/directory.ts";
import { reservePorts } from "../../../support/ports.ts";

const reserved = await reservePorts(PORT_NAMES.length);
export const PORTS = Object.fromEntries(PORT_NAMES.map((name, i) => [name, reserved[i]])) as Ports;

export class TestOffice {
  readonly home = directory();
  readonly dir = join(this.home, "acme");
  readonly env = { HOME: this.home, XDG_CONFIG_HOME: this.home, XDG_DATA_HOME: this.home };
  warnings = "";
  /** Stands in for the hub's list of devices. */
  listed = (): StreamDevice[] => [];

  /** Resolves with the first hub's archive. */
  async create(flags: CreateFlags = {}): Promise<Archive> {
    Object.assign(process.env, this.env);
    this.warnings = "";
    const warn = (text: string): void => void (this.warnings += `${text}\n`);
    const office = {
      ...officeOf(this.dir),
      warn,
      examine: examineHubs,
      listDevices: async () => this.listed(),
    };
    const { archives } = await createFleet(office, this.dir, {
      hub: ["hub.invalid"],
      ...PORTS,
      ...flags,
    });
    return readArchive(archives[0] ?? "");
  }

  device(name = "pump-1"): Archive {
    const folder = FleetFolder.open(this.dir);
    const config = new DeviceConfig(folder);
    this.warnings = config.warnings.join("\n");
    const { account = "", packed } = folder.record;
    return {
      manifest: { kind: "device", name, fleet: "acme", account, packed },
      files: config.filesOf(name, `login of ${name}`),
    };
  }

  read(name: string): string {
    return readFileSync(join(this.dir, name), "utf8");
  }

  write(name: string, text: string): void {
    writeFileSync(join(this.dir, name), text);
  }
}

/** A later archive, with text added to some files. */
export function later({ manifest, files }: Archive, added: Record<string, string> = {}): Archive {
  const changed = Object.entries(added).map(([name, text]) => [
    name,
    `${files[name] ?? ""}${text}\n`,
  ]);
  return {
    manifest: { ...manifest, packed: manifest.packed + 1 },
    files: { ...files, ...Object.fromEntries(changed) },
  };
}

/** Resolves with the warnings. */
export async function install(
  dir: string,
  archive: Archive,
  { force = false, ...parts }: Partial<Machine> & { force?: boolean } = {},
): Promise<string> {
  const warnings: string[] = [];
  const machine = {
    layout: new Layout(dir),
    service: null,
    tryLogins: async () => [],
    warn: (text: string) => void warnings.push(text),
    ...parts,
  };
  await applyInstall(machine, await checkInstall(machine, archive, force), force);
  return warnings.join("\n");
}

/** The text of each regular file below a folder. */
export const filesIn = (dir: string): Record<string, string> =>
  Object.fromEntries(
    readdirSync(dir, { recursive: true, withFileTypes: true })
      .filter((entry) => entry.isFile())
      .map((entry) => join(entry.parentPath, entry.name))
      .map((path) => [relative(dir, path), readFileSync(path, "utf8")]),
  );
