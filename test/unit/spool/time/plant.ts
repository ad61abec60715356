/** A spool with `timestamp` below a simulated hub, on a machine whose clock can be wrong. */
import type { SpoolSettings } from "../../../../src/spool/index.ts";
import { Harness, type Sent, sentOf } from "../harness.ts";
import { SimulatedHub } from "../simulated-hub.ts";

export const [SECOND, HOUR, DAY] = [1000, 3_600_000, 86_400_000];

export interface Reading {
  readonly time: string;
  readonly value: number;
  readonly time_uncertain?: true;
}

export const readingOf = ({ body }: Sent): Reading => JSON.parse(body) as Reading;

export class Plant {
  readonly h: Harness;
  readonly hub: SimulatedHub;
  /** The true time of each reading. Its index is its value. */
  readonly published: number[] = [];
  /** How far the machine's clock is ahead. */
  error = 0;
  /** Sees each transmission, also one that the line then loses. */
  onSend: (message: Sent) => void = () => {};

  constructor(settings: Partial<SpoolSettings> = {}, seed = 1, error = 0) {
    const all = { timestamp: "json", confirm: "stream", urgent: ["t.alarm"], ...settings } as const;
    this.h = new Harness(all, seed, 8192, error);
    this.error = error;
    this.hub = new SimulatedHub(this.h);
  }

  get now(): number {
    return this.h.epoch + this.h.host.now - this.error;
  }

  measure(count = 1, subject = "t.level"): void {
    for (let i = 0; i < count; i++)
      this.h.publish(subject, String(this.published.push(this.now) - 1));
    this.h.advance(10);
  }

  setClock(error: number): void {
    this.h.epoch += error - this.error;
    this.error = error;
  }

  suspend(time: number): void {
    this.h.epoch += time;
    if (this.h.uptime !== null) this.h.uptime += time;
  }

  restart(how: "stop" | "kill" | "powerOff", downFor: number, error = this.error): void {
    this.hub.line = null;
    this.h.restart(how, downFor, () => this.setClock(error));
  }

  /** Like a restart after `powerOff`, but loses nothing. */
  reboot(downFor: number, error: number): void {
    this.h.host.wait((done) => this.h.spool.queue.log.sync(done));
    this.restart("powerOff", downFor, error);
  }

  tellHubTime(roundTrip = 20): void {
    this.h.spool.times?.clock.told(this.now, roundTrip);
  }

  connect(window?: number): void {
    this.hub.connect(window);
    const { line } = this.hub;
    if (line === null) return;
    const send = line.send.bind(line);
    line.send = (record, reply) => {
      this.onSend(sentOf(record));
      return send(record, reply);
    };
  }

  /** Delivers the backlog. Returns the error of each stored time in seconds, with "?" if it is marked. */
  deliver(): string[] {
    if (this.hub.line === null) this.connect();
    this.hub.run(5 * SECOND, 100);
    const readings = [...this.hub.stream.values()].map(readingOf);
    return readings
      .toSorted((a, b) => a.value - b.value)
      .map((one) => `${Math.round(this.errorOf(one) / SECOND)}${one.time_uncertain ? "?" : ""}`);
  }

  errorOf({ time, value }: Reading): number {
    return Date.parse(time) - (this.published[value] ?? NaN);
  }
}
