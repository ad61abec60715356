/** After a revocation: marks the devices in the office's list, and says what still waits on them. */
import { counted, printable } from "../../../../../core/index.ts";
import { COMMANDS_STREAM } from "../../../../../fleet/contract/names.ts";
import { roughDuration } from "../../../../../monitoring/link-status.ts";
import { clockOf, type JetStreamApi } from "../../../../../office/manager/api.ts";
import { noteRevocation } from "../../../../../office/manager/health/revocations.ts";
import { readStatuses, type Report } from "../../../../../office/manager/statuses.ts";
import { someOf } from "../../../../../office/manager/words.ts";
import type { FleetFolder } from "../../../../../office/setup/folder.ts";
import { inParallel } from "../../../../../runtime/in-parallel.ts";
import { errorText } from "../../../errors.ts";
import type { Globals } from "../../../globals.ts";
import { outLine, warn } from "../../../text/output.ts";
import { withManager } from "../streams/manager.ts";
import { hubTarget } from "./office.ts";
import { asNewUser } from "./revocation-push.ts";
import { placeOfFleet } from "./key-store.ts";

const PARALLEL_UPDATES = 16;

/** It runs after the revocation, which nothing may delay, and its failure is only a warning. */
export async function reportRevoked(
  globals: Globals,
  folder: FleetFolder,
  names: readonly string[],
  isEnforced: boolean,
): Promise<void> {
  if (names.length === 0) return;
  try {
    // Like the revocation, this needs no login from the folder.
    const to = asNewUser(hubTarget(globals, folder), placeOfFleet(folder), {});
    await withManager(to, ({ api }) => report(api, names, isEnforced));
  } catch (error) {
    warn(
      printable(
        `cannot tell how many readings wait on ${someOf(names)}, or list it as revoked: ${errorText(error)}`,
      ),
    );
  }
}

async function report(
  api: JetStreamApi,
  names: readonly string[],
  isEnforced: boolean,
): Promise<void> {
  const stream = await api.stream(COMMANDS_STREAM);
  if (stream === null) return;
  const noted = new Set<string>();
  await inParallel(names, PARALLEL_UPDATES, async (name) => {
    if (await noteRevocation(api, stream, name, isEnforced)) noted.add(name);
  });
  const devices = names.filter((name) => noted.has(name));
  if (devices.length === 0) return;
  const reports = await readStatuses(api, devices);
  for (const name of devices) outLine(backlogText(name, reports.get(name), clockOf(stream)()));
  outLine(
    "Waiting readings, and any that were made since, stay on a revoked device. To get them, see docs/fleets/fleet-setup.md#retire-a-device",
  );
}

function backlogText(name: string, report: Report | undefined, now: number): string {
  const waiting = report?.status?.backlog?.msgs;
  if (report === undefined || waiting === undefined)
    return printable(`${name} has not reported how many readings wait on it`);
  const age = roughDuration(Math.max(0, now - report.time));
  return printable(
    `${counted(waiting, "reading")} waited on ${name} at its last status, ${age} ago`,
  );
}
