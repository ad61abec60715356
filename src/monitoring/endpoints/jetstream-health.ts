/** JetStream's checks of `/healthz`: it runs, every stored stream is recovered, and writes work. */
import { quoteText } from "../../core/index.ts";
import type { JetStreamAccountView, JetStreamView } from "../jetstream-view.ts";
import type { MonitorState } from "../state.ts";

export interface JetStreamHealthOptions {
  readonly account?: string;
  readonly stream?: string;
  readonly consumer?: string;
  /** Only check that JetStream runs. */
  readonly jsEnabledOnly?: boolean;
  /** Do not check JetStream. */
  readonly jsServerOnly?: boolean;
}

export interface JetStreamProblem {
  /** 404 if what was asked for does not exist, else 503. */
  readonly code: number;
  readonly type: "JETSTREAM" | "ACCOUNT" | "STREAM" | "CONSUMER";
  readonly account: string;
  readonly stream?: string;
  readonly consumer?: string;
  readonly error: string;
}

export function jetStreamProblems(
  state: MonitorState,
  options: JetStreamHealthOptions,
): JetStreamProblem[] {
  const view = state.jetstream;
  if (options.jsServerOnly === true || !state.engine.options.jetstream) return [];
  if (view === null) {
    return [{ code: 503, type: "JETSTREAM", account: "", error: "JetStream not enabled (10076)" }];
  }
  if (options.jsEnabledOnly === true) return [];
  const { account = "" } = options;
  const names = account === "" ? view.storedAccountNames() : [account];
  // An expired account makes the server unhealthy only for a request that names it.
  const valid = names.filter((name) => state.account(name)?.expired !== true);
  if (account !== "" && valid.length === 0 && view.storedAccountNames().includes(account)) {
    const error = `JetStream account '${account}' is expired`;
    return [{ code: 503, type: "ACCOUNT", account, error }];
  }
  const problems = valid.flatMap((name) => storageProblems(state, view, name, options.stream));
  const missing = problems.length === 0 && account !== "" ? missingAsset(view, options) : null;
  return missing === null ? problems : [missing];
}

function storageProblems(
  state: MonitorState,
  view: JetStreamView,
  name: string,
  only = "",
): JetStreamProblem[] {
  const account = view.account(name);
  if (account === null) {
    // The files of an account whose JetStream was switched off are no problem.
    const isUnknown = (state.engine.accounts.get(name)?.spec ?? null) === null;
    if (!isUnknown || !view.storedAccountNames().includes(name)) return [];
    const error = `JetStream account '${name}' could not be resolved`;
    return [{ code: 503, type: "ACCOUNT", account: name, error }];
  }
  return streamProblems(name, account, only);
}

/** The streams of an account that are offline or cannot be written. It does not read the disk. */
export function streamProblems(
  name: string,
  account: JetStreamAccountView,
  only = "",
): JetStreamProblem[] {
  if (account.isUnlisted) {
    const error = `JetStream account '${name}' could not be recovered`;
    return [{ code: 503, type: "ACCOUNT", account: name, error }];
  }
  const faults = account.offlineStreams.map((stream) => [stream, "could not be recovered"]);
  for (const { name: stream, writeError } of account.streams()) {
    if (writeError !== "") faults.push([stream, `write error: ${writeError}`]);
  }
  return faults
    .filter(([stream]) => only === "" || stream === only)
    .map(([stream = "", fault]) => {
      const error = `JetStream stream '${name} > ${stream}' ${fault}`;
      return { code: 503, type: "STREAM", account: name, stream, error };
    });
}

function missingAsset(
  view: JetStreamView,
  { account = "", stream = "", consumer = "" }: JetStreamHealthOptions,
): JetStreamProblem | null {
  const streams = [...(view.account(account)?.streams() ?? [])];
  const where = `on account ${quoteText(account)}`;
  if (streams.length === 0) {
    const error = `JetStream account ${quoteText(account)} not found`;
    return { code: 404, type: "ACCOUNT", account, error };
  }
  if (stream === "") return null;
  const found = streams.find(({ name }) => name === stream);
  if (found === undefined) {
    const error = `JetStream stream ${quoteText(stream)} not found ${where}`;
    return { code: 404, type: "STREAM", account, stream, error };
  }
  if (consumer === "" || [...found.consumers()].some(({ name }) => name === consumer)) return null;
  if (found.hasOfflineConsumer(consumer)) {
    const error = `JetStream consumer '${account} > ${stream} > ${consumer}' could not be recovered`;
    return { code: 503, type: "CONSUMER", account, stream, consumer, error };
  }
  const what = `JetStream consumer ${quoteText(consumer)} not found`;
  const error = `${what} for stream ${quoteText(stream)} ${where}`;
  return { code: 404, type: "CONSUMER", account, stream, consumer, error };
}
