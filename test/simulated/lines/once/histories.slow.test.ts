/**
 * Random outages beyond the duplicate window, crashes and restores, with Frond at each hop. The stream
 * must have each message once. A restored hub may lack only what it had stored after its copy was made.
 */
import { deepEqual } from "node:assert/strict";
import { test } from "node:test";
import { Random } from "../../../../src/testing/simulator/random.ts";
import { seedsOf } from "../../../support/seeds.ts";
import { MINUTE, SECOND } from "../site.ts";
import { run } from "../virtual-time.ts";
import { Chain, type Name } from "./chain.ts";

const STEPS = 25;

class History {
  readonly chain: Chain;
  readonly random: Random;
  /** The messages that a restore has taken from the store that held them. */
  readonly excused = new Set<number>();
  readonly steps: string[] = [];
  #hubCopy: { readonly path: string; readonly numbers: Set<number> } | null = null;
  #deviceCopy: string | null = null;

  constructor(chain: Chain, random: Random) {
    this.chain = chain;
    this.random = random;
  }

  async step(): Promise<void> {
    const { chain, random } = this;
    const name = random.pick<Name>(chain.hasSite ? ["hub", "site", "device"] : ["hub", "device"]);
    const line = chain.hasSite && random.chance(0.4) ? chain.lan : chain.wan;
    const time = random.pick([SECOND, 20 * SECOND, 5 * MINUTE, 20 * MINUTE]);
    const faults: Record<string, () => unknown> = {
      outage: () => (chain.cut(line), run(time)),
      silence: () => (line.forget(), run(time)),
      freeze: async () => {
        chain.wan.pauseHub();
        await run(Math.min(time, MINUTE));
        chain.wan.resumeHub();
      },
      stop: () => chain.restart(name, time),
      crash: () => chain.crash(name, time),
      hubCopy: () => this.#copyOrRestoreHub(time),
      deviceCopy: () => this.#copyOrRestoreDevice(time),
    };
    const fault = random.pick(Object.keys(faults));
    chain.publish(random.pick([1, 20, 300]), ["t.a", "t.b", "t.alarm"]);
    await run(random.between(50, 1500));
    this.steps.push(
      `${chain.published} ${fault} ${name} ${line === chain.lan ? "lan" : "wan"} ${time}`,
    );
    await faults[fault]?.();
    if (random.chance(0.7)) chain.wan.isOn = chain.lan.isOn = true;
    await run(random.pick([SECOND, 5 * SECOND, 30 * SECOND]));
  }

  async #copyOrRestoreHub(time: number): Promise<void> {
    const { chain } = this;
    const copy = this.#hubCopy;
    if (copy !== null) chain.cut();
    const numbers = new Set((await chain.stored()).arrivals.keys());
    this.#hubCopy = copy === null ? { path: chain.copy("hub"), numbers } : null;
    if (copy === null) return;
    for (const number of numbers) if (!copy.numbers.has(number)) this.excused.add(number);
    await chain.restart("hub", time, copy.path);
  }

  /** The spool is empty at a restore, so that the restore itself takes no message. */
  async #copyOrRestoreDevice(time: number): Promise<void> {
    const { chain } = this;
    const copy = this.#deviceCopy;
    this.#deviceCopy = copy === null ? chain.copy("device") : null;
    if (copy === null) return;
    await chain.drain();
    await chain.restart("device", time, copy);
  }
}

for (const seed of seedsOf(12))
  test(`each message is stored once (seed ${seed})`, async (t) => {
    const random = new Random(seed);
    const chain = await Chain.start(t, {
      seed,
      site: (["none", "queue", "spool"] as const)[seed % 3] ?? "none",
      spool: seed % 2 === 0 ? "batch: true" : "",
      jetstream: random.pick(["", "domain: hub"]),
      up: random.pick([64, 2000]),
    });
    const history = new History(chain, random);
    for (let step = 0; step < STEPS; step++) await history.step();
    await chain.drain();
    const { arrivals, repeats } = await chain.stored();
    const numbers = Array.from({ length: chain.published }, (_, i) => i + 1);
    const lost = numbers.filter((one) => !arrivals.has(one) && !history.excused.has(one));
    const found = { lost: lost.length, firstLost: lost[0], repeats };
    const text = `${JSON.stringify(found)}\n${history.steps.join("\n")}`;
    deepEqual(found, { lost: 0, firstLost: undefined, repeats: 0 }, text);
  });
