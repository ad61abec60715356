/** Clusters on virtual time: members crash and return, lines are cut, and a leaf cluster hangs below. */
import { deepEqual, equal } from "node:assert/strict";
import { test } from "node:test";
import type { SimSubscription } from "../../../src/testing/simulator/sim-client.ts";
import type { SimServer } from "../../../src/testing/simulator/sim-server.ts";
import { Simulation } from "../../../src/testing/simulator/simulation.ts";

const bodies = (sub: SimSubscription): readonly string[] => sub.received.map(({ body }) => body);

test("a cluster is whole again after a member crashed and after a line was cut", () => {
  const sim = new Simulation();
  const members = sim.cluster(["n1", "n2", "n3"]) as [SimServer, SimServer, SimServer];
  sim.settle();
  const [publisher, ...others] = members.map((member) => sim.client(member, { reconnect: 100 }));
  const subs = others.map((client) => client.subscribe("news"));
  const group = others.map((client) => client.subscribe("work", "q"));
  sim.run(100);
  publisher?.publish("news", "before");
  members[1].crash();
  sim.run(3000);
  members[1].restart();
  sim.routes.at(-1)?.cut();
  sim.settle();
  publisher?.publish("news", "after");
  for (let i = 0; i < 10; i++) publisher?.publish("work", String(i));
  sim.run(100);
  deepEqual(bodies(subs[1] as SimSubscription), ["before", "after"]);
  equal(bodies(subs[0] as SimSubscription).at(-1), "after");
  equal(group.flatMap(bodies).length, 10);
  sim.checkConverged();
  sim.checkTeardown();
});

test("each member of a leaf cluster has its link, and a message crosses once", () => {
  const sim = new Simulation();
  const hubs = sim.cluster(["h1", "h2"], { clusterName: "HUB" }) as [SimServer, SimServer];
  const leaves = sim.cluster(["l1", "l2"], { clusterName: "LEAF" }) as [SimServer, SimServer];
  for (const [i, leaf] of leaves.entries()) sim.remote(leaf, hubs[i] as SimServer);
  sim.settle();
  const clients = [...hubs, ...leaves].map((server) => sim.client(server));
  const subs = clients.map((client) => client.subscribe("all"));
  sim.run(100);
  sim.checkConverged();
  for (const [i, client] of clients.entries()) client.publish("all", String(i));
  sim.run(100);
  for (const sub of subs) deepEqual(bodies(sub).toSorted(), ["0", "1", "2", "3"]);
  sim.checkTeardown();
});
