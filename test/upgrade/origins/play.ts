/**
 * Plays one case with one kind of target, on real time:
 *
 * 1. All followers start, and each copies a first message.
 * 2. Each origin stream gets a numbered message every second, until the last fault has ended.
 * 3. The followers get time to catch up without a further message.
 * 4. Further messages follow, until each follower has copied one of them and has caught up.
 */
import { setTimeout as sleep } from "node:timers/promises";
import type { NatsConnection } from "@nats-io/transport-node";
import { Copy, type FollowerName, followersOf, type Outcome } from "./copy.ts";
import type { Fault, Scenario } from "./scenarios.ts";
import { clientOf } from "./server.ts";
import { type Programs, Topology } from "./topology.ts";

/** The timeouts of the steps, in seconds. */
const TO_LEAD = 30;
const TO_START = 30;
const TO_CATCH_UP = 20;
const TO_GO_ON = 40;
/** In milliseconds. Polls take much of a run's CPU time, and this is exact enough for delays of 15 s. */
const POLL_INTERVAL = 2000;

export interface Run {
  readonly outcomes: ReadonlyMap<FollowerName, Outcome>;
  /** Of the target. */
  readonly log: readonly string[];
}

/** The target's process has crashed or hung. Any other error means that the case could not be played. */
export class TargetFailure extends Error {}

export async function play(
  scenario: Scenario,
  programs: Programs,
  ports: readonly number[],
): Promise<Run> {
  const topology = new Topology(scenario, programs, ports);
  const { origins, target } = topology;
  const clients: NatsConnection[] = [];
  try {
    await topology.start();
    // The publisher prefers a member that does not lead, so that it outlasts the leader's faults.
    const others = origins.filter((_, i) => i !== scenario.leader);
    const atOrigin = await clientOf([...new Set([...others, ...origins])]);
    clients.push(atOrigin);
    const atTarget = await clientOf([target]);
    clients.push(atTarget);
    if (scenario.subscriber === "origin") atOrigin.subscribe(">", IGNORE);
    if (scenario.subscriber === "target") atTarget.subscribe(">", IGNORE);
    const copies = followersOf(scenario).map(
      (name) => new Copy(name, scenario, atOrigin, atTarget),
    );
    await Promise.all(copies.map((copy) => start(scenario, topology, copy)));
    await publishThroughFaults(scenario, topology, copies);
    const failed = [target, ...origins].find((server) => server.hasFailed);
    if (failed !== undefined) throw new Error(`${failed.name} has crashed or hung`);
    const outcomes = copies.map(async (copy) => [copy.name, await copy.outcome()] as const);
    return { outcomes: new Map(await Promise.all(outcomes)), log: target.log };
  } catch (error) {
    if (target.hasFailed) throw new TargetFailure(target.log.slice(-20).join("\n"));
    throw error;
  } finally {
    await Promise.all(clients.map((client) => client.close()));
    await topology.close();
  }
}

const IGNORE = { callback: (): void => {} };

/** Calls `step` once a second until it returns true, and returns whether it did. */
async function eachSecond(limit: number, step: () => Promise<boolean> | boolean): Promise<boolean> {
  const began = performance.now();
  for (let second = 1; !(await step()); second++) {
    if (performance.now() - began > limit * 1000) return false;
    await sleep(Math.max(0, began + second * 1000 - performance.now()));
  }
  return true;
}

async function start(scenario: Scenario, { origins }: Topology, copy: Copy): Promise<void> {
  // A cluster that has not formed by then never does.
  await copy.createOrigin(TO_START);
  const wanted = origins[scenario.leader]?.name;
  const isLed = async (): Promise<boolean> => {
    if (origins.length === 1 || (await copy.leader()) === wanted) return true;
    await copy.stepDown(wanted);
    return false;
  };
  // 2.10 may never choose that member, and the case then goes on with another.
  await eachSecond(TO_LEAD, isLed);
  await copy.createTarget();
  // The verdict counts a follower that does not start as one that has stopped.
  await eachSecond(TO_START, async () => {
    await copy.poll();
    copy.publishFiller();
    return copy.hasStarted;
  });
}

async function publishThroughFaults(
  { faults, leader }: Scenario,
  topology: Topology,
  copies: readonly Copy[],
): Promise<void> {
  const end = new AbortController();
  const polls = copies.map(async (copy) => {
    while (!end.signal.aborted) await Promise.all([copy.poll(), sleep(POLL_INTERVAL)]);
  });
  let number = 0;
  const publishes: Promise<void>[] = [];
  const publishUnless = (isDone: boolean): boolean => {
    if (isDone) return true;
    number++;
    publishes.push(...copies.map((copy) => copy.publish(number)));
    return false;
  };
  const catchUp = async (): Promise<void> => {
    await Promise.all(publishes);
    await eachSecond(TO_CATCH_UP, () => copies.every((copy) => copy.hasCaughtUp));
  };
  try {
    let haveEnded = false;
    const caused = faults.map(async (fault) => {
      await sleep(fault.at * 1000);
      await cause(fault, topology, copies, leader);
    });
    void Promise.allSettled(caused).then(() => (haveEnded = true));
    await eachSecond(Infinity, () => publishUnless(haveEnded));
    await Promise.all(caused);
    await catchUp();
    const last = number;
    const goesOn = (copy: Copy): boolean => copy.newestArrived > last || copy.hasDiverged;
    if (await eachSecond(TO_GO_ON, () => publishUnless(copies.every(goesOn)))) await catchUp();
    else await Promise.all([...publishes, sleep(3000)]);
  } finally {
    end.abort();
    await Promise.all(polls);
  }
}

async function cause(
  fault: Fault,
  { lines, origins, target }: Topology,
  copies: readonly Copy[],
  firstLeader: number,
): Promise<unknown> {
  const { seconds } = fault;
  switch (fault.kind) {
    case "outage": {
      const last = copies[0]?.published ?? 0;
      await lines[fault.link].outage(seconds);
      // One more message may have been on its way.
      if (fault.link === "target" && copies.some((copy) => copy.newestArrived > last + 1))
        throw new Error("a message has gone around the faulty line");
      return;
    }
    case "held line":
      return lines[fault.link].hold(seconds);
    case "reset":
      return lines[fault.link].reset(fault.ends, seconds);
    case "restart": {
      const servers = fault.side === "origin" ? origins : [target];
      return Promise.all(servers.map((server) => server.restart(fault.signal, seconds)));
    }
    case "recreated streams":
      return Promise.all(copies.map((copy) => copy.recreateOrigin()));
    case "restored store": {
      const server = fault.side === "origin" ? origins[0] : target;
      const restored = copies.map((copy) => copy.storeIsCopied(fault.side));
      await server?.copyStore();
      await sleep(seconds * 1000);
      await server?.restoreStore();
      return restored.forEach((done) => done());
    }
    case "lost leader": {
      if (fault.how === "steps down") return Promise.all(copies.map((copy) => copy.stepDown()));
      const name = await copies[0]?.leader();
      const leader = origins.find((server) => server.name === name) ?? origins[firstLeader];
      return fault.how === "frozen" ? leader?.freeze(seconds) : leader?.restart("SIGKILL", seconds);
    }
  }
}
