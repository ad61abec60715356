/**
 * What came in over one dialled link does not leave through an import over another: else two links to one hub, with an
 * import between their accounts, send a message round for ever.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  type AccountSpec,
  defineAccounts,
  emptySpec,
  type ServiceExportSpec,
} from "../../../src/core/index.ts";
import { type SimServer, Simulation } from "../../../src/testing/index.ts";

const USERS = {
  "": { account: "C" },
  a: { account: "A" },
  b: { account: "B" },
  d: { account: "D" },
};

const offer = (subject: string, latency = ""): ServiceExportSpec => ({
  subject,
  responseType: "singleton",
  threshold: 120_000,
  latency: latency === "" ? null : { subject: latency, sampling: 100 },
  allowTrace: true,
});
const stream = (
  account: string,
  subject: string,
  to = subject,
): AccountSpec["imports"][number] => ({
  kind: "stream",
  account,
  subject,
  to,
  allowTrace: true,
});
const service = (
  account: string,
  subject: string,
  to = subject,
): AccountSpec["imports"][number] => ({
  kind: "service",
  account,
  subject,
  to,
  share: false,
});

function define(server: SimServer, specs: Readonly<Record<string, Partial<AccountSpec>>>): void {
  const given = Object.entries(specs).map(([name, spec]) => ({ ...emptySpec(name), ...spec }));
  defineAccounts(server.engine, given);
}

interface LoopCase {
  readonly specs: Readonly<Record<string, Partial<AccountSpec>>>;
  readonly subject: string;
  /** What somebody subscribes to at the leaf, by account, and the queue group. */
  readonly listens: Readonly<Record<string, string>>;
  readonly queue?: string;
  readonly reply?: string;
  readonly headers?: string;
}

const CASES: Readonly<Record<string, LoopCase>> = {
  "a stream": {
    specs: { A: {}, B: { imports: [stream("A", "s.>")] } },
    subject: "s.1",
    listens: { b: "s.1" },
  },
  "a stream under another subject and back": {
    specs: {
      A: {},
      B: { imports: [stream("A", "s.*", "t.$1")] },
      D: { imports: [stream("B", "t.*", "s.$1")] },
    },
    subject: "s.1",
    listens: { a: "s.*", b: "t.*", d: "s.*" },
  },
  "a queue group of a stream": {
    specs: { A: {}, B: { imports: [stream("A", "s.>")] } },
    subject: "s.1",
    listens: { b: "s.1" },
    queue: "g",
  },
  "a service": {
    specs: { A: { exports: [offer("s.>")] }, B: { imports: [service("A", "s.>")] } },
    subject: "s.1",
    listens: { a: "s.1" },
  },
  "a service whose requests want an answer": {
    specs: { A: { exports: [offer("s.>")] }, B: { imports: [service("A", "s.>")] } },
    subject: "s.1",
    listens: { a: "s.1" },
    reply: "s.2",
  },
  "a queue group of a service": {
    specs: { A: { exports: [offer("s.>")] }, B: { imports: [service("A", "s.>")] } },
    subject: "s.1",
    listens: { a: "s.1" },
    queue: "g",
  },
  "a mapped service": {
    specs: {
      A: {
        exports: [offer("s.>")],
        mappings: [{ source: "s.1", destinations: [{ subject: "s.2", weight: 100, cluster: "" }] }],
      },
      B: { imports: [service("A", "s.>")] },
    },
    subject: "s.1",
    listens: { a: "s.*" },
  },
  "a chain of three accounts": {
    specs: {
      A: { exports: [offer("s.>")] },
      B: { exports: [offer("s.>")], imports: [service("A", "s.>")] },
      D: { imports: [service("B", "s.>")] },
    },
    subject: "s.1",
    listens: { a: "s.1" },
  },
  "latency metrics that are requests themselves": {
    specs: { A: { exports: [offer("s.>", "s.latency")] }, B: { imports: [service("A", "s.>")] } },
    subject: "s.1",
    listens: { a: "s.>" },
  },
  "a traced message": {
    specs: { A: { exports: [offer("s.>")] }, B: { imports: [service("A", "s.>")] } },
    subject: "s.1",
    listens: { a: "s.>" },
    headers: "NATS/1.0\r\nNats-Trace-Dest: s.trace\r\n\r\n",
  },
};

/** Everything that links of all servers have taken in. */
function moved(sim: Simulation): number {
  let sum = 0;
  for (const { engine } of sim.servers.values()) {
    for (const link of engine.links.values()) sum += link.inMsgs;
  }
  return sum;
}

for (const [name, loop] of Object.entries(CASES)) {
  for (const from of ["the leaf", "the hub"]) {
    test(`${name} between accounts with links to one hub ends: published at ${from}`, () => {
      const sim = new Simulation();
      const hub = sim.server("hub", { users: USERS });
      const leaf = sim.server("leaf", { users: USERS });
      define(leaf, loop.specs);
      for (const account of Object.keys(loop.specs)) {
        sim.remote(leaf, hub, { id: account, account });
      }
      sim.settle();
      const subs = Object.entries(loop.listens).map(([user, subject]) =>
        sim.client(leaf, { user, headers: true }).subscribe(subject, loop.queue),
      );
      const user = from === "the hub" ? "" : Object.keys(loop.specs).at(-1)?.toLowerCase();
      const publisher = sim.client(from === "the hub" ? hub : leaf, {
        ...(user === undefined ? {} : { user }),
        headers: true,
      });
      sim.run(500);
      const { headers = "", reply = "" } = loop;
      if (headers === "") publisher.publish(loop.subject, "x", reply);
      else
        publisher.send(
          `HPUB ${loop.subject} ${headers.length} ${headers.length}\r\n${headers}\r\n`,
        );
      sim.run(1000);
      const before = moved(sim);
      const got = subs.reduce((sum, sub) => sum + sub.received.length, 0);
      sim.run(1000);
      assert.equal(moved(sim), before, "messages still move");
      assert.ok(got > 0 && got <= 12, `${got} copies`);
      sim.check();
    });
  }
}

test("links accepted from below get what a hub sent, through an import, and their requests go up", () => {
  const sim = new Simulation();
  const users = { ...USERS, "": { account: "$G" } };
  const [top, middle, low] = ["top", "middle", "low"].map((name) =>
    sim.server(name, { users }),
  ) as [SimServer, SimServer, SimServer];
  define(middle, {
    A: { exports: [offer("q.>")] },
    B: { imports: [stream("A", "s.>"), service("A", "q.>")] },
  });
  sim.remote(middle, top, { account: "A" });
  sim.remote(low, middle, { user: "b" });
  sim.settle();
  const above = sim.client(top);
  const below = sim.client(low);
  const news = below.subscribe("s.>");
  const answers = below.subscribe("box");
  const served = above.subscribe("q.>");
  sim.run(500);
  above.publish("s.1", "x");
  below.publish("q.1", "ask", "box");
  sim.run(500);
  above.publish(served.received[0]?.reply ?? "none", "answer");
  sim.run(500);
  assert.deepEqual(
    [news, answers, served].map((sub) => sub.received.map((m) => m.body)),
    [["x"], ["answer"], ["ask"]],
  );
  sim.check();
});

test("one account with links to two hubs passes requests on, and answers back", () => {
  const sim = new Simulation();
  const [one, two, leaf] = ["one", "two", "leaf"].map((name) => sim.server(name)) as [
    SimServer,
    SimServer,
    SimServer,
  ];
  sim.remote(leaf, one);
  sim.remote(leaf, two);
  sim.settle();
  const requester = sim.client(one);
  const responder = sim.client(two);
  // Interest of one hub is not told to the other: somebody at the leaf has to want the message.
  sim.client(leaf).subscribe("q");
  const served = responder.subscribe("q");
  sim.run(500);
  requester.publish("q", "ask");
  sim.run(500);
  assert.deepEqual(
    served.received.map((m) => m.body),
    ["ask"],
  );
  sim.check();
});

test("a leaf cluster receives its own message in another account through the hub's import", () => {
  const sim = new Simulation();
  const hub = sim.server("hub", { users: USERS, clusterName: "upper" });
  const leaf = sim.server("leaf", { users: USERS, clusterName: "lower" });
  define(hub, {
    A: { exports: [offer("q.>")] },
    B: { imports: [stream("A", "s.>"), service("A", "q.>")] },
  });
  sim.remote(leaf, hub, { id: "a", user: "a", account: "A" });
  sim.remote(leaf, hub, { id: "b", user: "b", account: "B" });
  sim.settle();
  const a = sim.client(leaf, { user: "a" });
  const b = sim.client(leaf, { user: "b" });
  const news = b.subscribe("s.>");
  const served = a.subscribe("q.>");
  const box = b.subscribe("box");
  sim.run(500);
  a.publish("s.1", "x");
  b.publish("q.1", "ask", "box");
  sim.run(500);
  a.publish(served.received[0]?.reply ?? "none", "answer");
  sim.run(500);
  assert.deepEqual(
    [news, served, box].map((sub) => sub.received.map((m) => m.body)),
    [["x"], ["ask"], ["answer"]],
  );
  sim.checkConverged();
});

test("an account linked to two accounts of a hub forwards nothing between them, and gets its own message once", () => {
  for (const clusterName of ["", "lower"]) {
    const sim = new Simulation();
    const hub = sim.server("hub", { users: USERS });
    const leaf = sim.server("leaf", { users: USERS, clusterName });
    define(hub, { A: { imports: [stream("B", "s.>")] }, B: {} });
    for (const user of ["a", "b"]) sim.remote(leaf, hub, { id: user, user, account: "C" });
    sim.settle();
    const [a, b, below] = [
      sim.client(hub, { user: "a" }),
      sim.client(hub, { user: "b" }),
      sim.client(leaf),
    ];
    const subs = [a, b, below].map((client) => client.subscribe("s.>"));
    sim.run(500);
    a.publish("s.1", "A");
    b.publish("s.1", "B");
    below.publish("s.1", "C");
    sim.run(1000);
    const heard = subs.map((sub) =>
      sub.received
        .map(({ body }) => body)
        .toSorted()
        .join(""),
    );
    assert.deepEqual(heard, ["ABCC", "BC", "ABBC"]);
    sim.check();
  }
});

test("a hub's request reaches a service of a leaf cluster once, whichever member has it, and the answer any member", () => {
  const sim = new Simulation();
  const hub = sim.server("hub", { clusterName: "upper" });
  const members = sim.cluster(["l1", "l2", "l3"], { users: USERS, clusterName: "lower" });
  for (const member of members) {
    define(member, {
      A: { exports: [offer("up.>")], imports: [service("B", "q.>")] },
      B: { exports: [offer("q.>")], imports: [service("A", "up.>")] },
    });
    sim.remote(member, hub, { account: "A" });
  }
  sim.settle();
  const above = sim.client(hub);
  const box = above.subscribe("box");
  const asked = above.subscribe("up.>");
  const [first, second, third] = members.map((member) => sim.client(member, { user: "b" }));
  const served = second?.subscribe("q.>");
  const group = third?.subscribe("q.>", "g");
  const elsewhere = third?.subscribe("there");
  sim.run(500);
  above.publish("q.1", "ask", "box");
  first?.publish("up.1", "ask up", "there");
  sim.run(500);
  for (const [client, sub] of [
    [second, served],
    [above, asked],
  ] as const)
    client?.publish(sub?.received[0]?.reply ?? "none", "answer");
  sim.run(500);
  assert.deepEqual(
    [served, group, box, asked, elsewhere].map((sub) => sub?.received.map((m) => m.body)),
    [["ask"], ["ask"], ["answer"], ["ask up"], ["answer"]],
  );
  sim.check();
});

test("a hub shares between two sites whose clusters merely have the same name", () => {
  const sim = new Simulation();
  const hub = sim.server("hub", { users: USERS });
  define(hub, { A: {}, B: { imports: [stream("A", "s.>")] } });
  const [from, to] = ["a", "b"].map((user) => {
    const site = sim.server(`site-${user}`, { clusterName: "nats" });
    sim.remote(site, hub, { user });
    return site;
  }) as [SimServer, SimServer];
  sim.settle();
  const news = sim.client(to).subscribe("s.>");
  const publisher = sim.client(from);
  sim.run(500);
  publisher.publish("s.1", "x");
  sim.run(500);
  assert.equal(news.received.length, 1);
});

test("messages do not loop in a leaf cluster whose account is linked to two accounts of a hub", () => {
  const sim = new Simulation();
  const hub = sim.server("hub", { users: USERS });
  define(hub, { A: { imports: [stream("B", "s.>")] }, B: {} });
  const members = sim.cluster(["l1", "l2"], { clusterName: "lower" });
  for (const member of members)
    for (const user of ["a", "b"]) sim.remote(member, hub, { id: user, user });
  sim.settle();
  const clients = members.map((member) => sim.client(member));
  const subs = clients.map((client) => client.subscribe("s.>"));
  sim.client(hub, { user: "b" }).subscribe("s.>");
  sim.run(500);
  clients[0]?.publish("s.1", "x");
  sim.run(1000);
  assert.deepEqual(
    subs.map(({ received }) => received.length),
    [1, 1],
  );
});

for (const queue of [undefined, "g"])
  test(`a hub cluster shares between two accounts of one edge whose links end at different members (queue: ${queue})`, () => {
    const sim = new Simulation();
    const hubs = sim.cluster(["h1", "h2"], { users: USERS, clusterName: "upper" });
    const edge = sim.server("edge", { users: USERS, clusterName: "site" });
    for (const [i, hub] of hubs.entries()) {
      define(hub, {
        A: { exports: [offer("q.>")] },
        B: { imports: [stream("A", "s.>"), service("A", "q.>")] },
      });
      const user = i === 0 ? "a" : "b";
      sim.remote(edge, hub, { id: user, user, account: user.toUpperCase() });
    }
    sim.settle();
    const [a, b] = [sim.client(edge, { user: "a" }), sim.client(edge, { user: "b" })];
    const subs = [b.subscribe("s.>", queue), a.subscribe("q.>", queue), b.subscribe("box")];
    sim.run(500);
    a.publish("s.1", "x");
    b.publish("q.1", "ask", "box");
    sim.run(500);
    a.publish(subs[1]?.received[0]?.reply ?? "none", "answer");
    sim.run(500);
    assert.deepEqual(
      subs.map((sub) => sub.received.map((m) => m.body)),
      [["x"], ["ask"], ["answer"]],
    );
  });
