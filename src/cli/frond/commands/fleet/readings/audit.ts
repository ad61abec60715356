/** `frond fleet audit`: prints which readings the hub lacks, and why. */
import { counted, printable } from "../../../../../core/index.ts";
import { type AuditRow, GAP_TEXTS, UNKNOWN_TEXTS } from "../../../../../fleet/contract/audit.ts";
import type { AuditOptions } from "../../../../../office/manager/index.ts";
import type { Target } from "../../../client/connect.ts";
import { commas, outLine } from "../../../text/output.ts";
import { safeJson } from "../../../text/peer-text.ts";
import { withManager } from "../streams/manager.ts";
import { withProgress } from "../streams/progress.ts";

export interface AuditFlags extends Omit<AuditOptions, "devices"> {
  readonly json?: boolean;
}

/** A device's further gaps are only in the JSON. */
const MAX_LINES = 20;

const periodText = ({ from, to }: { from: string; to: string }): string =>
  `${from.slice(0, 19)}Z to ${to.slice(0, 19)}Z`;

function repairText({ id, state, text }: NonNullable<AuditRow["repair"]>): string {
  if (state === "done") return `Repair: the device ${printable(text)}`;
  if (state === "waiting" || state === "queued")
    return `Repair: the request waits for the device. "frond fleet result ${id}" shows its state`;
  return `Repair ${state}: ${printable(text)}`;
}

function linesOf({ name, state, gaps, unknown, unchecked, repair }: AuditRow): string[] {
  const lacking = gaps.reduce((sum, { count }) => sum + count, 0);
  const details = [
    ...gaps
      .map((gap) => `${periodText(gap)}  ${commas(gap.count)} ${GAP_TEXTS[gap.cause]}`)
      .slice(0, MAX_LINES),
    ...(gaps.length > MAX_LINES
      ? [`${counted(gaps.length - MAX_LINES, "further gap")}; --json has all`]
      : []),
    ...unknown.map((one) => `${periodText(one)}  unknown: ${UNKNOWN_TEXTS[one.cause]}`),
    ...(unchecked > 0
      ? [`Not checked: ${counted(unchecked, "message")} without the device's ID`]
      : []),
    ...(repair === undefined ? [] : [repairText(repair)]),
  ];
  const summary = state === "gaps" ? `the hub lacks ${counted(lacking, "reading")}` : state;
  return details.length === 0
    ? []
    : [`${printable(name)}: ${summary}`, ...details.map((line) => `  ${line}`)];
}

export function audit(to: Target, devices: readonly string[], flags: AuditFlags): Promise<void> {
  return withManager(to, async (fleet) => {
    const rows = await withProgress(fleet, fleet.audit({ ...flags, devices }));
    const complete = rows.filter(({ state }) => state === "complete").length;
    if (complete < rows.length) process.exitCode = 1;
    if (flags.json === true) return outLine(safeJson(rows, 2));
    for (const line of rows.flatMap(linesOf)) outLine(line);
    outLine(`The record is complete for ${commas(complete)} of ${counted(rows.length, "device")}`);
    if (rows.some(({ repair }) => repair !== undefined && repair.state !== "failed"))
      outLine("Repeat the audit when the devices have sent their readings");
    else if (
      flags.repair !== true &&
      rows.some(({ gaps }) => gaps.some(({ cause }) => cause === "missing_at_hub"))
    )
      outLine("Add --repair to fetch the missing readings from the devices");
  });
}
