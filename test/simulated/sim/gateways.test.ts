/** Super-clusters on virtual time. `npm run sim -- --gateways --count N` runs more histories. */
import { deepEqual, equal, ok } from "node:assert/strict";
import { test } from "node:test";
import { FAST_LINE } from "../../../src/testing/simulator/network.ts";
import { Simulation } from "../../../src/testing/simulator/simulation.ts";
import { runSuperCluster } from "./swarm/super-cluster.ts";
import type { SimServer } from "../../../src/testing/simulator/sim-server.ts";
import { slowTest } from "../../support/slow.ts";
import { seedsOf } from "../../support/seeds.ts";

function start(sizes: Record<string, number>, prepare?: (sim: Simulation) => void) {
  const sim = new Simulation();
  prepare?.(sim);
  sim.superCluster(sizes);
  sim.run(4000);
  const server = (name: string) => sim.servers.get(name) as SimServer;
  return { sim, server, client: (name: string) => sim.client(server(name)) };
}

slowTest("random histories with crashes and partitions lose and repeat nothing", () => {
  for (const seed of seedsOf(10)) ok(runSuperCluster(seed) > 0);
});

test("a queue group is served by the nearest other cluster, and by the next when that is lost", () => {
  const { sim, client } = start({ A: 1, B: 1, C: 1 }, ({ gateways }) =>
    gateways.setLine("A", "B", { ...FAST_LINE, latency: 80 }),
  );
  const [far, near] = ["b1", "c1"].map((name) => client(name).subscribe("jobs", "q"));
  const publisher = client("a1");
  const publish = (): number[] => {
    sim.run(500);
    for (let i = 0; i < 10; i++) publisher.publish("jobs", "x");
    sim.run(500);
    return [far, near].map((sub) => sub?.received.length ?? 0);
  };
  deepEqual(publish(), [0, 10]);
  sim.gateways.partition("A", "C");
  deepEqual(publish(), [10, 10]);
});

test("a burst over a slow gateway pauses the publisher and arrives whole", () => {
  const sim = new Simulation();
  sim.gateways.setLine("A", "B", { ...FAST_LINE, bytesPerSecond: 1_000_000 });
  sim.superCluster({ A: 1, B: 1 }, { maxPending: 256 * 1024, maxPayload: 8192 });
  sim.run(2000);
  const [publisher, receiver] = [...sim.servers.values()].map((server) => sim.client(server));
  ok(publisher && receiver);
  const sub = receiver.subscribe("burst");
  sim.run(100);
  for (let i = 0; i < 600; i++) publisher.publish("burst", String(i).padEnd(4000));
  sim.run(500);
  sim.checkMemory();
  sim.run(10_000);
  deepEqual(
    sub.received.map(({ body }) => Number(body)),
    Array.from({ length: 600 }, (_, i) => i),
  );
  sim.checkConverged();
});

test("only the responder's own answer is routed by the reply prefix", () => {
  const { sim, client } = start({ A: 1, B: 1 });
  const [requester, responder, bystander] = [client("a1"), client("b1"), client("b1")];
  const service = responder.subscribe("svc");
  const local = bystander.subscribe("box");
  sim.run(100);
  const inbox = requester.subscribe("box");
  requester.publish("svc", "question", "box");
  sim.run(100);
  equal(service.received[0]?.reply, "box");
  bystander.publish("box", "news");
  sim.run(100);
  deepEqual([inbox.received.length, local.received.length], [1, 1]);
});

test("a prefixed answer reaches every other subscriber of the reply once", () => {
  const { sim, server, client } = start({ A: 2, B: 2, C: 1 });
  sim.remote(sim.server("leaf"), server("a2"));
  sim.run(1000);
  const names = ["a1", "a2", "b1", "b2", "c1", "leaf"];
  const watchers = names.map((name) => client(name).subscribe("box.*"));
  const workers = ["b2", "c1"].map((name) => client(name).subscribe("box.*", "q"));
  const responder = client("b1");
  responder.subscribe("svc");
  sim.onDelivery = (_, { reply }) => void (reply !== "" && responder.publish(reply, "answer"));
  const inboxes = ["a1", "a2"].map((name) => {
    const requester = client(name);
    sim.run(100);
    const inbox = requester.subscribe(`box.${name}`);
    requester.publish("svc", "question", inbox.subject);
    sim.run(100);
    return inbox;
  });
  deepEqual(
    [...inboxes, ...watchers].map(({ received }) => received.length),
    [1, 1, ...names.map(() => 2)],
  );
  equal(workers.flatMap(({ received }) => received).length, 2);
});

test("a leaf node with links to two clusters loses one as a loop", () => {
  const { sim, server, client } = start({ A: 1, B: 1 });
  const leaf = sim.server("leaf");
  for (const hub of ["a1", "b1"]) sim.remote(leaf, server(hub));
  sim.run(5000);
  ok(leaf.logged("Loop detected"));
  const sub = client("b1").subscribe("news");
  sim.run(100);
  client("a1").publish("news", "once");
  sim.run(100);
  equal(sub.received.length, 1);
});

test("a leaf link between two clusters that a gateway joins is refused", () => {
  const { sim, server, client } = start({ A: 1, B: 1 });
  const remote = sim.remote(server("a1"), server("b1"));
  const sub = client("a1").subscribe("news");
  sim.run(3000);
  client("b1").publish("news", "once");
  sim.run(1000);
  equal(sub.received.length, 1);
  equal(remote.isUp, false);
  ok(["a1", "b1"].some((name) => server(name).logged("a gateway already joins")));
});

for (const [hubs, linksUp] of [
  [["a1", "b1"], 1],
  [["a1", "a2"], 2],
] as const) {
  test(`a leaf cluster linked to ${hubs.join(" and ")} keeps ${linksUp} links`, () => {
    const { sim, server, client } = start({ A: 2, B: 1 });
    const members = sim.cluster(["l1", "l2"], { clusterName: "LEAF" });
    sim.run(1000);
    const remotes = members.map((member, i) => sim.remote(member, server(hubs[i] ?? "")));
    const sub = client("l2").subscribe("news");
    sim.run(3000);
    equal(remotes.filter(({ isUp }) => isUp).length, linksUp);
    const advised = members.filter((one) => one.logged("the URLs of the same hub cluster"));
    deepEqual(
      advised.map(({ name }) => name),
      remotes.filter(({ isUp }) => !isUp).map((one) => one.server.name),
    );
    client("l1").publish("news", "once");
    sim.run(100);
    equal(sub.received.length, 1);
  });
}
