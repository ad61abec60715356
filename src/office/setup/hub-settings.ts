/**
 * Writes `hub.conf`, `front.conf` and `device-ports.conf`. A fleet of an earlier release gets the later settings only
 * on request, because they change how its servers behave, and `create` is also repeated for each renewal and
 * revocation.
 */
import { parseFile } from "../../config/language/parser.ts";
import { messageOf } from "../../core/index.ts";
import { nodeHost } from "../../server/node/host.ts";
import { SetupError, type Warn } from "./errors.ts";
import type { FleetFolder } from "./folder.ts";
import { isCluster } from "./plan.ts";
import {
  devicePortsConf,
  frondBlock,
  FROND_SETTINGS,
  frontConf,
  hubConf,
  JETSTREAM,
  JETSTREAM_OF_OLD_CLUSTER,
} from "./templates.ts";

const FILE = "hub.conf";

/** With `update`, the settings that the file lacks are added to it. Its edits and values stay. */
export function writeHubConf(folder: FleetFolder, update: boolean, warn: Warn): void {
  const { record } = folder;
  const newest = hubConf(record, record.hasHubSettings === true);
  const key = "frond.save_revocations";
  const usual = textInUse(folder, FILE, key, [newest.replace(FROND_SETTINGS[key], ""), newest]);
  folder.offer(FILE, lacksSyncDelay(folder, usual) ? asIn070(folder, usual) : usual, warn);
  if (!update) return;
  const text = folder.read(FILE);
  const updated = isCluster(record)
    ? withSyncInterval(folder, text, warn)
    : folder.isGenerated(FILE, text)
      ? hubConf(record)
      : withFrondSettings(folder, text);
  if (updated !== text) folder.write(FILE, updated);
  folder.update({ hasHubSettings: true });
  folder.noteGenerated(FILE, hubConf(record));
}

/** With `update`, an edited file gets the newest text beside it. */
export function writeDevicePorts(folder: FleetFolder, update: boolean, warn: Warn): void {
  const [name, newest] = ["device-ports.conf", devicePortsConf(folder.record)];
  const released = devicePortsConf(folder.record, false);
  const usual = textInUse(folder, name, "frond.mqtt_repeat", [released, newest]);
  folder.offer(name, update ? newest : usual, warn);
}

/** The same for the domain. A running front refuses a reload that brings one, and would miss its renewal. */
export function writeFrontConf(folder: FleetFolder, update: boolean, warn: Warn): void {
  const [name, newest] = ["front.conf", frontConf(folder.record)];
  const usual = textInUse(folder, name, "domain", [frontConf(folder.record, false), newest]);
  folder.offer(name, update ? newest : usual, warn);
}

/** Chooses the older text, unless the file is new or already has the key that the newest text adds. */
function textInUse(
  folder: FleetFolder,
  name: string,
  key: string,
  [released, newest]: readonly [string, string],
): string {
  if (!folder.has(name) || folder.isGenerated(name, newest)) return newest;
  return folder.isGenerated(name, released) || !folder.read(name).includes(key) ? released : newest;
}

/** Whether the file is from 0.7.0, which had the other settings. */
function lacksSyncDelay(folder: FleetFolder, newest: string): boolean {
  if (!folder.has(FILE) || folder.isGenerated(FILE, newest)) return false;
  const text = folder.read(FILE);
  return text.includes("frond.") && !text.includes("frond.sync_delay");
}

/** The text without the delay. It keeps 0.7.0's comment, whose change would offer an edited file a new one. */
function asIn070(folder: FleetFolder, newest: string): string {
  const text = newest.replace(FROND_SETTINGS["frond.sync_delay"], "");
  const released = text.replace(/# Limits what a faulty .*?\./, "# No device can harm another.");
  const isEdited = !folder.isGenerated(FILE, folder.read(FILE));
  return isEdited && folder.isGenerated(FILE, released) ? released : text;
}

function withSyncInterval(folder: FleetFolder, text: string, warn: Warn): string {
  const isSet = (one: string): boolean =>
    keysIn(folder, one, "jetstream")?.some((key) => /^sync(_interval)?$/.test(key)) === true;
  if (isSet(text)) return text;
  warn(
    "A reload cannot change sync_interval. Restart each member after its install, one at a time",
  );
  const usual = text.replace(JETSTREAM_OF_OLD_CLUSTER, JETSTREAM);
  return isSet(usual) ? usual : inserted(folder, text, "  sync_interval: 5s\n", isSet);
}

function withFrondSettings(folder: FleetFolder, text: string): string {
  const keysOf = (one: string): string[] | null => keysIn(folder, one, "server_metadata");
  const present = keysOf(text);
  if (present === null) return `${text}${text.endsWith("\n") ? "" : "\n"}${frondBlock()}`;
  const missing = Object.entries(FROND_SETTINGS).filter(([key]) => !present.includes(key));
  if (missing.length === 0) return text;
  const lines = missing.map(([, entry]) => entry).join("");
  return inserted(
    folder,
    text,
    lines,
    (one) => keysOf(one)?.length === present.length + missing.length,
  );
}

/** A second block would replace the first. The parser tells which brace opens the right one. */
function inserted(
  folder: FleetFolder,
  text: string,
  lines: string,
  isRight: (text: string) => boolean,
): string {
  for (const { index, 0: brace } of text.matchAll(/\{\n?/g)) {
    const changed = `${text.slice(0, index)}{\n${lines}${text.slice(index + brace.length)}`;
    try {
      if (isRight(changed)) return changed;
    } catch (error) {
      // The brace was in a comment or a string.
      if (!(error instanceof SetupError)) throw error;
    }
  }
  throw new SetupError(
    `${folder.path(FILE)} takes the block for these lines from elsewhere. Add them there:\n${lines}`,
  );
}

/** The keys of a top-level block in lower case, or null if there is none. */
function keysIn(folder: FleetFolder, text: string, block: string): string[] | null {
  const readFile = (name: string): string =>
    name === FILE ? text : folder.has(name) ? folder.read(name) : "";
  try {
    // Each machine's archive defines the variables.
    const entries = parseFile({ ...nodeHost(), readFile, env: () => "unknown" }, FILE);
    const value = [...entries].findLast(([key]) => key.toLowerCase() === block)?.[1].value;
    return value?.kind === "map" ? [...value.entries.keys()].map((key) => key.toLowerCase()) : null;
  } catch (error) {
    throw new SetupError(`${folder.path(FILE)}: ${messageOf(error)}`);
  }
}
