/** Runs the `frond fleet` commands against a hub's streams, and tells such a hub from a roster. */
import { setTimeout as sleep } from "node:timers/promises";
import { counted } from "../../../../../core/index.ts";
import { COMMANDS_STREAM, RESULTS_STREAM } from "../../../../../fleet/contract/names.ts";
import type { CheckedDevice } from "../../../../../fleet/contract/rows.ts";
import {
  ApiError,
  CODES,
  type JetStreamApi,
  type StreamInfo,
} from "../../../../../office/manager/api.ts";
import { cannot } from "../../../../../office/manager/errors.ts";
import {
  AddError,
  type AddOptions,
  type AddReport,
  type FleetManager,
  type InitOptions,
  type StreamReport,
} from "../../../../../office/manager/index.ts";
import { retentionText } from "../../../../../fleet/contract/rows.ts";
import { readFleet } from "../../../../../office/manager/list.ts";
import { checkNames } from "../../../../../office/manager/members.ts";
import { SilenceCheck } from "../../../../../office/manager/readings/silence.ts";
import { someOf } from "../../../../../office/manager/words.ts";
import { roughDuration } from "../../../../../monitoring/link-status.ts";
import type { Target } from "../../../client/connect.ts";
import { givenMonitor } from "../../../client/monitoring.ts";
import { isUnset } from "../../../client/reports.ts";
import { CliError, errorText } from "../../../errors.ts";
import { bytes, commas, outLine, warn } from "../../../text/output.ts";
import { safeJson } from "../../../text/peer-text.ts";
import type { Selection } from "../selection.ts";
import { namingMembers, withManager } from "./manager.ts";
import { advising, OF_ADD, OF_INIT } from "./flag-advice.ts";
import { withProgress } from "./progress.ts";
import { ignoring } from "../readings/ignore.ts";
import type { ServeFlags } from "./serve.ts";
import { remedyLines, renderDevices, selectDevices, withSensors } from "./table.ts";

const SYSTEM_PROBE_DELAY = 500;
const VERBS = { created: "Created", updated: "Updated", kept: "Kept" };

export function init(to: Target, names: readonly string[], flags: InitOptions): Promise<void> {
  checkNames(names);
  return withManager(to, async (fleet) => {
    const { streams, notes, warnings } = await fleet.init(flags).catch(advising(OF_INIT));
    const results = streams.find(({ name }) => name === RESULTS_STREAM);
    for (const line of [...streams.filter((one) => one !== results).map(streamLine), ...notes])
      outLine(line);
    try {
      if (names.length > 0) await addAndPrint(fleet, names, {});
    } finally {
      if (results !== undefined) outLine(streamLine(results));
      for (const warning of warnings) warn(warning);
    }
  });
}

export function streamLine({
  name,
  action,
  subjects,
  replicas,
  maxAge,
  maxBytes,
}: StreamReport): string {
  const facts = [
    subjects.join(", "),
    counted(replicas, "replica"),
    maxAge > 0 && `kept for ${roughDuration(maxAge)}`,
    maxBytes > 0 && `up to ${bytes(maxBytes)}`,
  ];
  return `${VERBS[action]} ${name}: ${facts.filter(Boolean).join(", ")}`;
}

export function add(to: Target, names: readonly string[], flags: AddOptions): Promise<void> {
  checkNames(names);
  return withManager(to, (fleet) => addAndPrint(fleet, names, flags).catch(advising(OF_ADD)));
}

function addAndPrint(
  fleet: FleetManager,
  names: readonly string[],
  flags: AddOptions,
): Promise<void> {
  const adding = fleet.add(names, flags);
  // Scripts have relied on an empty standard error, however many devices they add.
  return (process.stderr.isTTY ? withProgress(fleet, adding) : adding).then(
    printAdded,
    (error: unknown) => {
      if (error instanceof AddError) printAdded(error.report);
      throw error;
    },
  );
}

export function printAdded({ added, existing, updated, notes }: AddReport): void {
  const before = existing.length === 0 ? "" : `; ${commas(existing.length)} had been added before`;
  for (const line of [`Added ${counted(added.length, "device")}${before}`, ...notes]) outLine(line);
  if (updated.length > 0) outLine(`Updated the consumers of ${counted(updated.length, "device")}`);
}

export function serve(to: Target, flags: ServeFlags): Promise<void> {
  return withManager(to, async ({ api }) => (await import("./serve.ts")).serveFleet(api, flags));
}

/**
 * Runs `inStreams` if the login's account has a fleet. Otherwise it runs `inRoster`, which needs
 * the system account. `isOfRoster`: the command has flags that only a roster takes.
 */
async function inStreamsOrRoster(
  to: Target,
  isOfRoster: boolean,
  inStreams: (manager: FleetManager, stream: StreamInfo | ApiError) => Promise<void>,
  inRoster: () => Promise<void>,
): Promise<void> {
  if (isOfRoster || isUnset(to) || givenMonitor(to) !== null) return inRoster();
  const fault = await withManager(to, async (manager) => {
    const { api } = manager;
    const answered = new AbortController();
    const stream = api.stream(COMMANDS_STREAM).catch(asFault);
    const found = await Promise.race([stream, isSystemAccount(api, answered.signal)]);
    answered.abort();
    if (found === null) throw api.noStream(COMMANDS_STREAM);
    // A user of the system account gets one of these errors.
    const isOutside = found instanceof ApiError && ["NO_JETSTREAM", "DENIED"].includes(found.code);
    return isOutside ? found : inStreams(manager, found);
  }).catch(namingMembers(to));
  if (fault === undefined) return;
  const unknown = `the devices are unknown: cannot read ${COMMANDS_STREAM}: ${fault.message}`;
  await inRoster().catch((error: unknown) => {
    const isOrdinary = errorText(error).startsWith("no server answers");
    throw isOrdinary
      ? new CliError(`${unknown}. For the roster of a Frond hub, ${errorText(error)}`)
      : error;
  });
}

const asFault = (error: unknown): ApiError =>
  error instanceof ApiError ? error : cannot(`read ${COMMANDS_STREAM}`)(error);

/** Resolves only for the system account, where a subscriber can keep JetStream's absence from showing. */
async function isSystemAccount(
  { nc, timeout }: JetStreamApi,
  signal: AbortSignal,
): Promise<ApiError> {
  await sleep(SYSTEM_PROBE_DELAY, null, { signal }).catch(() => new Promise(() => {}));
  const answer = await nc.request("$SYS.REQ.SERVER.PING.IDZ", "", { timeout }).catch(() => null);
  return answer === null
    ? new Promise(() => {})
    : new ApiError(CODES.notEnabledForAccount, "the login belongs to the system account");
}

type ListFlags = Selection & {
  readonly config?: string;
  readonly account?: string;
  readonly json?: boolean;
  readonly silent?: number;
  readonly ignore?: readonly string[];
};

/** The devices that have had no reading for `time`, or whose sensor has been silent for that long. */
async function silentAmong(
  manager: FleetManager,
  devices: readonly CheckedDevice[],
  time: number,
  ignore?: readonly string[],
): Promise<CheckedDevice[]> {
  const check = new SilenceCheck(manager.api, time, await ignoring(ignore))
    .run(devices.map(({ name }) => name))
    .catch(cannot("check the sensors"));
  // Cron mails whatever a command prints.
  const checked = withSensors(
    devices,
    await (process.stderr.isTTY ? withProgress(manager, check) : check),
  ).filter((one) => one.silent_sensors !== undefined);
  const partial = checked.filter((one) => one.unchecked_subjects !== 0).map(({ name }) => name);
  if (partial.length > 0)
    warn(`These devices have too many or too large readings to check them all: ${someOf(partial)}`);
  return checked.filter(
    ({ silent_sensors, last_reading_age: age }) =>
      silent_sensors !== 0 || 1000 * (age ?? Infinity) >= time,
  );
}

export function list(
  to: Target,
  words: readonly string[],
  flags: ListFlags,
  inRoster: () => Promise<void>,
): Promise<void> {
  const inStreams = async (manager: FleetManager, stream: StreamInfo | ApiError): Promise<void> => {
    if (flags.account !== undefined)
      throw new CliError("--account needs a user of the system account");
    const fleet = await readFleet(manager.api, stream).catch((error: unknown) => {
      if (flags.json === true) outLine("[]");
      throw new CliError(`the devices are unknown: ${errorText(error)}`);
    });
    let devices = selectDevices(fleet, words, flags);
    if (flags.silent !== undefined) {
      devices = await silentAmong(manager, devices, flags.silent, flags.ignore);
      if (devices.length > 0) process.exitCode = 1;
    }
    // The array has no other place for the hub's problems, which affect every device.
    const rows = devices.map((device) => ({
      ...device,
      problems: [...device.problems, ...fleet.problems],
    }));
    outLine(flags.json === true ? safeJson(rows, 2) : renderDevices(fleet, devices));
    // Scripts take each line of stdout after the heading for a device, and cron mails stderr.
    const { isTTY } = process.stdout;
    if (flags.json !== true && fleet.retention && (isTTY || fleet.problems.length > 0))
      process.stderr.write(`${retentionText(fleet.retention)}\n`);
    if (flags.json !== true) for (const line of remedyLines(devices, isTTY)) warn(line);
    for (const { text, remedy } of fleet.problems) warn(`${text}. ${remedy}`);
    if (devices.some(({ state }) => state === "offline")) process.exitCode = 1;
    if (fleet.gaps.length > 0) throw new CliError(fleet.gaps.join("; "));
  };
  return inStreamsOrRoster(to, flags.config !== undefined, inStreams, inRoster);
}

export function forget(
  to: Target,
  name: string,
  isOfRoster: boolean,
  inRoster: () => Promise<void>,
): Promise<void> {
  const inStreams = async (manager: FleetManager, stream: StreamInfo | ApiError): Promise<void> => {
    if (stream instanceof ApiError) return cannot(`forget ${name}`)(stream);
    const { discarded, isConnected } = await manager.forget(name);
    const loss = discarded === 0 ? "" : ` and discarded ${counted(discarded, "waiting command")}`;
    const advice = isConnected
      ? ". It is still connected: revoke its credentials to keep it out"
      : "";
    outLine(`Forgot ${name}${loss}${advice}`);
  };
  return inStreamsOrRoster(to, isOfRoster, inStreams, inRoster);
}
