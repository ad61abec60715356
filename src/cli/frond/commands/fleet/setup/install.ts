/** `frond fleet install`: checks an archive, installs it, and reports whether the hub accepts a device. */
import { posix } from "node:path";
import type { Options } from "../../../../../config/index.ts";
import { printable } from "../../../../../core/index.ts";
import { CliError } from "../../../errors.ts";
import { shellWord } from "../../../text/shell-words.ts";
import { outLine } from "../../../text/output.ts";
import { tryLogins } from "../../doctor/hub-login.ts";
import { warn } from "../streams/manager.ts";
import {
  type Archive,
  DEVICE_CONF,
  DEVICE_CREDS,
  isManaged,
  type Manifest,
  readArchive,
  SERVER_CONF,
} from "../../../../../fleet/setup/archive.ts";
import { describe, installFiles } from "../../../../../fleet/setup/install/installation.ts";
import { Layout } from "../../../../../fleet/setup/install/layout.ts";
import { printStep } from "./next-steps.ts";
import { loadPacked, namedFiles } from "../../../../../fleet/setup/packed-config.ts";
import { PORTS } from "../../../../../fleet/setup/ports.ts";
import { ServerUnit } from "./unit.ts";

export interface InstallFlags {
  readonly dir?: string;
  readonly force?: boolean;
}

export async function install(file: string, { dir, force = false }: InstallFlags): Promise<void> {
  if (dir === "") throw new CliError("--dir needs a folder");
  const archive = await readArchive(file);
  const { manifest } = archive;
  const options = checkConfiguration(file, archive);
  const unit = dir === undefined ? new ServerUnit(manifest) : null;
  const layout = unit?.layout ?? new Layout(dir as string);
  const { isRepeat, copies } = installFiles(archive, layout, force, warn);
  for (const [name, copy] of copies)
    if (name.endsWith(".conf")) outLine(`Kept the previous ${name} as ${copy}`);
  outLine(`Installed ${describe(manifest)} in ${layout.dir}`);
  // The paths in the archive's options are relative to this folder.
  process.chdir(layout.dir);
  const isDevice = manifest.kind === "device";
  if (unit !== null) outLine(await unit.apply(options, isRepeat && !isDevice));
  if (isDevice) await reportLogin(manifest);
  if (unit === null) {
    const again = isDevice ? ", or restart it" : ", or reload it with the signal HUP";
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
  else {
    const when = manifest.kind === "member" ? ", when all members run" : "";
    printStep(`${then} add devices at the office${when}:`, `frond fleet issue ${fleet} NAME...`);
  }
}

/** A device's archive may hold only the files that its configuration names. */
function checkConfiguration(file: string, { manifest, files }: Archive): Options {
  const { options } = loadPacked(manifest.kind, files);
  const named = [DEVICE_CONF, DEVICE_CREDS, ...namedFiles(options)].map((path) =>
    posix.basename(path),
  );
  const extra = Object.keys(files).find(
    (name) => isManaged(name) && !named.includes(posix.basename(name)),
  );
  if (extra === undefined) return options;
  throw new CliError(
    printable(`cannot use the archive ${file}: it has the unexpected file ${extra}`),
  );
}

async function reportLogin({ name }: Manifest): Promise<void> {
  for (const { outcome, address, reason } of await tryLogins(SERVER_CONF)) {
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
