/** A program written against this release. It must compile against every later one. */
import { type DiscardEventOptions, startServer } from "frond";
import { startLeaf } from "frond/browser";
import {
  AddError,
  type AddReport,
  FleetError,
  type FleetErrorCode,
  FleetManager,
  type ForgetReport,
  type InitReport,
  type Problem,
  type ProblemCode,
  type PruneReport,
  type RequestRow,
  type RequestState,
  type SentRequest,
  type StreamFleet,
} from "frond/fleet";

const server = await startServer({
  leafnodes: { remotes: [{ url: "tls://hub", fleet: { requestsOnly: true } }] },
});
const options: DiscardEventOptions = { discards: true, failures: true };
const leaf = await startLeaf({ remotes: [{ url: "wss://hub" }] });
for (const events of [server.events(options), leaf.events(options)]) {
  for await (const event of events) {
    if (event.type === "spool.discarded") console.log(event.spool, event.reason, event.count);
  }
}

/** Programs build these types by hand in their own tests, so a new member must be optional. */
const problem: Problem = { code: "other", scope: "device", text: "", remedy: "" };
export let list: StreamFleet = {
  now: 0,
  maxAge: 0,
  devices: [
    { name: "a", state: "online", problems: [], backlog: { msgs: 0, bytes: 0, oldest_age: 0 } },
  ],
  gaps: [],
  problems: [problem],
};
export let rows: RequestRow[] = [{ id: "1", name: "a", state: "done", answer: "", error: null }];
export let sent: SentRequest = { id: "1", devices: [], sent: [], warnings: [] };
export let added: AddReport = { added: [], existing: [], updated: [], notes: [] };
export let forgotten: ForgetReport = { discarded: 0, isConnected: false };
export let pruned: PruneReport = { deleted: 0, kept: 0, forgotten: 0, gaps: [] };
export let created: InitReport = {
  streams: [{ name: "", action: "kept", subjects: [], replicas: 1, maxAge: 0, maxBytes: 0 }],
  notes: [],
  warnings: [],
};

/** Programs handle every member of these unions, so a new member must be opt-in. */
const states: Record<RequestState, number> = {
  done: 0,
  failed: 0,
  timeout: 0,
  expired: 0,
  waiting: 0,
  queued: 0,
  cancelled: 0,
  lost: 0,
  unknown: 0,
};
const errors: Record<FleetErrorCode, number> = {
  BAD_ARGUMENT: 0,
  NO_FLEET: 0,
  NO_DEVICE: 0,
  NO_REQUEST: 0,
  ID_IN_USE: 0,
  NO_JETSTREAM: 0,
  DENIED: 0,
  UNAVAILABLE: 0,
  REFUSED: 0,
};
const problems: Record<ProblemCode, number> = {
  missing_permission: 0,
  oversized_command: 0,
  not_added: 0,
  store_failed: 0,
  queue_full: 0,
  excluded_subject: 0,
  failing_command: 0,
  unanswerable_request: 0,
  duplicate_device: 0,
  results_denied: 0,
  results_not_stored: 0,
  spool_failed: 0,
  spool_full: 0,
  readings_denied: 0,
  readings_waiting: 0,
  discards: 0,
  spool_near_limit: 0,
  credentials_expiring: 0,
  credentials_expired: 0,
  away_too_long: 0,
  store_changed: 0,
  consumer_settings: 0,
  unreadable_status: 0,
  other: 0,
  stream_full: 0,
  account_full: 0,
  stray_commands: 0,
  stale_max_age: 0,
  ttl_refused: 0,
  super_cluster: 0,
};

const fleet = new FleetManager(await server.connect(), { domain: "hub", timeout: 5000 });
try {
  created = await fleet.init({ maxAge: 0, maxBytes: 1, replicas: 3, subjects: ["c.{{name()}}"] });
  added = await fleet.add(["a"], { replicas: 1 });
  sent = await fleet.request("*", "reboot", new Uint8Array(), {
    id: "1",
    ttl: 1000,
    attempts: 1,
    answerTimeout: 1000,
    onStart: (id) => console.log(id.length),
  });
  rows = await fleet.results(sent.id, {
    devices: ["a"],
    wait: true,
    signal: AbortSignal.timeout(1000),
    onProgress: (all) => all.forEach(({ state }) => states[state]++),
  });
  rows = await fleet.cancel(sent.id);
  pruned = await fleet.prune({ results: 0 });
  forgotten = await fleet.forget("a");
  list = await fleet.list();
  for (const { code } of list.problems) problems[code]++;
} catch (error) {
  if (error instanceof AddError) added = error.report;
  if (error instanceof FleetError) errors[error.code]++;
}
