/** `frond fleet create`: prints what was made, and the next steps. */
import { basename, join } from "node:path";
import { UNIT } from "../../../../../office/setup/archive.ts";
import { createFleet, type CreateReport } from "../../../../../office/setup/create.ts";
import { type CreateFlags, isCluster } from "../../../../../office/setup/plan.ts";
import { outLine } from "../../../text/output.ts";
import { shellWord } from "../../../text/shell-words.ts";
import { isLocal } from "../../doctor/ports.ts";
import { examineHubs } from "./examine-hubs.ts";
import { printStep } from "./next-steps.ts";
import { officeOf } from "./office.ts";

export async function create(dir: string, flags: CreateFlags): Promise<void> {
  const report = await createFleet({ ...officeOf(dir), examine: examineHubs }, dir, flags);
  const { isNew, expires, needsPush } = report;
  const { name, config } = report.record;
  outLine(`${isNew ? "Created" : "Updated"} the fleet ${name} in ${dir}, and the context ${name}.`);
  outLine(
    `The hub's certificate expires on ${expires.toISOString().slice(0, 10)}. Repeat this command to renew it.`,
  );
  if (isNew) printStep("Back up these folders, and keep them secret:", ...report.secretFolders);
  if (report.record.hasHubSettings !== true)
    printStep(
      `The hub lacks the newer settings against power cuts${isCluster(report.record) ? "" : ", a wrong date and faulty devices"}. To add them before the install, run:`,
      `frond fleet create ${shellWord(dir)} --update`,
    );
  printInstallStep(dir, report);
  if (config === undefined)
    printStep("Then add devices:", `frond fleet issue ${shellWord(dir)} NAME...`);
  if (needsPush)
    printStep("Then send device.conf to the devices:", `frond fleet push ${shellWord(dir)} '*'`);
}

function printInstallStep(dir: string, { record, archives: paths }: CreateReport): void {
  const { hubs, ports } = record;
  if (hubs.every(({ host }) => isLocal(host))) {
    const commands = paths.map(
      (path, i) =>
        `frond fleet install ${shellWord(path)} --dir hub${isCluster(record) ? `-${i + 1}` : ""}`,
    );
    return printStep("Next, install the hub on this machine:", ...commands);
  }
  const commands = paths.map((path) => `sudo frond fleet install ${shellWord(basename(path))}`);
  const open = `port ${ports.leafPort} to the devices and ${ports.port} to the office`;
  if (record.fronts)
    return printStep(
      `Next, copy each archive in ${join(dir, "hubs")} to its machine. The members need nats-server, and the fronts Frond. Open the fronts' port ${ports.leafPort} to the devices, the members' ${ports.port} to the office, and ${ports.clusterPort} of all to each other. Run there:`,
      ...commands,
    );
  if (!isCluster(record))
    return printStep(
      `Next, copy ${paths.join("")} to the hub, open its ${open}, and run there:`,
      ...commands,
    );
  printStep(
    `Next, copy each archive in ${join(dir, "hubs")} to its machine, which needs nats-server. Open ${open}, and ${ports.clusterPort} to the other members. Run there:`,
    ...commands,
  );
  outLine(`Without Frond on those machines, follow the first lines of ${UNIT} in the archive.`);
  outLine(
    "The members need separate power. If they lose it together, they can lose acknowledged messages.",
  );
}
