/** `frond fleet push`: sends the fleet's `device.conf` to the devices that do not run it yet. */
import { CONFIG_SUBJECT } from "../../../../../fleet/contract/change.ts";
import type { RequestRow, StreamDevice } from "../../../../../fleet/contract/rows.ts";
import type { FleetManager } from "../../../../../fleet/manager/index.ts";
import { matchNames, noDevice } from "../../../../../fleet/manager/requests/name-patterns.ts";
import { counted } from "../../../../../fleet/manager/words.ts";
import { CliError } from "../../../errors.ts";
import { shellWord } from "../../../text/shell-words.ts";
import type { Globals } from "../../../globals.ts";
import { warn } from "../streams/manager.ts";
import { interruptible, print, type ResultFlags, waitFor } from "../streams/requests.ts";
import { DeviceConfig } from "./device-config.ts";
import { FleetFolder, withLock } from "./folder.ts";
import { printStep } from "./next-steps.ts";
import { atHub } from "./office.ts";
import { aheadText, changeId, checkSerialIsUnused, resultsOrNone } from "./serials.ts";

export interface PushFlags extends ResultFlags {
  readonly serial?: number;
}

/** The devices of one request's ID. */
interface Round {
  readonly id: string;
  readonly devices: readonly string[];
}

const AFTER_INTERRUPT =
  "What was sent stays in place. Repeat the command to send the rest, and to see the outcomes";

export function push(
  globals: Globals,
  dir: string,
  patterns: readonly string[],
  flags: PushFlags,
): Promise<void> {
  const work = async (fleet: FleetManager): Promise<void> => {
    const { devices: all, gaps } = await fleet.list();
    for (const gap of gaps) warn(gap);
    const chosen = choose(all, patterns);
    const { serial, change } = await withLock(dir, async () =>
      prepare(FleetFolder.open(dir), all, flags),
    );
    const rows = chosen.flatMap((device) => knownOutcome(device, serial) ?? []);
    const pending = chosen.filter((device) => knownOutcome(device, serial) === null);
    for (const { id, devices } of await send(fleet, pending, serial, change))
      rows.push(
        ...(await (flags.wait === true
          ? waitFor(fleet, id, devices)
          : fleet.results(id, { devices }))),
      );
    print(rows, flags);
    const hasFailed = rows.some((row) => row.state !== "done" && !isOpen(row));
    if (hasFailed) process.exitCode = 1;
    if (flags.json === true) return;
    const command = (...names: readonly string[]): string =>
      ["frond fleet push", ...[dir, ...names].map(shellWord)].join(" ");
    const others = all.filter((one) => !chosen.includes(one) && knownOutcome(one, serial) === null);
    if (hasFailed)
      printStep(
        "A device that refuses a change keeps its configuration. Correct the cause, and repeat the command.",
      );
    else if (rows.some(isOpen)) printStep("Repeat the command to see the outcomes.");
    else if (others.length > 0)
      printStep(`Next, send it to the other ${counted(others.length, "device")}:`, command("*"));
  };
  const folder = FleetFolder.open(dir);
  // A mistake in the file is reported even if the hub is unreachable.
  new DeviceConfig(folder).signingKey();
  return atHub(globals, folder, (fleet) =>
    interruptible(
      () => AFTER_INTERRUPT,
      () => work(fleet),
    ),
  );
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
  flags: PushFlags,
): { serial: number; change: string } {
  const config = new DeviceConfig(folder);
  for (const warning of config.warnings) warn(warning);
  const { serial = config.serial } = flags;
  if (serial < config.serial || !Number.isSafeInteger(serial + 1))
    throw new CliError(`--serial must be at least ${config.serial}, and have at most 15 digits`);
  if (flags.serial === undefined) checkSerialIsUnused(config, all);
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

const isOpen = ({ state }: RequestRow): boolean => state === "waiting" || state === "queued";

/** Gives each device the first ID that it has not used up. */
async function send(
  fleet: FleetManager,
  devices: readonly StreamDevice[],
  serial: number,
  change: string,
): Promise<Round[]> {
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
  process.stderr.write(`Sent the serial ${serial} to ${counted(sent, "device")}\n`);
  return rounds;
}

/** A status after `done` that still has an older serial comes from a device that was installed again. */
function isUsedUp(
  row: RequestRow | undefined,
  { status_time: reported = "" }: StreamDevice,
): boolean {
  if (row === undefined || isOpen(row)) return false;
  return row.state !== "done" || !(Date.parse(reported) < Date.parse(row.finished ?? ""));
}
