/** Turns the results and the verdicts of a ledger into rows. */
import {
  ACK_ONLY_HEADER,
  ERROR_CODE_HEADER,
  ERROR_HEADER,
  LATE_HEADER,
  SENT_ONLY_HEADER,
  STATE_HEADER,
  TRUNCATED_HEADER,
} from "../../../fleet/contract/request.ts";
import type { RequestRow, RequestState } from "../../../fleet/contract/rows.ts";
import { dateOf } from "../device-row.ts";
import type { Stored } from "../stored.ts";
import { judge, unknown, type Verdict } from "./judge.ts";
import type { Entry, Ledger } from "./ledger.ts";
import type { Survey } from "./survey.ts";

/** Of several copies of a request, the one that can still run, or may have run, decides. */
const PRECEDENCE: readonly RequestState[] = [
  "queued",
  "waiting",
  "unknown",
  "lost",
  "expired",
  "cancelled",
];
const REPORTED = ["done", "failed", "timeout", "expired"] as const;
const REPEAT = "Repeat the request with the same ID";

export const reportedState = (text: string | undefined): RequestState =>
  REPORTED.find((one) => one === text) ?? "unknown";

export function reportedVerdict({ headers }: Stored): Verdict {
  const state = reportedState(headers.get(STATE_HEADER));
  if (state === "unknown")
    return unknown(`the device reports the state "${headers.get(STATE_HEADER)}"`);
  return { state, error: headers.get(ERROR_HEADER) ?? null };
}

export function verdictOf(entry: Entry, { cases }: Pick<Survey, "cases">): Verdict {
  if (entry.result !== undefined) return reportedVerdict(entry.result);
  if (entry.pruned !== undefined) return { state: reportedState(entry.pruned), error: null };
  const [first] = (cases.get(entry) ?? [])
    .map(judge)
    .sort((a, b) => PRECEDENCE.indexOf(a.state) - PRECEDENCE.indexOf(b.state));
  if (first !== undefined) return first;
  const refusal = entry.plan?.error;
  return unknown(
    `${refusal === undefined ? "its sender has not finished" : `it was not sent: ${refusal}`}. ${REPEAT}`,
  );
}

/** What a result adds to a row, apart from its verdict and its answer. */
export const resultMembers = (result: Stored | undefined): Partial<RequestRow> => ({
  error_code: result?.headers.get(ERROR_CODE_HEADER),
  truncated: Number(result?.headers.get(TRUNCATED_HEADER)) || undefined,
  finished: dateOf(result?.time ?? 0),
  ...(result?.headers.has(LATE_HEADER) === true && { late: true }),
  ...(result?.headers.has(ACK_ONLY_HEADER) === true && { ack_only: true }),
  ...(result?.headers.has(SENT_ONLY_HEADER) === true && { sent_only: true }),
});

export function rowsOf(ledger: Ledger, found: Pick<Survey, "cases">): RequestRow[] {
  const rows = ledger.entries.map((entry): RequestRow => {
    const { id, name, plan, copies, result, pruned } = entry;
    const { state, error, hint, needsAnswer } = verdictOf(entry, found);
    const [first = plan] = copies.values();
    // Programs may call `data.toString()`, so it is a Buffer however the result was read.
    const data = ledger.scope.withAnswers === true && result ? Buffer.from(result.data) : undefined;
    return {
      id,
      name,
      state,
      answer: data?.toString() ?? null,
      data,
      error,
      subject: first?.subject,
      sent: dateOf(first?.time ?? 0),
      ...(hint !== undefined && { hint }),
      ...(needsAnswer !== undefined && { needs_answer: needsAnswer }),
      ...resultMembers(result),
      ...(result === undefined && pruned !== undefined && { pruned: true }),
    };
  });
  const byText = new Intl.Collator("en", { numeric: true }).compare;
  return rows.sort((a, b) => byText(a.name, b.name));
}
