/** Finds the commands that wait at the hub, and gets a request past a device's full queue. */
import { inParallel } from "../../../runtime/in-parallel.ts";
import { ackPrefix, COMMANDS_STREAM, FULL_DELAY } from "../../../fleet/contract/names.ts";
import { type JetStreamApi } from "../api.ts";
import { type ConsumerInfo, filtersOf, readSomeConsumers, takenUpTo } from "../consumers.ts";
import { readAt, scan } from "../scan.ts";
import { hasProblem, readStatuses, type Report } from "../statuses.ts";
import { type Command, commandOf } from "./commands.ts";

const PARALLEL_SCANS = 16;
/** Up to this size, a needless repeat of a delivery costs little even on a slow line. */
const SMALL_BYTES = 4096;

export interface WaitingCommand extends Command {
  /** Of the payload. */
  readonly size: number;
}

/** What a device has not acknowledged, oldest first. */
export interface Waiting {
  readonly name: string;
  readonly consumer: ConsumerInfo;
  readonly report: Report | undefined;
  readonly commands: readonly WaitingCommand[];
}

/** Leaves out the devices for which nothing waits. */
export async function readWaiting(api: JetStreamApi, names: readonly string[]): Promise<Waiting[]> {
  if (names.length === 0) return [];
  const stream = await api.existingStream(COMMANDS_STREAM);
  const [consumers, reports] = await Promise.all([
    readSomeConsumers(api, stream, names),
    readStatuses(api, names).catch(() => null),
  ]);
  const found: Waiting[] = [];
  await inParallel(names, PARALLEL_SCANS, async (name) => {
    const consumer = consumers.get(name);
    if (!consumer || consumer.num_pending + consumer.num_ack_pending === 0) return;
    const commands: WaitingCommand[] = [];
    const range = {
      stream: COMMANDS_STREAM,
      from: takenUpTo(consumer) + 1,
      to: stream.state.last_seq,
    };
    for (const filter of filtersOf(consumer))
      await scan(api, { ...range, filter }, (one) =>
        commands.push({ ...commandOf(one), size: one.size }),
      );
    commands.sort((a, b) => a.seq - b.seq);
    found.push({ name, consumer, report: reports?.get(name), commands });
  });
  return found;
}

/** The device's `max_payload`, if it reports that a larger message closes its link. Only the text has that number. */
function exceededLimit(report: Report | null | undefined): number {
  const problem = report?.status?.problems?.find(({ code }) => code === "oversized_command");
  return Number(/max_payload of (\d+)/.exec(problem?.text ?? "")?.[1] ?? Infinity);
}

/** Whether the device cannot have received this command, because it is above that limit. */
export async function isOversized(
  api: JetStreamApi,
  report: Report | null | undefined,
  seq: number,
): Promise<boolean> {
  const limit = exceededLimit(report);
  if (limit === Infinity || seq <= (report?.status?.store?.seq ?? 0)) return false;
  const message = await readAt(api, COMMANDS_STREAM, seq);
  return message !== null && message.size + ownHeaderBytes(message.headers.text) > limit;
}

/** A direct get adds headers that a delivery does not have. */
const ownHeaderBytes = (text: string): number =>
  Buffer.byteLength(
    text.replaceAll(
      /^Nats-(Stream|Subject|Sequence|Time-Stamp|Num-Pending|Last-Sequence):.*\r\n/gm,
      "",
    ),
  );

/**
 * A device with a full queue still stores and syncs each delivery, but postpones it instead of acknowledging it.
 * This acknowledges such deliveries in its place, up to the last of `commands`. None is lost or reordered, and the queue
 * exceeds its limit by their size. Call the returned function to stop.
 */
export function passFullQueue(
  { nc }: JetStreamApi,
  { name, consumer, report, commands }: Waiting,
  force: boolean,
  onPassed: (isLast: boolean) => void,
): () => void {
  const last = commands.at(-1)?.seq ?? 0;
  const subs = [ackPrefix(name), `$JS.ACK._.*.${COMMANDS_STREAM}.${name}.`].map((prefix) =>
    nc.subscribe(`${prefix}>`, {
      callback(error, m) {
        if (error !== null || m.string() !== `-NAK ${FULL_DELAY}ms`) return;
        // The prefix is followed by the number of deliveries, and then by the command's sequence.
        const seq = Number(m.subject.split(".")[prefix.split(".").length]);
        if (!(seq <= last)) return;
        nc.publish(m.subject);
        onPassed(seq === last);
      },
    }),
  );
  const { stream_seq: seq, consumer_seq: deliveries } = consumer.delivered;
  const held = commands.find((one) => one.seq === seq);
  // The device renews its postponement only every few minutes, but it answers a repeat at once.
  if (held !== undefined && (force || hasProblem(report, "queue_full") || held.size <= SMALL_BYTES))
    nc.publish(`${ackPrefix(name)}1.${seq}.${deliveries}.0.0`, "-NAK");
  return () => {
    for (const sub of subs) sub.unsubscribe();
  };
}
