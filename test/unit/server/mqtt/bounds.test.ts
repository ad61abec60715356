/**
 * Seeded runs of large and odd MQTT requests. The server must stay within its memory budget, give
 * the thread back after a bounded amount of counted work, and keep serving another account.
 */
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { effort, type Engine } from "../../../../src/core/index.ts";
import { Random } from "../../../../src/testing/index.ts";
import { start, until } from "../peers.ts";
import { bytes, Client, field, overlapping, packet, sized, u16, userProperty } from "./client.ts";
import { seedsOf } from "../../../support/seeds.ts";

const KIB = 1024;
const [MAX_PAYLOAD, BUDGET] = [256 * KIB, 6144 * KIB];
/** The steps after which the test's clock ends a turn, and the most that one round may take. */
const [TURN_STEPS, MAX_STEPS] = [20_000, 500_000];
const STEPS_PER_SUBSCRIPTION = 100;
const CLIENTS = 4;

/** Records the peaks of work per event loop round, and of memory. Turns end by work, not by time. */
function meter(t: TestContext, engine: Engine) {
  const peak = { steps: 0, allocated: 0, memory: 0 };
  const { sublist } = engine.account("A");
  let [value, counted, allocated, roundStart] = [0, 0, 0, 0];
  const total = (): number =>
    counted + STEPS_PER_SUBSCRIPTION * (sublist.inserts + sublist.removes);
  const set = (next: number): void => {
    counted += Math.max(0, next - value);
    value = next;
    peak.memory = Math.max(peak.memory, engine.limits.features.used);
  };
  Object.defineProperty(effort, "steps", { get: () => value, set });
  Object.assign(engine.world, {
    isTurnOver: () => total() - roundStart > TURN_STEPS,
    allocate: (size: number) => ((allocated += size), Buffer.alloc(size)),
  });
  const endRound = (): void => {
    peak.steps = Math.max(peak.steps, total() - roundStart);
    peak.allocated = Math.max(peak.allocated, allocated);
    [roundStart, allocated] = [total(), 0];
    next = setImmediate(endRound);
  };
  let next = setImmediate(endRound);
  t.after(() => {
    clearImmediate(next);
    Object.defineProperty(effort, "steps", { value: 0, writable: true });
  });
  return peak;
}

const times = (count: number, make: (i: number) => string): string[] =>
  Array.from({ length: count }, (_, i) => make(i));

function publish(topic: string, payload: string, flags: number, id = 1, properties = ""): string {
  return packet(
    0x30 | flags,
    field(topic) + (flags > 1 ? u16(id) : "") + sized(properties) + payload,
  );
}

function subscribe(filters: string[], qos: number): string {
  return packet(0x82, u16(1) + sized("") + filters.map((one) => field(one) + bytes(qos)).join(""));
}

function requestsOf(random: Random): (() => string)[] {
  const qos = (): number => random.below(3);
  const deep = (): string => "a/".repeat(random.between(5000, 20_000)) + "a";
  const many = (): string[] => times(random.between(6000, 8000), (i) => `f/${i}`);
  const topic = "a/a/a/a/a/a/a/a";
  const alias = (n: number): string => bytes(0x23) + u16(n);
  const large = (): string => "x".repeat(random.between(100 * KIB, 200 * KIB));
  return [
    () => subscribe(many(), 0),
    () => packet(0xa2, u16(1) + sized("") + many().map(field).join("")),
    () =>
      subscribe(
        times(random.between(300, 500), (i) => `r/+/n${i}`),
        qos(),
      ),
    () =>
      subscribe(
        times(50, () => random.pick(["#", "r/#", "/", "+/+/+", "#/a", "$share//"])),
        qos(),
      ),
    () => subscribe(overlapping(8), 1 + random.below(2)) + publish(topic, large(), 2),
    () =>
      subscribe(
        overlapping(8).map((filter) => `${filter}/#`),
        1,
      ) + publish("a/".repeat(30_000), "x", 2),
    () =>
      subscribe(
        times(40, (i) => `$share/g${i}/s`),
        1,
      ) + publish("s", large(), 2),
    () => publish(deep(), "x", 0, 1, alias(1)) + publish("", "x", 0, 1, alias(1)).repeat(300),
    () => times(60, (i) => publish(deep(), "x", 0, 1, alias(i + 1))).join(""),
    () => times(12, (i) => publish("held", large(), 4, i + 1)).join(""),
    () => subscribe(["q"], 1) + times(12, () => publish("q", large(), 2)).join(""),
    () => publish("q", "x", qos() << 1, 99, userProperty("a", " ").repeat(random.below(5000))),
    () => times(500, (i) => packet(random.pick([0x40, 0x50, 0x62, 0x70]), u16(i + 1))).join(""),
  ];
}

for (const seed of seedsOf(2)) {
  test(`large and odd requests stay within the bounds on work and memory, seed ${seed}`, async (t) => {
    const random = new Random(seed);
    const account = (user: string) => ({ jetstream: true, users: [{ user, password: "pw" }] });
    const { server, log } = await start(t, {
      mqtt: { port: -1, jsApiTimeout: 600_000 },
      accounts: { A: account("a"), B: account("b") },
      maxPayload: MAX_PAYLOAD,
      maxPending: 2048 * KIB,
      maxFeatureMemory: BUDGET,
    });
    const { engine } = server.inner;
    const bystander = await Client.connect(server, { user: "b" });
    await bystander.subscribe("t", 1);
    const will = { topic: "will", payload: "x".repeat(30_000) };
    const connect = (): Promise<Client> => Client.connect(server, { user: "a", v5: true });
    const clients = [await Client.connect(server, { user: "a", v5: true, will })];
    const peak = meter(t, engine);
    const topics = times(500, (i) => `r/${i}/${i < 5 ? "a/".repeat(10_000) : ""}s`);
    await clients[0]?.process(topics.map((topic) => publish(topic, "x", 3)).join(""));
    await bystander.drain();
    const idle = engine.limits.features.chargeOf("A");

    for (const left = requestsOf(random); left.length > 0;) {
      const [request] = left.splice(random.below(left.length), 1);
      const at = random.below(CLIENTS);
      if (clients[at]?.isClosed !== false) clients[at] = await connect();
      await clients[at].process(request?.() ?? "");
      await bystander.publish("t", String(left.length), 1);
      assert.deepEqual(await bystander.payloads(), [String(left.length)]);
      // Each queue of a client may exceed the budget by the message that fills it.
      assert.ok(peak.memory <= BUDGET + CLIENTS * MAX_PAYLOAD, `${peak.memory} bytes`);
      assert.ok(peak.steps <= MAX_STEPS, `${peak.steps} steps for ${String(request)}`);
      assert.ok(peak.allocated <= 2 * BUDGET, `${peak.allocated} bytes for ${String(request)}`);
    }
    assert.ok(peak.memory > 2 * idle, "the requests were not counted");
    clients.forEach((client) => client.drop());
    await until("the release of memory", () => engine.limits.features.chargeOf("A") <= idle);
    assert.doesNotMatch(log.join("\n"), /internal error/i);
  });
}

for (const [name, filters, qos] of [
  ["overlapping filters at QoS 0", overlapping(5), 0],
  ["overlapping filters at QoS 1", overlapping(5), 1],
  ["shared groups", times(32, (i) => `$share/g${i}/a/#`), 1],
] as const) {
  test(`one round does not copy a large message for all ${name}`, async (t) => {
    const { server } = await start(t, { mqtt: true });
    const client = await Client.connect(server, { v5: true });
    await client.process(subscribe(filters, qos));
    const peak = meter(t, server.inner.engine);
    const payload = "0123".repeat(100 * KIB);
    await client.publish("a/a/a/a/a", payload, qos);
    for (const filter of filters) assert.ok((await client.message()).payload === payload, filter);
    await new Promise(setImmediate);
    assert.ok(peak.allocated < 20 * payload.length, `${peak.allocated} bytes`);
  });
}
