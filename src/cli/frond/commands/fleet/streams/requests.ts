/** Runs `frond fleet request`, `result`, `cancel` and `prune`. Answers come from devices, and are escaped. */
import { isUtf8 } from "node:buffer";
import { fstatSync } from "node:fs";
import { constants } from "node:os";
import { counted, printable } from "../../../../../core/index.ts";
import { CONFIG_SUBJECT } from "../../../../../fleet/contract/change.ts";
import {
  countRequests,
  markOf,
  REQUEST_LEVELS,
  requestSummary,
} from "../../../../../fleet/contract/rows.ts";
import type {
  FleetManager,
  PruneOptions,
  RequestOptions,
  RequestRow,
} from "../../../../../office/manager/index.ts";
import type { Target } from "../../../client/connect.ts";
import { cancelRequest } from "../../../../../office/manager/requests/cancel.ts";
import { pastFullQueues } from "../../../../../office/setup/push/clearance.ts";
import { CliError } from "../../../errors.ts";
import { readInput, readNames } from "../../../text/names.ts";
import { bytes, commas, outLine, warn } from "../../../text/output.ts";
import { aligned, safeJson, stateText } from "../../../text/peer-text.ts";
import { withManager } from "./manager.ts";
import { topicAdvice } from "../topics.ts";
import { CLEAR_LINE, withProgress } from "./progress.ts";

/** A table shows this much of each answer. */
const MAX_SHOWN = 200;
/** An answer that comes sooner is printed without progress. */
const PROGRESS_INTERVAL = 500;
/** A wait that lasts this long gets advice. */
const ADVICE_DELAY = 2000;
/** It suggests no repeat, because a program may be at work on the request, or may get both later. */
const QUEUED_NOTE =
  "A queued request waits for a program to subscribe and answer, and that program may already have it. For programs that never answer, see docs/fleets/fleet-reference.md#sending-and-cancelling";
const MAX_NAMED_DEVICES = 5;
const SIGNALS = ["SIGINT", "SIGTERM"] as const;

export interface ResultFlags {
  readonly wait?: boolean;
  readonly json?: boolean;
}

export type RequestFlags = RequestOptions &
  ResultFlags & { readonly names?: string; readonly file?: string; readonly answer?: boolean };

const note = (text: string): boolean => process.stderr.write(`${text}\n`);

/** Ends `work` at a signal, with `advice` as the error. */
export async function interruptible(
  advice: () => string,
  work: () => Promise<void>,
): Promise<void> {
  const { promise: stopped, reject } = Promise.withResolvers<never>();
  const stop = (signal: NodeJS.Signals): void => {
    if (process.stderr.isTTY) note("");
    reject(new CliError(`interrupted. ${advice()}`, 128 + constants.signals[signal]));
  };
  for (const signal of SIGNALS) process.once(signal, stop);
  try {
    await Promise.race([work(), stopped]);
  } finally {
    for (const signal of SIGNALS) process.off(signal, stop);
  }
}

const staysInPlace = (id: string): string =>
  `The request ${id} stays in place: see "frond fleet result ${id}" or "frond fleet cancel ${id}"`;

/** The likely mistakes behind open requests. The device cannot tell a slow program from one that never answers. */
function adviceFor(rows: readonly RequestRow[]): string[] {
  const open = rows.filter(({ state }) => state === "queued" || state === "waiting");
  const isUnexplained = ({ needs_answer, hint, subject = "" }: RequestRow): boolean =>
    needs_answer === true && hint === undefined && !subject.endsWith(CONFIG_SUBJECT);
  return [
    topicAdvice(open[0]?.subject ?? "") ?? [],
    open.some(isUnexplained) ? QUEUED_NOTE : [],
  ].flat();
}

/** A device's hint suggests a repeat, which is safe only for the devices that have given it. */
function hintFor(rows: readonly RequestRow[]): string[] {
  const hint = rows.find((row) => row.hint !== undefined)?.hint;
  if (hint === undefined) return [];
  const names = rows.filter((row) => row.hint === hint).map(({ name }) => name);
  if (names.length === rows.length) return [`The request is queued, because ${hint}`];
  const more = names.splice(MAX_NAMED_DEVICES).length;
  const rest = more > 0 ? ` and the ${commas(more)} others that "frond fleet result" marks` : "";
  return [`The request is queued, because ${hint}, but only to ${names.join(", ")}${rest}`];
}

/** Standard input is read only on request, because a `while read` loop would lose its lines. */
async function payloadOf(
  body: string | undefined,
  { file, names }: RequestFlags,
): Promise<string | Uint8Array> {
  if (file !== undefined && body !== undefined) throw new CliError("give either a body or --file");
  if (file === "-" && names === "-")
    throw new CliError("only one of --file and --names can read standard input");
  if (file !== undefined) return readInput("--file", file);
  const input = body === undefined && names !== "-" ? fstatSync(0) : null;
  if (input?.isFile() === true || input?.isFIFO() === true)
    warn(
      `The request has an empty payload. To send standard input, add "--file -". To send nothing without this warning, give '' as the body`,
    );
  return body ?? "";
}

export async function request(
  to: Target,
  args: readonly string[],
  flags: RequestFlags,
): Promise<void> {
  const given = flags.names === undefined ? args.slice(0, 1) : [];
  const [subject, text, extra] = args.slice(given.length);
  if (subject === undefined) throw new CliError("missing required argument 'subject'");
  if (extra !== undefined)
    throw new CliError("with --names, the arguments are only the subject and the body");
  const topic = topicAdvice(subject);
  if (topic !== null && /\s/.test(subject))
    throw new CliError(printable(`a subject has no spaces. ${topic}`));
  const body = await payloadOf(text, flags);
  const names = await readNames(given, flags.names);
  if (flags.names !== undefined && names.includes(subject))
    throw new CliError(
      printable(`"${subject}" is a device: with --names, the first argument is the subject`),
    );
  const isSingle = flags.names === undefined && names.length === 1 && !names[0]?.includes("*");
  let advice = "Nothing was sent";
  const onStart = (id: string): void => {
    advice = `Repeat the request with --id ${id} to send what is missing`;
  };
  const work = async (fleet: FleetManager): Promise<void> => {
    const { id, devices, sent, warnings } = await fleet.request(names, subject, body, {
      ...flags,
      noAnswer: flags.answer === false,
      onStart,
    });
    advice = staysInPlace(id);
    for (const warning of warnings) warn(warning);
    const had = devices.length - sent.length;
    const summary = `Sent the request ${id} to ${counted(sent.length, "device")}${had === 0 ? "" : `; ${commas(had)} had it already`}`;
    if (flags.wait !== true) {
      if (topic !== null) warn(topic);
      if (flags.json === true) return print(await fleet.results(id, { devices }), flags);
      if (process.stderr.isTTY || had > 0) note(summary);
      return outLine(id);
    }
    if (had > 0) note(summary);
    const changes = `.${subject}`.endsWith(`.${CONFIG_SUBJECT}`) ? [{ id, devices }] : [];
    const rows = await pastFullQueues({ api: fleet.api, warn, force: false }, changes, () =>
      waitFor(fleet, id, devices),
    );
    if (flags.json === true || !isSingle) print(rows, flags);
    else printAnswer(rows[0] as RequestRow);
    if (rows.some(({ state }) => state !== "done")) process.exitCode = 1;
  };
  return withManager(to, (fleet) =>
    interruptible(
      () => advice,
      () => work(fleet),
    ),
  );
}

export async function waitFor(
  fleet: FleetManager,
  id: string,
  devices?: readonly string[],
): Promise<RequestRow[]> {
  const { stderr } = process;
  let [line, shown] = ["", ""];
  let advice: string[] = [];
  const [given, adviseAt] = [new Set<string>(), performance.now() + ADVICE_DELAY];
  const onProgress = (rows: RequestRow[]): void => {
    fleet.api.onProgress = undefined;
    const reason = rows.find(({ state }) => state === "unknown")?.error;
    advice = [...adviceFor(rows), ...hintFor(rows)];
    line = printable(`Request ${id}: ${requestSummary(rows)}${reason ? ` (${reason})` : ""}`);
  };
  const timer = setInterval(() => {
    for (const text of advice) {
      if (given.has(text) || performance.now() < adviseAt) continue;
      given.add(text);
      note(`${stderr.isTTY ? CLEAR_LINE : ""}${printable(text)}`);
      if (stderr.isTTY) shown = "";
    }
    if (line !== shown)
      stderr.write(
        stderr.isTTY ? CLEAR_LINE + line.slice(0, (stderr.columns || 80) - 1) : `${line}\n`,
      );
    shown = line;
  }, PROGRESS_INTERVAL).unref();
  try {
    return await withProgress(fleet, fleet.results(id, { devices, wait: true, onProgress }));
  } finally {
    clearInterval(timer);
    if (stderr.isTTY) stderr.write(CLEAR_LINE);
  }
}

const withLineBreaks = (answer: string): string =>
  answer
    .replace(/\r?\n$/, "")
    .replaceAll("\r\n", "\n")
    .replaceAll(/[^\t\n]+/g, (text) => printable(text));

function printAnswer(row: RequestRow): void {
  const { id, name, state, answer, error, truncated } = row;
  if (answer) outLine(withLineBreaks(answer));
  if (truncated !== undefined) warn(`The answer was cut: it had ${bytes(truncated)}`);
  if (row.sent_only === true) note(`The request is ${state} (${markOf(row)})`);
  else if (markOf(row) !== "") warn(`The request is ${state} (${markOf(row)})`);
  if (state !== "done")
    throw new CliError(printable(`request ${id} to ${name}: ${state}${error ? `: ${error}` : ""}`));
}

export function print(rows: readonly RequestRow[], { json }: ResultFlags): void {
  if (json === true) {
    const plain = rows.map(({ data, ...row }) =>
      data === undefined || isUtf8(data) ? row : { ...row, answer_base64: data.toBase64() },
    );
    return outLine(safeJson(plain, 2));
  }
  // Scripts rely on one line for each device. The indent keeps an answer from passing for a row.
  const only =
    rows.length === 1 && process.stdout.isTTY ? withLineBreaks(rows[0]?.answer ?? "") : "";
  const below = only.includes("\n") ? [only.replaceAll(/^/gm, "  ")] : [];
  // The summary and the rows that need attention come last, where a long table leaves them visible.
  const order = Object.keys(REQUEST_LEVELS);
  const lines = rows
    .toSorted((a, b) => order.indexOf(b.state) - order.indexOf(a.state))
    .map((row) => {
      const { name, state, answer, error, truncated } = row;
      const inline = only === "" ? answer : below.length > 0 ? "(below)" : only;
      const whole = [error, inline].filter(Boolean).join(": ") || "-";
      const shown =
        whole.length > MAX_SHOWN && rows.length > 1
          ? `${whole.slice(0, MAX_SHOWN)}… (see --json)`
          : whole;
      const marks = [markOf(row), truncated !== undefined && `cut from ${bytes(truncated)}`].filter(
        Boolean,
      );
      const text = marks.length === 0 ? shown : `${shown} (${marks.join(", ")})`;
      return { cells: [name, state], state: stateText({ level: REQUEST_LEVELS[state], text }) };
    });
  outLine(
    [...aligned(["DEVICE", "STATE", "ANSWER"], lines), ...below, requestSummary(rows)].join("\n"),
  );
}

export function result(to: Target, id: string, flags: ResultFlags): Promise<void> {
  const work = async (fleet: FleetManager): Promise<void> => {
    const rows = await (flags.wait === true
      ? waitFor(fleet, id)
      : withProgress(fleet, fleet.results(id)));
    print(rows, flags);
    for (const text of adviceFor(rows)) note(printable(text));
    if (rows.some(({ state }) => state !== "done")) process.exitCode = 1;
  };
  return withManager(to, (fleet) =>
    interruptible(
      () => staysInPlace(id),
      () => work(fleet),
    ),
  ).catch((error: unknown) => {
    if (flags.json === true) outLine("[]");
    throw error;
  });
}

export function cancel(
  to: Target,
  id: string,
  flags: ResultFlags & { readonly force?: boolean },
): Promise<void> {
  return withManager(to, async (fleet) => {
    const rows = await withProgress(fleet, cancelRequest(fleet.api, id, flags.force));
    print(rows, flags);
    const { cancelled, expired, waiting, queued, unknown } = countRequests(rows);
    if (waiting + queued > 0)
      warn(
        `The hub had sent the request to ${counted(waiting + queued, "device")}, where it can still run`,
      );
    if (unknown > 0) warn(`The request may already have reached ${counted(unknown, "device")}`);
    if (waiting > 0 && flags.force !== true) warn("With --force, the hub stops repeating it");
    const isStopped = flags.force === true && waiting === 0 && queued + unknown > 0;
    if (cancelled === 0 && expired < rows.length && !isStopped)
      throw new CliError(`it is too late to cancel ${id}`);
  });
}

export function prune(to: Target, flags: PruneOptions): Promise<void> {
  return withManager(to, async (fleet) => {
    const { deleted, kept, forgotten, summarized, spared, gaps } = await withProgress(
      fleet,
      fleet.prune(flags),
    );
    outLine(
      `Deleted ${counted(deleted, "command")} that devices have taken, and kept ${commas(kept)}`,
    );
    if (flags.results !== undefined)
      outLine(
        `Deleted the results of ${counted(forgotten, "request")}${summarized ? `, and ${counted(summarized, "result")} of requests that are still open elsewhere` : ""}`,
      );
    if (spared !== undefined)
      outLine(
        `Kept ${counted(spared, "old result")} of open requests, which --include-open deletes`,
      );
    if (gaps.length > 0) throw new CliError(gaps.join("; "));
  });
}
