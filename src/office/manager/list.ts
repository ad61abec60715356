/** Reads a fleet from its hub: the consumers say who exists and is online, and the statuses the rest. */
import { inParallel } from "../../runtime/in-parallel.ts";
import { deviceNameFault } from "../../config/index.ts";
import { commas, messageOf } from "../../core/index.ts";
import { COMMANDS_STREAM, STATUS_STREAM } from "../../fleet/contract/names.ts";
import type { StreamDevice, StreamFleet } from "../../fleet/contract/rows.ts";
import { NANOS } from "../../fleet/contract/settings.ts";
import { ApiError, clockOf, type JetStreamApi, type StreamInfo } from "./api.ts";
import { readConsumers } from "./consumers.ts";
import { deviceRow } from "./device-row.ts";
import { readRetention } from "./health/hub-health.ts";
import { hubProblems } from "./health/hub-problems.ts";
import { checkQuorum } from "./health/member-problems.ts";
import { listStreams } from "./health/stream-list.ts";
import { lastStoredTimes } from "./readings/last-stored.ts";
import { readStatus, type Report, senderOf } from "./statuses.ts";
import { readAccount } from "./hub-checks.ts";

const PARALLEL_STATUSES = 1024;

/**
 * Rejects only if not even the names of the devices can be learned. A cluster may know them while
 * the stream itself cannot answer, and `stream` is then that error.
 */
export function readFleet(api: JetStreamApi, stream: StreamInfo | ApiError): Promise<StreamFleet> {
  return readDevices(api, stream).catch(async (error: unknown) => {
    await checkQuorum(api, stream, error);
    throw error;
  });
}

async function readNames(api: JetStreamApi, fault: ApiError): Promise<StreamFleet> {
  const names = await api.consumerNames().catch(() => Promise.reject(fault));
  const devices = names.map((name) => ({ name, state: "unknown" as const, problems: [] }));
  const gaps = [
    `the state of all devices is unknown: cannot read ${COMMANDS_STREAM}: ${fault.message}`,
  ];
  return { now: Date.now(), maxAge: 0, devices, gaps, problems: [] };
}

async function readDevices(api: JetStreamApi, stream: StreamInfo | ApiError): Promise<StreamFleet> {
  if (stream instanceof ApiError) return readNames(api, stream);
  const gaps: string[] = [];
  const clock = clockOf(stream);
  const offline = new Map<string, string>();
  const [consumers, statusStream, reported] = await Promise.all([
    readConsumers(api, stream, gaps, offline),
    api.stream(STATUS_STREAM).catch((error: unknown) => messageOf(error)),
    api.subjects(STATUS_STREAM).catch(() => []),
  ]);
  const listing = listStreams(api);
  const account = readAccount(api);
  const problems = hubProblems(
    api,
    stream,
    typeof statusStream === "string" ? null : statusStream,
    consumers,
    listing,
    account,
  );
  const readings = readRetention(api);
  const strangers = reported
    .map(([subject]) => senderOf(subject))
    .filter((name) => !consumers.has(name) && deviceNameFault(name) === null);
  const names = [...consumers.keys(), ...strangers];
  const statuses = new Map<string, Report | null>();
  const statusFault =
    statusStream === null || typeof statusStream === "string"
      ? (statusStream ?? `there is no stream ${STATUS_STREAM}: run "frond fleet init"`)
      : await inParallel(names, PARALLEL_STATUSES, async (name) => {
          statuses.set(name, await readStatus(api, name, statusStream.config.allow_direct));
        }).catch((error: unknown) => messageOf(error));
  if (statusFault !== undefined)
    gaps.push(
      `the status of ${commas(names.length - statuses.size)} devices is unknown: ${statusFault}`,
    );
  const now = clock();
  const offlineStreams = new Set((await listing).offline.keys());
  const refusals = new Map((await account)?.frond?.refused_logins?.map((one) => [one.login, one]));
  const rowOf = (name: string, lastStored?: number): StreamDevice =>
    deviceRow(name, {
      consumer: consumers.get(name),
      report: statuses.get(name) ?? null,
      config: stream.config,
      now,
      offlineReason: offline.get(name),
      offlineStreams,
      refusal: refusals.get(name),
      lastStored,
    });
  const rows = names
    // A message that another device has planted through a reply subject is no valid status.
    .filter((name) => consumers.has(name) || statuses.get(name)?.status)
    .map((name) => rowOf(name));
  const retention = await readings;
  const stored = await lastStoredTimes(api, retention === undefined ? [] : rows, now);
  const devices = rows.map((row) =>
    stored.has(row.name) ? rowOf(row.name, stored.get(row.name)) : row,
  );
  return {
    now,
    maxAge: stream.config.max_age / NANOS,
    devices,
    gaps,
    problems: await problems,
    ...(retention && { retention }),
  };
}
