/** Runs `frond fleet readings`. Subjects and values come from a device, and are escaped. */
import { counted, printable } from "../../../../../core/index.ts";
import { COMMANDS_STREAM } from "../../../../../fleet/contract/names.ts";
import {
  isDiscovery,
  type ReadingRow,
  readingsPrefix,
} from "../../../../../fleet/contract/readings.ts";
import { CODES, hasCode, type JetStreamApi } from "../../../../../office/manager/api.ts";
import { cannot, codeOf } from "../../../../../office/manager/errors.ts";
import { checkNames } from "../../../../../office/manager/members.ts";
import { type CsvQuery, writeCsv } from "../../../../../office/manager/readings/csv.ts";
import {
  listSubjects,
  readingRow,
  readLatest,
  streamsOf,
} from "../../../../../office/manager/readings/latest.ts";
import { roughDuration } from "../../../../../monitoring/link-status.ts";
import type { Target } from "../../../client/connect.ts";
import { CliError } from "../../../errors.ts";
import { bytes, colour, outLine, warn } from "../../../text/output.ts";
import { aligned, safeJson } from "../../../text/peer-text.ts";
import { shellWord } from "../../../text/shell-words.ts";
import { withManager } from "../streams/manager.ts";
import { topicSubject } from "../topics.ts";
import { isFilter, writeTo } from "./export.ts";
import { silenceNote, silentFirst, timeNote, withRemedy } from "./notes.ts";

const [MAX_SUBJECT, MAX_VALUE, MAX_DISCOVERY] = [60, 200, 20];

export interface ReadingsFlags extends Omit<CsvQuery, "filter"> {
  readonly json?: boolean;
  readonly csv?: boolean;
}

/** The filters that the argument can mean: first as a subject, and then as an MQTT topic. */
function filtersOf(name: string, subject: string): [string, ...string[]] {
  const prefix = readingsPrefix(name);
  const topic = /[/+# ]/.test(subject) ? topicSubject(subject) : null;
  const [first, ...others] = [subject, topic ?? []]
    .flat()
    .map((one) => (one.startsWith(prefix) ? one : prefix + one))
    .filter(isFilter);
  if (first !== undefined) return [first, ...others];
  throw new CliError(printable(`"${subject}" is no valid subject, such as tank.level or 'tank.>'`));
}

/** A NATS program may publish on a subject with a slash, which then takes precedence. */
async function chooseFilter(
  api: JetStreamApi,
  [subject, topic]: readonly [string, ...string[]],
): Promise<string> {
  if (topic === undefined) return subject;
  const { total } = await listSubjects(api, await streamsOf(api, subject), subject).catch(
    (error: unknown) =>
      codeOf(error) === "NO_FLEET" ? { total: 0 } : cannot("read the readings")(error),
  );
  return total > 0 ? subject : topic;
}

export function printCsv(
  to: Target,
  name: string,
  subject: string,
  flags: ReadingsFlags,
): Promise<void> {
  if (name !== "*") checkNames([name]);
  const filters = filtersOf(name, subject);
  return withManager(to, async ({ api }) => {
    const filter = await chooseFilter(api, filters);
    const count = await writeCsv(api, { ...flags, filter, warn }, (text) =>
      writeTo(process.stdout, text),
    ).catch(cannot("export all readings"));
    if (count > 0) return;
    if (name !== "*") await checkExists(to, api, name);
    warn(`The hub has no readings of this period on ${filter}`);
  });
}

export function printReadings(
  to: Target,
  name: string,
  subject: string,
  { json, since, until }: ReadingsFlags,
): Promise<void> {
  if ((since ?? until) !== undefined) throw new CliError("--since and --until need --csv");
  checkNames([name]);
  const filters = filtersOf(name, subject);
  return withManager(to, async ({ api }) => {
    const filter = await chooseFilter(api, filters);
    const { sensors, now, gaps } = await readLatest(api, filter).catch(cannot("read the readings"));
    const all = sensors.map((sensor) => readingRow(sensor, now())).sort(silentFirst);
    if (all.length === 0) await checkExists(to, api, name);
    // Hundreds of discovery topics would push the sensors off the screen.
    const others = all.filter((row) => !isDiscovery(row.subject));
    const isFolded =
      subject === ">" && others.length > 0 && all.length - others.length > MAX_DISCOVERY;
    const rows = isFolded && json !== true ? others : all;
    // Indentation would multiply the size of a deeply nested value.
    if (json === true) outLine(`[${rows.map((row) => safeJson(row, 0)).join(",\n ")}]`);
    else if (rows.length > 0) outLine(table(rows));
    else outLine(printable(`The hub has no readings on ${filter}`));
    if (rows !== all)
      outLine(
        "Discovery topics are not shown. Select them with a subject, such as 'homeassistant.>'",
      );
    for (const gap of gaps) warn(withRemedy(gap, name));
    if (json !== true) outLine(`\n${nextSteps(command(to), name, rows).join("\n")}`);
  }).catch((error: unknown) => {
    if (json === true) outLine("[]");
    throw error;
  });
}

const checkExists = (to: Target, api: JetStreamApi, name: string): Promise<unknown> =>
  api.call(`CONSUMER.INFO.${COMMANDS_STREAM}.${name}`).catch((error: unknown) => {
    if (hasCode(error, CODES.consumerNotFound))
      throw new CliError(`the fleet has no device ${name}: "${command(to)}" lists the devices`);
  });

/** It repeats only the context, because other flags can hold a password. */
const command = ({ globals: { contextName: context } }: Target): string =>
  `frond ${context ? `--context ${shellWord(context)} ` : ""}fleet`;

function nextSteps(fleet: string, name: string, rows: readonly ReadingRow[]): string[] {
  const check = `  ${fleet} ls ${shellWord(name)}`;
  if (rows.length === 0)
    return [
      "Next, publish a reading on the device:",
      `  mosquitto_pub -t ${shellWord(`telemetry/${name}/tank/level`)} -m 4.2`,
      "If it does not arrive within a few seconds, check the device's link and backlog:",
      check,
    ];
  const chart = ["Next, see a chart on the device's page:", `  ${fleet} serve --readings`];
  const silent = rows.filter((row) => row.silent).length;
  if (silent === 0) return chart;
  const summary = `${silent} of ${counted(rows.length, "subject")} ${silent === 1 ? "is" : "are"} silent`;
  return [
    `${summary}. If the device is online and has no backlog, check the sensor:`,
    check,
    ...chart,
  ];
}

function table(rows: readonly ReadingRow[]): string {
  const notes = rows.map((row) => [silenceNote(row), timeNote(row)].filter(Boolean).join(". "));
  const hasNotes = notes.some(Boolean);
  const lines = rows.map(({ subject, time, age, text, size, silent }, i) => {
    const value = printable(
      text.length > MAX_VALUE
        ? `${text.slice(0, MAX_VALUE)}… (cut from ${bytes(size)})`
        : text || "(empty)",
    );
    const cells = [
      // Long subjects differ at their end.
      subject.length > MAX_SUBJECT ? `…${subject.slice(1 - MAX_SUBJECT)}` : subject,
      time.replace(/\.\d+/, ""),
      roughDuration(1000 * age),
      ...(hasNotes ? [notes[i] || "-"] : []),
    ];
    return { cells, state: silent ? colour("yellow", value) : value };
  });
  return aligned(["SUBJECT", "TIME", "AGE", ...(hasNotes ? ["NOTE"] : []), "VALUE"], lines).join(
    "\n",
  );
}
