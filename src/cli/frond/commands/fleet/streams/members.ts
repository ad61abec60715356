/** `frond fleet add` and `forget`: create and delete the consumers that stand for devices. */
import { deviceNameFault } from "../../../../../config/index.ts";
import { isNameTemplate, printable, withName } from "../../../../../core/index.ts";
import {
  ACK_WAIT,
  COMMANDS_STREAM,
  deliverSubject,
  STATUS_STREAM,
  statusSubject,
} from "../../../../../fleet/contract/names.ts";
import { CliError, errorText } from "../../../errors.ts";
import { commas, outLine } from "../../../text/output.ts";
import {
  cannot,
  CODES,
  hasCode,
  inParallel,
  type JetStreamApi,
  noFleet,
  type StreamInfo,
} from "./api.ts";
import { commandSubjects, subjectTemplates } from "./init.ts";
import { type ConsumerInfo, hasExpectedConfig, readConsumers } from "./list.ts";

/** Each replicated consumer costs every member CPU time while it is idle. */
const MAX_REPLICATED = 1000;
const CONCURRENCY = 32;
const MAX_NAMED = 5;

export interface AddFlags {
  readonly replicas?: number;
}

const devices = (count: number): string => `${commas(count)} device${count === 1 ? "" : "s"}`;

export function checkNames(names: readonly string[]): void {
  for (const fault of names.map(deviceNameFault))
    if (fault !== null) throw new CliError(printable(fault));
}

export async function addDevices(
  api: JetStreamApi,
  names: readonly string[],
  flags: AddFlags,
): Promise<void> {
  const stream = await api.stream(COMMANDS_STREAM).catch(cannot(`read ${COMMANDS_STREAM}`));
  if (stream === null) throw noFleet();
  const known = new Set(await api.consumerNames().catch(cannot("list the devices")));
  const wanted = [...new Set(names)];
  const missing = wanted.filter((name) => !known.has(name));
  const isLarge = known.size + missing.length > MAX_REPLICATED && stream.config.num_replicas > 1;
  const replicas = flags.replicas ?? (isLarge ? 1 : 0);
  const added = new Set<string>();
  const failure = await inParallel(missing, CONCURRENCY, async (name) => {
    const body = {
      stream_name: COMMANDS_STREAM,
      action: "create",
      config: consumerConfig(stream, name, replicas),
    };
    await api.callWithRetries(`CONSUMER.CREATE.${COMMANDS_STREAM}.${name}`, body);
    added.add(name);
  }).catch((error: unknown) => errorText(error));
  const existing = wanted.filter((name) => known.has(name));
  const had = existing.length;
  outLine(
    `Added ${devices(added.size)}${had === 0 ? "" : `; ${commas(had)} had been added before`}`,
  );
  if (isLarge && flags.replicas === undefined && added.size > 0)
    outLine(
      `The fleet has more than ${devices(MAX_REPLICATED)}, so the new consumers have one replica (see --replicas)`,
    );
  if (failure === undefined) return had === 0 ? undefined : repair(api, stream, existing);
  const left = missing.filter((name) => !added.has(name));
  const more = left.length > MAX_NAMED ? ` and ${commas(left.length - MAX_NAMED)} more` : "";
  throw new CliError(
    `cannot add ${printable(left.slice(0, MAX_NAMED).join(", "))}${more}: ${failure}`,
  );
}

/** Gives existing consumers the settings of new ones, as after a change of the stream's subjects. */
async function repair(
  api: JetStreamApi,
  stream: StreamInfo,
  names: readonly string[],
): Promise<void> {
  const consumers = await readConsumers(api, stream.state.consumer_count, []);
  let updated = 0;
  await inParallel(names, CONCURRENCY, async (name) => {
    const info = consumers.get(name);
    if (info === undefined)
      throw new CliError(
        `the consumer ${printable(name)} exists, but does not deliver to a device`,
      );
    if (info === null || hasExpectedConfig(name, info, stream.config)) return;
    const before = { ...info.config, filter_subject: undefined, filter_subjects: undefined };
    const config = { ...before, ...consumerConfig(stream, name, info.config.num_replicas ?? 0) };
    const body = { stream_name: COMMANDS_STREAM, action: "update", config };
    await api
      .callWithRetries(`CONSUMER.CREATE.${COMMANDS_STREAM}.${name}`, body)
      .catch(cannot(`update the consumer ${printable(name)}`));
    updated++;
  });
  if (updated > 0) outLine(`Updated the consumers of ${devices(updated)}`);
}

/** With 0 replicas, a consumer has as many as its stream. */
function consumerConfig({ config }: StreamInfo, name: string, replicas: number): object {
  const filters = commandSubjects(config, name);
  return {
    durable_name: name,
    deliver_subject: deliverSubject(name),
    ...(filters.length === 1 ? { filter_subject: filters[0] } : { filter_subjects: filters }),
    deliver_policy: "all",
    ack_policy: "explicit",
    ack_wait: ACK_WAIT * 1e6,
    max_ack_pending: 1,
    num_replicas: replicas,
  };
}

/** The consumer is deleted last, so that the command can be repeated after a failure. */
export async function forgetInStreams(
  api: JetStreamApi,
  stream: StreamInfo,
  name: string,
): Promise<string> {
  checkNames([name]);
  const absentIf = (code: number) => (error: unknown) =>
    hasCode(error, code) ? null : Promise.reject(error);
  const purge = async (from: string, filter: string): Promise<number> => {
    const purged = api.callWithRetries<{ purged: number }>(`STREAM.PURGE.${from}`, { filter });
    return (await purged.catch(absentIf(CODES.streamNotFound)))?.purged ?? 0;
  };
  const consumer = await api
    .callWithRetries<ConsumerInfo>(`CONSUMER.INFO.${COMMANDS_STREAM}.${name}`)
    .catch(absentIf(CODES.consumerNotFound));
  const { filter_subject: filter, filter_subjects: filters = [] } = consumer?.config ?? {};
  // A subject without the device's name, such as that of a broadcast, belongs to other devices too.
  const own = new Set([
    ...subjectTemplates(stream.config)
      .filter(isNameTemplate)
      .flatMap((template) => withName(template, name) ?? []),
    ...[filter ?? "", ...filters].filter((one) => one.split(".").slice(1).includes(name)),
  ]);
  let purged = await purge(STATUS_STREAM, statusSubject(name));
  for (const subject of own) purged += await purge(COMMANDS_STREAM, subject);
  if (consumer === null && purged === 0) throw new CliError(`no device is named "${name}"`);
  if (consumer === null) return `Forgot ${name}`;
  await api
    .callWithRetries(`CONSUMER.DELETE.${COMMANDS_STREAM}.${name}`)
    .catch(absentIf(CODES.consumerNotFound));
  const waiting = consumer.num_pending + consumer.num_ack_pending;
  const discarded =
    waiting === 0
      ? ""
      : ` and discarded ${commas(waiting)} waiting command${waiting === 1 ? "" : "s"}`;
  const online =
    consumer.push_bound === true
      ? ". It is still connected: revoke its credentials to keep it out"
      : "";
  return `Forgot ${name}${discarded}${online}`;
}
