/** A front lets the devices' batches wait on its links while the cluster's stream is behind. */
import { deepEqual, equal, ok } from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { frontConfig, FrontSite } from "./front-site.ts";
import { MINUTE, SECOND } from "./site.ts";
import { clock, run, runUntil } from "./virtual-time.ts";

const { Client } = await import("./client.ts");
const { now } = await import("../../../src/runtime/clock.ts");

const STEP = 50;

/** Stands for a stream of nats-server: it queues all that arrives, and answers one message in `flow`. */
async function backlogSite(t: TestContext, count: number, config = frontConfig("x")) {
  const site = new FrontSite(t);
  await site.startMember("a");
  await site.start("x", config);
  const member = new Client(site.server("a"));
  const [arrived, live] = [member.subscribe("backlog.*"), member.subscribe("live")];
  const names = Array.from({ length: count }, (_, i) => `pump-${i}`);
  for (const name of names) await site.startDevice(name, ["x"]);
  const devices = names.map((name) => new Client(site.server(name)));
  const answers = devices.map((device, i) => device.subscribe(`_INBOX.${i}.>`));
  await run(5 * SECOND);
  const stream = { rate: 2000, flow: 1, done: 0, longestWait: 0, now: 0 };
  const queuedAt: number[] = [];
  return {
    site,
    member,
    devices,
    arrived,
    live,
    answers,
    stream,
    paused: () => site.server("x").front.view?.pausedLinks,
    /** The numbers that have arrived from a device. */
    from: (i: number) =>
      arrived.messages
        .filter(({ subject }) => subject === `backlog.${i}`)
        .map(({ body }) => Number(body.split(".")[5])),
    send(i: number, messages: number, size = 0) {
      for (let n = 1; n <= messages; n++) {
        const reply = `_INBOX.${i}.id.500.fail.${n}.${n === 1 ? 0 : 1}.$FI`;
        devices[i]?.publish(`backlog.${i}`, reply.padEnd(size), reply);
      }
    },
    async work(time: number, isDone = () => false) {
      for (let left = time; left > 0 && !isDone(); left -= STEP) {
        await run(STEP);
        stream.now += STEP;
        while (queuedAt.length < arrived.messages.length) queuedAt.push(stream.now);
        const end = Math.min(queuedAt.length, stream.done + (stream.rate * STEP) / SECOND);
        for (; stream.done < end; stream.done++) {
          const wait = stream.now - Number(queuedAt[stream.done]);
          stream.longestWait = Math.max(stream.longestWait, wait);
          const reply = String(arrived.messages[stream.done]?.body).trimEnd();
          if ((stream.done + 1) % stream.flow === 0) member.publish(reply, "");
        }
      }
    },
  };
}

const upTo = (count: number): number[] => Array.from({ length: count }, (_, i) => i + 1);

for (const [kind, more, isShort] of [
  ["a front keeps the stream's queue short", undefined, true],
  ["a member that is no front lets the stream's queue grow", "", false],
] as const)
  test(`${kind}, and each message and answer arrives once`, async (t) => {
    const fleet = await backlogSite(t, 8, frontConfig("x", more));
    for (const i of fleet.devices.keys()) fleet.send(i, 2500);
    await fleet.work(MINUTE, () => fleet.stream.done === 20_000);
    await run(SECOND);
    equal(fleet.stream.longestWait < 2 * SECOND, isShort, `${fleet.stream.longestWait} ms`);
    ok(fleet.stream.now < 11 * SECOND, "the stream was never idle");
    for (const [i, answers] of fleet.answers.entries()) {
      deepEqual(fleet.from(i), upTo(2500));
      equal(answers.messages.length, 2500);
    }
  });

test("paused links take turns, and a link without a batch does not wait", async (t) => {
  const fleet = await backlogSite(t, 5);
  for (const i of [0, 1, 2]) fleet.send(i, 10_000);
  await fleet.work(3 * SECOND);
  ok(Number(fleet.paused()) > 0);
  fleet.send(3, 500);
  fleet.devices[4]?.publish("live", '{"n":1}', "_INBOX.4.single");
  await fleet.work(2 * STEP);
  equal(fleet.live.count, 1);
  await fleet.work(3 * SECOND);
  equal(fleet.from(3).length, 500);
  const shares = [0, 1, 2].map((i) => fleet.from(i).length);
  ok(Math.min(...shares) > Math.max(...shares) / 2, shares.join());
});

test("a turn has fewer large messages, so that small ones wait no longer behind them", async (t) => {
  const fleet = await backlogSite(t, 9);
  fleet.stream.rate = 500;
  for (let i = 0; i < 8; i++) fleet.send(i, 600, 8000);
  await fleet.work(SECOND);
  ok(Number(fleet.paused()) > 0);
  fleet.send(8, 100);
  const before = fleet.arrived.messages.length;
  await fleet.work(MINUTE, () => fleet.from(8).length === 100);
  const passed = fleet.arrived.messages.length - before;
  ok(passed < 1000, `${passed}`);
  await fleet.work(MINUTE, () => fleet.stream.done === 4900);
  ok(fleet.stream.now < 11 * SECOND, "the stream was never idle");
  for (let i = 0; i < 8; i++) deepEqual(fleet.from(i), upTo(600));
});

test("a fast stream that answers one message in 500 is not slowed to the smallest window", async (t) => {
  const fleet = await backlogSite(t, 1);
  Object.assign(fleet.stream, { rate: 40_000, flow: 500 });
  fleet.send(0, 40_000);
  await fleet.work(MINUTE, () => fleet.stream.done === 40_000);
  ok(fleet.stream.now < 1.5 * SECOND, `${fleet.stream.now} ms`);
});

test("a very fast stream that then stops has at most 10,000 messages and a turn in its queue", async (t) => {
  const fleet = await backlogSite(t, 1);
  fleet.stream.rate = 1_000_000;
  fleet.send(0, 40_000);
  await fleet.work(MINUTE, () => fleet.stream.done > 5000);
  // After a second of silence, the front would let more pass.
  await run(0.9 * SECOND);
  const queued = fleet.arrived.messages.length - fleet.stream.done;
  ok(queued > 5000 && queued <= 10_250, `${queued}`);
  equal(fleet.paused(), 1);
});

test("the answer to a batch's first message, which precedes its storing, lets no more pass", async (t) => {
  const fleet = await backlogSite(t, 2);
  fleet.send(0, 900);
  await run(STEP);
  fleet.send(1, 5000);
  await run(STEP);
  const passed = fleet.arrived.messages.length;
  const answer = async (isChosen: (reply: string) => boolean): Promise<number> => {
    for (const { body } of fleet.arrived.messages)
      if (isChosen(body)) fleet.member.publish(body, "");
    await run(STEP);
    return fleet.arrived.messages.length;
  };
  equal(await answer((reply) => reply.endsWith(".1.0.$FI")), passed);
  equal(fleet.answers[1]?.messages.length, 1);
  ok((await answer((reply) => reply.endsWith(".900.1.$FI"))) > passed);
});

for (const rate of [1000, 4000])
  test(`each of 1,000 links has a turn within 30 s if the stream takes ${rate} messages a second`, async (t) => {
    const fleet = await backlogSite(t, 0);
    fleet.stream.rate = rate;
    const links = await fleet.site.bareLinks(1000, "x");
    for (const [i, write] of links.entries())
      write(
        upTo(300)
          .map((n) => `_INBOX.${i}.${n}.1.$FI`)
          .map((reply) => `LMSG backlog.${i} ${reply} ${reply.length}\r\n${reply}\r\n`)
          .join(""),
      );
    await fleet.work(10 * SECOND);
    const before = fleet.arrived.messages.length;
    await fleet.work(30 * SECOND);
    const subjects = fleet.arrived.messages.slice(before).map(({ subject }) => subject);
    equal(new Set(subjects).size, 1000);
    const turns = subjects.filter((subject, i) => subject !== subjects[i - 1]).length;
    ok(turns < 3000, `${turns} turns`);
  });

test("a front slows its TLS handshakes only while many links are paused", async (t) => {
  const fleet = await backlogSite(t, 40);
  const { handshakes } = fleet.site.server("x").unauthenticated;
  const timeOfHandshakes = async (): Promise<number> => {
    const start = clock.now;
    let left = 20;
    for (let i = left; i > 0; i--) handshakes.add(() => left--);
    ok(await runUntil(() => left === 0, MINUTE));
    return clock.now - start;
  };
  for (let i = 0; i < 10; i++) fleet.send(i, 1500);
  await run(STEP);
  equal(fleet.paused(), 10);
  ok((await timeOfHandshakes()) < 1);
  for (let i = 10; i < 40; i++) fleet.send(i, 500);
  await run(STEP);
  equal(fleet.paused(), 40);
  ok((await timeOfHandshakes()) >= SECOND);
  await fleet.work(MINUTE, () => fleet.stream.done === 30_000);
  ok((await timeOfHandshakes()) < 1);
});

test("without any answer, batches still pass slowly, and their links stay up", async (t) => {
  const fleet = await backlogSite(t, 4);
  fleet.stream.rate = 0;
  for (const i of fleet.devices.keys()) fleet.send(i, 10_000);
  await run(10 * SECOND);
  const passed = fleet.arrived.messages.length;
  ok(passed > 8000 && passed < 14_000, `${passed}`);
  ok(await runUntil(() => fleet.arrived.messages.length === 40_000, MINUTE));
  deepEqual(fleet.site.logged(/suspect|stalled|Slow|Leafnode connection closed/), []);
  equal(fleet.paused(), 0);
});

test("a device knows from the start of a pause until its end that it is paused", async (t) => {
  const fleet = await backlogSite(t, 1);
  const { engine } = fleet.site.server("pump-0");
  const link = [...engine.links.values()].find(({ leaf }) => leaf !== null);
  const isHeldUp = () => Number(link?.paced?.heldUpUntil) > now();
  equal(isHeldUp(), false);
  fleet.send(0, 10_000);
  await run(SECOND / 2);
  while (fleet.arrived.messages.length < 10_000) {
    ok(isHeldUp());
    await run(SECOND / 2);
  }
  await run(10 * SECOND);
  equal(isHeldUp(), false);
});

test("a reload that turns the setting off releases the paused links", async (t) => {
  const fleet = await backlogSite(t, 2);
  for (const i of fleet.devices.keys()) fleet.send(i, 5000);
  await run(SECOND / 2);
  equal(fleet.paused(), 2);
  await fleet.site.reload("x", frontConfig("x", ""));
  await run(SECOND / 2);
  deepEqual([fleet.from(0), fleet.from(1)], [upTo(5000), upTo(5000)]);
});

test("a paused device whose line breaks links again, and its next message arrives", async (t) => {
  const fleet = await backlogSite(t, 2);
  fleet.send(0, 50_000);
  fleet.send(1, 5000);
  await run(SECOND / 2);
  equal(fleet.paused(), 2);
  fleet.site.line("pump-1", "x").reset();
  await run(5 * SECOND);
  fleet.devices[1]?.publish("live", '{"n":1}');
  await run(SECOND / 2);
  equal(fleet.live.count, 1);
});

test("paused links that have closed take no turns from the others", async (t) => {
  const fleet = await backlogSite(t, 13);
  for (let i = 0; i < 12; i++) fleet.send(i, 1500);
  await run(SECOND / 4);
  fleet.send(12, 200);
  await run(SECOND / 4);
  equal(fleet.paused(), 13);
  const front = fleet.site.server("x");
  for (const link of front.engine.links.values())
    if (link.leaf !== null && link.leaf.remoteName !== "pump-12")
      front.closeLink(link, "Authentication Failure");
  await run(SECOND / 4);
  equal(fleet.paused(), 1);
  ok(await runUntil(() => fleet.from(12).length === 200, SECOND));
});

test("a link that waits 20 s for its turn is neither suspect nor stale", async (t) => {
  const fleet = await backlogSite(t, 80);
  for (const i of fleet.devices.keys()) fleet.send(i, 600);
  ok(await runUntil(() => fleet.arrived.messages.length === 48_000, 2 * MINUTE));
  deepEqual(fleet.site.logged(/suspect|stalled|Slow|Stale|Leafnode connection closed/), []);
  for (const i of fleet.devices.keys()) deepEqual(fleet.from(i), upTo(600));
});
