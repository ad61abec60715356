/** A device's part in an audit: it answers with a fresh status, and carries out repairs. See `docs/internals/audit.md`. */
import { counted, json, type Millis, type Timer, utf8Bytes } from "../../core/index.ts";
import { textOf } from "../../storage/index.ts";
import {
  AUDIT_WAIT,
  REPAIR,
  type Repair,
  REPAIR_SUBJECT,
  REPAIR_VERSION,
} from "../contract/repair.ts";
import type { Device } from "../device/device.ts";
import { resultOf } from "../device/headers.ts";
import type { Command } from "../device/queue.ts";

const POLL: Millis = 20;
/** A reader's login can ask too, so the answers have a budget: this many, and then one in each interval. */
const [MAX_ANSWERS, ANSWER_INTERVAL]: readonly [number, Millis] = [200, 60_000];

/** The spool that has a device's readings. */
export interface Readings {
  readonly lastSeq: number;
  /** The previous run had no clean stop. */
  readonly followsCrash: boolean;
  /** The oldest message that waits, or Infinity. */
  readonly firstWaiting: number;
  /** The status's `history`. */
  history(asked: number, isFull: boolean): string;
  /** See `History.doubt`. */
  doubt(from: number): void;
  /** `refusal` is "" for a success, and null if the repair is to be tried again. */
  repair(repair: Repair, done: (refusal: string | null, count: number) => void): void;
}

export class Audits {
  readonly #device: Device;
  readonly #timer: Timer;
  readonly #repairs = new Set<Command>();
  #isRepairing = false;
  #question: { readonly seq: number; readonly until: Millis } | null = null;
  /** When the budget for answers is whole again. */
  #spentUntil: Millis = 0;

  constructor(device: Device) {
    this.#device = device;
    this.#timer = device.host.port.timer(() => this.#answerQuestion());
    for (const command of device.queue.commands.values())
      if (this.takes(command)) this.#repairs.add(command);
  }

  asked(): void {
    const { host } = this.#device;
    const now = host.now();
    if (this.#question === null) {
      if (this.#spentUntil - now >= MAX_ANSWERS * ANSWER_INTERVAL) return;
      this.#spentUntil = Math.max(this.#spentUntil, now) + ANSWER_INTERVAL;
    }
    const until = this.#question?.until ?? now + AUDIT_WAIT;
    this.#question = { seq: host.readings()?.lastSeq ?? 0, until };
    this.#timer.set(now);
  }

  takes({ request, subject }: Command): boolean {
    return request !== null && subject.endsWith(`.${REPAIR_SUBJECT}`);
  }

  add(command: Command): void {
    this.#repairs.add(command);
    this.#device.host.defer(() => this.check());
  }

  /** Starts the next repair. One that a stop has interrupted is simply repeated. */
  check(): void {
    const { queue, host, isClosing } = this.#device;
    for (const command of this.#isRepairing || isClosing ? [] : this.#repairs) {
      const validity = queue.commands.has(command.seq) ? queue.screen(command) : "removed";
      if (validity === "removed") this.#repairs.delete(command);
      if (validity !== "valid") continue;
      const content = queue.read(command);
      if (content === null) return;
      const [read, readings] = [json.readStruct(textOf(content.payload), REPAIR), host.readings()];
      if (!read.ok || read.value.version !== REPAIR_VERSION)
        return this.#end(command, "the request has an unknown format", 0);
      if (readings === null) return this.#end(command, "the device has no spool", 0);
      this.#isRepairing = true;
      return readings.repair(read.value, (refusal, count) =>
        host.defer(() => this.#end(command, refusal, count)),
      );
    }
  }

  close(): void {
    this.#timer.cancel();
  }

  #end(command: Command, refusal: string | null, count: number): void {
    const { queue, isClosing } = this.#device;
    this.#isRepairing = false;
    if (refusal === null || isClosing) return;
    this.#repairs.delete(command);
    const { header } = refusal === "" ? resultOf("done") : resultOf("failed", "repair refused");
    const payload = utf8Bytes(refusal || `sends ${counted(count, "reading")} again`);
    if (queue.commands.has(command.seq)) queue.answer(command.seq, { header, payload });
    this.check();
  }

  #answerQuestion(): void {
    const [device, question] = [this.#device, this.#question];
    if (question === null) return;
    const now = device.host.now();
    const isOnItsWay = (device.host.readings()?.firstWaiting ?? Infinity) <= question.seq;
    if (isOnItsWay && now < question.until) return this.#timer.set(now + POLL);
    this.#question = null;
    device.answerAudit(question.seq);
  }
}
