/** Installs an archive: it computes a plan, checks it, applies it, and undoes it if the server does not start. */
import { posix } from "node:path";
import { isFront, type Options } from "../../../config/index.ts";
import { namedFiles, neededFiles } from "../../../config/named-files.ts";
import { messageOf, printable } from "../../../core/index.ts";
import type { Login } from "../../../server/fleet/trial-login.ts";
import {
  type Archive,
  DEVICE_CONF,
  DEVICE_CREDS,
  isManaged,
  MANIFEST,
  type Manifest,
} from "../archive.ts";
import { refuse, SetupError, type Warn } from "../errors.ts";
import { loadPacked } from "../packed-config.ts";
import type { Layout } from "./layout.ts";
import { covers, isAlwaysOpen, listenersOf, takenAmong, takenText } from "./listeners.ts";
import { compareLogins, type LoginTrial } from "./logins.ts";
import { MachineConfig } from "./machine-config.ts";
import { describe, type InstallPlan, planInstall } from "./plan.ts";
import { recover, Replacement } from "./replacement.ts";
import { SavedRevocationsChange } from "./saved-revocations.ts";

const UNCHANGED = "nothing was installed";

/** Runs the machine's server. */
export interface Service {
  /** Before the installation. `offline` means that nothing can start, as while an image is built. */
  readonly state: "running" | "stopped" | "offline";
  /** The archive that the machine's other unit has, and its folder. */
  readonly neighbour?: { readonly dir: string; readonly manifest: Manifest } | null;
  /** Makes the server use the files, and says how. Rejects if it does not start. */
  start(options: Options, mayReload: boolean): Promise<string>;
  /** Starts the server at each boot. */
  enable(): void;
  /** Returns to the earlier state, after the files have. With `mustRun`, it also starts a server that was down. */
  undo(options: Options | null, mustRun: boolean): Promise<void>;
}

export interface Machine {
  readonly layout: Layout;
  /** Null if the user starts the server. */
  readonly service: Service | null;
  readonly tryLogins: LoginTrial;
  readonly warn: Warn;
}

export interface CheckedInstall {
  readonly plan: InstallPlan;
  readonly options: Options;
  readonly isDevice: boolean;
  /** Null if the checks did not need to try them. */
  readonly logins: readonly Login[] | null;
}

export interface InstallReport {
  /** The replaced files, each with the path of its copy. */
  readonly copies: ReadonlyMap<string, string>;
  /** What the service did. */
  readonly started: string | null;
}

/** Loads an archive's configuration. A device's archive may hold only the files that this names. */
export function optionsOf({ manifest, files }: Archive, path = manifest.name): Options {
  const { options } = loadPacked(manifest.kind, files);
  const named = [DEVICE_CONF, DEVICE_CREDS, ...namedFiles(options).map((one) => one.path)].map(
    (one) => posix.basename(one),
  );
  const extra = Object.keys(files).find(
    (name) => isManaged(name) && !named.includes(posix.basename(name)),
  );
  if (extra === undefined) return options;
  throw new SetupError(
    printable(`cannot use the archive ${path}: it has the unexpected file ${extra}`),
  );
}

/** Throws if the archive would do harm. It writes only to recover from an interruption. */
export async function checkInstall(
  machine: Machine,
  archive: Archive,
  isForced: boolean,
): Promise<CheckedInstall> {
  const { layout, warn } = machine;
  const isDevice = archive.manifest.kind === "device";
  recover(layout);
  const goesBack = isForced && !(await isRunning(machine));
  const plan = planInstall(archive, layout, goesBack);
  const options = plan.after.loaded?.options ?? optionsOf(archive);
  if (plan.occupant !== null && !isForced)
    throw new SetupError(occupiedText(layout, plan, archive));
  const ports = await checkPorts(machine, plan, options, archive.manifest);
  refuse(UNCHANGED, [...plan.refusals, ...checkFiles(machine, plan), ...ports], isForced, warn);
  // A trial without the files of a container would prove nothing.
  const canLogIn = neededFiles(options).every(
    ({ path, at }) => at[1] !== "remotes" || plan.after.canRead(path),
  );
  const mayLoseLink =
    isDevice &&
    canLogIn &&
    plan.before.loaded !== null &&
    plan.isRepeat &&
    [...plan.changes.keys()].some((name) => name !== MANIFEST);
  const { logins = null, refusals = [] } = mayLoseLink
    ? await compareLogins(plan, machine.tryLogins)
    : {};
  refuse(UNCHANGED, refusals, isForced, warn);
  if (plan.occupant !== null) warn(`The data of ${plan.occupant} stays in place, with any backlog`);
  // A push may have arrived during the trial.
  const current = mayLoseLink ? planInstall(archive, layout, goesBack) : plan;
  for (const warning of current.warnings) warn(warning);
  return { plan: current, options, isDevice, logins: canLogIn ? logins : [] };
}

function occupiedText(
  { dir }: Layout,
  { occupant, before, after }: InstallPlan,
  { manifest }: Archive,
): string {
  const [old, next] = [before.loaded?.options, after.loaded?.options];
  const isOtherFleet =
    manifest.kind !== "device" &&
    old?.leafnodes.port !== 0 &&
    old?.operator[0] !== next?.operator[0];
  return isOtherFleet
    ? `${dir} has ${occupant}. Each fleet needs its own hub: install ${describe(manifest)} on another machine, or with other ports and --dir. With --force it replaces this one, whose devices are then locked out`
    : `${dir} has ${occupant}. To replace it with ${describe(manifest)} from this archive, add --force`;
}

async function isRunning({ layout, service }: Machine): Promise<boolean> {
  if (service !== null) return service.state === "running";
  const { loaded } = new MachineConfig(layout);
  const listeners = loaded === null ? [] : listenersOf(loaded.options).filter(isAlwaysOpen);
  return listeners.length > 0 && (await takenAmong(listeners)).length === listeners.length;
}

/**
 * Returns refusals. A unit that runs would stop at any fault. Another server may get a file from
 * a mount, and loses nothing by a fault that its installed configuration has too.
 */
function checkFiles({ service, warn }: Machine, { before, after }: InstallPlan): string[] {
  const known = before.fileFaults().map(({ text }) => text);
  return after.fileFaults().flatMap(({ text, mayBeMounted }) => {
    if (service?.state === "running" || !(mayBeMounted || known.includes(text))) return text;
    warn(text);
    return [];
  });
}

/** A fleet's members and fronts all have the same ports, so other ports cannot help. */
function mixUpText(
  neighbour: NonNullable<Service["neighbour"]> | null,
  wanted: Manifest,
): string | null {
  if (neighbour === null || !areMachinesOfOneFleet(neighbour.manifest, wanted)) return null;
  return `The ports are in use, and ${neighbour.dir} has ${describe(neighbour.manifest)}. This archive is for ${describe(wanted)}, which needs a machine of its own. Install it there, or take this machine's archive`;
}

const areMachinesOfOneFleet = (a: Manifest, b: Manifest): boolean =>
  a.account === b.account && a.name !== b.name && a.kind !== "device" && b.kind !== "device";

/** Returns refusals. It only warns if the server will start elsewhere or later, or may hold the port itself. */
async function checkPorts(
  { service, warn }: Machine,
  { before: { loaded } }: InstallPlan,
  options: Options,
  manifest: Manifest,
): Promise<string[]> {
  const own = loaded === null || service?.state === "stopped" ? [] : listenersOf(loaded.options);
  const added = listenersOf(options).filter((wanted) => !own.some((one) => covers(one, wanted)));
  const taken = await takenAmong(added);
  const mixUp = taken.length > 0 ? mixUpText(service?.neighbour ?? null, manifest) : null;
  const texts =
    mixUp === null
      ? taken.map((listener) => takenText(listener, manifest.kind === "device", isFront(options)))
      : [mixUp];
  if (service?.state === "stopped" || (service?.state === "running" && loaded !== null))
    return texts;
  for (const text of texts) warn(text);
  return [];
}

export async function applyInstall(
  { layout, service, warn }: Machine,
  { plan, options, isDevice }: CheckedInstall,
  isForced: boolean,
): Promise<InstallReport> {
  const replacement = new Replacement(layout, plan);
  const revocations = new SavedRevocationsChange(layout, plan, isForced);
  // A server that was down loses nothing by files that stay.
  const keepsFiles =
    service?.state === "stopped" && !replacement.isResumed && (isForced || plan.changes.size === 0);
  let started: string | Error | undefined;
  try {
    replacement.apply();
    revocations.apply();
    started = await service
      ?.start(options, plan.isRepeat && !isDevice)
      .catch((error: unknown) =>
        keepsFiles
          ? new SetupError(`the files are installed, but ${messageOf(error)}`)
          : Promise.reject(error),
      );
    service?.enable();
    replacement.commit();
  } catch (error) {
    let outcome = "The previous files are back in place";
    try {
      revocations.undo();
      replacement.undo();
      await service?.undo(new MachineConfig(layout).loaded?.options ?? null, replacement.isResumed);
    } catch (second) {
      outcome = `Going back to the previous files failed too: ${messageOf(second)}`;
    }
    throw new SetupError(`${UNCHANGED}: ${messageOf(error)}\n${outcome}`, { cause: error });
  }
  for (const line of revocations.warnings) warn(line);
  if (started instanceof Error) throw started;
  return { copies: replacement.copies, started: started ?? null };
}
