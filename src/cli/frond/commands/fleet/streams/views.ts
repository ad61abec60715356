/** The data of the pages of `frond fleet serve`, filtered and paged. */
import { deviceNameFault } from "../../../../../config/index.ts";
import { isRequestId } from "../../../../../fleet/contract/request.ts";
import {
  countStates,
  REQUEST_LEVELS,
  type RequestOverview,
  type RequestRow,
  requestSummary,
  silenceOf,
  type StreamDevice,
  type StreamDeviceRow,
  type StreamFleet,
} from "../../../../../fleet/contract/rows.ts";
import { groupBy } from "../../../../../fleet/manager/group-by.ts";
import { pageOf, SEVERITY } from "../../../../../monitoring/dashboard/paging.ts";
import { MonitorError } from "../../../../../monitoring/index.ts";
import { expiryOf } from "../../../../../monitoring/roster/device-status.ts";
import { errorText } from "../../../errors.ts";
import type { Reading, Readings } from "./readings.ts";
import { selectDevices, STREAM_ORDERS, streamDeviceStatus } from "./table.ts";

export const VIEWS: ReadonlyMap<
  string,
  (readings: Readings, query: URLSearchParams) => Promise<object>
> = new Map([
  ["/ui/api/devices", devicesView],
  ["/ui/api/device", deviceView],
  ["/ui/api/requests", requestsView],
  ["/ui/api/results", resultsView],
]);

async function valueOf<T>(reading: Reading<T>): Promise<T> {
  try {
    return (await reading.soon()) ?? (await reading.get());
  } catch (error) {
    throw new MonitorError(503, errorText(error));
  }
}

function rowOf(device: StreamDevice, fleet: StreamFleet): StreamDeviceRow {
  const { level, text } = streamDeviceStatus(device, fleet);
  const left = expiryOf(device) - fleet.now;
  return {
    ...device,
    level,
    status: text,
    silence: silenceOf(device, fleet.now),
    expiresIn: left === Infinity ? null : left,
  };
}

async function devicesView(readings: Readings, query: URLSearchParams): Promise<object> {
  const sort = query.get("sort") || "state";
  if (!Object.hasOwn(STREAM_ORDERS, sort))
    throw new MonitorError(400, "devices cannot be sorted by that column");
  const fleet = await valueOf(readings.fleet);
  const words = (query.get("q") ?? "").toLowerCase().split(" ");
  const [online, offline] = ["online", "offline"].map((state) => words.includes(state)) as [
    boolean,
    boolean,
  ];
  // The page begins with the largest numbers when it sorts in descending order.
  const reverse =
    (query.get("descending") === "true") !==
    ["last-seen", "waiting", "spool", "discarded"].includes(sort);
  const found = selectDevices(
    fleet,
    words.filter((word) => !/^o(n|ff)line$/.test(word)),
    { online, offline, sort, reverse },
  );
  const page = pageOf(found, query);
  const rows = page.rows.map((device) => rowOf(device, fleet));
  return {
    ...page,
    rows,
    ...countStates(fleet.devices),
    gaps: fleet.gaps,
    problems: fleet.problems,
  };
}

async function deviceView(readings: Readings, query: URLSearchParams): Promise<object> {
  const fleet = await valueOf(readings.fleet);
  const device = fleet.devices.find(({ name }) => name === query.get("name"));
  if (device === undefined) throw new MonitorError(404, "the fleet has no device of this name");
  // The page shows each problem apart from the state.
  return {
    ...rowOf(device, fleet),
    status: rowOf({ ...device, problems: [] }, fleet).status,
    problems: [...device.problems, ...fleet.problems],
  };
}

const bySeverity = (a: RequestRow, b: RequestRow): number =>
  SEVERITY[REQUEST_LEVELS[a.state]] - SEVERITY[REQUEST_LEVELS[b.state]];
const timeOf = ({ sent, finished }: Partial<RequestRow>): number =>
  Date.parse(sent ?? finished ?? "") || 0;
const newestFirst = (a: Partial<RequestRow>, b: Partial<RequestRow>): number =>
  timeOf(b) - timeOf(a);

function filtered<Row>(
  rows: readonly Row[],
  query: URLSearchParams,
  texts: (row: Row) => (string | null | undefined)[],
): Row[] {
  const words = (query.get("q") ?? "").toLowerCase().split(" ").filter(Boolean);
  return rows.filter((row) =>
    words.every((word) => texts(row).join(" ").toLowerCase().includes(word)),
  );
}

async function requestsView(readings: Readings, query: URLSearchParams): Promise<object> {
  const all = [...groupBy(await valueOf(readings.requests), ({ id }) => id).values()].map(
    (rows): RequestOverview => {
      const { id, state, subject, sent, finished } = rows.reduce((a, b) =>
        bySeverity(b, a) < 0 ? b : a,
      );
      return {
        id,
        subject,
        sent: sent ?? finished,
        level: REQUEST_LEVELS[state],
        summary: requestSummary(rows),
      };
    },
  );
  return pageOf(
    filtered(all, query, ({ id, subject, summary }) => [id, subject, summary]).sort(newestFirst),
    query,
  );
}

/** The rows of the request `id`, or else of the device `name`. */
async function resultsView(readings: Readings, query: URLSearchParams): Promise<object> {
  const [id, name] = [query.get("id"), query.get("name") ?? ""];
  if (id === null ? deviceNameFault(name) !== null : !isRequestId(id))
    throw new MonitorError(404, "this is no valid name or ID");
  const rows = await valueOf(readings.results(id === null ? { names: [name] } : { id }));
  const found = filtered(rows, query, (row) => [
    id === null ? row.id : row.name,
    row.state,
    row.subject,
    row.error,
    row.answer,
  ]);
  return {
    ...pageOf(found.sort(id === null ? newestFirst : bySeverity), query),
    summary: requestSummary(rows),
  };
}
