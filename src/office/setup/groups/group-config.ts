/** The loaded configuration of one group, or of the devices in no group. */
import { X509Certificate } from "node:crypto";
import { posix } from "node:path";
import { formatProblem, mistakeWarnings, type Options } from "../../../config/index.ts";
import { parseText } from "../../../config/language/parser.ts";
import { namedFiles } from "../../../config/named-files.ts";
import { messageOf } from "../../../core/index.ts";
import { checkChange, isCredentialsName } from "../../../fleet/contract/change.ts";
import { type Managed, managedOf } from "../../../server/fleet/config-rules.ts";
import { querySystem } from "../../../platform/system-query.ts";
import { DEVICE_CONF, DEVICE_CREDS, type Files, MANAGED, SERVER_CONF } from "../archive.ts";
import { SetupError } from "../errors.ts";
import type { FleetFolder } from "../folder.ts";
import { authorityFile, trustedAuthorities } from "../office.ts";
import { OfficePositions, type Sources } from "../office-positions.ts";
import { loadPacked, packedHost, unpackedWarnings } from "../packed-config.ts";
import { type Hub, hubUrls } from "../plan.ts";
import { readChangeFile } from "../signing.ts";
import { deviceServerConf } from "../templates.ts";
import type { Group } from "./groups.ts";

/** The texts that all devices share. */
export interface Shared {
  readonly text: string;
  readonly ports: string;
}

/** Stands for the device in a text that is only checked. */
const ANY_DEVICE = "device-of-a-group";

const withLineEnd = (text: string): string =>
  text === "" || text.endsWith("\n") ? text : `${text}\n`;

/** A device refuses a change that alters its `server_name`, so a hub cannot give this text to another. */
export const boundTo = (text: string, device: string): string =>
  `${withLineEnd(text)}server_name: ${JSON.stringify(device)}\n`;

export class GroupConfig {
  /** Null for the devices in no group. */
  readonly group: Group | null;
  /** The group's file, followed by `device.conf`. */
  readonly text: string;
  readonly managed: Managed;
  readonly warnings: readonly string[];
  readonly configKeys: readonly string[];
  /** The other files that the text names, except the device's own login. */
  readonly files: Files;

  /** Throws if a device could not use the files. */
  constructor(folder: FleetFolder, shared: Shared, group: Group | null) {
    const own = group === null ? "" : readGroupFile(folder, group);
    this.group = group;
    this.text = own + shared.text;
    const files = {
      [SERVER_CONF]: deviceServerConf(folder.record, "device", shared.ports),
      [DEVICE_CONF]: this.textOf(ANY_DEVICE),
    };
    const sources: Sources = {
      [SERVER_CONF]: [[folder.path("device-ports.conf"), shared.ports]],
      [DEVICE_CONF]: [
        ...(group === null ? [] : [[folder.path(group.conf), own] as const]),
        [folder.path("device.conf"), shared.text],
      ],
    };
    const positions = new OfficePositions(files, sources);
    const { options, warnings, origin } = loadPacked("device", files, sources);
    this.configKeys = options.leafnodes.remotes.flatMap(({ fleet }) => fleet?.configKeys ?? []);
    if (this.configKeys.length === 0)
      throw new SetupError(
        `${folder.path("device.conf")} needs a remote with fleet { config_keys }`,
      );
    if (group !== null && options.serverName !== ANY_DEVICE)
      throw new SetupError(
        `${folder.path("device-ports.conf")} sets server_name, so a device could not recognise its own change. Remove that line`,
      );
    this.managed = managedOf({ options, origin });
    this.files = filesToPack(folder, options);
    const packed = [DEVICE_CREDS, ...Object.keys(this.files).map((name) => `${MANAGED}/${name}`)];
    this.warnings = [
      ...[...warnings.map(formatProblem), ...mistakeWarnings(origin.places)].map((text) =>
        positions.rewrite(text),
      ),
      ...missedChanges(folder, options),
      ...unpackedWarnings(options, packed, "each device"),
    ];
    checkChange({ serial: 1, key: "", config: this.text, files: this.files });
  }

  /** The text that `issue` packs and `push` signs. */
  textOf(device: string): string {
    return this.group === null ? this.text : boundTo(this.text, device);
  }
}

/** In the joined text, an open quote or block would swallow a part of `device.conf`. */
function readGroupFile(folder: FleetFolder, { conf }: Group): string {
  const text = withLineEnd(folder.read(conf));
  try {
    parseText(packedHost({}), text, folder.path(conf), () => true);
  } catch (error) {
    throw new SetupError(`${folder.path(conf)}: ${messageOf(error)}`);
  }
  return text;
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
