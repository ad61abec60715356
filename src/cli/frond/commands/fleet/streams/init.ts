/** `frond fleet init`: creates a fleet's two streams, or changes what its flags name. */
import { headers } from "@nats-io/transport-node";
import { DEFAULT_COMMAND_SUBJECTS } from "../../../../../config/index.ts";
import { forAnyName, isNameTemplate, isValidSubject, withName } from "../../../../../core/index.ts";
import { roughDuration } from "../../../../../monitoring/link-status.ts";
import {
  COMMANDS_STREAM,
  DEFAULT_MAX_AGE,
  receiptSubject,
  STATUS_STREAM,
  statusSubject,
} from "../../../../../fleet/contract/names.ts";
import { MAX_STATUS_BYTES } from "../../../../../fleet/contract/status.ts";
import { CliError } from "../../../errors.ts";
import { bytes, outLine } from "../../../text/output.ts";
import {
  cannot,
  CODES,
  hasCode,
  type JetStreamApi,
  type StreamConfig,
  type StreamInfo,
} from "./api.ts";

const SUBJECTS_KEY = "frond.subjects";
const REPLICAS = 3;
/** Without it, a stream allows 1,000 consumers. nats-server 2.10 cannot change it later. */
const MAX_DEVICES = 100_000;
/** For an account that requires a size of each stream. A smaller account gets a fraction of it. */
const [REQUIRED_BYTES, SHRINK_FACTOR, MIN_BYTES] = [64 * 2 ** 20, 16, 64 * 1024];
const STATUS_SHARE = 1 / 4;
const NANOS = 1e6;

export interface InitFlags {
  readonly maxAge?: number;
  readonly maxBytes?: number;
  readonly replicas?: number;
  readonly subjects?: readonly string[];
}

/** The subjects of one device's commands, with `{{name()}}` for its name. */
export const subjectTemplates = ({ metadata }: StreamConfig): string[] =>
  metadata?.[SUBJECTS_KEY]?.split(" ") ?? [...DEFAULT_COMMAND_SUBJECTS];

export const commandSubjects = (config: StreamConfig, name: string): string[] =>
  subjectTemplates(config).flatMap((template) => withName(template, name) ?? []);

export async function initFleet(api: JetStreamApi, flags: InitFlags): Promise<void> {
  const { maxAge, maxBytes, replicas, subjects } = flags;
  checkFlags(flags);
  const before = await api.stream(COMMANDS_STREAM).catch(cannot(`read ${COMMANDS_STREAM}`));
  const window = before?.config.duplicate_window ?? 0;
  const changes = {
    ...(maxAge !== undefined && { max_age: maxAge * NANOS }),
    ...(maxAge !== undefined &&
      maxAge > 0 &&
      window > maxAge * NANOS && { duplicate_window: maxAge * NANOS }),
    ...(maxBytes !== undefined && { max_bytes: maxBytes || -1 }),
    ...(replicas !== undefined && { num_replicas: replicas }),
    ...(subjects !== undefined && subjectSettings(subjects, before?.config)),
  };
  const commands = await ensure(api, before, changes, {
    name: COMMANDS_STREAM,
    description: "The commands for the devices of a fleet",
    ...subjectSettings(DEFAULT_COMMAND_SUBJECTS),
    max_age: DEFAULT_MAX_AGE * NANOS,
    max_consumers: MAX_DEVICES,
    // A publisher gets an error from a full stream, which would otherwise drop commands unnoticed.
    discard: "new",
    allow_msg_ttl: true,
  });
  const status = await api.stream(STATUS_STREAM).catch(cannot(`read ${STATUS_STREAM}`));
  const statusChanges = {
    ...receiptSettings(commands),
    ...(replicas !== undefined && { num_replicas: replicas }),
  };
  const statusBytes = Math.floor(
    STATUS_SHARE *
      (commands.max_bytes > 0 ? Math.min(commands.max_bytes, REQUIRED_BYTES) : REQUIRED_BYTES),
  );
  await ensure(
    api,
    status,
    statusChanges,
    {
      name: STATUS_STREAM,
      description: "The last status of each device of a fleet",
      subjects: [statusSubject("*")],
      num_replicas: commands.num_replicas,
      max_msgs_per_subject: 1,
      max_msg_size: MAX_STATUS_BYTES,
      allow_direct: true,
    },
    statusBytes,
  );
  if (status !== null && status.config.republish?.dest !== statusChanges.republish.dest)
    await tellDevices(api, commands);
  if (commands.allow_msg_ttl !== true)
    outLine("The hub does not expire single commands: devices apply Nats-TTL themselves");
}

/** Gives the connected devices a receipt with the new `max_age`. The others get it with their next status. */
async function tellDevices(api: JetStreamApi, { max_age }: StreamConfig): Promise<void> {
  const names = await api.consumerNames().catch(() => []);
  const time = headers();
  time.set("Nats-Time-Stamp", (await api.stream(COMMANDS_STREAM))?.ts ?? "");
  for (const name of names)
    api.link.nc.publish(receiptSubject(name, max_age / NANOS), "", { headers: time });
  await api.link.nc.flush();
}

/** What makes `FLEET_STATUS` tell each device the hub's time and the `max_age` of its commands. */
export const receiptSettings = ({
  max_age,
}: StreamConfig): Required<Pick<StreamConfig, "republish">> => ({
  republish: {
    src: statusSubject("*"),
    dest: receiptSubject("{{wildcard(1)}}", max_age / NANOS),
    headers_only: true,
  },
});

function checkFlags({ maxAge = 0, replicas = 1, subjects = [] }: InitFlags): void {
  if (maxAge < 0 || (maxAge > 0 && maxAge < 1000))
    throw new CliError("--max-age must be 0, or at least 1s");
  if (replicas < 1 || replicas > 5) throw new CliError("--replicas must be from 1 to 5");
  const example = `such as '${DEFAULT_COMMAND_SUBJECTS[0]}'`;
  for (const subject of subjects) {
    const named = withName(subject, "a") ?? "";
    if (!isValidSubject(named) || named.includes("{{") || forAnyName(subject) === ">")
      throw new CliError(`--subjects: ${JSON.stringify(subject)} is not a subject ${example}`);
  }
  if (subjects.length > 0 && !subjects.some(isNameTemplate))
    throw new CliError(
      `--subjects would give every device all commands: use {{name()}} in one, ${example}`,
    );
}

function subjectSettings(templates: readonly string[], before?: StreamConfig): object {
  const all = [...new Set(templates.map(forAnyName))];
  const isCovered = (subject: string): boolean =>
    all.some(
      (other) =>
        other !== subject && other.endsWith(".>") && subject.startsWith(other.slice(0, -1)),
    );
  const metadata = { ...before?.metadata, [SUBJECTS_KEY]: templates.join(" ") };
  return { subjects: all.filter((subject) => !isCovered(subject)), metadata };
}

type NewStream = Record<string, unknown> & { readonly name: string };

/** Creates the stream with `defaults` and `changes`, or applies `changes` to the existing one. */
async function ensure(
  api: JetStreamApi,
  before: StreamInfo | null,
  changes: object,
  defaults: NewStream,
  size = REQUIRED_BYTES,
): Promise<StreamConfig> {
  const { name } = defaults;
  const wanted = { ...before?.config, ...changes };
  let [verb, info] = ["Kept", before];
  if (info === null) {
    verb = "Created";
    info = await create(
      api,
      {
        storage: "file",
        retention: "limits",
        ...defaults,
        ...changes,
      },
      size,
    ).catch(cannot(`create ${name}`));
  } else if (JSON.stringify(wanted) !== JSON.stringify(info.config)) {
    verb = "Updated";
    info = await api
      .callWithRetries<StreamInfo>(`STREAM.UPDATE.${name}`, wanted)
      .catch(cannot(`update ${name}`));
  }
  const { subjects = [], num_replicas: replicas, max_age, max_bytes } = info.config;
  const facts = [
    subjects.join(", "),
    `${replicas} replica${replicas === 1 ? "" : "s"}`,
    max_age > 0 && `kept for ${roughDuration(max_age / NANOS)}`,
    max_bytes > 0 && `up to ${bytes(max_bytes)}`,
  ];
  outLine(`${verb} ${name}: ${facts.filter(Boolean).join(", ")}`);
  return info.config;
}

/** Adapts the settings that no flag has given to what the hub and the account allow. */
async function create(
  api: JetStreamApi,
  config: NewStream,
  size: number,
  isSized = false,
): Promise<StreamInfo> {
  try {
    return await api.callWithRetries(`STREAM.CREATE.${config.name}`, {
      num_replicas: REPLICAS,
      ...(isSized && { max_bytes: size }),
      ...config,
    });
  } catch (error) {
    if (hasCode(error, CODES.needsMaxBytes) && !isSized) return create(api, config, size, true);
    if (hasCode(error, CODES.noStorage, CODES.maxBytesTooLarge) && isSized && size > MIN_BYTES)
      return create(api, config, Math.floor(size / SHRINK_FACTOR), true);
    // The account's lower limit then applies, in place of the default of 1,000.
    if (hasCode(error, CODES.maxConsumers) && config["max_consumers"] !== undefined)
      return create(api, { ...config, max_consumers: undefined }, size, isSized);
    const cannotReplicate = hasCode(
      error,
      CODES.notClustered,
      CODES.noTier,
      CODES.noPeers,
      CODES.noResources,
    );
    // A member that is down for a moment must not cost the fleet its replicas for good.
    if (!cannotReplicate || config["num_replicas"] !== undefined || /offline/.test(error.reason))
      throw error;
    if (error.code !== CODES.notClustered)
      outLine(`The hub refuses ${REPLICAS} replicas: ${error.reason}`);
    return create(api, { ...config, num_replicas: 1 }, size, isSized);
  }
}
