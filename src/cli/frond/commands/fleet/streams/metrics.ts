/** The metrics of `frond fleet serve`. Those that a Frond hub has too keep their names. */
import { labelSet, MetricsWriter } from "../../../../../core/bytes/prometheus.ts";
import type { SensorSummary } from "../../../../../fleet/contract/readings.ts";
import {
  countStates,
  type RequestCounts,
  silenceOf,
  statusAgeOf,
  type StreamDevice,
  type StreamFleet,
} from "../../../../../fleet/contract/rows.ts";
import { expiryOf } from "../../../../../monitoring/roster/device-status.ts";
import { NoQuorum } from "../../../../../office/manager/health/member-problems.ts";

type Gauge = readonly [
  help: string,
  value: (device: StreamDevice, now: number) => number | null | undefined,
];

const seconds = (time: number | null): number | null =>
  time === null || time === Infinity ? null : Math.floor(time / 1000);

const GAUGES: Readonly<Record<string, Gauge>> = {
  up: [
    "1 if the device listens for commands. Absent while that is unknown.",
    ({ state }) => (state === "unknown" ? null : Number(state === "online")),
  ],
  last_seen_age_seconds: [
    "Time since an offline device last sent a status, an acknowledgement or a reading.",
    (device, now) => (device.state === "online" ? null : seconds(silenceOf(device, now))),
  ],
  credentials_left_seconds: [
    "Time until the device's JWT or certificate expires.",
    (device, now) => seconds(expiryOf(device) - now),
  ],
  waiting_commands: ["Commands that wait for the device at the hub.", ({ waiting }) => waiting],
  queued_commands: ["Commands that wait on the device for a subscriber.", ({ queued }) => queued],
  backlog_messages: ["Messages in the device's spool.", ({ backlog }) => backlog?.msgs],
  backlog_oldest_age_seconds: [
    "The age of the oldest message in the device's spool.",
    ({ backlog }) => backlog?.oldest_age,
  ],
  discarded_messages: [
    "Messages and commands that the device has lost. A restart resets those of its spool.",
    ({ discarded }) => discarded,
  ],
  status_age_seconds: [
    "Time since the status from which the device's backlog and discards come.",
    (device, now) => seconds(statusAgeOf(device, now)),
  ],
};

type Sensors = ReadonlyMap<string, SensorSummary> | null;

const SENSOR_GAUGES = [
  [
    "last_reading_age_seconds",
    "last_reading_age",
    "The age of the device's last reading. Absent if the hub has none.",
  ],
  ["silent_sensors", "silent_sensors", "The device's subjects whose next reading is overdue."],
  [
    "unchecked_subjects",
    "unchecked_subjects",
    "The device's subjects that a limit has left unchecked.",
  ],
] as const;

function addSensors(out: MetricsWriter, sensors: Sensors): void {
  out
    .metric(
      "frond_fleet_sensors_checked",
      "gauge",
      "1 if the last check for silent sensors has succeeded.",
    )
    .add("", sensors !== null);
  for (const [gauge, member, help] of SENSOR_GAUGES) {
    const metric = out.metric(`frond_device_${gauge}`, "gauge", help);
    for (const [name, summary] of sensors ?? []) metric.add(labelSet({ name }), summary[member]);
  }
}

/** An argument is null if it could not be read. */
export function fleetMetrics(
  fleet: StreamFleet | NoQuorum | null,
  requests: RequestCounts | null,
  sensors?: Sensors,
): string {
  const out = new MetricsWriter();
  out
    .metric("frond_fleet_complete", "gauge", "1 if the hub has reported on all devices.")
    .add("", !(fleet instanceof NoQuorum) && fleet?.gaps.length === 0);
  if (fleet instanceof NoQuorum) addProblems(out, { problems: [fleet.problem], devices: [] });
  if (fleet instanceof NoQuorum || fleet === null) return out.text();
  const counts = out.metric(
    "frond_devices",
    "gauge",
    "The devices that are online, offline or unknown.",
  );
  for (const [state, count] of Object.entries(countStates(fleet.devices)))
    counts.add(labelSet({ state }), count);
  const labels = fleet.devices.map(({ name }) => labelSet({ name }));
  for (const [name, [help, value]] of Object.entries(GAUGES)) {
    const metric = out.metric(`frond_device_${name}`, "gauge", help);
    fleet.devices.forEach((device, i) =>
      metric.add(labels[i] as string, value(device, fleet.now) ?? null),
    );
  }
  addProblems(out, fleet);
  if (sensors !== undefined) addSensors(out, sensors);
  out
    .metric("frond_fleet_readings_span_seconds", "gauge", "The age of the oldest stored reading.")
    .add("", fleet.retention?.span ?? null);
  out
    .metric(
      "frond_fleet_readings_retention_seconds",
      "gauge",
      "How long the hub will keep readings at their average rate.",
    )
    .add("", fleet.retention?.expected ?? null);
  if (requests === null) return out.text();
  const states = out.metric(
    "frond_fleet_requests",
    "gauge",
    "The requests that the hub remembers, one for each device, by state.",
  );
  for (const [state, count] of Object.entries(requests)) states.add(labelSet({ state }), count);
  return out.text();
}

/** The labels have no text of a device, which could create any number of series. */
function addProblems(
  out: MetricsWriter,
  { problems, devices }: Pick<StreamFleet, "problems" | "devices">,
): void {
  const hub = out.metric("frond_fleet_problem", "gauge", "1 for each problem of the hub.");
  // With a series for each machine, the outages of a rolling restart do not add up to an alert.
  const ofHub = problems.flatMap(
    ({ code, remedy, servers }) =>
      servers?.map((server_name) => labelSet({ code, remedy, server_name })) ??
      labelSet({ code, remedy }),
  );
  for (const labels of new Set(ofHub)) hub.add(labels, 1);
  const own = out.metric("frond_device_problem", "gauge", "1 for each problem of a device.");
  const all = devices.flatMap(({ name, problems: found }) =>
    found.map(({ code, remedy }) => labelSet({ name, code, remedy })),
  );
  for (const labels of new Set(all)) own.add(labels, 1);
}
