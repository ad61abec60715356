/** What holds on a leaf link besides rights: who may speak for whom, pings, and the order of the handshake. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { defineAccounts, emptySpec, type Link } from "../../../../src/core/index.ts";
import { acceptedUser } from "../../../../src/testing/fixtures.ts";
import { linkPair } from "../../../../src/testing/index.ts";
import { PLACE, Rig } from "../rig.ts";

const USERS = { a: { account: "A" }, s: { account: "$SYS" } };

function accepted(rig: Rig, more: Readonly<Record<string, unknown>> = {}): Link {
  const link = rig.engine.open("leaf", { ...PLACE, connectionType: "LEAFNODE" }, rig.now);
  const connect = { user: "a", headers: true, version: "2.15.3", ...more };
  rig.send(link, `CONNECT ${JSON.stringify(connect)}\r\n`);
  return link;
}

/** The header that a subscriber of the account gets for one that a leaf sends with a request. */
function passed(header: string, user = "a"): string {
  const rig = new Rig({}, {}, USERS);
  const subscriber = rig.engine.open("client", PLACE, rig.now);
  rig.send(subscriber, `CONNECT {"user":"${user}","verbose":false,"headers":true}\r\nSUB q 1\r\n`);
  const leaf = accepted(rig, { user });
  const block = `NATS/1.0\r\n${header}\r\n\r\n`;
  rig.send(leaf, `HMSG q r ${block.length} ${block.length + 1}\r\n${block}x\r\n`);
  const [, got = "nothing"] =
    /HMSG q 1 r \d+ \d+\r\nNATS\/1\.0\r\n([^]*?)\r\n\r\n?x/.exec(rig.textOf(subscriber.id)) ?? [];
  return got;
}

test("headers cannot make a leaf link act for another account", () => {
  for (const info of [
    `{"acc":"B"}`,
    `{ "acc" : "B" }`,
    `{"\\u0061cc":"B"}`,
    `{"acc":"A","acc":"B"}`,
    `{"ACC":"B"}`,
    `{"acc":"A","Acc":"B"}`,
    `{}`,
  ]) {
    assert.equal(passed(`Nats-Request-Info: ${info}`), `Nats-Request-Info: {"acc":"A"}`, info);
  }
  assert.equal(passed("X: y\r\nnats-request-info:nonsense"), "X: y");
  assert.equal(
    passed(`Nats-Request-Info: {"acc":"B","user":"\\u0122\\u010d\\u010a"}`),
    `Nats-Request-Info: {"acc":"A","user":"\\u0122\\u010d\\u010a"}`,
  );
});

test("request info passes unchanged if it is correct, names no requester or comes from the system account", () => {
  const honest = `Nats-Request-Info: { "user":"u", "acc":"A" }`;
  assert.equal(passed(honest), honest);
  assert.equal(passed("Nats-Request: x"), "Nats-Request: x");
  const other = `Nats-Request-Info: {"acc":"B"}`;
  assert.equal(passed(other, "s"), other);
});

test("leaf links have their own ping_interval and ping_max", () => {
  const rig = new Rig({ leaf: { pingInterval: 1000, pingMax: 1 } }, {}, USERS);
  const leaf = accepted(rig);
  const client = rig.engine.open("client", PLACE, rig.now);
  rig.send(client, `CONNECT {"user":"a","verbose":false}\r\nPING\r\n`);
  for (let i = 0; i < 60; i++) rig.engine.advance((rig.now += 100));
  assert.equal(leaf.shutdown.reason, "Stale Connection");
  assert.equal(client.state, "active");
});

test("the response to CONNECT is sent before the interest list", () => {
  const frames: string[] = [];
  const note = (_: number, frame: Uint8Array): number => {
    frames.push(Buffer.from(frame).toString("latin1"));
    return 0;
  };
  const rig = new Rig(
    {},
    { write: note, writev: (id, all) => (all.forEach((one) => note(id, one)), 0) },
    USERS,
  );
  accepted(rig);
  const answer = frames.findIndex((frame) => frame.includes(`"connect_info":true`));
  assert.ok(answer >= 0);
  assert.doesNotMatch(frames[answer] ?? "", /LS\+/);
  assert.match(frames.slice(answer + 1).join(""), /LS\+ \$LDS/);
});

test("leaf nodes that connect together get their interest lists a few at a time", () => {
  const rig = new Rig({}, {}, USERS);
  const client = rig.engine.open("client", PLACE, rig.now);
  const subjects = Array.from({ length: 1500 }, (_, i) => `SUB many.${i} ${i}\r\n`).join("");
  rig.send(client, `CONNECT {"user":"a","verbose":false}\r\n${subjects}`);
  const leaves = Array.from({ length: 40 }, () => accepted(rig));
  const done = (): number => leaves.filter(({ leaf }) => leaf?.unannounced === null).length;
  assert.equal(done(), 0);
  rig.engine.advance((rig.now += 1));
  assert.ok(done() > 4 && done() < leaves.length, `${done()} in one turn`);
});

test("a slice announces fewer subjects if they are long", () => {
  const isToldAtOnce = (length: number): boolean => {
    const rig = new Rig({}, {}, USERS);
    const client = rig.engine.open("client", PLACE, rig.now);
    rig.send(client, 'CONNECT {"user":"a","verbose":false}\r\n');
    for (let i = 0; i < 600; i++) rig.send(client, `SUB ${"x".repeat(length)}.${i} ${i}\r\n`);
    return accepted(rig).leaf?.unannounced === null;
  };
  assert.deepEqual([10, 4000].map(isToldAtOnce), [true, false]);
});

test("a hub announces a large interest list in slices, before the first message", () => {
  const rig = new Rig({}, {}, USERS);
  const client = rig.engine.open("client", PLACE, rig.now);
  const subjects = Array.from({ length: 20_000 }, (_, i) => `SUB many.${i} ${i}\r\n`).join("");
  rig.send(client, `CONNECT {"user":"a","verbose":false}\r\n${subjects}`);
  const told = (leaf: Link): number => {
    const slot = leaf.leaf?.slot ?? -1;
    return [...account.interest.entries()].filter((entry) => entry.announcedTo(slot) === 1).length;
  };
  const account = rig.engine.account("A");
  const first = accepted(rig);
  assert.ok(told(first) < 2000, `${told(first)} at once`);
  for (let i = 0; i < 30; i++) rig.engine.advance((rig.now += 1));
  assert.ok(told(first) >= 20_000);
  const second = accepted(rig);
  rig.send(second, "LS+ ask\r\n");
  assert.ok(told(second) < 2000);
  assert.equal(second.subs?.size ?? 0, 0, "nobody there can be asked before it knows all");
  for (let i = 0; i < 30; i++) rig.engine.advance((rig.now += 1));
  assert.equal(second.subs?.size, 1);
  rig.send(client, "PUB ask many.19999 2\r\nhi\r\n");
  assert.ok(told(second) >= 20_000);
  // Its window opens with each PONG.
  for (let i = 0; i < 1000 && !rig.textOf(second.id).includes("LMSG ask"); i++) {
    rig.now += 1;
    rig.send(second, "PONG\r\n");
    rig.engine.advance(rig.now);
  }
  const text = rig.textOf(second.id);
  assert.ok(text.indexOf("LMSG ask") > text.lastIndexOf("LS+ many."));
});

test("a link that ends while it is accepted leaves nothing behind", () => {
  const rig: Rig = new Rig(
    {},
    {
      write: (id) => {
        const link = rig.engine.links.get(id);
        // The first write after the user is known is the answer to CONNECT.
        if (link?.state === "active") rig.engine.close(link, "Write Error", false);
        return 0;
      },
    },
    USERS,
  );
  const link = accepted(rig);
  const { leaves, interest } = rig.engine.account("A");
  assert.equal(link.state, "closed");
  assert.equal(leaves.size, 0);
  assert.equal(link.leaf?.slot, -1);
  assert.equal(link.isRegistered, false);
  assert.deepEqual(
    [...interest.entries()].filter((entry) => entry.announced !== null),
    [],
  );
});

test("an isolated leaf hears of no other leaf's interest, neither at first nor later", () => {
  const { sim, hub } = linkPair();
  const first = sim.client(sim.server("other"));
  const other = first.server;
  first.subscribe("of.a.leaf");
  sim.remote(other, hub);
  const isolated = sim.server("isolated");
  sim.settle();
  sim.client(hub).subscribe("of.the.hub");
  sim.remote(isolated, hub, { requestIsolation: true });
  sim.settle();
  first.subscribe("later.of.a.leaf");
  sim.run(500);
  const known = [...isolated.engine.global.sublist].map((sub) => sub.subject);
  assert.deepEqual(
    known.filter((subject) => subject.includes("of.")),
    ["of.the.hub"],
  );
});

test("the login of an isolated leaf costs the same, however many others are connected", (t) => {
  const checksWith = (others: number) => {
    const rig = new Rig({}, {}, USERS);
    const join = (name: string) =>
      rig.send(accepted(rig, { isolate: true }), `LS+ commands.${name}\r\n`);
    const announce = () => rig.engine.output.announcer.announceNow();
    for (let i = 0; i < others; i++) join(`d${i}`);
    announce();
    const { mock } = t.mock.method(rig.engine.account("A").interest, "wanted");
    join("last");
    announce();
    return mock.callCount();
  };
  assert.equal(checksWith(50), checksWith(2));
});

test("a new definition of its account, or of its user, leaves a live link its rights and its interest", () => {
  const permissions = {
    publish: { allow: ["up.>"], deny: [] },
    subscribe: { allow: ["down.>"], deny: [] },
    responses: null,
  };
  const { sim, hub, leaf, remote } = linkPair({
    hub: { users: { "": { account: "$G" }, low: { account: "$G", permissions } } },
    remote: { user: "low" },
  });
  const below = sim.client(leaf).subscribe("down.x");
  sim.run(500);
  const link = remote.hubLink;
  assert.ok(link);
  defineAccounts(hub.engine, [
    {
      ...emptySpec("$G"),
      mappings: [{ source: "old", destinations: [{ subject: "new", weight: 100, cluster: "" }] }],
    },
  ]);
  hub.engine.updateUser(link, acceptedUser("low", { account: "$G" }));
  hub.engine.refreshLimits(link);
  const above = sim.client(hub);
  const heard = above.subscribe(">");
  sim.run(500);
  above.publish("down.x", "1");
  sim.run(500);
  assert.deepEqual(
    below.received.map((m) => m.body),
    ["1"],
  );
  sim.client(leaf).publish("secret", "2");
  sim.client(leaf).publish("up.x", "3");
  sim.run(500);
  assert.deepEqual(
    heard.received.map((m) => m.body),
    ["1", "3"],
  );
  assert.ok(remote.isUp);
  sim.checkConverged();
});
