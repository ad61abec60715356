/** `frond fleet`: lists the devices that a hub remembers, and retires one. */
import { type Command, Option } from "commander";
import { printable } from "../../../../core/index.ts";
import type { FleetzReport } from "../../../../monitoring/roster/device-status.ts";
import { target } from "../../client/connect.ts";
import { CliError } from "../../errors.ts";
import { duration } from "../../flags.ts";
import { outLine } from "../../text/output.ts";
import { safeJson } from "../../text/peer-text.ts";
import type { ForgetFlags } from "./forget.ts";
import { mergeReports, ORDERS, type Selection, select } from "./select.ts";
import { renderFleet } from "./table.ts";

interface ListFlags extends Selection {
  readonly config?: string;
  readonly json?: boolean;
}

export function addFleet(program: Command): void {
  const fleet = program
    .command("fleet")
    .description("List the leaf nodes that have logged in to a hub, online or offline");
  const list = fleet
    .command("ls", { isDefault: true })
    .alias("list")
    .description("List devices; this is the default command")
    .argument("[words...]", "Only devices with these in their name, login, address or version")
    .option("-c, --config <file>", "The configuration file of the hub to ask")
    .option("-A, --account <name>", "Only the devices of this account")
    .addOption(new Option("--offline", "Only devices that are offline").conflicts("online"))
    .option("--online", "Only devices that are online")
    .option("--expiring <duration>", "Only devices whose credentials expire within it", duration)
    .addOption(
      new Option("--sort <column>", "The order (default: state)").choices(Object.keys(ORDERS)),
    )
    .option("-r, --reverse", "Reverse the order")
    .option("-j, --json", "Print an array of devices")
    .addHelpText(
      "after",
      `
The hub is chosen as for frond links. With a user of the system account, the lists of all cluster
members are combined. The exit code is 1 if a listed device is offline or a member is missing.`,
    );
  list.action(async (words: string[], flags: ListFlags) => {
    // Imported lazily, so that other commands do not load the server's code.
    const { openSource } = await import("../../client/reports.ts");
    const source = await openSource<FleetzReport>(target(list), flags.config, "fleetz", "");
    const report = mergeReports(await source.read().finally(() => source.close()));
    const devices = select(report, words, flags);
    outLine(flags.json === true ? safeJson(devices, 2) : renderFleet(report, devices));
    if (devices.some(({ state }) => state === "offline")) process.exitCode = 1;
    const missing = printable((report.missing_members ?? []).join(", "));
    if (missing === "") return;
    const advice = 'If a member will not return, run "frond fleet forget MEMBER"';
    throw new CliError(
      `the offline devices of missing cluster members are unknown: ${missing}. ${advice}`,
    );
  });
  const forget = fleet
    .command("forget")
    .description("Retire a device that is offline, so that it is no longer reported")
    .argument("<name>", "The device's name, as frond fleet lists it")
    .option("-c, --config <file>", "The hub's configuration file, which names its store_dir")
    .option("--store-dir <dir>", "The hub's store_dir")
    .option("-A, --account <name>", "Only in this account")
    .addHelpText(
      "after",
      `
This needs a user of the system account, which reaches all cluster members, or write access to one
hub's store_dir. The monitoring port cannot change anything. The spool that a template has made for
the device is deleted. A device that logs in again is listed again: revoke its credentials to keep
it out.`,
    );
  forget.action(async (name: string, flags: ForgetFlags) => {
    const { forgetDevice } = await import("./forget.ts");
    outLine(printable(await forgetDevice(target(forget), name, flags)));
  });
}
