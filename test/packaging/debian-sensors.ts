/** An MQTT sensor on each of these devices of `debian-fleet.ts`. It publishes five numbered readings a second. */
import { ok } from "node:assert/strict";
import { execFile } from "node:child_process";
import { setTimeout as sleep } from "node:timers/promises";
import { until } from "../support/until.ts";
import { asOffice, hub, namespaceOf } from "./debian-fleet.ts";

const READ = "frond --context acme fleet readings '*' --csv | grep -o 'pump-.-reading-[0-9]*'";

export class Sensors {
  /** The readings that a device has acknowledged. */
  readonly acknowledged: string[] = [];
  readonly #devices: readonly string[];
  readonly #stopping = new AbortController();
  #running: Promise<void>[] = [];

  constructor(devices: readonly string[]) {
    this.#devices = devices;
  }

  start(): void {
    this.#running = this.#devices.map((name) => this.#sense(name));
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    await Promise.all(this.#running);
  }

  /** Waits until each device has acknowledged a further reading. */
  async nextReadings(): Promise<void> {
    const start = this.acknowledged.length;
    for (const name of this.#devices)
      await until(`a reading of ${name}`, () =>
        this.acknowledged.slice(start).some((value) => value.startsWith(name)),
      );
  }

  /** Waits for those that were acknowledged so far. Resolves with all that the hub has, including repeats. */
  async assertHubHasReadings(): Promise<string[]> {
    const wanted = [...this.acknowledged];
    for (const name of this.#devices) ok(wanted.some((value) => value.startsWith(name)));
    let missing = wanted;
    return until(
      () => `the readings ${missing.join(" ")}`,
      async () => {
        const values = (await hub.run(asOffice(READ))).out.split("\n");
        const stored = new Set(values);
        missing = wanted.filter((value) => !stored.has(value));
        return missing.length === 0 && values;
      },
    );
  }

  async #sense(name: string): Promise<void> {
    for (let n = 0; !this.#stopping.signal.aborted; n++, await sleep(200)) {
      const value = `${name}-reading-${n}`;
      const words = `netns exec ${namespaceOf(name)} mosquitto_pub -d -q 1 -t tank/level -m ${value}`;
      const log = await new Promise<string>((resolve) =>
        execFile("ip", words.split(" "), { timeout: 30_000 }, (_, out) => resolve(out)),
      );
      if (log.includes("received PUBACK")) this.acknowledged.push(value);
    }
  }
}
