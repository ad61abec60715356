/** Deals with what waits at the hub ahead of a change: replaced changes, oversized commands and a full queue. */
import { setTimeout as sleep } from "node:timers/promises";
import { inParallel } from "../../../runtime/in-parallel.ts";
import { printable } from "../../../core/index.ts";
import { type Change, CONFIG_SUBJECT, unverifiedChange } from "../../../fleet/contract/change.ts";
import { COMMANDS_STREAM } from "../../../fleet/contract/names.ts";
import { type JetStreamApi } from "../../manager/api.ts";
import {
  isOversized,
  passFullQueue,
  readWaiting,
  type Waiting,
  type WaitingCommand,
} from "../../manager/requests/blocked.ts";
import { cancelAt, deleteCommands } from "../../manager/requests/cancel.ts";
import { readAt } from "../../manager/scan.ts";
import { hasProblem } from "../../manager/statuses.ts";
import { nameIn } from "../../manager/subjects.ts";
import { someOf } from "../../manager/words.ts";
import type { Warn } from "../errors.ts";
import { replacedBy } from "./plan.ts";

const PARALLEL_DEVICES = 16;
/** Without `force`, a full queue gets at most this much more. */
const [MAX_EXTRA_MIB, MAX_EXTRA_COMMANDS] = [64, 10_000];
const POLL_INTERVAL = 100;
/** A status can report a full queue late, so a device has this long to show it by postponing a repeated delivery. */
const ANSWER_TIME = 3000;

/** The devices of one request's ID. */
export interface Round {
  readonly id: string;
  readonly devices: readonly string[];
}

interface Clearing {
  readonly api: JetStreamApi;
  readonly warn: Warn;
  readonly force: boolean;
}

/** The commands that are ahead of each device's request. */
async function readAhead(api: JetStreamApi, rounds: readonly Round[]): Promise<Waiting[]> {
  const ids = new Map(
    rounds.flatMap(({ id, devices }) => devices.map((name) => [name, id] as const)),
  );
  return (await readWaiting(api, [...ids.keys()])).flatMap(
    ({ name, consumer, report, commands }) => {
      const at = commands.findIndex(({ id }) => id === ids.get(name));
      return at > 0 ? { name, consumer, report, commands: commands.slice(0, at) } : [];
    },
  );
}

/** Call it after the change is stored, so that an interruption leaves no device without a change. */
export async function withdrawAhead(
  { api, warn, force }: Clearing,
  rounds: readonly Round[],
  latestOf: (device: string) => Change,
): Promise<void> {
  const { config } = await api.existingStream(COMMANDS_STREAM);
  const found: (WaitingCommand & { name: string; text: string; stays?: boolean })[] = [];
  await inParallel(
    await readAhead(api, rounds),
    PARALLEL_DEVICES,
    async ({ name, report, commands }) => {
      // Other devices need a command on a shared subject too.
      const isOwn = ({ subject }: WaitingCommand): boolean => nameIn(config, subject) === name;
      const replaced = replacedBy(latestOf(name), await changesIn(api, commands.filter(isOwn)));
      for (const command of commands) {
        const { id, seq, subject } = command;
        if (replaced.some((one) => one.seq === seq))
          found.push({
            ...command,
            name,
            text: `withdrew the waiting change ${id}, which this one replaces`,
          });
        else if (await isOversized(api, report, seq)) {
          const what = `${id === "" ? `a command on ${subject}` : `the request ${id}`}, which is above the device's max_payload`;
          const stays = !force || !isOwn(command);
          const remedy = isOwn(command)
            ? '"frond fleet push --force" deletes it'
            : `It is the message ${seq} of ${COMMANDS_STREAM}`;
          found.push({
            ...command,
            name,
            stays,
            text: stays ? `the change waits behind ${what}. ${remedy}` : `deleted ${what}`,
          });
        }
      }
    },
  );
  // The newest goes first, because deleting the oldest lets the hub send the next.
  const doomed = found.filter(({ stays }) => stays !== true).sort((a, b) => b.seq - a.seq);
  const told = found.filter(({ stays }) => stays === true);
  for (const [id, own] of Map.groupBy(doomed, (one) => one.id)) {
    if (id === "")
      await deleteCommands(
        api,
        own.map(({ seq }) => seq),
      );
    // A full queue keeps even an answered change unacknowledged.
    const open =
      id === ""
        ? null
        : await cancelAt(
            api,
            id,
            own.map(({ name }) => name),
          );
    told.push(...own.filter(({ name }) => open?.has(name) !== false));
  }
  for (const [text, own] of Map.groupBy(told, (one) => one.text))
    warn(printable(`${someOf([...new Set(own.map(({ name }) => name))].sort())}: ${text}`));
}

async function changesIn(
  api: JetStreamApi,
  commands: readonly WaitingCommand[],
): Promise<{ seq: number; change: Change }[]> {
  const changes = [];
  for (const { id, seq, subject } of commands) {
    if (id === "" || !subject.endsWith(`.${CONFIG_SUBJECT}`)) continue;
    const message = await readAt(api, COMMANDS_STREAM, seq);
    const change = message && unverifiedChange(Buffer.from(message.data).toString());
    if (change !== null) changes.push({ seq, change });
  }
  return changes;
}

const isOnline = ({ consumer }: Waiting): boolean => consumer.push_bound === true;

/** Lets the requests pass full queues during `work`, and afterwards for as long as that makes progress. */
export async function pastFullQueues<T>(
  { api, warn, force }: Clearing,
  rounds: readonly Round[],
  work: () => Promise<T>,
): Promise<T> {
  // The requests are stored, and `work` reports a fault of the hub.
  const ahead = await readAhead(api, rounds).catch(() => []);
  const fits = ({ commands }: Waiting): boolean =>
    force ||
    (commands.length <= MAX_EXTRA_COMMANDS &&
      commands.reduce((sum, { size }) => sum + size, 0) <= MAX_EXTRA_MIB * 2 ** 20);
  const tell = (devices: readonly Waiting[], text: string): void => {
    if (devices.length > 0) warn(`${someOf(devices.map(({ name }) => name))}: ${text}`);
  };
  const full = ahead.filter(({ report }) => hasProblem(report, "queue_full"));
  tell(
    full.filter((one) => !fits(one)),
    'the command queue is full, and too many commands are ahead of the change. Cancel them, or let "frond fleet push --force" add them to the queue',
  );
  const blocked = new Set(full.filter(fits));
  const unreported = new Set(
    ahead.filter(
      (one) =>
        !full.includes(one) && fits(one) && isOnline(one) && one.consumer.num_ack_pending > 0,
    ),
  );
  const started = performance.now();
  let passedAt = started;
  const stops = ahead.filter(fits).map((device) =>
    passFullQueue(api, device, force, (isLast) => {
      unreported.delete(device);
      passedAt = performance.now();
      if (isLast) blocked.delete(device);
      else blocked.add(device);
    }),
  );
  try {
    const result = await work();
    // A program may have made room meanwhile.
    const left =
      blocked.size + unreported.size === 0 ? [] : await readAhead(api, rounds).catch(() => []);
    const names = new Set(left.map(({ name }) => name));
    for (const devices of [blocked, unreported])
      for (const one of devices) if (!names.has(one.name)) devices.delete(one);
    const isPassing = (): boolean =>
      (unreported.size > 0 && performance.now() < started + ANSWER_TIME) ||
      (performance.now() < passedAt + api.timeout && [...blocked].some(isOnline));
    while (isPassing()) await sleep(POLL_INTERVAL);
    tell(
      [...blocked],
      "the change waits behind a full command queue. It passes only while this command runs and the device is online, so repeat the command then",
    );
    if (stops.length > 0) await api.nc.flush().catch(() => null);
    return result;
  } finally {
    for (const stop of stops) stop();
  }
}
