/** Builds a device's status from the health of its link and from its command queue. */
import { goQuote, isTextSubset, latin1ToUtf8, type Millis, printable } from "../../core/index.ts";
import { type DeviceProblem, type Status, STATUS_VERSION } from "../../fleet/contract/status.ts";
import type { Device } from "../../fleet/device/device.ts";
import { commandLosses, queueStatus } from "../../fleet/device/queue-status.ts";
import { remoteHealth, type SpoolView } from "../../monitoring/index.ts";
import { streamProblems } from "../../monitoring/endpoints/jetstream-health.ts";
import { spoolProblems } from "../../monitoring/link-health.ts";
import type { Remote } from "../../runtime/remotes/remote.ts";
import { FROND_VERSION } from "../../runtime/version.ts";
import { hubUrl } from "./login.ts";
import type { FleetServer } from "./slot.ts";
import { mirrorProblems } from "./mirrors.ts";

const MAX_PROBLEMS = 4;
/** A denied reading stays a problem for this time. */
const DENIAL_TIME: Millis = 3_600_000;
const MAX_TEXT = 120;

/** When the device's credentials expire, in seconds since 1970, or 0. */
export interface Expiries {
  readonly jwt: number;
  readonly cert: number;
}

const seconds = (time: Millis): number => Math.floor(time / 1000);
const short = (text: string): string => printable(text).slice(0, MAX_TEXT);

/** A spool reconnects to learn new permissions, and forgets its refusal until the new link has judged the backlog. */
const lastRefusals = new WeakMap<Device, string>();

function problemsOf({ state }: SpoolView, device: Device, now: Millis): DeviceProblem[] {
  const [{ error, isFull }, { hub }] = [state, device];
  const isUnjudged = state.msgs > 0 && hub !== null && now < hub.link.opened + hub.answerTime;
  const refusal = state.refusal || (isUnjudged && lastRefusals.get(device)) || "";
  lastRefusals.set(device, refusal);
  return spoolProblems({ error, full: isFull, refusal });
}

/** The remote's own export lists stop readings on purpose. */
function deniedReadings({ hub }: Device, { options }: Remote, now: Millis): DeviceProblem[] {
  const denied = hub?.deniedReading ?? null;
  if (denied === null || now > denied.at + DENIAL_TIME) return [];
  const covers = (rule: string): boolean => isTextSubset(latin1ToUtf8(denied.subject), rule);
  if (options.denyExports.some(covers) || options.allowExports?.some(covers) === false) return [];
  return [
    { code: "readings_denied", text: `has no permission to publish to ${goQuote(denied.subject)}` },
  ];
}

/** The first of the device's own streams that fails `/healthz`. MQTT's clients depend on some of them. */
function failedStream({ jetstream }: FleetServer): DeviceProblem[] {
  const view = jetstream.service?.view;
  for (const name of view?.accountNames() ?? []) {
    const account = view?.account(name);
    const [first] = account ? streamProblems(name, account) : [];
    if (first) return [{ code: "stream_failed", text: `has a fault: ${first.error}` }];
  }
  return [];
}

function wrongClock(server: FleetServer, { identity }: Remote): DeviceProblem[] {
  const fault = server.spools.service?.ofRemote(identity)?.spool.times?.clock.fault;
  return fault ? [{ code: "wrong_clock", text: `has a clock that is ${fault}: it needs NTP` }] : [];
}

function waitingChange({ changeDelay }: Device): DeviceProblem[] {
  const text = `cannot finish a configuration change, because ${changeDelay}`;
  return changeDelay === "" ? [] : [{ code: "change_waiting", text }];
}

export function deviceStatus(
  server: FleetServer,
  remote: Remote,
  device: Device,
  expiries: Expiries,
): Status {
  const now = server.platform.clock.now();
  const spools = server.spools.service?.views().filter((one) => one.remoteId === remote.id) ?? [];
  const { spool, dropped } = remoteHealth({ engine: server.engine, now, spools }, remote);
  const { queue } = device;
  const discards = [
    ...(spool?.losses ?? []).map(({ cause, count }) => [cause, count] as const),
    ["dropped", dropped] as const,
    ...Object.entries(commandLosses(queue)).map(
      ([cause, count]) => [`command_${cause}`, count] as const,
    ),
  ].filter(([, count]) => count > 0);
  const problems = [
    ...device.problems,
    ...deniedReadings(device, remote, now),
    ...spools.flatMap((one) => problemsOf(one, device, now)),
    ...failedStream(server),
    ...mirrorProblems(server, remote, device, now),
    ...waitingChange(device),
    ...wrongClock(server, remote),
  ]
    .slice(0, MAX_PROBLEMS)
    .map(({ code, text }) => ({ code, text: short(text) }));
  return {
    version: STATUS_VERSION,
    frond: FROND_VERSION,
    uptime: seconds(now - server.started),
    unclean_stops: server.runs.uncleanStops,
    backlog: {
      msgs: spool?.msgs ?? 0,
      bytes: spool?.bytes ?? 0,
      oldest_age: seconds(spool?.oldestAge ?? 0),
      ...(spool && spool.discardsIn !== null && { discards_in: seconds(spool.discardsIn) }),
    },
    discards: Object.fromEntries(discards),
    ...queueStatus(queue),
    ...(problems[0] && { problem: problems[0].text, problems }),
    ...(remote.lastError && {
      last_error: short(remote.lastErrorText),
      last_error_age: seconds(now - (remote.lastErrorAt ?? now)),
    }),
    hub_url: short(hubUrl(remote.currentUrl)),
    ...(expiries.jwt > 0 && { jwt_expires: expiries.jwt }),
    ...(expiries.cert > 0 && { cert_expires: expiries.cert }),
  };
}
