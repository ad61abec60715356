/** The devices' configuration as it now stands in the fleet's folder, with its serial. `issue` and `push` share it. */
import { X509Certificate } from "node:crypto";
import { posix } from "node:path";
import { formatProblem, mistakeWarnings, type Options } from "../../config/index.ts";
import {
  checkChange,
  configHash,
  serialOf,
  isCredentialsName,
  withSerial,
} from "../../fleet/contract/change.ts";
import type { StreamDevice } from "../../fleet/contract/rows.ts";
import { makeFoldersDurably } from "../../server/node/files/durable-folders.ts";
import { type Managed, managedOf } from "../../server/node/fleet/config-rules.ts";
import { nodeHost } from "../../server/node/host.ts";
import { querySystem } from "../../server/node/system-query.ts";
import { namedFiles } from "../../config/named-files.ts";
import { SetupError } from "./errors.ts";
import { type ConfigKey, readChangeFile, readConfigKey, signChange } from "./signing.ts";
import {
  DEVICE_CONF,
  DEVICE_CREDS,
  type Files,
  MANAGED,
  readArchive,
  SERVER_CONF,
} from "./archive.ts";
import type { FleetFolder } from "./folder.ts";
import { authorityFile, CONFIG_KEY, trustedAuthorities } from "./office.ts";
import { loadPacked, unpackedWarnings } from "./packed-config.ts";
import { type Hub, hubUrls } from "./plan.ts";
import { deviceServerConf } from "./templates.ts";

/** Keeps each text that was issued or pushed, as `SERIAL.conf`. */
const HISTORY = "history";

const hashOf = (text: string): string => configHash(text, (one) => nodeHost().sha256(one));

export class DeviceConfig {
  readonly managed: Managed;
  readonly warnings: readonly string[];
  readonly #folder: FleetFolder;
  readonly #text: string;
  readonly #ports: string;
  readonly #configKeys: readonly string[];
  /** The other files that `device.conf` names, except the device's own login. */
  readonly #files: Files;
  readonly #hash: string;
  /** The earlier texts that have been loaded. */
  readonly #earlier = new Map<string, Managed>();

  /** Throws if a device could not use the files. */
  constructor(folder: FleetFolder) {
    this.#folder = folder;
    const [path, portsPath] = [folder.path("device.conf"), folder.path("device-ports.conf")];
    this.#text = folder.read("device.conf");
    this.#ports = folder.read("device-ports.conf");
    const { options, warnings, origin } = loadPacked(
      "device",
      {
        [SERVER_CONF]: deviceServerConf(folder.record, "device", this.#ports),
        [DEVICE_CONF]: this.#text,
      },
      { [SERVER_CONF]: [portsPath, this.#ports], [DEVICE_CONF]: [path, this.#text] },
    );
    this.warnings = [...warnings.map(formatProblem), ...mistakeWarnings(origin.places)].map(
      (text) => text.replace(DEVICE_CONF, () => path),
    );
    this.warnings = this.warnings.concat(missedChanges(folder, options));
    this.#configKeys = options.leafnodes.remotes.flatMap(({ fleet }) => fleet?.configKeys ?? []);
    if (this.#configKeys.length === 0)
      throw new SetupError(`${path} needs a remote with fleet { config_keys }`);
    this.managed = managedOf({ options, origin });
    this.#files = filesToPack(folder, options);
    const packed = [DEVICE_CREDS, ...Object.keys(this.#files).map((name) => `${MANAGED}/${name}`)];
    this.warnings = this.warnings.concat(unpackedWarnings(options, packed, "each device"));
    checkChange({ serial: 1, key: "", config: this.#text, files: this.#files });
    this.#hash = nodeHost().sha256(JSON.stringify([this.#text, this.#files]));
  }

  /** Whether the content differs from the last that was issued or pushed. */
  get hasChanged(): boolean {
    const { config } = this.#folder.record;
    return config !== undefined && config.hash !== this.#hash;
  }

  get serial(): number {
    return (this.#folder.record.config?.serial ?? 0) + Number(this.hasChanged);
  }

  get textHash(): string {
    return hashOf(this.#text);
  }

  /** The configuration that a device runs, if the folder has its text and that still loads. */
  async runningOn({ name, config = 0, config_hash: hash }: StreamDevice): Promise<Managed | null> {
    const [folder, file] = [this.#folder, `${HISTORY}/${config}.conf`];
    try {
      const text = folder.has(file)
        ? folder.read(file)
        : ((await readArchive(folder.path(`devices/${name}.tar`))).files[DEVICE_CONF] ?? "");
      if (hash === undefined ? serialOf(text) !== config : hashOf(text) !== hash) return null;
      const files = {
        [SERVER_CONF]: deviceServerConf(folder.record, "device", this.#ports),
        [DEVICE_CONF]: text,
      };
      const managed = this.#earlier.get(text) ?? managedOf(loadPacked("device", files));
      this.#earlier.set(text, managed);
      return managed;
    } catch {
      return null;
    }
  }

  /** Call this before the content leaves the folder, so that no serial ever stands for two contents. */
  commit(serial = this.serial): void {
    makeFoldersDurably(this.#folder.path(HISTORY));
    this.#folder.write(`${HISTORY}/${serial}.conf`, withSerial(this.#text, serial));
    this.#folder.update({ config: { serial, hash: this.#hash, files: Object.keys(this.#files) } });
  }

  filesOf(name: string, credentials: string): Files {
    const named = Object.entries(this.#files).map(([file, text]) => [`${MANAGED}/${file}`, text]);
    return {
      [SERVER_CONF]: deviceServerConf(this.#folder.record, name, this.#ports),
      [DEVICE_CONF]: withSerial(this.#text, this.serial),
      [DEVICE_CREDS]: credentials,
      ...Object.fromEntries(named),
    };
  }

  /** Throws unless the configuration keeps the folder's key. */
  signingKey(): ConfigKey {
    const folder = this.#folder;
    const key = readConfigKey(folder.path(CONFIG_KEY));
    if (this.#configKeys.includes(key.publicKey)) return key;
    throw new SetupError(
      `config_keys in ${folder.path("device.conf")} must list ${key.publicKey}, the key of ${folder.path(CONFIG_KEY)}`,
    );
  }

  sign(serial: number, guard: boolean): string {
    const paths = Object.keys(this.#files).map((name) => this.#folder.path(name));
    return signChange(this.signingKey(), serial, this.#text, paths, guard);
  }
}

/** `create` leaves an edited file alone, so the file can miss a new address or authority. */
function missedChanges(folder: FleetFolder, options: Options): string[] {
  const { record } = folder;
  const path = folder.path("device.conf");
  const urls = options.leafnodes.remotes.flatMap((remote) => remote.urls);
  const dials = ({ host }: Hub): boolean => urls.some((url) => url.host === host);
  const files = namedFiles(options).map((file) => posix.basename(file.path));
  const former = trustedAuthorities(folder)
    .slice(0, -1)
    .map(authorityFile)
    .find((name) => files.includes(name));
  return [
    record.formerHubs.some(dials) &&
      !record.hubs.every(dials) &&
      `${path} still has the hub's former address. Set urls: ${JSON.stringify(hubUrls(record, record.ports.leafPort))}`,
    former !== undefined &&
      `${path} still trusts the former authority ${former}. Set ca_file: "${authorityFile(record.authority)}"`,
  ].filter((text) => text !== false);
}

/** The certificates that the remotes name without a folder. Any other file is already on the devices. */
function filesToPack(folder: FleetFolder, options: Options): Files {
  const files: Record<string, string> = {};
  // Their order is part of the hash that `fleet.json` keeps, with the authority first.
  const named = namedFiles(options).sort((a, b) => a.at.join().localeCompare(b.at.join(), "en"));
  for (const { path, at } of named) {
    const name = posix.basename(path);
    const isBeside = at[1] === "remotes" && posix.basename(posix.dirname(path)) === MANAGED;
    if (!isBeside || name === posix.basename(DEVICE_CREDS)) continue;
    const read = (): string => readNamed(folder, name);
    // Each site may have its own file for its proxy, and its own list of certificates.
    if (!at.includes("proxy") && !at.includes("certs")) files[name] = read();
    else if (querySystem(() => !read().includes("PRIVATE KEY"), false)) files[name] = read();
  }
  return files;
}

function readNamed(folder: FleetFolder, name: string): string {
  const names = `${folder.path("device.conf")} names ${name}`;
  if (isCredentialsName(name))
    throw new SetupError(
      `${names}, but all devices share that file, and each has its own login in device.creds`,
    );
  if (!folder.has(name)) throw new SetupError(`${names}, which is not in ${folder.dir}`);
  const text = readChangeFile(folder.path(name));
  try {
    void new X509Certificate(text);
  } catch {
    throw new SetupError(`${names}, which is not a certificate`);
  }
  return text;
}
