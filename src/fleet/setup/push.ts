/** Sends the fleet's `device.conf` to the devices that do not run it yet. */
import { CONFIG_SUBJECT } from "../contract/change.ts";
import type { RequestRow, StreamDevice } from "../contract/rows.ts";
import type { FleetManager } from "../manager/index.ts";
import { matchNames, noDevice } from "../manager/requests/name-patterns.ts";
import { SetupError, type Warn } from "./errors.ts";
import { DeviceConfig } from "./device-config.ts";
import { FleetFolder, withLock } from "./folder.ts";
import type { Office } from "./office.ts";
import { aheadText, changeId, checkSerialIsUnused, resultsOrNone } from "./serials.ts";

export interface PushOptions {
  readonly serial?: number;
}

export interface PushReport {
  readonly serial: number;
  /** How many requests were sent now. */
  readonly sent: number;
  /** The outcomes of the devices that needed no request. */
  readonly known: readonly RequestRow[];
  readonly rounds: readonly Round[];
  /** How many devices lack the change, and were not chosen. */
  readonly others: number;
}

/** The devices of one request's ID. */
interface Round {
  readonly id: string;
  readonly devices: readonly string[];
}

/** Reports a mistake in the folder's files, without a hub. */
export function checkPushable(folder: FleetFolder): void {
  new DeviceConfig(folder).signingKey();
}

export async function pushConfig(
  { warn, onWait }: Pick<Office, "warn" | "onWait">,
  fleet: FleetManager,
  dir: string,
  patterns: readonly string[],
  options: PushOptions,
): Promise<PushReport> {
  const { devices: all, gaps } = await fleet.list();
  for (const gap of gaps) warn(gap);
  const chosen = choose(all, patterns);
  const { serial, change } = await withLock(dir, onWait, async () =>
    prepare(FleetFolder.open(dir), all, options, warn),
  );
  const isPending = (device: StreamDevice): boolean => knownOutcome(device, serial) === null;
  const pending = chosen.filter(isPending);
  return {
    serial,
    known: chosen.flatMap((device) => knownOutcome(device, serial) ?? []),
    others: all.filter(isPending).length - pending.length,
    ...(await send(fleet, pending, serial, change, warn)),
  };
}

function choose(all: readonly StreamDevice[], patterns: readonly string[]): StreamDevice[] {
  const matches = matchNames(
    patterns,
    all.map(({ name }) => name),
  );
  const unmatched = patterns.filter((_, i) => matches[i]?.length === 0);
  if (unmatched.length > 0) throw noDevice(unmatched);
  const names = new Set(matches.flat());
  return all.filter(({ name }) => names.has(name));
}

function prepare(
  folder: FleetFolder,
  all: readonly StreamDevice[],
  options: PushOptions,
  warn: Warn,
): { serial: number; change: string } {
  const config = new DeviceConfig(folder);
  for (const warning of config.warnings) warn(warning);
  const { serial = config.serial } = options;
  if (serial < config.serial || !Number.isSafeInteger(serial + 1))
    throw new SetupError(`--serial must be at least ${config.serial}, and have at most 15 digits`);
  if (options.serial === undefined) checkSerialIsUnused(config, all);
  config.commit(serial);
  return { serial, change: serial === 0 ? "" : config.sign(config.signingKey()) };
}

/** Null if the device needs the request. */
function knownOutcome({ name, config, version }: StreamDevice, serial: number): RequestRow | null {
  const row = { id: changeId(serial, 1), name, answer: null, error: null };
  // A program on such a device could answer in place of the server.
  if (config === undefined && version !== undefined)
    return { ...row, state: "failed", error: "it has no config_keys: install a new archive on it" };
  if ((config ?? 0) > serial) return { ...row, state: "failed", error: aheadText(config ?? 0) };
  return (config ?? 0) === serial
    ? { ...row, state: "done", answer: `already has the serial ${serial}` }
    : null;
}

export const isOpen = ({ state }: RequestRow): boolean => state === "waiting" || state === "queued";

/** Gives each device the first ID that it has not used up. */
async function send(
  fleet: FleetManager,
  devices: readonly StreamDevice[],
  serial: number,
  change: string,
  warn: Warn,
): Promise<Pick<PushReport, "rounds" | "sent">> {
  const rounds: Round[] = [];
  let sent = 0;
  for (let [round, left] = [1, devices]; left.length > 0; round++) {
    const id = changeId(serial, round);
    const earlier = await resultsOrNone(fleet, id);
    const rows = new Map(earlier.map((row) => [row.name, row]));
    const needsNewId = (device: StreamDevice): boolean => isUsedUp(rows.get(device.name), device);
    const names = left.filter((device) => !needsNewId(device)).map(({ name }) => name);
    const missing = names.filter((name) => !rows.has(name));
    if (missing.length > 0) {
      const request = await fleet.request(missing, CONFIG_SUBJECT, change, { id });
      for (const warning of request.warnings) warn(warning);
      sent += request.sent.length;
    }
    if (names.length > 0) rounds.push({ id, devices: names });
    left = left.filter(needsNewId);
  }
  return { rounds, sent };
}

/** A status after `done` that still has an older serial comes from a device that was installed again. */
function isUsedUp(
  row: RequestRow | undefined,
  { status_time: reported = "" }: StreamDevice,
): boolean {
  if (row === undefined || isOpen(row)) return false;
  return row.state !== "done" || !(Date.parse(reported) < Date.parse(row.finished ?? ""));
}
