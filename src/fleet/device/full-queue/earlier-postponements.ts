/**
 * The commands that a full queue has postponed, and whose delay has not run out. A hub that loses its
 * newest state can return to any of them, and its consumer then sends nothing for the rest of that delay.
 */
import { json, type Millis } from "../../../core/index.ts";
import type { Log } from "../../../storage/index.ts";
import { FULL_DELAY } from "../../contract/names.ts";
import type { DeviceClocks } from "../hub-clock.ts";

const NOTE = "postponed";
const VERSION = 1;
const MAX_COMMANDS = 1024;
/** On a full disk, all notes and the latest removals must fit into the log's mark. */
const MAX_SAVED = 100;

const { int } = json;
const LIST = json.record("postponed", { version: int, date: int, commands: json.listOf(int) });

type Notes = Pick<Log, "getNote" | "setNote">;

export class EarlierPostponements {
  readonly #log: Notes;
  readonly #clocks: DeviceClocks;
  /** By stream sequence, oldest first: the end of the delay, and whether the consumer has been asked. */
  readonly #commands = new Map<number, { readonly until: Millis; isAsked: boolean }>();
  #isSaved = true;

  constructor(log: Notes, clocks: DeviceClocks) {
    this.#log = log;
    this.#clocks = clocks;
    const read = json.readStruct(log.getNote(NOTE) ?? "", LIST);
    if (!read.ok || read.value.version !== VERSION) return;
    const { date, commands } = read.value;
    // A clock that has gone back says nothing about the downtime.
    const start = clocks.now() - Math.max(0, clocks.date() - date);
    for (let at = 0; at + 1 < commands.length; at += 2)
      this.add(commands[at] ?? 0, start + Math.min(FULL_DELAY, 1000 * (commands[at + 1] ?? 0)));
    this.#isSaved = false;
  }

  add(seq: number, until: Millis): void {
    const commands = this.#commands;
    if (until <= this.#clocks.now()) return;
    commands.delete(seq);
    commands.set(seq, { until, isAsked: false });
    const [oldest = 0] = commands.keys();
    if (commands.size > MAX_COMMANDS) commands.delete(oldest);
    this.#isSaved = false;
  }

  /** The sequences of the newest commands that the consumer has not been asked for. They then count as asked. */
  takeUnasked(count: number): number[] {
    const taken = [...this.#commands].filter(([, { isAsked }]) => !isAsked).slice(-count);
    for (const [, command] of taken) command.isAsked = true;
    return taken.map(([seq]) => seq);
  }

  askAgain(): void {
    for (const command of this.#commands.values()) command.isAsked = false;
  }

  /** Call it every few seconds. */
  check(): void {
    const [commands, now] = [this.#commands, this.#clocks.now()];
    for (const [seq, { until }] of commands)
      if (until <= now && commands.delete(seq) && commands.size === 0) this.#isSaved = false;
    this.save();
  }

  save(): void {
    if (this.#isSaved) return;
    const now = this.#clocks.now();
    const commands = [...this.#commands]
      .slice(-MAX_SAVED)
      .flatMap(([seq, { until }]) => [seq, Math.ceil((until - now) / 1000)]);
    const list = { version: VERSION, date: Math.floor(this.#clocks.date()), commands };
    this.#log.setNote(NOTE, commands.length === 0 ? null : JSON.stringify(list));
    this.#isSaved = true;
  }
}
