/**
 * One random history of a super-cluster: two to four clusters with leaf nodes, crashes and
 * partitions. No message may arrive twice at any time. After the faults end, every message must
 * arrive, every request must be answered, and no interest may be left behind.
 */
import type { SimClient, SimSubscription } from "../../../../src/testing/simulator/sim-client.ts";
import type { SimServer } from "../../../../src/testing/simulator/sim-server.ts";
import { Simulation } from "../../../../src/testing/simulator/simulation.ts";

const CLUSTERS = ["A", "B", "C", "D"];
const SUBJECTS = ["a.x", "a.y", "b.x"];
const PATTERNS = [...SUBJECTS, "a.*", "*.x"];
const JOBS = "jobs";
const STEPS = 40;
/** Long enough to notice a silent crash, and for a leaf node's delay after a suspected loop. */
const RECOVERY = 75_000;

interface Site {
  readonly cluster: string;
  readonly client: SimClient;
}

/** Throws if an invariant breaks. Returns the number of deliveries that were checked. */
export function runSuperCluster(seed: number, log?: (line: string) => void): number {
  const sim = new Simulation(log === undefined ? { seed } : { seed, log });
  const sites = build(sim);
  let checked = 0;
  const seen = new Set<string>();
  sim.onDelivery = (sub, { subject, body, reply }) => {
    const key = `${sub.queue === "" ? `${sub.client.name}/${sub.sid}` : sub.queue} ${body}`;
    if (seen.has(key)) sim.fault(`${key} on ${subject} arrived twice`);
    seen.add(key);
    checked++;
    if (reply !== "") sub.client.publish(reply, `re:${body}`);
  };
  sim.run(2000);
  for (let step = 0; step < STEPS; step++) disturb(sim, sites, step);
  sim.gateways.heal();
  for (const server of sim.servers.values()) server.restart();
  sim.run(RECOVERY);
  sim.settle();
  sim.checkConverged();
  for (const site of sites) checkDelivery(sim, sites, site);
  sim.check();
  sim.checkTeardown();
  return checked;
}

function build(sim: Simulation): Site[] {
  const { random } = sim;
  const names = CLUSTERS.slice(0, random.between(2, CLUSTERS.length));
  const sizes = Object.fromEntries(names.map((name) => [name, random.between(1, 2)]));
  return [...sim.superCluster(sizes)].flatMap(([cluster, members]) => {
    const servers: SimServer[] = [...members];
    if (random.chance(0.5)) {
      const leaf = sim.server(`leaf-${cluster.toLowerCase()}`);
      sim.remote(leaf, random.pick(members));
      servers.push(leaf);
    }
    return servers.map((server) => ({ cluster, client: sim.client(server, { reconnect: 500 }) }));
  });
}

function disturb(sim: Simulation, sites: readonly Site[], step: number): void {
  const { random } = sim;
  const { client, cluster } = random.pick(sites);
  const action = random.below(12);
  if (action < 3) client.subscribe(random.pick(PATTERNS));
  else if (action === 3) client.subscribe(JOBS, random.pick(["q", "w"]));
  else if (action === 4) {
    const live = liveSubs(client);
    if (live.length > 0) client.unsubscribe(random.pick(live));
  } else if (action === 5) {
    // A simulated client sends no PING, so it would never notice a silent crash.
    client.connection?.cut();
    client.server.crash(random.chance(0.3));
  } else if (action === 6) client.server.restart();
  else if (action === 7) sim.gateways.partition(cluster, random.pick(sites).cluster);
  else if (action === 8) sim.gateways.heal();
  const sender = random.pick(sites).client;
  if (sender.isConnected) sender.publish(random.pick([...SUBJECTS, JOBS]), `m${step}`);
  sim.run(random.pick([0, 1, 5, 300, 2000]));
}

function liveSubs({ subs }: SimClient): SimSubscription[] {
  return [...subs.values()].filter(({ ended }) => !ended);
}

function checkDelivery(sim: Simulation, sites: readonly Site[], from: Site): void {
  const { client } = from;
  const subs = sites.flatMap((site) => liveSubs(site.client).map((sub) => ({ ...site, sub })));
  const [subject, body] = [sim.random.pick(SUBJECTS), `from-${client.name}`];
  const got = (sub: SimSubscription, text = body): boolean =>
    sub.received.some((one) => one.body === text);
  const responder = sim.random.pick(sites).client;
  const service = responder.subscribe(`svc-${client.name}`);
  sim.run(100);
  client.publish(subject, body);
  client.publish(JOBS, body);
  // The request leaves together with the interest in its reply.
  const inbox = client.subscribe(`inbox-${client.name}`);
  client.publish(service.subject, body, inbox.subject);
  sim.run(200);
  if (!got(inbox, `re:${body}`)) sim.fault(`${client.name} got no answer from ${responder.name}`);
  for (const { sub } of subs) {
    const isWanted = [subject, `${subject[0]}.*`, `*.${subject[2]}`].includes(sub.subject);
    if (sub.queue === "" && got(sub) !== isWanted)
      sim.fault(`${sub.client.name} on ${sub.subject}: wrong delivery of ${subject} ${body}`);
  }
  for (const queue of new Set(subs.map(({ sub }) => sub.queue).filter((name) => name !== ""))) {
    const members = subs.filter(({ sub }) => sub.queue === queue);
    const near = members.filter(({ cluster }) => cluster === from.cluster);
    if (!(near.length > 0 ? near : members).some(({ sub }) => got(sub)))
      sim.fault(`no member of ${queue} in the nearest cluster got ${body}`);
  }
  responder.unsubscribe(service);
}
