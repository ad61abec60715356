/** Creates a fleet's streams, or changes what the options name. */
import { headers } from "@nats-io/transport-node";
import { DEFAULT_COMMAND_SUBJECTS } from "../../config/index.ts";
import {
  forAnyName,
  isNameTemplate,
  isValidSubject,
  messageOf,
  withName,
} from "../../core/index.ts";
import {
  COMMANDS_STREAM,
  receiptSubject,
  RESULTS_STREAM,
  STATUS_STREAM,
} from "../../fleet/contract/names.ts";
import {
  COMMANDS_SETTINGS,
  MAX_CONSUMERS,
  NANOS,
  receiptSettings,
  RESULTS_SETTINGS,
  resultsMaxAge,
  STATUS_SETTINGS,
} from "../../fleet/contract/settings.ts";
import { CODES, hasCode, type JetStreamApi, type StreamConfig, type StreamInfo } from "./api.ts";
import { badArgument, cannot } from "./errors.ts";
import { BEHIND_FRONTS_TAG, isBehindFronts, withoutConsumerLimit } from "./fronts.ts";
import {
  type AccountInfo,
  consumerLimitProblems,
  hasMessageTtl,
  hubWarnings,
  loadsAnyConsumerLimit,
  readAccount,
  readShape,
  SUPER_CLUSTER_KEY,
} from "./hub-checks.ts";
import { SUBJECTS_KEY } from "./subjects.ts";

const REPLICAS = 3;
/** For an account that requires a size of each stream. A smaller account gets a fraction of it. */
const [REQUIRED_BYTES, SHRINK_FACTOR, MIN_BYTES] = [64 * 2 ** 20, 16, 64 * 1024];
const STATUS_SHARE = 1 / 4;

export interface InitOptions {
  /** How long a command stays valid, in milliseconds; 0 for no limit. The default is 7 days. */
  readonly maxAge?: number;
  /** The limit on the size of all stored commands. Results that need a limit get the same, if it fits. */
  readonly maxBytes?: number;
  /** The limit on the size of all stored results. */
  readonly resultsMaxBytes?: number;
  /** The copies of each stream. The default is 3 if the hub can replicate. */
  readonly replicas?: number;
  /** The subjects of a device's commands. The default is `commands.{{name()}}.>`. */
  readonly subjects?: readonly string[];
}

/** A limit of 0 means none. */
export interface StreamReport {
  readonly name: string;
  readonly action: "created" | "updated" | "kept";
  readonly subjects: readonly string[];
  readonly replicas: number;
  readonly maxAge: number;
  readonly maxBytes: number;
}

export interface InitReport {
  readonly streams: StreamReport[];
  /** How the settings were adapted to the hub, in sentences. */
  readonly notes: string[];
  /** What does not work or is unsafe below this hub, with the remedy. */
  readonly warnings: string[];
}

interface Setup {
  readonly api: JetStreamApi;
  readonly report: InitReport;
  readonly flags: InitOptions;
}

export async function initFleet(api: JetStreamApi, flags: InitOptions): Promise<InitReport> {
  const report: InitReport = { streams: [], notes: [], warnings: [] };
  const setup = { api, report, flags };
  const { maxAge, maxBytes, replicas, subjects } = flags;
  checkFlags(flags);
  const before = await api.stream(COMMANDS_STREAM).catch(cannot(`read ${COMMANDS_STREAM}`));
  const window = before?.config.duplicate_window ?? 0;
  const { isSuper, tags } = await readShape(api);
  const hasFronts = tags.includes(BEHIND_FRONTS_TAG) && (await isBehindFronts(api));
  const templates = subjects ?? (before === null ? DEFAULT_COMMAND_SUBJECTS : undefined);
  const metadata = {
    ...before?.config.metadata,
    ...(templates && { [SUBJECTS_KEY]: templates.join(" ") }),
    ...(isSuper !== null && { [SUPER_CLUSTER_KEY]: isSuper ? "true" : undefined }),
  };
  const changes = {
    ...(maxAge !== undefined && { max_age: maxAge * NANOS }),
    ...(maxAge !== undefined &&
      maxAge > 0 &&
      window > maxAge * NANOS && { duplicate_window: maxAge * NANOS }),
    ...(maxBytes !== undefined && { max_bytes: maxBytes || -1 }),
    ...(replicas !== undefined && { num_replicas: replicas }),
    ...(hasFronts && before && withoutConsumerLimit(before.config)),
    ...(templates && { subjects: streamSubjects(templates) }),
    ...(Object.values({ ...metadata, ...before?.config.metadata }).some(Boolean) && { metadata }),
  };
  const account = await readAccount(api);
  const defaults = {
    ...COMMANDS_SETTINGS,
    ...(!hasFronts && loadsAnyConsumerLimit(api, account) && { max_consumers: MAX_CONSUMERS }),
  };
  const commands = await allowDirect(
    setup,
    await ensure(setup, before, changes, defaults, requiredBytes(account)),
  );
  if (commands.allow_msg_ttl !== true) await allowTtl(setup, commands);
  const status = await api.stream(STATUS_STREAM).catch(cannot(`read ${STATUS_STREAM}`));
  const statusChanges = {
    ...receiptSettings(commands.max_age / NANOS),
    ...(replicas !== undefined && { num_replicas: replicas }),
  };
  const statusBytes = Math.floor(
    STATUS_SHARE *
      (commands.max_bytes > 0 ? Math.min(commands.max_bytes, REQUIRED_BYTES) : REQUIRED_BYTES),
  );
  const { num_replicas } = commands;
  await ensure(setup, status, statusChanges, { ...STATUS_SETTINGS, num_replicas }, statusBytes);
  if (status !== null && status.config.republish?.dest !== statusChanges.republish.dest)
    await tellDevices(api, commands);
  await ensureResults(setup, commands, flags, statusBytes).catch((error: unknown) => {
    report.warnings.push(
      `Plain commands work, but requests need ${RESULTS_STREAM}: ${messageOf(error)}`,
    );
  });
  report.warnings.push(...hubWarnings(api, commands));
  for (const { text, remedy } of consumerLimitProblems(api, account, commands))
    report.warnings.push(`${text}. ${remedy}`);
  return report;
}

/** The size for the commands, if the account requires one. It leaves room for the other two streams. */
function requiredBytes(account: AccountInfo | null): number {
  const tier = account?.tiers?.[`R${REPLICAS}`] ?? account?.tiers?.["R1"] ?? account;
  const { max_storage: limit = -1 } = tier?.limits ?? {};
  const free = limit > 0 ? limit - (tier?.reserved_storage ?? 0) : Infinity;
  let size = REQUIRED_BYTES;
  while (size > MIN_BYTES && size * (1 + 2 * STATUS_SHARE) > free) size /= SHRINK_FACTOR;
  return size;
}

/** Without it, reading only takes more calls, so a refusal is ignored. */
async function allowDirect({ api, report }: Setup, config: StreamConfig): Promise<StreamConfig> {
  if (config.allow_direct === true) return config;
  const info = await api.updateStream({ ...config, allow_direct: true }).catch(() => null);
  if (info !== null) report.streams[0] &&= { ...report.streams[0], action: "updated" };
  return info?.config ?? config;
}

/** A stream that nats-server 2.10 has created refuses `Nats-TTL` after the hub's upgrade. */
async function allowTtl({ api, report }: Setup, config: StreamConfig): Promise<void> {
  if (!(await hasMessageTtl(api))) {
    report.notes.push("The hub does not expire single commands: devices apply Nats-TTL themselves");
    return;
  }
  try {
    await api.updateStream({ ...config, allow_msg_ttl: true });
    report.streams[0] &&= { ...report.streams[0], action: "updated" };
    report.notes.push(`${config.name} now accepts Nats-TTL`);
  } catch (error) {
    report.warnings.push(
      `${config.name} refuses Nats-TTL until the hub is upgraded: ${messageOf(error)}`,
    );
  }
}

/** Results are never kept for a shorter time than before, unless that time had no limit. */
async function ensureResults(
  setup: Setup,
  commands: StreamConfig,
  flags: InitOptions,
  size: number,
): Promise<void> {
  const before = await setup.api.stream(RESULTS_STREAM);
  const max_age = resultsMaxAge(commands.max_age / NANOS) * NANOS;
  const kept = before?.config.max_age ?? 0;
  const isWrong = kept === 0 ? flags.maxAge !== undefined : kept < (max_age || Infinity);
  const changes = {
    ...(isWrong && { max_age }),
    ...(flags.replicas !== undefined && { num_replicas: flags.replicas }),
    ...(flags.resultsMaxBytes !== undefined && { max_bytes: flags.resultsMaxBytes || -1 }),
  };
  const config = await ensure(
    setup,
    before,
    changes,
    { ...RESULTS_SETTINGS, max_age, num_replicas: commands.num_replicas },
    size,
  );
  if (config.max_bytes > 0 && flags.resultsMaxBytes === undefined) await growResults(setup, config);
}

/** Raises the limit of the results towards `--max-bytes`, as far as the account allows. */
async function growResults({ api, report, flags }: Setup, config: StreamConfig): Promise<void> {
  const { streams, notes } = report;
  const { maxBytes: wanted = 0 } = flags;
  let size = wanted;
  for (; size > config.max_bytes; size = Math.floor(size / 2)) {
    if ((await api.updateStream({ ...config, max_bytes: size }).catch(() => null)) === null)
      continue;
    const last = streams.pop() as StreamReport;
    streams.push({
      ...last,
      action: last.action === "created" ? "created" : "updated",
      maxBytes: size,
    });
    break;
  }
  if (size < wanted)
    notes.push(`The account has no room to give ${config.name} the size of --max-bytes too`);
}

/** Gives the connected devices a receipt with the new `max_age`. The others get it with their next status. */
async function tellDevices(api: JetStreamApi, { max_age }: StreamConfig): Promise<void> {
  const names = await api.consumerNames().catch(() => []);
  const time = headers();
  time.set("Nats-Time-Stamp", (await api.stream(COMMANDS_STREAM))?.ts ?? "");
  for (const name of names)
    api.nc.publish(receiptSubject(name, max_age / NANOS), "", { headers: time });
  await api.nc.flush();
}

function checkFlags({ maxAge = 0, replicas = 1, subjects = [] }: InitOptions): void {
  if (maxAge < 0 || (maxAge > 0 && maxAge < 1000))
    throw badArgument("--max-age must be 0, or at least 1s");
  if (replicas < 1 || replicas > 5) throw badArgument("--replicas must be from 1 to 5");
  const example = `such as '${DEFAULT_COMMAND_SUBJECTS[0]}'`;
  for (const subject of subjects) {
    const named = withName(subject, "a") ?? "";
    if (!isValidSubject(named) || named.includes("{{") || forAnyName(subject) === ">")
      throw badArgument(`--subjects: ${JSON.stringify(subject)} is not a subject ${example}`);
  }
  if (subjects.length > 0 && !subjects.some(isNameTemplate))
    throw badArgument(
      `--subjects would give every device all commands: use {{name()}} in one, ${example}`,
    );
}

function streamSubjects(templates: readonly string[]): string[] {
  const all = [...new Set(templates.map(forAnyName))];
  const isCovered = (subject: string): boolean =>
    all.some(
      (other) =>
        other !== subject && other.endsWith(".>") && subject.startsWith(other.slice(0, -1)),
    );
  return all.filter((subject) => !isCovered(subject));
}

type NewStream = Record<string, unknown> & { readonly name: string };

/** Creates the stream with `defaults` and `changes`, or applies `changes` to the existing one. */
async function ensure(
  setup: Setup,
  before: StreamInfo | null,
  changes: object,
  defaults: NewStream,
  size = REQUIRED_BYTES,
): Promise<StreamConfig> {
  const { name } = defaults;
  const wanted = { ...before?.config, ...changes };
  let action: StreamReport["action"] = "kept";
  let info = before;
  if (info === null) {
    action = "created";
    info = await create(
      setup,
      {
        storage: "file",
        retention: "limits",
        ...defaults,
        ...changes,
      },
      size,
    ).catch(cannot(`create ${name}`));
  } else if (JSON.stringify(wanted) !== JSON.stringify(info.config)) {
    action = "updated";
    info = await setup.api.updateStream(wanted).catch(cannot(`update ${name}`));
  }
  const { subjects = [], num_replicas: replicas, max_age, max_bytes } = info.config;
  const limits = { maxAge: max_age / NANOS, maxBytes: Math.max(0, max_bytes) };
  setup.report.streams.push({ name, action, subjects, replicas, ...limits });
  return info.config;
}

/** Adapts the settings that no flag has given to what the hub and the account allow. */
async function create(
  setup: Setup,
  config: NewStream,
  size: number,
  isSized = false,
): Promise<StreamInfo> {
  try {
    return await setup.api.callWithRetries(`STREAM.CREATE.${config.name}`, {
      num_replicas: REPLICAS,
      ...(isSized && { max_bytes: size }),
      ...config,
    });
  } catch (error) {
    if (hasCode(error, CODES.needsMaxBytes) && !isSized) return create(setup, config, size, true);
    if (hasCode(error, CODES.noStorage, CODES.maxBytesTooLarge) && isSized && size > MIN_BYTES)
      return create(setup, config, Math.floor(size / SHRINK_FACTOR), true);
    // The account's lower limit then applies, in place of the default of 1,000.
    if (hasCode(error, CODES.maxConsumers) && config["max_consumers"] !== undefined)
      return create(setup, { ...config, max_consumers: undefined }, size, isSized);
    const isFixed = setup.flags.replicas !== undefined || config["num_replicas"] === 1;
    if (hasCode(error, CODES.noStorage) && !isFixed && (await isSingleServer(setup.api, config)))
      return create(setup, { ...config, num_replicas: 1 }, size, isSized);
    const cannotReplicate = hasCode(
      error,
      CODES.notClustered,
      CODES.noTier,
      CODES.noPeers,
      CODES.noResources,
      CODES.maxStreams,
    );
    // A member that is down for a moment must not cost the fleet its replicas for good.
    if (!cannotReplicate || isFixed || /offline/.test(error.reason)) throw error;
    const single = await create(setup, { ...config, num_replicas: 1 }, size, isSized).catch(
      (second: unknown) => Promise.reject(hasCode(second, CODES.noTier) ? error : second),
    );
    if (error.apiCode !== CODES.notClustered)
      setup.report.notes.push(
        `The hub refuses ${REPLICAS} replicas: ${error.reason}. ${config.name} has one`,
      );
    return single;
  }
}

/**
 * A single server checks the size of all replicas before it says that it has none, and its INFO may
 * name a cluster. So this asks again for one byte, with a placement that no cluster can satisfy.
 */
function isSingleServer(api: JetStreamApi, config: NewStream): Promise<boolean> {
  const probe = { num_replicas: REPLICAS, max_bytes: 1, placement: { tags: ["frond:nowhere"] } };
  return api.call(`STREAM.CREATE.${config.name}`, { ...config, ...probe }).then(
    () => false,
    (error: unknown) => hasCode(error, CODES.notClustered),
  );
}
