/** Prints what to do after a command, in a form that can be pasted into a shell. */
import { basename } from "node:path";
import { printable } from "../../../../../core/index.ts";
import type { FleetFolder } from "../../../../../office/setup/folder.ts";
import { archiveOf } from "../../../../../office/setup/hub-archives.ts";
import { type Hub, isCluster, machinesOf, type Plan } from "../../../../../office/setup/plan.ts";
import { outLine } from "../../../text/output.ts";
import { shellWord } from "../../../text/shell-words.ts";
import { isLocal } from "../../doctor/ports.ts";

export function printStep(text: string, ...commands: readonly string[]): void {
  outLine(
    ["", text, ...commands.map((command) => `  ${command}`)]
      .map((line) => printable(line))
      .join("\n"),
  );
}

export const isOnThisMachine = (plan: Plan): boolean =>
  machinesOf(plan).every(({ host }) => isLocal(host));

export function installCommands(folder: FleetFolder, machines: readonly Hub[]): string[] {
  const { record } = folder;
  return machines.map((hub) => {
    const path = archiveOf(folder, hub);
    if (!isOnThisMachine(record)) return `sudo frond fleet install ${shellWord(basename(path))}`;
    const ofMember = isCluster(record) ? `hub-${record.hubs.indexOf(hub) + 1}` : "hub";
    return `frond fleet install ${shellWord(path)} --dir ${hub.isFront ? `front-${hub.member}` : ofMember}`;
  });
}
