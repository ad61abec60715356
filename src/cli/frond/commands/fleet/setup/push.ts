/** `frond fleet push`: connects to the hub, waits for the devices, and prints their outcomes. */
import type { FleetManager } from "../../../../../fleet/manager/index.ts";
import { counted } from "../../../../../fleet/manager/words.ts";
import { FleetFolder } from "../../../../../fleet/setup/folder.ts";
import {
  checkPushable,
  isOpen,
  pushConfig,
  type PushOptions,
} from "../../../../../fleet/setup/push.ts";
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
  const work = async (fleet: FleetManager): Promise<void> => {
    const { serial, sent, known, rounds, others } = await pushConfig(
      officeOf(dir),
      fleet,
      dir,
      patterns,
      flags,
    );
    process.stderr.write(`Sent the serial ${serial} to ${counted(sent, "device")}\n`);
    const rows = [...known];
    for (const { id, devices } of rounds)
      rows.push(
        ...(await (flags.wait === true
          ? waitFor(fleet, id, devices)
          : fleet.results(id, { devices }))),
      );
    print(rows, flags);
    const hasFailed = rows.some((row) => row.state !== "done" && !isOpen(row));
    if (hasFailed) process.exitCode = 1;
    if (flags.json === true) return;
    const command = (...names: readonly string[]): string =>
      ["frond fleet push", ...[dir, ...names].map(shellWord)].join(" ");
    if (hasFailed)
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
