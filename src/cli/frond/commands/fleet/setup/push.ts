/** `frond fleet push`: connects to the hub, waits for the devices, and prints their outcomes. */
import { counted } from "../../../../../core/index.ts";
import type { FleetManager } from "../../../../../office/manager/index.ts";
import { FleetFolder } from "../../../../../office/setup/folder.ts";
import { tellHubOfFronts } from "../../../../../office/setup/fronts.ts";
import { pastFullQueues } from "../../../../../office/setup/push/clearance.ts";
import { isOpen } from "../../../../../office/setup/push/plan.ts";
import {
  checkPushable,
  pushConfig,
  type PushOptions,
} from "../../../../../office/setup/push/push.ts";
import type { Globals } from "../../../globals.ts";
import { shellWord } from "../../../text/shell-words.ts";
import { interruptible, print, type ResultFlags, waitFor } from "../streams/requests.ts";
import { printStep } from "./next-steps.ts";
import { atHub, officeOf } from "./office.ts";

export type PushFlags = ResultFlags & PushOptions;

const AFTER_INTERRUPT =
  "What was sent stays in place. Repeat the command to send the rest, and to see the outcomes";

export function push(
  globals: Globals,
  dir: string,
  patterns: readonly string[],
  flags: PushFlags,
): Promise<void> {
  const office = officeOf(dir);
  const work = async (fleet: FleetManager): Promise<void> => {
    const { serial, sent, known, rounds, others } = await pushConfig(
      office,
      fleet,
      dir,
      patterns,
      flags,
    );
    process.stderr.write(`Sent the serial ${serial} to ${counted(sent, "device")}\n`);
    await tellHubOfFronts(fleet, FleetFolder.open(dir).record, office.warn);
    const rows = [...known];
    await pastFullQueues(
      { api: fleet.api, warn: office.warn, force: flags.force === true },
      rounds,
      async () => {
        for (const { id, devices } of rounds)
          rows.push(
            ...(await (flags.wait === true
              ? waitFor(fleet, id, devices)
              : fleet.results(id, { devices }))),
          );
      },
    );
    print(rows, flags);
    const hasFailed = rows.some((row) => row.state !== "done" && !isOpen(row));
    if (hasFailed) process.exitCode = 1;
    if (flags.json === true) return;
    const command = (...names: readonly string[]): string =>
      ["frond fleet push", ...[dir, ...names].map(shellWord)].join(" ");
    // The status has no hash of the pushed files, so only the device's answer reveals other ones.
    if (rows.some(({ answer }) => answer?.startsWith(`the device has serial ${serial},`) === true))
      printStep(
        `A device has other content under the serial ${serial}. To replace that, add --force.`,
      );
    else if (hasFailed)
      printStep(
        "A device that refuses a change keeps its configuration. Correct the cause, and repeat the command.",
      );
    else if (rows.some(isOpen)) printStep("Repeat the command to see the outcomes.");
    else if (others > 0)
      printStep(`Next, send it to the other ${counted(others, "device")}:`, command("*"));
  };
  const folder = FleetFolder.open(dir);
  // A mistake in the file is reported even if the hub is unreachable.
  checkPushable(folder);
  return atHub(globals, folder, (fleet) =>
    interruptible(
      () => AFTER_INTERRUPT,
      () => work(fleet),
    ),
  );
}
