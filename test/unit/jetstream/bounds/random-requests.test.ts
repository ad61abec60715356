/**
 * Seeded bursts of large and odd requests. Each API request is answered, no call does much counted
 * work without yielding, the counted memory stays near its budget, and all of it is released.
 */
import { equal, ok } from "node:assert/strict";
import { test } from "node:test";
import { Random } from "../../storage/virtual-host.ts";
import { Harness, type Headers, SECOND } from "../harness.ts";
import { backupWith, restore } from "../migration/transfers.ts";
import { assertReleased, assertSliced, MIB, times } from "./sizes.ts";
import { seedsOf } from "../../../support/seeds.ts";

const ODD_SUBJECTS = ["", ".", ">", "a..b", ">.a", "a b", "é.😀", "$JS.API.>", "x".repeat(70_000)];
const ODD_NUMBERS = [-1, 0, 1, 3, 1000, 2 ** 31, 2 ** 53];
const ODD_BODIES = ["{", "[]", "null", "[".repeat(5000), "{}".repeat(20_000), '{"offset":"1"}'];
const FEATURES = {
  allow_direct: true,
  allow_atomic: true,
  allow_msg_ttl: true,
  allow_rollup_hdrs: true,
};

class Client {
  /** The API requests that must get a response. */
  asked = 0;
  readonly #h: Harness;
  readonly #random: Random;
  #stream = "S";

  constructor(h: Harness, random: Random) {
    this.#h = h;
    this.#random = random;
  }

  act(): void {
    this.#stream = this.#random.pick(["S", "S", "S", "T"]);
    this.#random.pick([...this.#streamActions(), ...this.#consumerActions()])();
  }

  #streamActions(): (() => void)[] {
    const [h, random, name] = [this.#h, this.#random, this.#stream];
    const get = (body: object) => h.send(`$JS.API.DIRECT.GET.${name}`, this.#text(body), "", "out");
    return [
      () => this.#api(`STREAM.CREATE.${name}`, this.#streamConfig()),
      () => this.#api(`STREAM.UPDATE.${name}`, this.#streamConfig()),
      () => this.#api("STREAM.DELETE.T", {}),
      () =>
        this.#api(`STREAM.INFO.${name}`, {
          subjects_filter: this.#filter(),
          deleted_details: true,
          offset: this.#number(),
        }),
      () => this.#api("STREAM.LIST", { subject: this.#filter() }),
      () => this.#api(`STREAM.PURGE.${name}`, { filter: this.#filter(), keep: this.#number() }),
      () =>
        this.#api(`STREAM.MSG.GET.${name}`, {
          [random.pick(["last_by_subj", "next_by_subj"])]: this.#filter(),
        }),
      () =>
        this.#api(`STREAM.SNAPSHOT.${name}`, {
          deliver_subject: "out",
          chunk_size: this.#number(),
        }),
      () =>
        restore(
          h,
          backupWith(times(random.pick([1, 40]), () => this.#text({}))),
          { name: "T" },
          MIB,
        ),
      () => get({ multi_last: this.#filters(), up_to_seq: this.#number() }),
      () => get({ next_by_subj: this.#filter(), batch: this.#number() }),
      () => this.#publish(),
      () => this.#publish(),
    ];
  }

  #consumerActions(): (() => void)[] {
    const [h, random] = [this.#h, this.#random];
    const name = `${this.#stream}.${random.pick(["C", "D", "E"])}`;
    const create = (): void =>
      this.#api(`CONSUMER.CREATE.${name}`, {
        stream_name: this.#stream,
        config: {
          filter_subjects: this.#filters(),
          deliver_policy: random.pick(["all", "last", "last_per_subject"]),
          ack_policy: "explicit",
          max_ack_pending: this.#number(),
          inactive_threshold: random.pick([1, 60 * SECOND, 60 * SECOND]),
          ...random.pick([{ deliver_subject: "out" }, { max_waiting: this.#number() }]),
        },
      });
    const pull = (): void => {
      const body = this.#text({ batch: this.#number(), group: "g".repeat(random.pick([0, 5000])) });
      for (let i = random.pick([1, 100]); i > 0; i--)
        h.send(`$JS.API.CONSUMER.MSG.NEXT.${name}`, body, "", "out");
    };
    return [
      create,
      create,
      pull,
      () => h.send(`$JS.API.CONSUMER.RESET.${name}`, "", "", "out"),
      () => this.#api(`CONSUMER.${random.pick(["INFO", "DELETE", "PAUSE"])}.${name}`, {}),
      () => this.#api(`CONSUMER.LIST.${this.#stream}`, { offset: this.#number() }),
    ];
  }

  #publish(): void {
    const random = this.#random;
    const tail = random.pick(["", ".v", ".v", ".a".repeat(1500), `.${"x".repeat(3000)}`]);
    const id = random.below(1e6);
    const headers = random.pick<(i: number) => Headers>([
      () => ({}),
      (i) => ({ "Nats-Msg-Id": `${id}-${i}`.padEnd(i % 50 === 0 ? 20_000 : 200, "x") }),
      (i) => ({ "Nats-Batch-Id": id, "Nats-Batch-Sequence": i + 1 }),
      (i) => ({ "Nats-TTL": 1 + i, "Nats-Rollup": "sub" }),
      (i) => ({ "Nats-Schedule": `${"0,".repeat(i)} 0 0 1 1 *`, "Nats-Schedule-Target": "S.t" }),
    ]);
    for (let i = 0; i < (tail.length > 2 ? 150 : 1000); i++) {
      this.#h.send(`${this.#stream}.${random.below(20_000)}${tail}`, "", headers(i));
    }
  }

  #streamConfig(): object {
    const [random, name] = [this.#random, this.#stream];
    const sources = times(random.pick([2, 30, 11_000]), (i) => ({ name: i === 0 ? "S" : `O${i}` }));
    const variant = random.pick([
      { allow_msg_schedules: name === "S" },
      { max_msgs_per_subject: this.#number() },
      { subjects: [`${name}.>`, ...this.#filters()] },
      { metadata: Object.fromEntries(times(5000, (i) => [i, ""])) },
      { retention: random.pick(["interest", "workqueue"]) },
      { sources },
    ]);
    return { name, subjects: [`${name}.>`], ...FEATURES, ...variant };
  }

  #filter(): string {
    const random = this.#random;
    if (random.chance(0.2)) return random.pick(ODD_SUBJECTS);
    return `${this.#stream}.${random.pick([">", "*", "*.v", "7.>", `${"*.".repeat(1400)}>`])}`;
  }

  #filters(): string[] {
    const name = this.#stream;
    return this.#random.pick([
      () => [this.#filter()],
      () => [this.#filter(), this.#filter()],
      () => times(2000, (i) => `${name}.${i}.*`),
      () => times(2000, (i) => `${name}.*.x${i}`),
      () => times(100, (i) => `*${".*".repeat(i)}`),
      () => times(20, (i) => `${name}.${i}${".*".repeat(1500)}`),
    ])();
  }

  #number(): number {
    return this.#random.pick(ODD_NUMBERS);
  }

  #text(body: object): string {
    return this.#random.chance(0.05) ? this.#random.pick(ODD_BODIES) : JSON.stringify(body);
  }

  #api(subject: string, body: object): void {
    this.#h.send(`$JS.API.${subject}`, this.#text(body), "", "response");
    this.asked++;
  }
}

for (const seed of seedsOf(2)) {
  test(`large and odd requests stay within the bounds on work and memory (seed ${seed})`, () => {
    const random = new Random(seed);
    const h = new Harness({ accounts: { A: {}, B: {} } });
    // A request is decoded in one step, whose length this bound limits.
    h.js.options = { ...h.js.options, bounds: { ...h.js.options.bounds, requestValues: 50_000 } };
    const client = new Client(h, random);
    let answered = 0;
    h.memoryLimit = random.pick([2, 16]) * MIB;
    h.bus().listen("response", () => answered++);
    h.bus().listen("out", () => {});
    h.addStream({ subjects: ["S.>"], ...FEATURES });
    for (let burst = 0; burst < 30; burst++) {
      for (let i = random.between(1, 6); i > 0; i--) client.act();
      equal(h.api("INFO", "", "B").streams, 0);
      h.advance(500);
      equal(answered, client.asked, `responses after burst ${burst}`);
      // Decoding a request at the limit of `request_values` takes 13 slices.
      assertSliced(h, 16, `in burst ${burst}`);
      // Each kind of data has a small guaranteed share, and one backup is always possible.
      const assured = h.js.accounts.get("A")?.transfers.size === 0 ? 2 * MIB : 6 * MIB;
      ok(h.memory.used < h.memoryLimit + assured, `${h.memory.used} bytes after burst ${burst}`);
    }
    assertReleased(h);
  });
}
