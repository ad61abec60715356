/** Remotes on virtual time: which server a leaf node finds, when, and with what it learned of it. */
import assert from "node:assert/strict";
import test from "node:test";
import { linkPair } from "../../../src/testing/simulator/link-pair.ts";
import { Simulation } from "../../../src/testing/simulator/simulation.ts";

test("a leaf node whose hub is gone goes on to the next of its URLs", () => {
  const sim = new Simulation();
  const [one, two, leaf] = [sim.server("one"), sim.server("two"), sim.server("leaf")];
  const remote = sim.remote(leaf, one, { others: [two] });
  sim.settle();
  assert.equal(remote.hub, one);
  one.crash();
  sim.settle();
  assert.equal(remote.hub, two);
  sim.checkConverged();
});

test("a hub that is not configured, but was told of, is found when the first is gone", () => {
  const sim = new Simulation();
  const urls = ["one:7422", "two:7422"];
  const one = sim.server("one", { leaf: { urls } });
  const two = sim.server("two", { leaf: { urls } });
  const remote = sim.remote(sim.server("leaf"), one);
  sim.settle();
  one.crash();
  sim.settle();
  assert.equal(remote.hub, two);
});

test("attempts go on while the hub is away, at most `reconnect` and `reconnect_max` apart", () => {
  const { sim, hub, remote } = linkPair({ remote: { reconnect: 100, reconnectMax: 2000 } });
  hub.crash();
  sim.run(3_600_000);
  const { attempts } = remote.dialler;
  assert.ok(attempts > 3_600_000 / 2200 && attempts < 3_600_000 / 1000, `${attempts} attempts`);
  hub.restart();
  sim.run(2200);
  assert.ok(remote.isUp);
  assert.equal(remote.dialler.attempts, 0);
});

test("a changed password is refused until the leaf node has it, and then used at once", () => {
  const users = { edge: { account: "$G", pass: "new" } };
  const sim = new Simulation();
  const remote = sim.remote(sim.server("leaf"), sim.server("hub", { users }), { user: "edge" });
  sim.run(10_000);
  assert.equal(remote.isUp, false);
  assert.equal(remote.dialler.lastError, "Authorization Violation");
  remote.pass = "new";
  remote.redial();
  sim.run(100);
  assert.ok(remote.isUp);
  const { epoch } = remote;
  remote.redial();
  sim.run(100);
  assert.ok(remote.isUp && remote.epoch > epoch);
  assert.equal(remote.dialler.flaps, 0);
});

for (const compression of ["off", "s2_fast"]) {
  test(`TLS that a hub demands is remembered, with compression ${compression}`, () => {
    const { sim, hub, leaf, remote } = linkPair({
      hub: { leaf: { tlsRequired: true, compression } },
      remote: { compression },
    });
    assert.equal(remote.opened?.tls, false);
    assert.equal(remote.link?.tls?.version, "1.3");
    assert.equal(remote.link?.leaf?.compression, compression);
    remote.connection?.cut();
    sim.settle();
    assert.equal(remote.opened?.tls, true);
    const sub = sim.client(hub).subscribe("x");
    const publisher = sim.client(leaf);
    sim.run(100);
    publisher.publish("x", "over both");
    sim.run(100);
    assert.deepEqual(
      sub.received.map(({ body }) => body),
      ["over both"],
    );
    sim.checkConverged();
  });
}

test("a link that closes during the interest exchange is never reported as up, and is redialled", () => {
  const sim = new Simulation();
  const [hub, leaf] = [sim.server("hub"), sim.server("leaf")];
  const { announcer } = leaf.engine.output;
  const open = announcer.open.bind(announcer);
  announcer.open = (link) => leaf.engine.close(link, "Write Error");
  const remote = sim.remote(leaf, hub);
  sim.run(10_000);
  assert.equal(remote.dialler.wasEverUp, false);
  assert.ok(remote.dialler.attempts > 3);
  announcer.open = open;
  sim.settle();
  sim.checkConverged();
});
