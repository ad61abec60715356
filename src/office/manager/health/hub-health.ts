/** The state of the hub's storage: what a Frond hub reports about it, and how long it keeps readings. */
import { printable } from "../../../core/index.ts";
import { COMMANDS_STREAM } from "../../../fleet/contract/names.ts";
import { type Problem, problemOf } from "../../../fleet/contract/problems.ts";
import { READINGS_STREAM } from "../../../fleet/contract/readings.ts";
import type { Retention } from "../../../fleet/contract/rows.ts";
import { NANOS } from "../../../fleet/contract/settings.ts";
import { clockOf, type JetStreamApi } from "../api.ts";
import { reasonText } from "./stream-list.ts";

/** The member `frond` of the account's info. nats-server has none. */
export interface HubHealth {
  readonly refuses_writes?: string;
  readonly short_of_disk?: string;
  readonly unclean_stop?: string;
  readonly expiry_delayed?: boolean;
  readonly confined?: readonly ConfinedDevice[];
  readonly offline_consumers?: readonly OfflineConsumers[];
  readonly refused_logins?: readonly RefusedLogin[];
}

/** A device that keeps dialling with a login that has ended. */
export interface RefusedLogin {
  readonly login: string;
  readonly cause: "revoked" | "expired";
  /** Its last attempt, in milliseconds since 1970. */
  readonly at: number;
}

/** The consumers of one stream that the hub cannot open. It lists only the first names, and one reason. */
interface OfflineConsumers {
  readonly stream: string;
  readonly count: number;
  readonly names: readonly string[];
  readonly reason: string;
}

/** A device whose messages a stream has refused or evicted within a day, because of `frond.confine`. */
export interface ConfinedDevice {
  readonly stream: string;
  readonly name: string;
  readonly resource: "subjects" | "space";
  /** Its part of what the stream holds. */
  readonly share: number;
  readonly refused: number;
  readonly evicted: number;
  readonly subjects: readonly string[];
  /** The number of such devices in this stream. The hub lists only the largest. */
  readonly owners: number;
}

/** In seconds. The first readings of a fleet, or one backlog, say little about its rate. */
const MIN_SPAN = 3600;
const MIN_SHARE = 0.1;

export function healthProblems(health: HubHealth = {}): Problem[] {
  const { refuses_writes: refusal, short_of_disk: shortage, unclean_stop: loss } = health;
  // The consumers of devices are reported with their devices.
  const offline = health.offline_consumers?.filter(({ stream }) => stream !== COMMANDS_STREAM);
  return [
    ...(offline ?? []).map(offlineConsumerProblem),
    refusal !== undefined && problemOf("hub_refuses_writes", `The hub refuses writes: ${refusal}`),
    shortage !== undefined &&
      problemOf("hub_disk_low", `The hub is short of disk space: ${shortage}`),
    loss !== undefined && problemOf("hub_unclean_stop", `The hub has stopped uncleanly. ${loss}`),
    health.expiry_delayed === true &&
      problemOf(
        "hub_expiry_delayed",
        "The hub's date has advanced by over a day since its last run, and it will soon delete what has expired",
      ),
  ].filter((problem) => problem !== false);
}

function offlineConsumerProblem({ stream, count, names, reason }: OfflineConsumers): Problem {
  const more = count > names.length ? ` and ${count - names.length} more` : "";
  const which = printable(`${names.join(", ")}${more} of ${stream}`);
  const text = count === 1 ? `The consumer ${which} is` : `The consumers ${which} are`;
  return problemOf("hub_consumer_offline", `${text} offline${reasonText(reason)}`);
}

/** Undefined without readings, and if the login may not ask. */
export async function readRetention(api: JetStreamApi): Promise<Retention | undefined> {
  const stream = await api.stream(READINGS_STREAM, false).catch(() => null);
  if (stream === null || stream.state.messages === 0) return undefined;
  const { config, state } = stream;
  const span = Math.max(0, clockOf(stream)() - Date.parse(state.first_ts ?? "")) / 1000;
  const share = Math.max(
    0,
    state.bytes / config.max_bytes,
    state.messages / (config.max_msgs ?? -1),
  );
  const maxAge = config.max_age / NANOS / 1000 || Infinity;
  const expected =
    span >= MIN_SPAN || share >= MIN_SHARE ? Math.min(maxAge, span / share) : Infinity;
  return {
    span: Math.round(span),
    ...(expected < Infinity && { expected: Math.round(expected) }),
    ...(maxAge < Infinity && { max_age: maxAge }),
  };
}
