/** Collects the commands that all of their devices have taken, and deletes them with few calls. */
import { inParallel } from "../../../runtime/in-parallel.ts";
import { COMMANDS_STREAM } from "../../../fleet/contract/names.ts";
import { type JetStreamApi, type StreamInfo, WIDEST_PURGE } from "../api.ts";
import { type Consumers, filtersOf, receiversIn, takenUpTo } from "../consumers.ts";
import { deleteCommands } from "../requests/cancel.ts";
import type { Command } from "../requests/commands.ts";

/** A purge by subject reads the whole stream. Several in a large one would occupy all workers of the hub's API. */
const [PARALLEL_PURGES, MAX_SMALL_STREAM] = [16, 20_000];
export const purgeWidth = (messages: number): number =>
  messages > MAX_SMALL_STREAM ? 1 : PARALLEL_PURGES;

const isOneToken = (subject: string): boolean => !subject.includes(".");

interface Device {
  readonly takenUpTo: number;
  /**
   * One purge deletes a device's oldest commands. It also moves the device's consumer, which could
   * then skip the commands of its other filters. Without this filter, they are deleted one by one.
   */
  filter: string | undefined;
  seqs: number[];
}

export class TakenCommands {
  /** The number of the other commands, and their IDs. */
  kept = 0;
  readonly keptIds = new Set<string>();
  hasRequests = false;
  readonly #api: JetStreamApi;
  readonly #width: number;
  readonly #receivers: (subject: string) => readonly string[];
  readonly #devices = new Map<string, Device>();
  /** All commands below this sequence are taken. */
  #end = 0;
  /** `WIDEST_PURGE` would leave such commands behind, and could move a consumer past one that waits. */
  #hasOneTokenSubject: boolean;

  /** Read the consumers first: a command that is stored after they have passed it was taken, and did not expire. */
  constructor(api: JetStreamApi, { config, state }: StreamInfo, consumers: Consumers) {
    this.#api = api;
    this.#hasOneTokenSubject = config.subjects?.some(isOneToken) ?? false;
    this.#width = purgeWidth(state.messages);
    this.#receivers = receiversIn(config, consumers);
    for (const [name, info] of consumers) {
      const [filter, other] = info ? filtersOf(info) : [];
      this.#devices.set(name, {
        takenUpTo: info ? takenUpTo(info) : 0,
        filter: other === undefined && filter !== ">" ? filter : undefined,
        seqs: [],
      });
    }
  }

  /** Call it for each stored command, in order. Returns the devices of one that is taken. */
  add({ id, seq, subject }: Command): readonly string[] {
    this.#hasOneTokenSubject ||= isOneToken(subject);
    const names = this.#receivers(subject);
    const devices = names.map((name) => this.#devices.get(name) as Device);
    if (devices.length > 1) for (const device of devices) device.filter = undefined;
    if (devices.length === 0 || devices.some((device) => seq > device.takenUpTo)) {
      this.kept++;
      this.keptIds.add(id);
      return [];
    }
    if (this.kept === 0) this.#end = seq + 1;
    this.hasRequests ||= id !== "";
    devices[0]?.seqs.push(seq);
    return names;
  }

  /** Resolves with the number of deleted commands. Those in `held` stay for a later call. */
  async delete(held: ReadonlySet<number> = new Set()): Promise<number> {
    const api = this.#api;
    const all = this.#hasOneTokenSubject ? 0 : this.#end;
    const end = [...held].reduce((a, b) => Math.min(a, b), all);
    let deleted = await api.purge(COMMANDS_STREAM, WIDEST_PURGE, end);
    let done = 0;
    await inParallel([...this.#devices.values()], this.#width, async (device) => {
      const { filter } = device;
      const seqs = device.seqs.filter((seq) => seq >= end);
      device.seqs = seqs.filter((seq) => held.has(seq));
      const last =
        filter === undefined
          ? 0
          : (seqs.findLast((seq) => seq < (device.seqs[0] ?? Infinity)) ?? 0);
      const purged = filter === undefined ? 0 : await api.purge(COMMANDS_STREAM, filter, last + 1);
      const singles = await deleteCommands(
        api,
        seqs.filter((seq) => seq > last && !held.has(seq)),
      );
      deleted += purged + singles;
      api.onProgress?.("Deleting commands", ++done / this.#devices.size);
    });
    return deleted;
  }
}
