/**
 * A property test whose oracle is the rule itself: no subscription gets a subject that its rules
 * exclude, and each permitted one gets a message once.
 */
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import type { Peer } from "../peers.ts";
import { faultsOf, type Subscription } from "./oracle.ts";
import { type Client, type Scenario, scenarioOf, subjectsOf } from "./scenario.ts";
import { System } from "./system.ts";
import { seedsOf } from "../../../support/seeds.ts";

const SUBJECTS = subjectsOf(["a", "b"], 3);

/** The subjects that one subscription received, by payload. */
function receivedBy(peer: Peer, sid: number): Map<string, string[]> {
  const received = new Map<string, string[]>();
  const frames = new RegExp(`MSG (\\S+) ${sid} \\d+\r\n(.*)\r\n`, "g");
  for (const [, subject = "", id = ""] of peer.received.matchAll(frames))
    received.set(id, [...(received.get(id) ?? []), subject]);
  return received;
}

/** Every client publishes on every subject. Returns the violations of the rules. */
async function publishAll(
  scenario: Scenario,
  system: System,
  peers: ReadonlyMap<Client, Peer>,
  isReloaded: boolean,
): Promise<string[]> {
  await system.settle();
  const messages = [...peers].flatMap(([from, peer]) =>
    SUBJECTS.map((subject) => {
      const id = `${from.name}'s ${subject}${isReloaded ? " after the reload" : ""}`;
      peer.send(`PUB ${subject} ${id.length}\r\n${id}\r\n`);
      return { from, subject, id };
    }),
  );
  await system.settle();
  const subs = [...peers].flatMap(([client, peer]) =>
    client.subs.map((sub, sid): Subscription => {
      const rules = isReloaded ? [client.subscribe, client.reloaded] : [client.subscribe];
      return { ...sub, client, rules, received: receivedBy(peer, sid) };
    }),
  );
  return messages.flatMap((message) => faultsOf(scenario, subs, message));
}

async function check(t: TestContext, scenario: Scenario): Promise<void> {
  const system = new System(t, scenario);
  await system.start();
  const peers = new Map<Client, Peer>();
  // The first clients' interest spreads while other servers have had no login of their account.
  for (const client of scenario.clients) {
    const peer = await system.connect(client);
    peers.set(client, peer);
    for (const [sid, { pattern, queue }] of client.subs.entries())
      peer.send(`SUB ${pattern} ${queue} ${sid}\r\n`);
    if (peers.size <= 2) await system.settle();
  }
  const faults = await publishAll(scenario, system, peers, false);
  if (scenario.mode === "config") {
    await system.reload();
    faults.push(...(await publishAll(scenario, system, peers, true)));
  }
  const names = (key: string, value: { name: string } | null): unknown =>
    key === "node" || key === "hub" ? value?.name : value;
  assert.ok(
    faults.length === 0,
    `${faults.slice(0, 8).join("\n")}\n${JSON.stringify(scenario, names)}`,
  );
}

// After a change to the scenarios, check that these seeds still find a wildcard wider than its
// permission, a message that passes `isolate`, and lost interest with the memory resolver.
const seeds = seedsOf(15);

for (const seed of seeds) {
  const scenario = scenarioOf(seed);
  test(`deliveries follow the rules (seed ${seed}, ${scenario.mode})`, (t) => check(t, scenario));
}
