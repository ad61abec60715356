/** `frond fleet issue`: connects to the hub, and prints what was added. */
import { counted } from "../../../../../core/index.ts";
import type { InitReport } from "../../../../../office/manager/index.ts";
import { someOf } from "../../../../../office/manager/words.ts";
import type { FleetFolder } from "../../../../../office/setup/folder.ts";
import { tellHubOfFronts } from "../../../../../office/setup/fronts.ts";
import {
  archiveOf,
  ensureStreams,
  issueDevices,
  type IssuePlan,
  type IssueReport,
  withIssuePlan,
} from "../../../../../office/setup/issue.ts";
import { CliError } from "../../../errors.ts";
import type { Globals } from "../../../globals.ts";
import { outLine, warn } from "../../../text/output.ts";
import { shellWord } from "../../../text/shell-words.ts";
import { isLocal } from "../../doctor/ports.ts";
import { withProgress } from "../streams/progress.ts";
import { printAdded, streamLine } from "../streams/run.ts";
import { printStep } from "./next-steps.ts";
import { atHub, officeOf } from "./office.ts";
import { printReplaced, replaceKeys } from "./replace-keys.ts";

export interface IssueFlags {
  readonly force?: boolean;
  readonly replace?: boolean;
}

export function issue(
  globals: Globals,
  dir: string,
  names: readonly string[],
  { force = false, replace = false }: IssueFlags,
): Promise<void> {
  return withIssuePlan(officeOf(dir), dir, names, replace ? replaceKeys : null, async (plan) => {
    const { folder, wanted, users } = plan;
    if (wanted.length > 0)
      await atHub(globals, folder, async (fleet) => {
        printStreams(await ensureStreams(fleet, folder.record));
        await tellHubOfFronts(fleet, folder.record, warn);
        printIssued(plan, await withProgress(fleet, issueDevices(fleet, plan, force)));
      });
    if (replace || users.revoked.length === 0) return;
    const text = `revoked devices get no archive: ${someOf(users.revoked)}. To give such a name a new key, issue it with --replace`;
    // A list of all devices may well keep the names of lost ones.
    if (wanted.length === 0) throw new CliError(text);
    warn(text);
  });
}

function printStreams({ streams, notes, warnings }: InitReport): void {
  for (const stream of streams) if (stream.action !== "kept") outLine(streamLine(stream));
  for (const note of notes) outLine(note);
  for (const warning of warnings) warn(warning);
}

function printIssued(plan: IssuePlan, { added, needsPush }: IssueReport): void {
  const { folder, config, users, wanted } = plan;
  printAdded(added);
  if (users.missing.length > 0) outLine(`Created ${counted(users.missing.length, "login")}`);
  if (plan.replaceKeys !== null) {
    const renewed = new Set([...users.missing, ...users.revoked]);
    printReplaced(
      folder.dir,
      users.revoked,
      wanted.filter((name) => !renewed.has(name)),
    );
  }
  if (needsPush)
    warn(
      `device.conf${config.hasGroups ? " or a group" : ""} has changed. Installed devices get it with: frond fleet push ${shellWord(folder.dir)} '*'`,
    );
  outLine(
    `Wrote ${counted(wanted.length, "archive")} to ${folder.path("devices")}${contentText(plan)}`,
  );
  printInstallStep(folder, wanted);
}

function contentText({ config, wanted }: IssuePlan): string {
  const { serial, hasGroups, chosenGroups, groups } = config;
  const text = `, with ${serial === 0 ? "" : `serial ${serial} of `}device.conf`;
  if (!hasGroups) return serial === 0 ? "" : text;
  const names = chosenGroups.map(({ name }) => name).filter((name) => name !== "");
  const alone = wanted.filter((name) => groups.nameOf(name) === "").length;
  const parts = [
    names.length > 0 && `the group${names.length > 1 ? "s" : ""} ${someOf(names)}`,
    alone > 0 && `${counted(alone, "device")} in no group`,
  ];
  return `${text} for ${parts.filter(Boolean).join(" and for ")}`;
}

function printInstallStep(folder: FleetFolder, [first = "", second]: readonly string[]): void {
  const path = archiveOf(folder, first);
  if (folder.record.hubs.every(({ host }) => isLocal(host)))
    printStep(
      "Next, install a device on this machine:",
      `frond fleet install ${shellWord(path)} --dir ${shellWord(first)}`,
    );
  else
    printStep(
      `Next, copy ${second === undefined ? path : "each archive"} to its device, and install it there:`,
      `sudo frond fleet install ${shellWord(`${first}.tar`)}`,
    );
}
