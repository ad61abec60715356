/** Creates and deletes the consumers that stand for devices. */
import { inParallel } from "../../runtime/in-parallel.ts";
import { deviceNameFault } from "../../config/index.ts";
import { counted, messageOf, printable } from "../../core/index.ts";
import { COMMANDS_STREAM, STATUS_STREAM, statusSubject } from "../../fleet/contract/names.ts";
import { OFFLINE_REMEDY } from "../../fleet/contract/problems.ts";
import { consumerSettings, MAX_CONSUMERS } from "../../fleet/contract/settings.ts";
import {
  absentIf,
  CODES,
  hasCode,
  type JetStreamApi,
  type StreamConfig,
  type StreamInfo,
} from "./api.ts";
import { badArgument, cannot, codeOf, FleetError } from "./errors.ts";
import { frontNames, isBehindFronts, limitRemoval } from "./fronts.ts";
import { loadsAnyConsumerLimit, readAccount } from "./hub-checks.ts";
import { cancelAllOf } from "./requests/cancel.ts";
import { lastTaken } from "./resume.ts";
import { commandSubjects, ownSubjects } from "./subjects.ts";
import { type ConsumerInfo, hasExpectedConfig, readConsumers } from "./consumers.ts";
import { someOf } from "./words.ts";
import { withoutRevocation } from "./health/revocations.ts";

/** Each replicated consumer costs every member CPU time while it is idle. */
const MAX_REPLICATED = 1000;
const DEFAULT_MAX_CONSUMERS = 1000;
const CONCURRENCY = 32;

export interface AddOptions {
  /** The copies of each new consumer. The default is that of the stream, or 1 above 1,000 devices. */
  readonly replicas?: number;
}

export interface AddReport {
  readonly added: string[];
  /** The devices that had been added before. */
  readonly existing: string[];
  /** Those of `existing` whose consumer had other settings. */
  readonly updated: string[];
  readonly notes: string[];
}

/** Some devices could not be added. `report` names the others. */
export class AddError extends FleetError {
  readonly report: AddReport;

  constructor(message: string, report: AddReport, cause: unknown) {
    super(codeOf(cause), message, cause);
    this.report = report;
  }
}

export interface ForgetReport {
  /** The commands that waited for the device. */
  readonly discarded: number;
  /** Only revoking its credentials disconnects a device. */
  readonly isConnected: boolean;
}

export function checkNames(names: readonly string[]): void {
  for (const fault of names.map(deviceNameFault))
    if (fault !== null) throw badArgument(printable(fault));
}

export async function addDevices(
  api: JetStreamApi,
  names: readonly string[],
  flags: AddOptions,
): Promise<AddReport> {
  checkNames(names);
  const stream = await api.existingStream(COMMANDS_STREAM);
  const known = new Set(await api.consumerNames().catch(cannot("list the devices")));
  const wanted = [...new Set(names)];
  const missing = wanted.filter((name) => !known.has(name));
  const isLarge = known.size + missing.length > MAX_REPLICATED && stream.config.num_replicas > 1;
  const wantedReplicas = flags.replicas ?? (isLarge ? 1 : 0);
  let replicas = wantedReplicas;
  const taken = await lastTaken(api, stream, missing).catch(
    cannot("read what the devices have taken"),
  );
  if (known.size + missing.length >= DEFAULT_MAX_CONSUMERS) await allowManyConsumers(api, stream);
  const added = new Set<string>();
  const failure = await inParallel(missing, CONCURRENCY, async (name) => {
    const create = (): Promise<unknown> =>
      createConsumer(api, stream, { name, replicas, after: taken.last.get(name) });
    await create().catch((error: unknown) => {
      // The hub's `max_ha_assets` counts replicated consumers too.
      if (wantedReplicas !== 0 || !hasCode(error, CODES.noResources)) throw error;
      replicas = 1;
      return create();
    });
    added.add(name);
    api.onProgress?.("Adding devices", added.size / missing.length);
  }).catch((error: unknown) => error);
  const existing = wanted.filter((name) => known.has(name));
  const report: AddReport = { added: [...added], existing, updated: [], notes: [] };
  if (isLarge && flags.replicas === undefined && added.size > 0)
    report.notes.push(
      `The fleet has more than ${counted(MAX_REPLICATED, "device")}, so the new consumers have one replica (see --replicas of "frond fleet add")`,
    );
  if (replicas !== wantedReplicas && added.size > 0)
    report.notes.push(
      "The hub refuses further replicated consumers, so the others have one replica",
    );
  const unsure = [...taken.unsure].filter((name) => added.has(name));
  if (unsure.length > 0)
    report.notes.push(
      `Stored commands go to ${someOf(unsure)}. A device with a new queue, as on a new disk, repeats those that its old queue took`,
    );
  if (failure !== undefined) {
    const left = someOf(missing.filter((name) => !added.has(name)));
    throw new AddError(`cannot add ${left}: ${messageOf(failure)}`, report, failure);
  }
  if (existing.length > 0)
    await repair(api, stream, report).catch((error: unknown) => {
      throw new AddError(messageOf(error), report, error);
    });
  return report;
}

/** `after` is the last sequence that the device has taken. */
function createConsumer(
  api: JetStreamApi,
  stream: StreamInfo,
  { name, replicas, after }: { name: string; replicas: number; after: number | undefined },
): Promise<unknown> {
  const start =
    after === undefined
      ? { deliver_policy: "all" }
      : { deliver_policy: "by_start_sequence", opt_start_seq: after + 1 };
  const config = { ...consumerConfig(stream, name, replicas), ...start };
  const body = { stream_name: COMMANDS_STREAM, action: "create", config };
  return api.callWithRetries(`CONSUMER.CREATE.${COMMANDS_STREAM}.${name}`, body);
}

/** A stream that an older nats-server has created gets the default limit with the hub's upgrade. */
async function allowManyConsumers(api: JetStreamApi, { config }: StreamInfo): Promise<void> {
  const change = await limitChange(api, config);
  if (change !== null) await api.updateStream({ ...config, ...change }).catch(() => null);
}

/** A restricted login may not ask for fronts, so this asks only before a change. */
async function limitChange(
  api: JetStreamApi,
  config: StreamConfig,
): Promise<Partial<StreamConfig> | null> {
  if ((config.max_consumers ?? 0) > 0)
    return frontNames(config).length > 0 ? limitRemoval(api, config) : null;
  const needsLimit =
    loadsAnyConsumerLimit(api, await readAccount(api)) && !(await isBehindFronts(api));
  return needsLimit ? { max_consumers: MAX_CONSUMERS } : null;
}

/** Gives existing consumers the settings of new ones, as after a change of the stream's subjects or a revocation. */
async function repair(
  api: JetStreamApi,
  stream: StreamInfo,
  { existing, updated, notes }: AddReport,
): Promise<void> {
  const offline = new Map<string, string>();
  const consumers = await readConsumers(api, stream, [], offline, existing);
  const unopened = existing.filter((name) => offline.has(name));
  if (unopened.length > 0)
    notes.push(`The consumer of ${someOf(unopened)} is offline. ${OFFLINE_REMEDY}`);
  await inParallel(existing, CONCURRENCY, async (name) => {
    const info = consumers.get(name);
    if (info === undefined)
      throw new FleetError(
        "REFUSED",
        `the consumer ${printable(name)} exists, but does not deliver to a device`,
      );
    if (info === null) return;
    const reinstated = withoutRevocation(info);
    if (reinstated === null && hasExpectedConfig(name, info, stream.config)) return;
    const before = {
      ...info.config,
      ...reinstated,
      filter_subject: undefined,
      filter_subjects: undefined,
    };
    const config = { ...before, ...consumerConfig(stream, name, info.config.num_replicas ?? 0) };
    const body = { stream_name: COMMANDS_STREAM, action: "update", config };
    await api
      .callWithRetries(`CONSUMER.CREATE.${COMMANDS_STREAM}.${name}`, body)
      .catch(cannot(`update the consumer ${printable(name)}`));
    updated.push(name);
  });
}

/** With 0 replicas, a consumer has as many as its stream. */
function consumerConfig({ config }: StreamInfo, name: string, replicas: number): object {
  return { ...consumerSettings(name, commandSubjects(config, name)), num_replicas: replicas };
}

/** The consumer is deleted last, so that the command can be repeated after a failure. */
export async function forgetDevice(
  api: JetStreamApi,
  stream: StreamInfo,
  name: string,
): Promise<ForgetReport> {
  checkNames([name]);
  const consumer = await api
    .callWithRetries<ConsumerInfo>(`CONSUMER.INFO.${COMMANDS_STREAM}.${name}`)
    .catch(absentIf(CODES.consumerNotFound));
  const { filter_subject: filter, filter_subjects: filters = [] } = consumer?.config ?? {};
  // A subject without the device's name, such as that of a broadcast, belongs to other devices too.
  const own = new Set([
    ...ownSubjects(stream.config, name),
    ...[filter ?? "", ...filters].filter((one) => one.split(".").slice(1).includes(name)),
  ]);
  // If this fails, as in a fleet without results, the state of its requests is `unknown`.
  if (consumer !== null) await cancelAllOf(api, name).catch(() => null);
  let purged = await api.purge(STATUS_STREAM, statusSubject(name));
  for (const subject of own) purged += await api.purge(COMMANDS_STREAM, subject);
  if (consumer === null && purged === 0)
    throw new FleetError("NO_DEVICE", `no device is named "${name}"`);
  if (consumer === null) return { discarded: 0, isConnected: false };
  await api
    .callWithRetries(`CONSUMER.DELETE.${COMMANDS_STREAM}.${name}`)
    .catch(absentIf(CODES.consumerNotFound));
  return {
    discarded: consumer.num_pending + consumer.num_ack_pending,
    isConnected: consumer.push_bound === true,
  };
}
