/** Sends the fleet's `device.conf` to the devices that do not run it yet: it plans, checks the plan, and applies it. */
import { type Change, CONFIG_SUBJECT, unverifiedChange } from "../../../fleet/contract/change.ts";
import type { RequestRow, StreamDevice } from "../../../fleet/contract/rows.ts";
import { groupBy } from "../../manager/group-by.ts";
import type { FleetManager } from "../../manager/index.ts";
import { Ledger } from "../../manager/requests/ledger.ts";
import { matchNames, noDevice } from "../../manager/requests/name-patterns.ts";
import { digestOf } from "../../manager/requests/send.ts";
import { someOf } from "../../manager/words.ts";
import { DeviceConfig } from "../device-config.ts";
import { refuse, SetupError, type Warn } from "../errors.ts";
import { FleetFolder, withLock } from "../folder.ts";
import type { Office } from "../office.ts";
import { changeId, checkSerialIsUnused, resultsOrNone } from "../serials.ts";
import { type Round, withdrawAhead } from "./clearance.ts";
import { type Attempt, type Step, stepFor } from "./plan.ts";
import { checkReadings } from "./readings.ts";

export interface PushOptions {
  readonly serial?: number;
  readonly force?: boolean;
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

interface PushPlan {
  readonly serial: number;
  /** The signed change with and without the device's own checks, or "" for the serial 0. */
  readonly guarded: string;
  readonly forced: string;
  readonly steps: readonly (Step & { readonly device: StreamDevice })[];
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
  const { force = false } = options;
  const plan = await withLock(dir, onWait, async () => {
    const config = new DeviceConfig(FleetFolder.open(dir));
    for (const warning of config.warnings) warn(warning);
    let made = await makePlan(fleet, config, chosen, serialFor(config, all, options), force);
    if (
      force &&
      options.serial === undefined &&
      made.steps.some(({ action }) => action === "conflict")
    )
      made = await makePlan(fleet, config, chosen, made.serial + 1, force);
    const steps = await checkPlan(fleet, config, all, made, force, warn);
    config.commit(made.serial);
    return { ...made, steps };
  });
  const { serial, steps } = plan;
  const isBehind = ({ config, version }: StreamDevice): boolean =>
    (config ?? (version === undefined ? 0 : Infinity)) < serial;
  return {
    serial,
    known: steps.flatMap((step): RequestRow | [] => {
      const row = { id: changeId(serial, 1), name: step.device.name, answer: null, error: null };
      if ("error" in step) return { ...row, state: "failed", error: step.error };
      return "id" in step
        ? []
        : { ...row, state: "done", answer: `already has the serial ${serial}` };
    }),
    others: all.filter(isBehind).length - chosen.filter(isBehind).length,
    ...(await applyPlan(fleet, plan, force, warn)),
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

function serialFor(
  config: DeviceConfig,
  all: readonly StreamDevice[],
  options: PushOptions,
): number {
  const { serial = config.serial } = options;
  if (serial < config.serial || !Number.isSafeInteger(serial + 1))
    throw new SetupError(`--serial must be at least ${config.serial}, and have at most 15 digits`);
  if (options.serial === undefined) checkSerialIsUnused(config, all);
  return serial;
}

async function makePlan(
  fleet: FleetManager,
  config: DeviceConfig,
  devices: readonly StreamDevice[],
  serial: number,
  force: boolean,
): Promise<PushPlan> {
  const [guarded = "", forced = ""] =
    serial === 0 ? [] : [true, false].map((guard) => config.sign(serial, guard));
  const contents = new Map<string | undefined, Attempt["content"]>([
    [digestOf({ subject: CONFIG_SUBJECT, data: Buffer.from(guarded) }), "guarded"],
    [digestOf({ subject: CONFIG_SUBJECT, data: Buffer.from(forced) }), "forced"],
    [undefined, "unknown"],
  ]);
  const target = { serial, hash: config.textHash, force };
  const rounds: ReadonlyMap<string, Attempt>[] = [];
  // A round is read only while one of the devices has used the round before it.
  for (let left = serial === 0 ? [] : devices; left.length > 0;) {
    const id = changeId(serial, rounds.length + 1);
    const [rows, ledger] = [await resultsOrNone(fleet, id), new Ledger(fleet.api, { id })];
    if (rows.length > 0) await ledger.updateRecords();
    const round = new Map<string, Attempt>();
    for (const { name, state, finished } of rows)
      round.set(name, {
        state,
        finished,
        content: contents.get(ledger.get(id, name)?.plan?.digest) ?? "other",
      });
    rounds.push(round);
    left = left.filter(({ name }) => round.has(name));
  }
  const steps = devices.map((device) => ({
    device,
    ...stepFor(
      device,
      rounds.map((round) => round.get(device.name)),
      target,
    ),
  }));
  return { serial, guarded, forced, steps };
}

/** Throws if the change is harmful as a whole. Otherwise returns the steps, where an endangered device fails alone. */
async function checkPlan(
  { api }: FleetManager,
  config: DeviceConfig,
  all: readonly StreamDevice[],
  { serial, steps, guarded }: PushPlan,
  force: boolean,
  warn: Warn,
): Promise<PushPlan["steps"]> {
  const devicesWith = (action: Step["action"]): StreamDevice[] =>
    steps.filter((step) => step.action === action).map(({ device }) => device);
  const changing = new Set(devicesWith("send").filter((device) => device.config !== serial));
  const others = all.filter((device) => !changing.has(device));
  const { refusals, warnings, endangered } = await checkReadings(
    api,
    config,
    [...changing],
    others,
  );
  const [size, { maxPayload }] = [Buffer.byteLength(guarded), config.managed.options];
  if (changing.size > 0 && size > maxPayload)
    refusals.push(`the change has ${size} bytes, and the devices' max_payload is ${maxPayload}`);
  refuse("nothing was sent", refusals, force, warn);
  for (const text of warnings) warn(text);
  const assumed = devicesWith("assumed").map(({ name }) => name);
  if (assumed.length > 0)
    warn(
      `${someOf(assumed)}: only the serial was compared, because Frond 0.6.0 does not report the content`,
    );
  return steps.map((step) => {
    const [{ device }, reason] = [step, force ? undefined : endangered.get(step.device.name)];
    if (reason === undefined) return step;
    const error = `${reason}. If that is intended, add --force`;
    return { device, action: "fail", error };
  });
}

async function applyPlan(
  fleet: FleetManager,
  { steps, guarded, forced }: PushPlan,
  force: boolean,
  warn: Warn,
): Promise<Pick<PushReport, "sent" | "rounds">> {
  const rounds: Round[] = [];
  let sent = 0;
  for (const [id, own] of groupBy(
    steps.filter((step) => "id" in step),
    (step) => step.id,
  )) {
    rounds.push({ id, devices: own.map(({ device }) => device.name) });
    const missing = own.filter(({ action }) => action === "send");
    if (missing.length === 0) continue;
    const names = missing.map(({ device }) => device.name);
    const request = await fleet.request(names, CONFIG_SUBJECT, force ? forced : guarded, { id });
    for (const warning of request.warnings) warn(warning);
    sent += request.sent.length;
  }
  if (rounds.length > 0)
    await withdrawAhead(
      { api: fleet.api, warn, force },
      rounds,
      unverifiedChange(guarded) as Change,
    );
  return { sent, rounds };
}
