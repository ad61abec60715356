/** The interface through which features use the engine. */
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  DENIED,
  ExpectedError,
  FeaturePort,
  identityOf,
  latin1Bytes,
  type Procedure,
  type Task,
  utf8ToLatin1,
} from "../../../../src/core/index.ts";
import { PLACE, Rig } from "../rig.ts";

function attach(rig = new Rig()) {
  const { engine } = rig;
  const port = new FeaturePort(engine, "Test");
  const frame = (subject: string, text = "x") =>
    port.frame({ subject, reply: "", header: null, payload: latin1Bytes(text) });
  const endTurns = (): unknown => Object.assign(engine.world, { isTurnOver: () => true });
  return { rig, engine, port, frame, endTurns };
}

test("a deferred task runs after the whole chunk, and its output is in the same flush", () => {
  const { rig, engine, port, frame } = attach();
  let count = 0;
  const answer = (): void =>
    void port.publish(port.own(engine.global), frame("out", String(count)));
  port.subscribe(engine.global, utf8ToLatin1("in"), {
    receive() {
      if (count++ === 0) port.defer(answer);
      return 1;
    },
  });
  const link = rig.client(`SUB out 1\r\n${"PUB in 0\r\n\r\n".repeat(3)}`);
  assert.match(rig.textOf(link.id), /MSG out 1 1\r\n3\r\n$/);
});

test("an origin's permissions apply, also after its link has closed", () => {
  const rules = { allow: null, deny: ["secret"] };
  const permissions = { publish: rules, subscribe: rules, responses: null };
  const { rig, engine, port, frame } = attach(
    new Rig({}, {}, { limited: { account: "$G", permissions } }),
  );
  const [link, other] = [0, 1].map(() => engine.open("client", PLACE, rig.now));
  assert.ok(link && other);
  for (const one of [link, other]) rig.send(one, 'CONNECT {"user":"limited"}\r\nSUB open 1\r\n');
  assert.equal(port.publish(link, frame("secret")), DENIED);
  const identity = identityOf(link);
  engine.close(link, "Client Closed");
  assert.deepEqual(
    ["secret", "$NRG.x", "open"].map((subject) => port.publish(identity, frame(subject))),
    [DENIED, DENIED, 1],
  );
});

test("calls never nest, and an exception ends only its own task", () => {
  const { rig, engine, port } = attach();
  const order: string[] = [];
  port.defer(() => assert.fail("broken"));
  port.run(() => {
    port.run(() => order.push("inner"));
    engine.flush();
    order.push("outer");
  });
  engine.flush();
  assert.deepEqual(order, ["outer", "inner"]);
  assert.match(rig.log.join(), /Internal error in Test: .*broken/);
});

test("work from outside an engine call wakes the driver once, and a stopped feature runs none", () => {
  const { engine, port } = attach();
  let [wakes, runs] = [0, 0];
  engine.scheduler.work.wake = () => wakes++;
  port.beforeFlush(() => runs++);
  for (let i = 0; i < 2; i++) port.defer(() => runs++);
  engine.flush();
  assert.deepEqual([wakes, runs], [1, 3]);
  port.defer(() => runs++);
  port.stop();
  engine.flush();
  assert.equal(runs, 3);
});

test("tasks and timers that are due together continue in later turns", () => {
  const { rig, engine, port, endTurns } = attach();
  let runs = 0;
  endTurns();
  for (let i = 0; i < 1000; i++) {
    port.defer(() => runs++);
    port.timer(() => runs++).set(rig.now);
  }
  engine.advance(rig.now);
  assert.ok(runs > 0 && runs <= 100, String(runs));
  rig.takeTurns();
  assert.equal(runs, 2000);
});

test("a link that adds tasks faster than they run is paused, and loses nothing", () => {
  const { rig, engine, port } = attach();
  let [runs, longest] = [0, 0];
  port.subscribe(engine.global, utf8ToLatin1("in"), {
    receive() {
      port.defer(() => runs++);
      longest = Math.max(longest, engine.scheduler.work.length);
      return 1;
    },
  });
  rig.client("PUB in 0\r\n\r\n".repeat(40_000));
  rig.takeTurns();
  assert.ok(longest < 20_000, String(longest));
  assert.equal(runs, 40_000);
});

test("an account with many jobs does not delay the job of another", () => {
  const { rig, engine, port } = attach();
  const ended: string[] = [];
  function* job(name: string): Task {
    for (let i = 0; i < 100; i++) yield;
    ended.push(name);
  }
  for (const name of "AAAAB") port.runJob(engine.account(name), job(name));
  engine.advance(rig.now);
  rig.takeTurns();
  assert.equal(ended.join(""), "BAAAA");
});

test("a procedure gets the result or the error of a job", () => {
  const { rig, engine, port } = attach();
  const failure = new ExpectedError("refused");
  const seen: unknown[] = [];
  function* job(fails: boolean): Task<number> {
    yield;
    if (fails) throw failure;
    return 7;
  }
  function* procedure(): Procedure {
    for (const fails of [false, true]) seen.push(yield* port.awaitJob(engine.global, job(fails)));
  }
  port.start(procedure(), (error) => seen.push(error));
  engine.advance(rig.now);
  rig.takeTurns();
  assert.deepEqual([seen, rig.log], [[7, failure], []]);
});
