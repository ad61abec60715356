/** `frond fleet install`: checks an archive, installs it, and reports whether the hub accepts a device. */
import { diffOptions, type Options } from "../../../../../config/index.ts";
import { printable } from "../../../../../core/index.ts";
import type { Login } from "../../../../../server/fleet/trial-login.ts";
import { CliError } from "../../../errors.ts";
import { shellWord } from "../../../text/shell-words.ts";
import { outLine, warn } from "../../../text/output.ts";
import {
  isFront,
  type Manifest,
  readArchive,
  SERVER_CONF,
} from "../../../../../office/setup/archive.ts";
import {
  applyInstall,
  checkInstall,
  optionsOf,
} from "../../../../../office/setup/install/install.ts";
import { Layout } from "../../../../../office/setup/install/layout.ts";
import { tryLogins } from "../../../../../office/setup/install/logins.ts";
import { describe } from "../../../../../office/setup/install/plan.ts";
import { PORTS } from "../../../../../office/setup/ports.ts";
import { printStep } from "./next-steps.ts";
import { installReader } from "./reader.ts";
import { ServerUnit } from "./unit.ts";

export interface InstallFlags {
  readonly dir?: string;
  readonly force?: boolean;
}

export async function install(file: string, { dir, force = false }: InstallFlags): Promise<void> {
  if (dir === "") throw new CliError("--dir needs a folder");
  const archive = await readArchive(file);
  if (archive.manifest.kind === "reader") return installReader(archive, dir, force);
  const { manifest } = archive;
  const options = optionsOf(archive, file);
  const unit = dir === undefined ? new ServerUnit(manifest, options) : null;
  const layout = unit?.layout ?? new Layout(dir as string);
  const machine = { layout, service: unit, tryLogins, warn };
  const checked = await checkInstall(machine, archive, force);
  const { copies, started } = await uninterrupted(() => applyInstall(machine, checked, force));
  const { isDevice, logins } = checked;
  const { isRepeat, changes, before, after } = checked.plan;
  for (const [name, copy] of copies)
    if (name.endsWith(".conf")) outLine(`Kept the previous ${name} as ${copy}`);
  outLine(
    changes.size > 0
      ? `Installed ${describe(manifest)} in ${layout.dir}`
      : `No file has changed: ${layout.dir} already has ${describe(manifest)}`,
  );
  if (started !== null) outLine(started);
  if (isDevice) reportLogins(manifest, logins ?? (await tryLogins(after)));
  if (unit === null) {
    const needsRestart =
      before.loaded !== null && diffOptions(before.loaded.options, options).refusals.length > 0;
    const again =
      isDevice || needsRestart ? ", or restart it" : ", or reload it with the signal HUP";
    printStep(
      `Next, start the server in another terminal${isRepeat ? again : ""}:`,
      `cd ${shellWord(layout.dir)} && ${manifest.kind === "member" ? "nats" : "frond"}-server -c ${SERVER_CONF}`,
    );
  }
  const then = unit === null ? "Then" : "Next,";
  const [fleet, name] = [manifest.fleet, manifest.name].map(shellWord);
  if (isDevice) {
    printStep(`${then} publish a reading on the device:`, publishCommand(options));
    printStep("Read it at the office:", `frond --context ${fleet} fleet readings ${name}`);
  } else if (isRepeat)
    printStep(`${then} check the devices at the office:`, `frond --context ${fleet} fleet`);
  else if (isFront(manifest))
    printStep(
      `${then} add devices at the office when all members run, or give the installed ones this front's address:`,
      `frond fleet issue ${fleet} NAME...`,
      `frond fleet push ${fleet} '*' --no-wait`,
    );
  else {
    const when = manifest.kind === "member" ? ", when all members run" : "";
    printStep(`${then} add devices at the office${when}:`, `frond fleet issue ${fleet} NAME...`);
  }
}

/** A lost SSH session must not end the command between a failed start and its undoing. */
async function uninterrupted<T>(work: () => Promise<T>): Promise<T> {
  const ignore = (): void => undefined;
  const signals = ["SIGINT", "SIGTERM", "SIGHUP"] as const;
  for (const signal of signals) process.on(signal, ignore);
  try {
    return await work();
  } finally {
    for (const signal of signals) process.off(signal, ignore);
  }
}

function reportLogins({ name }: Manifest, logins: readonly Login[]): void {
  for (const { outcome, address, reason } of logins) {
    if (outcome === "accepted") outLine(printable(`The hub at ${address} accepted ${name}`));
    else if (outcome === "unanswered")
      warn(
        `The hub at ${address} cannot be reached: ${reason}. The device keeps trying, and keeps its readings`,
      );
    else
      throw new CliError(
        printable(`the files are installed, but ${name} cannot log in at ${address}: ${reason}`),
      );
  }
}

/** Uses a subject that the device sends. */
function publishCommand({ mqtt, port, leafnodes }: Options): string {
  const [pattern = ">"] = leafnodes.remotes[0]?.spool?.subjects ?? [];
  const subject = pattern === ">" ? "tank.level" : pattern.replaceAll(/[*>]/g, "level");
  if (!mqtt?.port || mqtt.authorization)
    return `frond --no-context --server 127.0.0.1:${port} pub ${shellWord(subject)} 4.2`;
  const flag = mqtt.port === PORTS.deviceMqttPort[0] ? "" : ` -p ${mqtt.port}`;
  return `mosquitto_pub${flag} -t ${shellWord(subject.replaceAll(".", "/"))} -m 4.2`;
}
