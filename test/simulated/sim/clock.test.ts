/** Dates are the machine's, durations are not: a clock that is set after the start, and a machine that sleeps. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Simulation } from "../../../src/testing/index.ts";
import { slowTest } from "../../support/slow.ts";

const HOUR = 3_600_000;

/** A server with a client and a leaf node whose credentials end in an hour by the clock at the start. */
function limited() {
  const sim = new Simulation();
  const expires = sim.clock.now + HOUR;
  const hub = sim.server("hub", { users: { "": { account: "$G", expires } } });
  const leaf = sim.server("leaf");
  const remote = sim.remote(leaf, hub);
  sim.settle();
  const client = sim.client(hub);
  sim.run(1000);
  return { sim, hub, client, remote };
}

test("credentials of live links expire by the machine's clock after it is set", () => {
  const { sim, client, hub } = limited();
  sim.setClock(HOUR / 2);
  sim.run(1000);
  assert.deepEqual(client.errors, []);
  sim.run(HOUR / 2);
  assert.deepEqual(client.errors, ["User Authentication Expired"]);
  assert.ok(hub.logged("User Authentication Expired"));
  sim.check();
});

test("a machine that slept past the end of credentials closes their links as it wakes", () => {
  const { sim, client } = limited();
  sim.setClock(24 * HOUR);
  sim.run(10);
  assert.deepEqual(client.errors, ["User Authentication Expired"]);
  sim.check();
});

slowTest("a clock that is set back gives credentials the time that they have left", () => {
  const { sim, client, remote } = limited();
  sim.setClock(-24 * HOUR);
  sim.run(20 * HOUR);
  assert.deepEqual(client.errors, []);
  assert.ok(remote.isUp);
  sim.run(6 * HOUR);
  assert.deepEqual(client.errors, ["User Authentication Expired"]);
  sim.check();
});
