/** Runs `frond fleet readings`. Subjects and values come from a device, and are escaped. */
import { printable } from "../../../../../core/index.ts";
import { COMMANDS_STREAM } from "../../../../../fleet/contract/names.ts";
import { type ReadingRow, readingsPrefix } from "../../../../../fleet/contract/readings.ts";
import { CODES, hasCode, type JetStreamApi } from "../../../../../fleet/manager/api.ts";
import { cannot } from "../../../../../fleet/manager/errors.ts";
import { checkNames } from "../../../../../fleet/manager/members.ts";
import { readingRow, readLatest } from "../../../../../fleet/manager/readings/latest.ts";
import { counted } from "../../../../../fleet/manager/words.ts";
import { roughDuration } from "../../../../../monitoring/link-status.ts";
import type { Target } from "../../../client/connect.ts";
import { CliError } from "../../../errors.ts";
import { bytes, colour, outLine } from "../../../text/output.ts";
import { aligned, safeJson } from "../../../text/peer-text.ts";
import { shellWord } from "../../../text/shell-words.ts";
import { warn, withManager } from "../streams/manager.ts";
import { silenceNote, silentFirst, timeNote, withRemedy } from "./notes.ts";

const [MAX_SUBJECT, MAX_VALUE] = [60, 200];

export interface ReadingsFlags {
  readonly json?: boolean;
}

export function printReadings(
  to: Target,
  name: string,
  subject: string,
  { json }: ReadingsFlags,
): Promise<void> {
  checkNames([name]);
  const prefix = readingsPrefix(name);
  const filter = subject.startsWith(prefix) ? subject : prefix + subject;
  if (/\s|\.\.|\.$|\.>\./.test(filter))
    throw new CliError(
      printable(`"${subject}" is no valid subject, such as tank.level or 'tank.>'`),
    );
  return withManager(to, async ({ api }) => {
    const { sensors, now, gaps } = await readLatest(api, filter).catch(cannot("read the readings"));
    const rows = sensors.map((sensor) => readingRow(sensor, now())).sort(silentFirst);
    if (rows.length === 0 && (await isUnknown(api, name)))
      throw new CliError(`the fleet has no device ${name}: "${command(to)}" lists the devices`);
    // Indentation would multiply the size of a deeply nested value.
    if (json === true) outLine(`[${rows.map((row) => safeJson(row, 0)).join(",\n ")}]`);
    else if (rows.length > 0) outLine(table(rows));
    else outLine(printable(`The hub has no readings on ${filter}`));
    for (const gap of gaps) warn(withRemedy(gap, name));
    if (json !== true) outLine(`\n${nextSteps(command(to), name, rows).join("\n")}`);
  }).catch((error: unknown) => {
    if (json === true) outLine("[]");
    throw error;
  });
}

const isUnknown = (api: JetStreamApi, name: string): Promise<boolean> =>
  api.call(`CONSUMER.INFO.${COMMANDS_STREAM}.${name}`).then(
    () => false,
    (error: unknown) => hasCode(error, CODES.consumerNotFound),
  );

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
