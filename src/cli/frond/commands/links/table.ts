/** Renders `/linkz` reports as tables. Names and errors come from peers, so every cell is escaped. */
import { printable } from "../../../../core/index.ts";
import { absentLeafText, linkHealth, spoolHealth } from "../../../../monitoring/link-health.ts";
import {
  type AcceptedEntry,
  type LinkzReport,
  type RemoteEntry,
  type SpoolEntry,
  type WireEntry,
} from "../../../../monitoring/link-status.ts";
import { type DeviceEntry, deviceStatus } from "../../../../monitoring/roster/device-status.ts";
import { bytes, colour, commas } from "../../text/output.ts";
import { aligned, type Row, stateText } from "../../text/peer-text.ts";

const HEADINGS = ["LINK", "PEER", "ACCOUNT", "RTT", "MSGS IN", "MSGS OUT", "SPOOL", "STATE"];
const BYTES_HEADINGS = ["PEER", "DIRECTION", "WIRE BYTES", "COMPRESSION", "COSTLIEST SUBJECTS"];
const SUBJECTS_SHOWN = 3;

/** Whether a link is down or has a fault, or a spool has an alarm. An offline device is no link. */
export function hasProblem({ remotes, accepted, spools = [], now }: LinkzReport): boolean {
  const links = [...remotes, ...accepted].map((entry) => linkHealth(withoutRisks(entry), now));
  return (
    links.some(
      ({ level, spool }) => level === "down" || level === "warning" || Boolean(spool?.alarm),
    ) || spools.some(({ spool }) => spoolHealth(spool, 0).alarm !== "")
  );
}

/** A spool's warning and forecast say what may go wrong later, and must not fail a health check. */
function withoutRisks<T extends Pick<LinkzReport["remotes"][number], "spool">>(entry: T): T {
  const { spool } = entry;
  return { ...entry, spool: spool && { ...spool, warning: undefined, next_discard: undefined } };
}

export function renderLinks(reports: readonly LinkzReport[]): string {
  return reports.map(renderServer).join("\n\n");
}

function renderServer(report: LinkzReport): string {
  const { remotes, accepted, spools = [], offline = [], now } = report;
  const listed = new Set(offline.map(({ account, spool }) => `${account} ${spool?.peer}`));
  const waiting = new Map(spools.map(({ account, peer, spool }) => [`${account} ${peer}`, spool]));
  const name = colour("bold", printable(report.server_name));
  const rows: Row[] = [
    ...[...remotes, ...accepted].map((entry) => linkRow(entry, now)),
    ...offline.map((device) =>
      offlineRow(device, waiting.get(`${device.account} ${device.spool?.peer}`), now),
    ),
    ...spools
      .filter(({ link_id, account, peer }) => link_id === null && !listed.has(`${account} ${peer}`))
      .map(({ peer, account, spool, moved_to: member }) => ({
        cells: ["incoming", peer, account, "-", "-", "-", spoolText(spool)],
        state: colour(
          "cyan",
          printable(
            absentLeafText(
              member === undefined ? "Not connected" : `Connected to ${member}`,
              spoolHealth(spool, 0),
            ),
          ),
        ),
      })),
  ];
  if (rows.length === 0) return `${name}: no leaf links`;
  const absent = offline.length === 0 ? "" : `, ${offline.length} offline`;
  const counts = `remotes: ${report.up} up, ${report.down} down; incoming: ${accepted.length}${absent}`;
  const costs = [...remotes, ...accepted].flatMap((entry) => [
    ...bytesRow(entry, "out", entry.out),
    ...bytesRow(entry, "in", entry.in),
  ]);
  const second = costs.length === 0 ? [] : ["", ...aligned(BYTES_HEADINGS, costs)];
  return [`${name} (${counts})`, ...aligned(HEADINGS, rows), ...second].join("\n");
}

/** No row for a link that is down, or for an older server that does not count these bytes. */
function bytesRow(
  { link }: RemoteEntry | AcceptedEntry,
  way: string,
  entry: Partial<WireEntry> = {},
): Row[] {
  const { wire_bytes: wire, compression_ratio: ratio = 1, top_subjects: top = [] } = entry;
  if (link === null || wire === undefined) return [];
  const subjects = top
    .slice(0, SUBJECTS_SHOWN)
    .map((one) => `${printable(one.subject)} (${bytes(one.bytes)})`);
  const cells = [link.remote_server || link.ip, way, bytes(wire), `${ratio}x`];
  return [{ cells, state: subjects.join(", ") || "-" }];
}

function linkRow(entry: RemoteEntry | AcceptedEntry, now: string): Row {
  const address = "state" in entry ? entry.url.replace(/^.*:\/\//, "") : entry.link.ip;
  const name = entry.link?.remote_server ?? "";
  const count = (value: number | null = null): string => (value === null ? "-" : commas(value));
  const cells = [
    "state" in entry ? `remote ${entry.id}` : "incoming",
    name === "" ? address : `${name} (${address})`,
    entry.account,
    entry.link === null ? "-" : (entry.rtt.last?.replace(/(\.\d)\d+/, "$1") ?? "-"),
    count(entry.in?.msgs),
    count(entry.out.msgs),
    spoolText(backlogOf(entry)),
  ];
  return { cells, state: stateText(linkHealth(entry, now)) };
}

function offlineRow(device: DeviceEntry, waiting: SpoolEntry | undefined, now: string): Row {
  const { name, ip, account, spool } = device;
  const cells = ["incoming", `${name} (${ip})`, account, "-", "-", "-", spoolText(spool)];
  const { level, text } = deviceStatus(device, now);
  const health = waiting && spoolHealth(waiting, Date.parse(now) - Date.parse(device.since));
  return { cells, state: stateText({ level, text: absentLeafText(text, health ?? null) }) };
}

/** What waits in the link's spool and outboxes; undefined if it has neither. */
function backlogOf({
  spool,
  outboxes = [],
}: RemoteEntry | AcceptedEntry): Pick<SpoolEntry, "msgs" | "bytes"> | undefined {
  const parts = spool === undefined ? outboxes : [spool, ...outboxes];
  const sum = (member: "msgs" | "bytes"): number =>
    parts.reduce((total, part) => total + part[member], 0);
  return parts.length === 0 ? undefined : { msgs: sum("msgs"), bytes: sum("bytes") };
}

function spoolText(spool: Pick<SpoolEntry, "msgs" | "bytes"> | undefined): string {
  return spool === undefined ? "-" : `${commas(spool.msgs)} (${bytes(spool.bytes)})`;
}
