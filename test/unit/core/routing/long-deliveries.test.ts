/** A message to thousands of subscriptions of one client: the others have their turns, and every order holds. */
import assert from "node:assert/strict";
import test from "node:test";
import { defineAccounts, emptySpec, type Link } from "../../../../src/core/index.ts";
import { linkPair } from "../../../../src/testing/simulator/link-pair.ts";
import { PLACE, Rig } from "../rig.ts";
import { slowTest } from "../../../support/slow.ts";

const MANY = 20_000;

function rigWithMany(): { rig: Rig; many: Link; publisher: Link } {
  const rig = new Rig();
  let text = "";
  for (let sid = 0; sid < MANY; sid++) text += `SUB a.b ${sid}\r\n`;
  return { rig, many: rig.client(text), publisher: rig.client() };
}

const copies = (text: string): number => text.split("\r\nfirst\r\n").length - 1;

test("others are answered while the copies are made, and each subscription gets one", () => {
  const { rig, many, publisher } = rigWithMany();
  rig.send(publisher, "PUB a.b 5\r\nfirst\r\nPING\r\n");
  const begun = copies(rig.textOf(many.id));
  assert.ok(begun < MANY / 2, `${begun} at once`);
  const other = rig.client("PING\r\n");
  assert.match(rig.textOf(other.id), /PONG/);
  assert.doesNotMatch(rig.textOf(publisher.id), /PONG/);
  rig.takeTurns();
  assert.match(rig.textOf(publisher.id), /PONG/);
  const sids = rig.textOf(many.id).match(/(?<=MSG a\.b )\d+(?= 5\r\nfirst\r\n)/g) ?? [];
  assert.equal(sids.length, MANY);
  assert.equal(new Set(sids).size, MANY);
});

slowTest("a publisher's next message follows its sliced delivery, even if it disconnects", () => {
  for (const leaves of [false, true]) {
    const { rig, many, publisher } = rigWithMany();
    rig.send(many, "SUB a.> all\r\n");
    rig.send(publisher, "PUB a.b 5\r\nfirst\r\nPUB a.c 6\r\nsecond\r\n");
    rig.send(publisher, "PUB a.c 5\r\nthird\r\n");
    if (leaves) rig.engine.ended(publisher.id, rig.now);
    rig.takeTurns();
    const text = rig.textOf(many.id);
    assert.equal(copies(text), MANY + 1);
    assert.ok(text.lastIndexOf("first") < text.indexOf("second"));
    assert.ok(text.indexOf("second") < text.indexOf("third"));
  }
});

slowTest(
  "a client that unsubscribes or disconnects during a sliced delivery gets no more messages",
  () => {
    const { rig, many, publisher } = rigWithMany();
    rig.send(publisher, "PUB a.b 5\r\nfirst\r\n");
    const last = MANY - 1;
    rig.send(many, `UNSUB ${last}\r\nPING\r\n`);
    rig.takeTurns();
    assert.equal(copies(rig.textOf(many.id)), MANY - 1);
    rig.send(publisher, "PUB a.b 5\r\nfirst\r\n");
    rig.engine.closed(many.id, "Client Closed", rig.now);
    rig.takeTurns();
    assert.equal(rig.engine.links.size, 1);
    rig.send(publisher, "PING\r\n");
    assert.match(rig.textOf(publisher.id), /PONG/);
  },
);

slowTest(
  "a message to thousands of clients leaves in turns, and each gets all of them in order",
  () => {
    const rig = new Rig();
    const clients = Array.from({ length: 3000 }, (_, i) => rig.client(`SUB a.b ${i % 2}\r\n`));
    const publisher = rig.client();
    const got = (): number => clients.filter(({ id }) => rig.textOf(id).includes("first")).length;
    rig.send(publisher, "PUB a.b 5\r\nfirst\r\n");
    const begun = got();
    assert.ok(begun > 0 && begun < 1000, `${begun} at once`);
    const other = rig.client("PUB a.b 5\r\nother\r\nPING\r\n");
    assert.match(rig.textOf(other.id), /PONG/);
    rig.send(publisher, "PUB a.b 6\r\nsecond\r\n");
    rig.takeTurns();
    for (const { id } of clients) {
      const text = rig.textOf(id);
      assert.match(text, /\r\nfirst\r\n.*\r\nsecond\r\n$/s);
      assert.equal(text.split("\r\nother\r\n").length, 2);
    }
  },
);

slowTest("a half-closed client receives its queued deliveries before it is closed", () => {
  const rig = new Rig();
  const clients = Array.from({ length: 3000 }, () => rig.client("SUB a.b 1\r\n"));
  const last = clients.at(-1) as Link;
  rig.send(rig.client(), "PUB a.b 5\r\nfirst\r\n");
  assert.doesNotMatch(rig.textOf(last.id), /first/);
  rig.engine.ended(last.id, rig.now);
  rig.takeTurns();
  assert.match(rig.textOf(last.id), /first/);
  assert.equal(last.state, "closed");
});

slowTest("a publisher to thousands of clients waits for a slow one", () => {
  const slow = new Set<number>();
  const paused: number[] = [];
  const queued = (link: number, bytes: number): number => (slow.has(link) ? bytes : 0);
  const rig = new Rig(
    { maxPending: 1024 * 1024 },
    {
      write: (link, frame) => queued(link, frame.length),
      writev: (link, frames) => queued(link, Buffer.concat(frames).length),
      pause: (link) => paused.push(link),
    },
  );
  const clients = Array.from({ length: 1000 }, () => rig.client("SUB a.b 1\r\n"));
  const publisher = rig.client();
  slow.add(clients.at(-1)?.id ?? 0);
  const body = "x".repeat(60_000);
  for (let i = 0; i < 15 && !publisher.stalled; i++) {
    rig.send(publisher, `PUB a.b ${body.length}\r\n${body}\r\n`);
    rig.takeTurns();
  }
  assert.ok(publisher.stalled);
  assert.ok(paused.includes(publisher.id));
  assert.equal(clients.at(-1)?.state, "active");
});

slowTest("a publisher to thousands of subscriptions of one slow client waits for it", () => {
  let slow = 0;
  let held = 0;
  const queued = (link: number, bytes: number): number => (link === slow ? (held += bytes) : 0);
  const rig = new Rig(
    { maxPending: 8 * 1024 * 1024 },
    {
      write: (link, frame) => queued(link, frame.length),
      writev: (link, frames) => queued(link, Buffer.concat(frames).length),
    },
  );
  let text = "";
  for (let sid = 0; sid < MANY; sid++) text += `SUB a.b ${sid}\r\n`;
  const many = rig.client(text);
  const publisher = rig.client();
  slow = many.id;
  // All of them at once are more than may wait for the client.
  rig.send(publisher, `PUB a.b 250\r\n${"x".repeat(250)}\r\n`.repeat(3));
  assert.ok(!publisher.stalled);
  rig.takeTurns();
  assert.ok(publisher.stalled);
  assert.equal(many.state, "active");
  slow = 0;
  rig.engine.drained(many.id, 0, rig.now);
  assert.ok(!publisher.stalled);
  rig.takeTurns();
  assert.equal(rig.engine.links.size, 2);
});

slowTest("thousands of clients that share no frame are written to a few hundred at a time", () => {
  let writes = 0;
  const count = (): number => (writes++, 0);
  const rig = new Rig({}, { write: count, writev: count });
  for (let sid = 0; sid < 5000; sid++) rig.client(`SUB a.b ${sid}\r\n`);
  const publisher = rig.client();
  writes = 0;
  let most = 0;
  rig.send(publisher, "PUB a.b 5\r\nfirst\r\n");
  let all = writes;
  while (rig.engine.nextDeadline() === rig.now) {
    most = Math.max(most, writes);
    writes = 0;
    rig.engine.advance(rig.now);
    all += writes;
  }
  assert.equal(all, 5000);
  assert.ok(most <= 300, `${most} at a time`);
});

test("a large message is written to a hundred clients a few at a time", () => {
  const written = new Set<number>();
  const count = (link: number): number => (written.add(link), 0);
  const rig = new Rig({}, { write: count, writev: count });
  const clients = Array.from({ length: 100 }, () => rig.client("SUB a 1\r\n"));
  written.clear();
  rig.client(`PUB a 1000000\r\n${"x".repeat(1e6)}\r\n`);
  assert.ok(written.size < 16, `${written.size} at once`);
  rig.takeTurns();
  assert.ok(clients.every(({ id }) => written.has(id)));
});

const lines = (count: number, line: string): string =>
  Array.from({ length: count }, (_, i) => `${line.replaceAll("#", String(i))}\r\n`).join("");

const MORE = '"headers":true,"no_responders":true,"name":"l","remote_account":"X"';

/** Account B has `a.*` of account A as `in.*`. */
class Importing extends Rig {
  constructor() {
    super({}, {}, { a: { account: "A" }, b: { account: "B" } });
    const names = { account: "A", subject: "a.*", to: "in.*" };
    const imports = [
      { kind: "stream", ...names, allowTrace: false },
      { kind: "service", account: "A", subject: "a.svc", to: "svc", share: false },
    ] as const;
    defineAccounts(this.engine, [emptySpec("A"), { ...emptySpec("B"), imports }]);
  }

  join(kind: "client" | "leaf", user: string, text = ""): Link {
    const link = this.engine.open(kind, PLACE, this.now);
    this.send(link, `CONNECT {"user":"${user}","verbose":false,${MORE}}\r\n${text}`);
    return link;
  }
}

const STORED = "$JS.ACK.s.c.1.1.1.1.0@stored";

for (const [what, user, sub, verb] of [
  ["subscriptions of an import", "b", "SUB in.b #", "PUB a.b"],
  ["queue groups of an import", "b", "SUB in.b q# #", "PUB a.b"],
  [
    "subscriptions of an import, under its stored subject,",
    "b",
    "SUB in.b #",
    `LMSG a.b ${STORED}`,
  ],
] as const) {
  const kind = verb.startsWith("PUB") ? "client" : "leaf";

  // Groups choose at once: by a later turn their members may be others.
  if (!what.startsWith("queue"))
    slowTest(`a message to thousands of ${what} leaves in turns, and in order`, () => {
      const rig = new Importing();
      const many = rig.join("client", user, lines(6000, sub));
      const [publisher, other] = [rig.join(kind, "a"), rig.join("client", "a")];
      rig.send(publisher, `${verb} 5\r\nfirst\r\n${verb} 6\r\nsecond\r\n`);
      assert.ok(copies(rig.textOf(many.id)) < 3000);
      rig.send(other, "PUB elsewhere 5\r\nother\r\n");
      rig.takeTurns();
      const text = rig.textOf(many.id);
      assert.equal(copies(text), 6000);
      assert.equal(text.match(/second/g)?.length, 6000);
      assert.ok(text.lastIndexOf("first") < text.indexOf("second"));
    });

  slowTest(`a large message to many ${what} is renamed once at most`, (t) => {
    const rig = new Importing();
    const many = rig.join("client", user, lines(50, sub));
    const publisher = rig.join(kind, "a");
    const { mock } = t.mock.method(rig.engine.router.rewriter, "enter");
    for (const fill of "xy") rig.send(publisher, `${verb} 100000\r\n${fill.repeat(100_000)}\r\n`);
    // Two messages, in each of two accounts.
    assert.ok(mock.callCount() <= 4, `${mock.callCount()} copies`);
    const got = rig
      .textOf(many.id)
      .match(/(?<=\n)[xy]/g)
      ?.join("");
    assert.equal(got, "x".repeat(50) + "y".repeat(50));
  });
}

test("queue groups are not regrouped for each message with a stored subject", () => {
  const rig = new Importing();
  const many = rig.join("client", "a", lines(100, "SUB a.b q# #"));
  const leaf = rig.join("leaf", "a");
  let looks = 0;
  const unnamed = many.subs?.get("7");
  Object.defineProperty(unnamed, "link", {
    get: () => {
      looks++;
      return many;
    },
  });
  rig.send(leaf, lines(100, `LMSG a.b + ${STORED} q1 5\r\nfirst`));
  assert.equal(copies(rig.textOf(many.id)), 100);
  assert.ok(looks < 20, `${looks} looks`);
});

for (const [count, name, served] of [
  [4200, "q", 4200],
  [20, "n".repeat(3900), 16],
] as const)
  slowTest(`${count} queue groups with names of ${name.length} bytes do not end a link`, () => {
    const { sim, hub, leaf } = linkPair();
    const many = sim.client(leaf);
    const subs = Array.from({ length: count }, (_, i) => many.subscribe("x", name + i));
    const honest = sim.client(leaf).subscribe("x", "honest");
    const publisher = sim.client(hub);
    sim.run(2000);
    publisher.publish("x", "hello");
    sim.run(2000);
    assert.equal(honest.received.length, 1);
    assert.equal(subs.filter(({ received }) => received.length === 1).length, served);
    const bounds = [...hub.engine.limits.reached].map(({ bound }) => bound);
    assert.deepEqual(bounds, served < count ? ["server_line"] : []);
  });

test("one of thousands of queue groups loses nothing when its member hands over", () => {
  const rig = new Rig();
  rig.client(lines(6000, "SUB a q# #"));
  const worker = rig.client("SUB a work old\r\n");
  rig.client("PUB a 5\r\nfirst\r\n");
  rig.send(worker, "SUB a work new\r\nUNSUB old\r\n");
  rig.takeTurns();
  assert.equal(copies(rig.textOf(worker.id)), 1);
});

test("thousands of stream importers do not count as responders of a service", () => {
  const rig = new Importing();
  rig.join("client", "b", lines(6000, "SUB in.* #"));
  const asking = rig.join("client", "b", "SUB box 1\r\nPUB svc box 0\r\n\r\n");
  rig.takeTurns();
  assert.match(rig.textOf(asking.id), /NATS\/1\.0 503/);
});

for (const end of ["closed", "ended", "seems to be there"])
  for (const count of [1, 3])
    slowTest(`a leaf that is back waits for ${count} messages of its link that ${end}`, () => {
      const rig = new Importing();
      rig.join("client", "b", lines(20_000, "SUB in.b #"));
      const last = rig.join("client", "b", "SUB in.b 1\r\nSUB in.c 2\r\n");
      const old = rig.join("leaf", "a", lines(count, "LMSG a.b 0\r\n"));
      if (end === "closed") rig.engine.closed(old.id, "Read Error", rig.now);
      if (end === "ended") rig.engine.ended(old.id, rig.now);
      rig.join("leaf", "a", "LMSG a.c 0\r\n\r\n");
      rig.takeTurns();
      assert.equal(
        rig
          .textOf(last.id)
          .match(/(?<=MSG in\.)./g)
          ?.join(""),
        `${"b".repeat(count)}c`,
      );
      assert.equal(old.state, "closed");
      assert.equal(rig.textOf(old.id).includes("-ERR 'Duplicate"), end !== "closed");
    });

for (const [user, subject] of [
  ["a", "a.b"],
  ["b", "in.b"],
] as const)
  slowTest(
    `a traced message goes to thousands on ${subject} in turns, and its one trace names them all`,
    () => {
      const rig = new Importing();
      const steps: number[] = [];
      rig.engine.observer.traced = (trace) => void steps.push(trace.steps.length);
      const many = rig.join("client", user, lines(MANY, `SUB ${subject} #`));
      const header = "NATS/1.0\r\nNats-Trace-Dest: t\r\n\r\n";
      rig.join(
        "client",
        "a",
        `HPUB a.b ${header.length} ${header.length + 5}\r\n${header}first\r\n`,
      );
      assert.ok(copies(rig.textOf(many.id)) < MANY / 2);
      rig.takeTurns();
      assert.equal(copies(rig.textOf(many.id)), MANY);
      assert.deepEqual(steps, [1 + MANY]);
    },
  );
