/** The tables of the streams and buckets that the `jetstream` block declares. */
import { isTextSubset, type Millis, textsCollide } from "../../../core/index.ts";
import type {
  DeclaredBucket,
  DeclaredBucketLimits,
  DeclaredMirror,
  DeclaredStream,
  DeclaredStreamLimits,
} from "../../jetstream-options.ts";
import { asWritten, type ConfigNode, quote } from "../../language/value.ts";
import { subjectList } from "../permissions.ts";
import { bytesOf, timeOf } from "../quantities.ts";
import {
  block,
  defineSchema,
  type Kind,
  readBlock,
  type Reading,
  type Schema,
  snakeCase,
} from "../rows.ts";
import { text } from "../value-readers.ts";

/** JetStream's longest name, less the `KV_` of a bucket's stream. */
const MAX_NAME_LENGTH = 252;
const NAME = new RegExp(`^[\\w-]{1,${MAX_NAME_LENGTH}}$`);
const NAME_RULE = `1 to ${MAX_NAME_LENGTH} letters, digits, - and _`;
/** JetStream's range of `max_age`, which it stores as nanoseconds in 63 bits. */
const [MIN_AGE, MAX_AGE]: [Millis, Millis] = [100, 2 ** 63 / 1e6];
/** A stream would answer the server's own requests here. The second subject is an exception. */
const RESERVED = [["$JS.>", "$JS.EVENT.>"], ["$SYS.>", "$SYS.ACCOUNT.>"], ["$JSC.>"], ["$NRG.>"]];

const row = <T>(kind: Kind<T>, fallback: T, doc: string) =>
  ({ aliases: [], kind, fallback, reload: "hot", doc }) as const;

const quantity = (
  label: string,
  wanted: string,
  valueOf: (node: ConfigNode) => number | null,
  isValid: (value: number) => boolean,
): Kind<number> => ({
  label,
  keepsZero: true,
  takesFractions: true,
  read(node, reading, key) {
    const value = valueOf(node);
    if (value !== null && isValid(value)) return value;
    return reading.error(node, `${key} must be ${wanted}, got ${asWritten(node)}`);
  },
});

const isAmount = (value: number): boolean => Number.isSafeInteger(value) && value >= 0;
const size = quantity("size or text", "0 for no limit, or a size such as 100MB", bytesOf, isAmount);
const count = quantity("number", "0 for no limit, or a positive whole number", bytesOf, isAmount);
const history = quantity("number", "1 to 64", bytesOf, (value) => value >= 1 && value <= 64);
const duration = (zero: string): Kind<Millis> =>
  quantity(
    "duration",
    `0 for ${zero}, or a duration with a unit, such as 7d, from 100ms to 292 years`,
    timeOf,
    (value) => value === 0 || (value >= MIN_AGE && value < MAX_AGE),
  );
const [age, idWindow] = [duration("no limit"), duration("the default")];

const choice = <T extends string>(...words: readonly T[]): Kind<T> => ({
  label: words.map((word) => `\`${word}\``).join(" or "),
  read: (node, reading, key) =>
    words.find((word) => node.value.kind === "string" && node.value.text.toLowerCase() === word) ??
    reading.error(node, `${key} must be ${words.join(" or ")}, got ${asWritten(node)}`),
});
const discard = choice("old", "new");

const listOf = <B>(label: string, schema: Schema<B>): Kind<readonly B[]> => ({
  label,
  schema,
  yieldsToVariable: true,
  read: (node, reading, key) =>
    node.value.kind === "array"
      ? node.value.items.flatMap((item) => readBlock(schema, item, reading) ?? [])
      : reading.error(node, `${key} must be a list, such as ${key}: [{ name: … }]`),
});

const originSchema = (name: string, kind: string, what: string) =>
  defineSchema<DeclaredMirror>({
    name,
    computed: {},
    rows: {
      name: row(text, "", `The ${what} to copy. Required.`),
      domain: row(text, "", "The JetStream domain that has it. Required."),
    },
    finish(origin, node, reading) {
      if (!NAME.test(origin.name))
        reading.error(node, `a ${kind}'s name must have ${NAME_RULE}, got ${quote(origin.name)}`);
      if (!/^[^\s.*>]+$/.test(origin.domain))
        reading.error(
          node,
          `a ${kind} needs a domain without spaces, . * and >, got ${quote(origin.domain)}`,
        );
    },
  });
const MIRROR = originSchema("jetstream.mirror", "mirror", "stream or bucket");
const SOURCE = originSchema("jetstream.streams.sources", "source", "stream");

const repeated = <T>(kind: Kind<T>) =>
  row<T | undefined>(kind, undefined, "Must equal the entry's own value.");

const STREAM_LOSS = defineSchema<Partial<DeclaredStreamLimits>>({
  name: "jetstream.streams.accept_loss",
  computed: {},
  rows: {
    max_age: repeated(age),
    max_bytes: repeated(size),
    max_msgs: repeated(count),
    max_msgs_per_subject: repeated(count),
    discard: repeated(discard),
  },
});

const BUCKET_LOSS = defineSchema<Partial<DeclaredBucketLimits>>({
  name: "jetstream.buckets.accept_loss",
  computed: {},
  rows: { history: repeated(history), ttl: repeated(age), max_bytes: repeated(size) },
});

const acceptLoss = <L>(schema: Schema<Partial<L>>) =>
  row<Partial<L>>(
    block(schema),
    {},
    "Repeats each limit to which an existing one may be [lowered](docs/server/declared-streams.md#lowering-a-limit).",
  );

const COMMON = {
  name: row(text, "", "Letters, digits, `-` and `_`. Required."),
  account: row(text, "$G", "The account, or its public key in operator mode."),
  storage: row(choice("file", "memory"), "file", "Where the messages are kept. Cannot change."),
  max_bytes: row(size, 0, "Maximum stored size. 0 means no limit."),
  mirror: row<DeclaredMirror | null>(block(MIRROR), null, "The origin to copy. Cannot change."),
};

function checkEntry(
  entry: DeclaredStream | DeclaredBucket,
  node: ConfigNode,
  reading: Reading,
): void {
  const { name, acceptLoss: accepted } = entry;
  if (!NAME.test(name)) reading.error(node, `name must have ${NAME_RULE}, got ${quote(name)}`);
  const own = new Map<string, unknown>(Object.entries(entry));
  for (const [member, value] of Object.entries<unknown>(accepted)) {
    if (value === undefined || value === own.get(member)) continue;
    const key = snakeCase(member);
    reading.error(
      node,
      `${key} of ${quote(name)} differs from ${key} in its accept_loss: write the same value in both, or remove it from accept_loss`,
    );
  }
}

function settingsFault(stream: DeclaredStream): string | null {
  const { subjects, sources, mirror, maxAge, duplicateWindow } = stream;
  if (mirror === null && subjects.length + sources.length === 0)
    return "needs subjects, sources or a mirror";
  if (mirror !== null && subjects.length > 0) return "cannot have both subjects and a mirror";
  if (mirror !== null && sources.length > 0) return "cannot have both sources and a mirror";
  if (maxAge > 0 && duplicateWindow > maxAge) return "has a duplicate_window above its max_age";
  const origins = sources.map(({ name, domain }) => `${name} in the domain ${domain}`);
  const twice = origins.find((origin, i) => origins.indexOf(origin) < i);
  return twice === undefined ? subjectsFault(stream) : `has the source ${twice} twice`;
}

function subjectsFault({ subjects }: DeclaredStream): string | null {
  for (const [i, subject] of subjects.entries()) {
    const [reserved] =
      RESERVED.find(
        ([all = "", except]) =>
          textsCollide(subject, all) && (except === undefined || !isTextSubset(subject, except)),
      ) ?? [];
    if (reserved !== undefined)
      return `cannot store ${quote(subject)}, which overlaps the server's own subjects ${reserved}`;
    const other = subjects.slice(0, i).find((one) => textsCollide(one, subject));
    if (other !== undefined) return `has subjects that overlap: ${quote(other)}, ${quote(subject)}`;
  }
  return null;
}

const STREAM = defineSchema<DeclaredStream>({
  name: "jetstream.streams",
  computed: {},
  rows: {
    ...COMMON,
    subjects: row(
      subjectList,
      [],
      "The subjects to store. Required without `sources` or `mirror`.",
    ),
    sources: row(listOf("list of sources", SOURCE), [], "The streams to copy into this one."),
    duplicate_window: row(
      idWindow,
      0,
      "How long a `Nats-Msg-Id` is remembered. 0 leaves it as it is, or at the API's default.",
    ),
    retention: row(
      choice("limits", "workqueue"),
      "limits",
      "A `workqueue` removes each acknowledged message. Cannot change.",
    ),
    discard: row(discard, "old", "Which messages a full stream discards."),
    max_age: row(age, 0, "Older messages are removed. 0 means no limit."),
    max_msgs: row(count, 0, "Maximum number of messages. 0 means no limit."),
    max_msgs_per_subject: row(count, 0, "The same for each subject."),
    accept_loss: acceptLoss(STREAM_LOSS),
  },
  finish(stream, node, reading) {
    checkEntry(stream, node, reading);
    const fault = /^(?:KV|OBJ)_/.test(stream.name)
      ? "has a name that begins with KV_ or OBJ_, which belong to buckets and object stores"
      : settingsFault(stream);
    if (fault !== null) reading.error(node, `the stream ${quote(stream.name)} ${fault}`);
  },
});

const BUCKET = defineSchema<DeclaredBucket>({
  name: "jetstream.buckets",
  computed: {},
  rows: {
    ...COMMON,
    history: row(history, 1, "The number of values that are kept of each key, up to 64."),
    ttl: row(age, 0, "Older values are removed. 0 means no limit."),
    accept_loss: acceptLoss(BUCKET_LOSS),
  },
  finish: checkEntry,
});

export const declaredStreams = listOf("list of streams", STREAM);
export const declaredBuckets = listOf("list of buckets", BUCKET);
