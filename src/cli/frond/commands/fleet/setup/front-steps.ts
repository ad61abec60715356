/** Prints the steps after `frond fleet create` in a fleet with fronts, in an order that strands no device. */
import { join } from "node:path";
import { someOf } from "../../../../../office/manager/words.ts";
import type { CreateReport } from "../../../../../office/setup/create.ts";
import { type Hub, isCluster } from "../../../../../office/setup/plan.ts";
import { FRONTS_NATS_VERSION } from "../../../../../office/setup/templates.ts";
import { outLine } from "../../../text/output.ts";
import { shellWord } from "../../../text/shell-words.ts";
import { installCommands, printStep } from "./next-steps.ts";

const NEEDS = `nats-server ${FRONTS_NATS_VERSION} or newer`;
const IN_TURN = "one at a time, and wait until its /healthz answers ok";

const without = (machines: readonly Hub[] = [], others: readonly Hub[] = []): Hub[] =>
  machines.filter(({ host }) => !others.some((one) => one.host === host));

export function printFrontSteps(report: CreateReport): void {
  const { folder, before, needsPush } = report;
  const { config, membersTakeLinks } = folder.record;
  const dir = shellWord(folder.dir);
  // A cluster that replaces one hub starts with empty streams.
  const isEmpty = config === undefined || before === null || !isCluster(before);
  if (isEmpty) printFirstInstall(report);
  else printInstalls(report);
  if (isEmpty) printStep("Then add devices:", `frond fleet issue ${dir} NAME...`);
  if (needsPush || membersTakeLinks)
    printStep(
      "Then send device.conf to the devices. A request expires, so repeat this weekly while any device sleeps:",
      `frond fleet push ${dir} '*' --no-wait`,
    );
  const removed = without(before?.fronts, folder.record.fronts).map(({ host }) => host);
  if (removed.length > 0)
    printStep(
      `Then stop the front on ${someOf(removed)}, and delete its /etc/frond, which has the cluster's key. Its devices move to the other fronts:`,
      "sudo systemctl disable --now frond",
    );
  if (membersTakeLinks)
    printStep(
      "The members keep their port for devices, and do not confine those that use it. This last step closes it, and is refused until every device has a front's address:",
      `frond fleet create ${dir} --fronts-only`,
    );
}

function printFirstInstall({ folder }: CreateReport): void {
  const { hubs, fronts = [], ports, membersTakeLinks } = folder.record;
  printStep(
    `Next, copy each archive in ${join(folder.dir, "hubs")} to its machine. The members need ${NEEDS}, and the fronts Frond. Open port ${ports.leafPort} of ${membersTakeLinks ? "all" : "the fronts"} to the devices, the members' ${ports.port} to the office, and ${ports.clusterPort} of all to each other. Run there:`,
    ...installCommands(folder, [...hubs, ...fronts]),
  );
  outLine(
    "The members need separate power. If they lose it together, they can lose acknowledged messages.",
  );
}

/** A new front joins with the members as they are, so it comes first. */
function printInstalls({ folder, before }: CreateReport): void {
  const { hubs, fronts = [], ports, membersTakeLinks } = folder.record;
  const added = without(fronts, before?.fronts);
  const kept = without(fronts, added);
  const from = `from ${join(folder.dir, "hubs")}`;
  if (added.length > 0)
    printStep(
      `Next, install Frond and the archive ${from} on each new front. Open its port ${ports.leafPort} to the devices, and ${ports.clusterPort} between it and the other machines:`,
      ...installCommands(folder, added),
    );
  if (before?.fronts === undefined)
    return printStep(
      `Then install each member's archive, ${IN_TURN}. The members need ${NEEDS}. They then accept a device's login only for its link, and no longer from a program:`,
      ...installCommands(folder, hubs),
    );
  if (before.membersTakeLinks && !membersTakeLinks)
    printStep(
      `Next, install each member's archive ${from}, ${IN_TURN}. That closes its port for devices. Before you use an older archive of a device, issue it again:`,
      ...installCommands(folder, hubs),
    );
  else if (added.length + without(before.fronts, fronts).length > 0)
    printStep(
      "This change of the fronts needs no new archive on the other machines. For a renewed certificate or any other change, install theirs too.",
    );
  else
    printStep(
      `Next, install each machine's archive ${from}, ${IN_TURN}:`,
      ...installCommands(folder, [...hubs, ...kept]),
    );
}
