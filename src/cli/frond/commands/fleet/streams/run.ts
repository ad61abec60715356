/** Runs the `frond fleet` commands against a hub's streams, and tells such a hub from a roster. */
import { setTimeout as sleep } from "node:timers/promises";
import { COMMANDS_STREAM } from "../../../../../fleet/contract/names.ts";
import { type Target, withLink } from "../../../client/connect.ts";
import { givenMonitor } from "../../../client/monitoring.ts";
import { isUnset } from "../../../client/reports.ts";
import { CliError, errorText } from "../../../errors.ts";
import { log, outLine } from "../../../text/output.ts";
import { safeJson } from "../../../text/peer-text.ts";
import { ApiError, cannot, CODES, hasCode, JetStreamApi, noFleet, type StreamInfo } from "./api.ts";
import { type InitFlags, initFleet } from "./init.ts";
import { readFleet } from "./list.ts";
import { addDevices, type AddFlags, checkNames, forgetInStreams } from "./members.ts";
import type { ServeFlags } from "./serve.ts";
import { renderDevices, selectDevices, type StreamSelection } from "./table.ts";

const SYSTEM_PROBE_DELAY = 500;
/** What a user of the system account may get from the JetStream API. */
const WITHOUT_JETSTREAM = [
  CODES.noResponders,
  CODES.denied,
  CODES.noAccount,
  CODES.notEnabled,
  CODES.notEnabledForAccount,
];

function withApi<T>(to: Target, work: (api: JetStreamApi) => Promise<T>): Promise<T> {
  if (givenMonitor(to) !== null)
    throw new CliError(
      "this command needs the hub's client port and a login of the devices' account",
    );
  return withLink(to, (link) => work(new JetStreamApi(link)));
}

export function init(to: Target, names: readonly string[], flags: InitFlags): Promise<void> {
  checkNames(names);
  return withApi(to, async (api) => {
    await initFleet(api, flags);
    if (names.length > 0) await addDevices(api, names, {});
  });
}

export function add(to: Target, names: readonly string[], flags: AddFlags): Promise<void> {
  checkNames(names);
  return withApi(to, (api) => addDevices(api, names, flags));
}

export function serve(to: Target, flags: ServeFlags): Promise<void> {
  return withApi(to, async (api) => (await import("./serve.ts")).serveFleet(api, flags));
}

/**
 * Runs `inStreams` if the login's account has a fleet. Otherwise it runs `inRoster`, which needs
 * the system account. `isOfRoster`: the command has flags that only a roster takes.
 */
async function inStreamsOrRoster(
  to: Target,
  isOfRoster: boolean,
  inStreams: (api: JetStreamApi, stream: StreamInfo | ApiError) => Promise<void>,
  inRoster: () => Promise<void>,
): Promise<void> {
  if (isOfRoster || isUnset(to) || givenMonitor(to) !== null) return inRoster();
  const fault = await withApi(to, async (api) => {
    const answered = new AbortController();
    const stream = api.stream(COMMANDS_STREAM).catch(asFault);
    const found = await Promise.race([stream, isSystemAccount(api, answered.signal)]);
    answered.abort();
    if (found === null) throw noFleet();
    return hasCode(found, ...WITHOUT_JETSTREAM) ? found : inStreams(api, found);
  });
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
async function isSystemAccount({ link }: JetStreamApi, signal: AbortSignal): Promise<ApiError> {
  await sleep(SYSTEM_PROBE_DELAY, null, { signal }).catch(() => new Promise(() => {}));
  const answer = await link.nc
    .request("$SYS.REQ.SERVER.PING.IDZ", "", { timeout: link.target.globals.timeoutMs })
    .catch(() => null);
  return answer === null
    ? new Promise(() => {})
    : new ApiError(CODES.notEnabledForAccount, "the login belongs to the system account");
}

type ListFlags = StreamSelection & {
  readonly config?: string;
  readonly account?: string;
  readonly json?: boolean;
};

export function list(
  to: Target,
  words: readonly string[],
  flags: ListFlags,
  inRoster: () => Promise<void>,
): Promise<void> {
  const inStreams = async (api: JetStreamApi, stream: StreamInfo | ApiError): Promise<void> => {
    if (flags.account !== undefined)
      throw new CliError("--account needs a user of the system account");
    const fleet = await readFleet(api, stream).catch((error: unknown) => {
      if (flags.json === true) outLine("[]");
      throw new CliError(`the devices are unknown: ${errorText(error)}`);
    });
    const devices = selectDevices(fleet, words, flags);
    outLine(flags.json === true ? safeJson(devices, 2) : renderDevices(fleet, devices));
    if (fleet.isMaxAgeStale)
      log(
        `The max_age of ${COMMANDS_STREAM} has changed: run "frond fleet init" to tell the devices`,
      );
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
  const inStreams = async (api: JetStreamApi, stream: StreamInfo | ApiError): Promise<void> => {
    if (stream instanceof ApiError) return cannot(`forget ${name}`)(stream);
    outLine(await forgetInStreams(api, stream, name).catch(cannot(`forget ${name}`)));
  };
  return inStreamsOrRoster(to, isOfRoster, inStreams, inRoster);
}
