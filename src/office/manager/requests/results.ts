/**
 * Reads the states of a request, and waits for them. Waiting polls the hub, because a subscription
 * would be announced to every device.
 */
import { setTimeout as sleep } from "node:timers/promises";
import type { RequestRow } from "../../../fleet/contract/rows.ts";
import type { JetStreamApi } from "../api.ts";
import { codeOf, FleetError } from "../errors.ts";
import { Ledger } from "./ledger.ts";
import { type Note, writeNotes } from "./records.ts";
import { rowsOf, verdictOf } from "./rows.ts";
import { findings, survey, type Survey } from "./survey.ts";

const [MIN_POLL, MAX_POLL] = [100, 1000];
/** The pauses before the first polls for a request that has just been sent. */
const FIRST_POLLS = [20, 40, 100, 200];
const [MIN_SURVEY_PAUSE, MAX_SURVEY_PAUSE] = [1000, 15_000];
/** A pause is this share of the time waited so far, and at least this multiple of the last survey's time. */
const [BACKOFF, REST_FACTOR] = [1 / 8, 4];
/** `lost` and `unknown` end a wait when they have lasted this long. In a cluster, that covers an election. */
const [DOUBT_TIME, CLUSTER_DOUBT_TIME] = [3000, 20_000];

export interface ResultsOptions {
  /** Only the rows of these devices. */
  readonly devices?: readonly string[] | undefined;
  /** Resolves only when no request is `waiting` or `queued`. The wait outlasts outages of the hub. */
  readonly wait?: boolean | undefined;
  /** Ends the wait. The promise then resolves with the states so far, and the request stays in place. */
  readonly signal?: AbortSignal | undefined;
  /** Called during the wait, whenever the states may have changed. */
  readonly onProgress?: ((rows: RequestRow[]) => void) | undefined;
}

/**
 * An expired message leaves no ID at the hub. A delete marker has none of its headers, and a republish
 * or a source selects only by subject, so it would also store every plain command.
 */
export const noRequest = (id: string, { stream }: Survey): FleetError =>
  new FleetError(
    "NO_REQUEST",
    stream.expiry_delayed === true
      ? `the hub shows no request with the ID ${id}, but it hides expired ones after its start. If its date is wrong, correct it now, and they return`
      : `the hub has no request with the ID ${id}. If another client published it, it may have expired at the hub before "frond fleet result" first saw it. A device that took it in time can still report a result`,
  );

/** An online device answers before a survey would be worth its calls. Null if some have not. */
async function readFirstResults(
  api: JetStreamApi,
  id: string,
  sent: readonly Note[],
  { devices, signal }: ResultsOptions,
): Promise<RequestRow[] | null> {
  const names = devices ?? sent.map(({ name }) => name);
  const ledger = new Ledger(api, { id, names, withAnswers: true });
  for (const note of sent) ledger.apply(note);
  if (names.length === 0 || ledger.entries.length < names.length) return null;
  for (const pause of FIRST_POLLS) {
    await sleep(pause, null, { signal });
    await ledger.updateResults(true);
    if (ledger.open.length === 0) return rowsOf(ledger, { cases: new Map() });
  }
  return null;
}

async function surveyAndRecord(
  api: JetStreamApi,
  ledger: Ledger,
  isRefresh: boolean,
): Promise<Survey> {
  const found = await survey(api, ledger, isRefresh);
  // A login that may only read gets the same states.
  await writeNotes(api, findings(ledger, found)).catch(() => null);
  return found;
}

/** `sent` has all notes of the ID, if this manager has just sent it. */
export async function readResults(
  api: JetStreamApi,
  id: string,
  options: ResultsOptions,
  sent: readonly Note[] = [],
): Promise<RequestRow[]> {
  const first =
    options.wait === true && (await readFirstResults(api, id, sent, options).catch(() => null));
  if (first) return first;
  const ledger = new Ledger(api, { id, names: options.devices, withAnswers: true });
  let found: Survey | null = null;
  while (found === null) {
    found = await surveyAndRecord(api, ledger, false).catch((error: unknown) =>
      options.wait === true && options.signal?.aborted !== true && isOutage(api, error)
        ? sleep(MAX_POLL, null)
        : Promise.reject(error),
    );
  }
  if (ledger.entries.length === 0) throw noRequest(id, found);
  return rowsOf(ledger, options.wait === true ? await wait(api, ledger, found, options) : found);
}

const isOutage = ({ nc }: JetStreamApi, error: unknown): boolean =>
  error instanceof FleetError && error.code === "UNAVAILABLE" && !nc.isClosed();

function progressOf(ledger: Ledger, found: Survey): "open" | "doubtful" | "ended" {
  const verdicts = ledger.open.map((entry) => verdictOf(entry, found));
  if (
    verdicts.some(
      ({ state, isPassing }) => isPassing === true || state === "waiting" || state === "queued",
    )
  )
    return "open";
  return verdicts.some(({ state }) => state === "lost" || state === "unknown")
    ? "doubtful"
    : "ended";
}

async function wait(
  api: JetStreamApi,
  ledger: Ledger,
  first: Survey,
  { signal, onProgress }: ResultsOptions,
): Promise<Survey> {
  const began = performance.now();
  const pause = (min: number, max: number): number =>
    Math.min(max, Math.max(min, BACKOFF * (performance.now() - began)));
  const doubtTime = first.stream.cluster?.name ? CLUSTER_DOUBT_TIME : DOUBT_TIME;
  let [found, surveyedAt, nextSurvey, doubtedAt] = [
    first,
    began,
    began + MIN_SURVEY_PAUSE,
    Infinity,
  ];
  for (let shown = ""; ;) {
    const progress = progressOf(ledger, found);
    doubtedAt = progress === "doubtful" ? Math.min(doubtedAt, performance.now()) : Infinity;
    if (progress === "ended" || surveyedAt >= doubtedAt + doubtTime) return found;
    const version = `${surveyedAt} ${ledger.open.length}`;
    if (version !== shown) onProgress?.(rowsOf(ledger, found));
    shown = version;
    if (await sleep(pause(MIN_POLL, MAX_POLL), false, { signal }).catch(() => true)) return found;
    const now = performance.now();
    try {
      if (now < nextSurvey) await ledger.updateResults(true);
      else {
        [found, surveyedAt] = [await surveyAndRecord(api, ledger, true), now];
        nextSurvey =
          now +
          pause(
            Math.max(MIN_SURVEY_PAUSE, REST_FACTOR * (performance.now() - now)),
            MAX_SURVEY_PAUSE,
          );
      }
    } catch (error) {
      // A hub that is starting or stopping has no JetStream for a moment.
      if (!isOutage(api, error) && codeOf(error) !== "NO_JETSTREAM") throw error;
      doubtedAt = Infinity;
    }
  }
}
