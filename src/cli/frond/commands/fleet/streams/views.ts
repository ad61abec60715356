/** The data of the pages of `frond fleet serve`, filtered and paged. */
import { deviceNameFault } from "../../../../../config/index.ts";
import { isRequestId } from "../../../../../fleet/contract/request.ts";
import {
  countsSummary,
  countStates,
  markOf,
  REQUEST_LEVELS,
  type RequestOverview,
  type RequestRow,
  type RequestState,
  requestSummary,
  silenceOf,
  statusAgeOf,
  type StreamDevice,
  type StreamDeviceRow,
  type StreamFleet,
} from "../../../../../fleet/contract/rows.ts";
import { dateOf } from "../../../../../office/manager/device-row.ts";
import type { Overview, RequestLists } from "../../../../../office/manager/history/lists.ts";
import {
  compareNames,
  hasWords,
  isInStatus,
  pageOf,
  SEVERITY,
} from "../../../../../monitoring/dashboard/paging.ts";
import { MonitorError } from "../../../../../monitoring/index.ts";
import { expiryOf } from "../../../../../monitoring/roster/device-status.ts";
import { errorText } from "../../../errors.ts";
import type { Reading, Readings } from "./readings.ts";
import { selectDevices, STREAM_ORDERS, streamDeviceStatus, withSensors } from "./table.ts";

export type View = (readings: Readings, query: URLSearchParams) => Promise<object>;

export const VIEWS: ReadonlyMap<string, View> = new Map([
  ["/ui/api/devices", devicesView],
  ["/ui/api/device", deviceView],
  ["/ui/api/requests", requestsView],
  ["/ui/api/results", resultsView],
]);

export function unavailable(error: unknown): never {
  throw new MonitorError(503, errorText(error));
}

export const valueOf = <T>(reading: Reading<T>): Promise<T> =>
  reading
    .soon()
    .then((value) => value ?? reading.get())
    .catch(unavailable);

/** A first check of the sensors that takes long does not delay the list. */
async function checkedFleet({ fleet, sensors }: Readings): Promise<StreamFleet> {
  const [all, found] = await Promise.all([valueOf(fleet), sensors?.soon().catch(errorText)]);
  return typeof found === "string"
    ? { ...all, gaps: [...all.gaps, `the silent sensors are unknown: ${found}`] }
    : { ...all, devices: withSensors(all.devices, found) };
}

/** A device that waits for its installation. If something could not be read, that may have been its status. */
const isNeverSeen = ({ state, last_seen }: StreamDevice, { gaps }: StreamFleet): boolean =>
  state === "offline" && last_seen === undefined && gaps.length === 0;

function rowOf(device: StreamDevice, fleet: StreamFleet): StreamDeviceRow {
  const { level, text } = streamDeviceStatus(device, fleet);
  const neverSeenLevel = device.problems.length > 0 ? "warning" : "off";
  const left = expiryOf(device) - fleet.now;
  return {
    ...device,
    level: isNeverSeen(device, fleet) ? neverSeenLevel : level,
    status: text,
    silence: silenceOf(device, fleet.now),
    statusAge: statusAgeOf(device, fleet.now),
    expiresIn: left === Infinity ? null : left,
  };
}

async function devicesView(readings: Readings, query: URLSearchParams): Promise<object> {
  const sort = query.get("sort") || "state";
  if (!Object.hasOwn(STREAM_ORDERS, sort))
    throw new MonitorError(400, "devices cannot be sorted by that column");
  const fleet = await checkedFleet(readings);
  const words = (query.get("q") ?? "").split(" ");
  const [online, offline] = ["online", "offline"].map((state) =>
    words.some((word) => word.toLowerCase() === state),
  ) as [boolean, boolean];
  // The page begins with the largest numbers when it sorts in descending order.
  const reverse =
    (query.get("descending") === "true") !==
    ["last-seen", "waiting", "spool", "discarded"].includes(sort);
  const found = selectDevices(
    fleet,
    words.filter((word) => !/^o(n|ff)line$/i.test(word)),
    { online, offline, sort, reverse },
    (device, word) =>
      isInStatus(
        word,
        () => `${streamDeviceStatus(device, fleet).text} ${device.last_error ?? ""}`,
      ),
  );
  const rankOf = (device: StreamDevice): number => Number(isNeverSeen(device, fleet));
  if (sort === "state") found.sort((a, b) => (rankOf(a) - rankOf(b)) * (reverse ? -1 : 1));
  const page = pageOf(found, query);
  const rows = page.rows.map((device) => rowOf(device, fleet));
  return {
    ...page,
    rows,
    ...countStates(fleet.devices),
    neverSeen: fleet.devices.filter((device) => isNeverSeen(device, fleet)).length,
    gaps: fleet.gaps,
    problems: fleet.problems,
    retention: fleet.retention,
  };
}

export function namedDevice(fleet: StreamFleet, query: URLSearchParams): StreamDevice {
  const device = fleet.devices.find(({ name }) => name === query.get("name"));
  if (device === undefined) throw new MonitorError(404, "the fleet has no device of this name");
  return device;
}

async function deviceView(readings: Readings, query: URLSearchParams): Promise<object> {
  const fleet = await checkedFleet(readings);
  const device = namedDevice(fleet, query);
  // The page shows each problem apart from the state.
  return {
    ...rowOf(device, fleet),
    status: rowOf({ ...device, problems: [] }, fleet).status,
    problems: [...device.problems, ...fleet.problems],
  };
}

const bySeverity = (a: RequestRow, b: RequestRow): number =>
  SEVERITY[REQUEST_LEVELS[a.state]] - SEVERITY[REQUEST_LEVELS[b.state]] ||
  compareNames(a.name, b.name);
const timeOf = ({ sent, finished }: Partial<RequestRow>): number =>
  Date.parse(sent ?? finished ?? "") || 0;
const newestFirst = (a: Partial<RequestRow>, b: Partial<RequestRow>): number =>
  timeOf(b) - timeOf(a);

export function filtered<Row>(
  rows: readonly Row[],
  query: URLSearchParams,
  texts: (row: Row) => (string | null | undefined)[],
): Row[] {
  const words = (query.get("q") ?? "").toLowerCase().split(" ").filter(Boolean);
  return rows.filter(
    (row) => words.length === 0 || hasWords(texts(row).join(" ").toLowerCase(), words),
  );
}

async function listsOf({ requests, lists }: Readings): Promise<RequestLists> {
  await valueOf(requests);
  if (!lists.isComplete) await requests.get().catch(unavailable);
  return lists;
}

async function requestsView(readings: Readings, query: URLSearchParams): Promise<object> {
  const lists = await listsOf(readings);
  const overviewOf = ({ id, time }: Overview): RequestOverview => {
    const counts = lists.countsOf([id]);
    const [, level = "off"] =
      Object.entries(REQUEST_LEVELS).find(([state]) => counts[state as RequestState] > 0) ?? [];
    return {
      id,
      subject: lists.subjectOf(id),
      sent: dateOf(time),
      level,
      summary: countsSummary(counts),
    };
  };
  const page = pageOf(
    filtered(lists.ids(), query, ({ id }) => [
      id,
      lists.subjectOf(id),
      countsSummary(lists.countsOf([id])),
    ]),
    query,
  );
  return { ...page, rows: page.rows.map(overviewOf) };
}

/** The rows of the request `id`, or else of the device `name`. */
async function resultsView(readings: Readings, query: URLSearchParams): Promise<object> {
  const [id, name] = [query.get("id"), query.get("name") ?? ""];
  if (id === null ? deviceNameFault(name) !== null : !isRequestId(id))
    throw new MonitorError(404, "this is no valid name or ID");
  const lists = await listsOf(readings);
  const rows = id === null ? lists.ofDevice(name) : lists.ofRequest(id);
  // Only a search needs the answers beyond the page.
  const found = filtered(
    query.get("q") ? await lists.withAnswers(rows).catch(unavailable) : rows,
    query,
    (row) => [
      id === null ? row.id : row.name,
      row.state,
      markOf(row),
      row.subject,
      row.error,
      row.answer,
    ],
  );
  const page = pageOf(found.sort(id === null ? newestFirst : bySeverity), query);
  const filled = lists.withAnswers(page.rows).then((answered) => lists.withPayloads(answered));
  return { ...page, rows: await filled.catch(unavailable), summary: requestSummary(rows) };
}
