/** Finds the problems of a fleet that belong to no single device. */
import { counted } from "../../../core/index.ts";
import { COMMANDS_STREAM, RESULTS_STREAM } from "../../../fleet/contract/names.ts";
import { type Problem, problemOf } from "../../../fleet/contract/problems.ts";
import { NANOS, receiptSettings } from "../../../fleet/contract/settings.ts";
import { clockOf, type JetStreamApi, type StreamInfo } from "../api.ts";
import { type Consumers, receiversIn } from "../consumers.ts";
import { windowProblems } from "./duplicate-windows.ts";
import { frontProblems } from "./front-problems.ts";
import { certificateProblems, certificatesOf } from "./hub-certificates.ts";
import {
  consumerLimitProblems,
  hasMessageTtl,
  type AccountInfo,
  SUPER_CLUSTER,
  SUPER_CLUSTER_KEY,
} from "../hub-checks.ts";
import { healthProblems } from "./hub-health.ts";
import { membersOf } from "./member-problems.ts";
import { FLEET_STREAMS, offlineProblems, type StreamList } from "./stream-list.ts";
import { floodProblems } from "../readings/floods.ts";
import { scan } from "../scan.ts";
import { accountUse, NEARLY_FULL, shareOf, streamShare } from "../storage-use.ts";
import { nameIn } from "../subjects.ts";
import { percent, someOf } from "../words.ts";

const MAX_HOLDERS = 3;
/** In a larger stream, the devices are ranked by their number of commands, or by the latest results. */
const MAX_SCANNED = 20_000;
/** About what a stream stores with each message besides its subject and payload. */
const OVERHEAD = 30;

/** By stream. The holders are read again only when its size has changed by this share. */
const knownHolders = new WeakMap<JetStreamApi, Map<string, { bytes: number; text: string }>>();
const RECOUNT_SHARE = 0.02;

/** Never rejects: a check is left out if the login may not make it, or the hub does not answer. */
export async function hubProblems(
  api: JetStreamApi,
  commands: StreamInfo,
  status: StreamInfo | null,
  consumers: Consumers,
  listing: Promise<StreamList>,
  account: Promise<AccountInfo | null>,
): Promise<Problem[]> {
  const { config } = commands;
  const told = status?.config.republish?.dest;
  const [certificates, full, stray, list, refusesTtl, machines] = await Promise.all([
    api.readCertificates?.() ?? certificatesOf(api.nc),
    storageProblems(api, commands, status, account),
    strayCommands(api, commands, consumers).catch(() => []),
    listing,
    config.allow_msg_ttl !== true && hasMessageTtl(api),
    machineProblems(api, commands, status, listing),
  ]);
  return [
    ...offlineProblems(list),
    ...machines,
    ...certificateProblems(certificates, clockOf(commands)()),
    ...full,
    ...stray,
    ...windowProblems(list.streams),
    told !== undefined &&
      told !== receiptSettings(config.max_age / NANOS).republish.dest &&
      problemOf("stale_max_age", `The max_age of ${COMMANDS_STREAM} has changed`),
    refusesTtl && problemOf("ttl_refused", `${COMMANDS_STREAM} refuses commands with Nats-TTL`),
    config.metadata?.[SUPER_CLUSTER_KEY] !== undefined && SUPER_CLUSTER,
  ].filter((problem) => problem !== false);
}

async function machineProblems(
  api: JetStreamApi,
  commands: StreamInfo,
  status: StreamInfo | null,
  listing: Promise<StreamList>,
): Promise<Problem[]> {
  const own = status === null ? [commands] : [commands, status];
  // The fronts are asked at once, because the list of streams waits for a member that is down.
  const [fronts, { streams }] = await Promise.all([
    frontProblems(api, commands, membersOf(own).working),
    listing,
  ]);
  const listed = streams.filter(({ config }) => FLEET_STREAMS.includes(config.name));
  return [...membersOf([...own, ...listed]).problems, ...fronts];
}

async function strayCommands(
  api: JetStreamApi,
  { config }: StreamInfo,
  consumers: Consumers,
): Promise<Problem[]> {
  const subjects = await api.subjects(COMMANDS_STREAM);
  const receivers = receiversIn(config, consumers);
  const stray = subjects.filter(([subject]) => receivers(subject).length === 0);
  const total = stray.reduce((sum, [, count]) => sum + count, 0);
  const text = `${counted(total, "command")} on ${someOf(stray.map(([subject]) => subject.slice(0, 200)))} will reach no device`;
  return total === 0 ? [] : [problemOf("stray_commands", text)];
}

async function storageProblems(
  api: JetStreamApi,
  commands: StreamInfo,
  status: StreamInfo | null,
  accountInfo: Promise<AccountInfo | null>,
): Promise<Problem[]> {
  const [results, account] = await Promise.all([
    api.stream(RESULTS_STREAM, false).catch(() => null),
    accountInfo,
  ]);
  const problems = [
    ...healthProblems(account?.frond),
    ...(await floodProblems(api, commands.state.consumer_count, account?.frond?.confined)),
    ...consumerLimitProblems(api, account, commands.config),
  ];
  const add = async (code: Problem["code"], text: string, stream: StreamInfo): Promise<void> => {
    const names = stream === status ? "" : await holders(api, stream).catch(() => "");
    const problem = problemOf(
      code,
      names === "" ? text : `${text}. Most of it belongs to ${names}`,
    );
    problems.push({
      ...problem,
      remedy:
        stream === results
          ? problem.remedy.replace("prune", "prune --results AGE")
          : problem.remedy,
    });
  };
  for (const stream of [commands, status, results].filter((one) => one !== null)) {
    const share = streamShare(stream);
    if (share >= NEARLY_FULL)
      await add(
        "stream_full",
        `${stream.config.name} is at ${percent(share)} of its limit`,
        stream,
      );
  }
  if (account === null) return problems;
  const replicas = commands.config.num_replicas;
  const { storage, share } = accountUse(account, replicas);
  if (share < NEARLY_FULL) return problems;
  const largest =
    results !== null && results.state.bytes > commands.state.bytes ? results : commands;
  const part = percent(Math.min(1, shareOf(largest.state.bytes * replicas, storage)));
  await add(
    "account_full",
    `The account is at ${percent(share)} of its storage limit, where the hub refuses commands and readings. ${largest.config.name} has ${part} of the data`,
    largest,
  );
  return problems;
}

/** For example "pump-1 (93 %), pump-2 (4 %)". */
async function holders(api: JetStreamApi, { config, state }: StreamInfo): Promise<string> {
  const known = knownHolders.get(api) ?? new Map<string, { bytes: number; text: string }>();
  const last = known.get(config.name);
  if (last && Math.abs(last.bytes - state.bytes) < RECOUNT_SHARE * state.bytes) return last.text;
  const from = state.messages > MAX_SCANNED ? state.last_seq - MAX_SCANNED : 1;
  const amounts = new Map<string, number>();
  let total = 0;
  const count = (subject: string, amount: number): void => {
    const name = config.name === RESULTS_STREAM ? subject.split(".")[2] : nameIn(config, subject);
    total += amount;
    if (name?.includes("/") === false) amounts.set(name, (amounts.get(name) ?? 0) + amount);
  };
  if (from > 1 && config.name === COMMANDS_STREAM)
    for (const [subject, messages] of await api.subjects(config.name)) count(subject, messages);
  else
    await scan(api, { stream: config.name, from, to: state.last_seq }, ({ subject, size }) =>
      count(subject, OVERHEAD + subject.length + size),
    );
  const most = [...amounts].sort(([, a], [, b]) => b - a).slice(0, MAX_HOLDERS);
  const text = someOf(most.map(([name, amount]) => `${name} (${percent(amount / total)})`));
  knownHolders.set(api, known.set(config.name, { bytes: state.bytes, text }));
  return text;
}
