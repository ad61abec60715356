/** What one link sends keeps the others waiting no longer than a turn, whatever the work is. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { defineAccounts, emptySpec, type Link, utf8ToLatin1 } from "../../../../src/core/index.ts";
import { turnLimiter } from "../../../../src/runtime/turn-limiter.ts";
import { Mesh } from "../links/route/mesh.ts";
import { PLACE, Rig } from "../rig.ts";
import { slowTest } from "../../../support/slow.ts";

const COUNT = 300;

function many(make: (i: number) => string): string {
  return Array.from({ length: COUNT }, (_, i) => make(i)).join("");
}

/** Every look at the clock finds the turn over. */
class Turns extends Rig {
  readonly paused = new Set<number>();
  isOver = true;

  constructor() {
    super({}, { pause: (id) => void this.paused.add(id), resume: (id) => this.paused.delete(id) });
    this.engine.world.isTurnOver = (): boolean => this.isOver;
  }

  leaf(): Link {
    const place = { host: "127.0.0.1", port: 6000, connectionType: "LEAFNODE" } as const;
    const link = this.engine.open("leaf", place, this.now);
    this.send(
      link,
      'CONNECT {"version":"2.15.3","name":"l","remote_account":"A","headers":true}\r\n',
    );
    return link;
  }

  /** Gives turns until nothing waits; returns how many. */
  settle(): number {
    let turns = 0;
    for (; this.engine.nextDeadline() === this.now; turns++) this.engine.advance(this.now);
    return turns;
  }
}

const COSTLY: readonly [string, "client" | "leaf", (i: number) => string][] = [
  ["subscriptions", "client", (i) => `SUB a.${i} ${i}\r\n`],
  ["subscriptions that come and go", "client", (i) => `SUB a.${i} q 1\r\nUNSUB 1\r\n`],
  ["messages of many subjects", "client", (i) => `PUB b.${i} 1\r\nx\r\n`],
  ["messages of one subject for a group", "client", () => "PUB q 1\r\nx\r\n"],
  ["interest", "leaf", (i) => `LS+ a.${i}\r\n`],
  ["messages of a leaf", "leaf", (i) => `LMSG b.${i} 1\r\nx\r\n`],
];

for (const [name, kind, make] of COSTLY) {
  slowTest(`others have their turn while a ${kind} sends ${name}`, () => {
    const rig = new Turns();
    const receiver = rig.client("SUB b.* 1\r\nSUB q g 2\r\n");
    const [busy, other] = [kind === "leaf" ? rig.leaf() : rig.client(), rig.client()];
    rig.send(busy, `${many(make)}PING\r\n`);
    assert.ok(rig.paused.has(busy.id), "it is not read while it waits");
    assert.ok(!rig.textOf(busy.id).endsWith("PONG\r\n"));
    rig.send(other, "PING\r\n");
    assert.ok(rig.textOf(other.id).endsWith("PONG\r\n"), "the other one is served in between");
    const turns = rig.settle();
    assert.ok(turns > 10 && turns < COUNT, `${turns} turns`);
    assert.ok(rig.textOf(busy.id).endsWith("PONG\r\n"), "nothing is lost");
    assert.ok(!rig.paused.has(busy.id), "it is read again");
    const got = rig.textOf(receiver.id).match(/MSG/g)?.length ?? 0;
    assert.equal(got, make(0).includes("1\r\nx") ? COUNT : 0);
  });
}

test("others have their turn while a client sends a few messages that very many receive", () => {
  const rig = new Turns();
  const receiver = rig.client(many((i) => `SUB b ${i}\r\n`));
  rig.settle();
  const [busy, other] = [rig.client(), rig.client()];
  rig.send(busy, `${"PUB b 1\r\nx\r\n".repeat(5)}PING\r\n`);
  assert.ok(rig.paused.has(busy.id));
  rig.send(other, "PING\r\n");
  assert.ok(rig.textOf(other.id).endsWith("PONG\r\n"));
  assert.equal(rig.settle(), 5);
  assert.ok(rig.textOf(busy.id).endsWith("PONG\r\n"));
  assert.equal(rig.textOf(receiver.id).match(/MSG/g)?.length, 5 * COUNT);
});

/** Patterns of `a` and `*`: a subject of `a` goes with each of them up to its last token. */
const WIDTH = 11;
const patterns = Array.from({ length: 2 ** WIDTH }, (_, i) =>
  i.toString(2).padStart(WIDTH, "0").replaceAll("0", "a.").replaceAll("1", "*."),
);
const FAR = `${"a.".repeat(WIDTH)}y`;

for (const [name, line] of [
  ["messages whose subjects lead far", `PUB ${FAR}N 0\r\n\r\n`],
  ["requests whose replies lead far", `PUB nobody ${FAR}N 0\r\n\r\n`],
  ["changes of what very many subscribe to", "SUB b nN\r\nPUB b 0\r\n\r\n"],
] as const) {
  slowTest(`others have their turn between a client's few ${name}`, () => {
    const rig = new Turns();
    const busy = rig.client();
    rig.send(busy, 'CONNECT {"headers":true,"no_responders":true,"echo":false}\r\n');
    rig.send(
      busy,
      patterns.map((pattern, i) => `SUB ${pattern}x ${i}\r\nSUB b b${i}\r\n`).join(""),
    );
    rig.settle();
    const lines = Array.from({ length: 5 }, (_, i) => line.replace("N", String(i)));
    rig.send(busy, `${lines.join("")}PING\r\n`);
    assert.equal(rig.settle(), 5);
    assert.ok(rig.textOf(busy.id).endsWith("PONG\r\n"));
  });
}

test("others have their turn between a client's few subscriptions that many imports take", () => {
  const rig = new Turns();
  const imports = Array.from({ length: 100 }, (_, i) => {
    const subject = `s${i}.>`;
    return { kind: "stream", account: "S", subject, to: subject, allowTrace: false } as const;
  });
  defineAccounts(rig.engine, [emptySpec("S"), { ...emptySpec("$G"), imports }]);
  const busy = rig.client();
  rig.send(busy, `${"SUB > N\r\nUNSUB N\r\n".repeat(5)}PING\r\n`);
  assert.equal(rig.settle(), 10);
  assert.ok(rig.textOf(busy.id).endsWith("PONG\r\n"));
});

test("others have their turn between a leaf node's few messages that name many queue groups", () => {
  const rig = new Turns();
  const names = Array.from({ length: 60 }, (_, i) => `q${i}`);
  rig.client(names.map((name, i) => `SUB b ${name} ${i}\r\n`).join(""));
  const busy = rig.leaf();
  rig.settle();
  rig.send(busy, `${`LMSG b | ${names.join(" ")} 1\r\nx\r\n`.repeat(5)}PING\r\n`);
  assert.equal(rig.settle(), 5);
  assert.ok(rig.textOf(busy.id).endsWith("PONG\r\n"));
});

slowTest("a client whose last message very many receive is read again", () => {
  const rig = new Turns();
  rig.client(Array.from({ length: 20_000 }, (_, i) => `SUB b ${i}\r\n`).join(""));
  rig.settle();
  const busy = rig.client();
  for (const messages of [1, 2, 3]) {
    rig.send(busy, "PUB b 1\r\nx\r\n".repeat(messages));
    rig.settle();
    assert.ok(!rig.paused.has(busy.id), `${messages} messages`);
  }
});

test("links whose time slice ended resume in order, including their newer input", () => {
  const rig = new Turns();
  const receiver = rig.client("SUB > 1\r\n");
  const links = [rig.client(), rig.client()];
  for (const link of links)
    rig.send(
      link,
      many((i) => `PUB ${link.id}.${i} 0\r\n\r\n`),
    );
  for (const link of links) rig.send(link, `PUB ${link.id}.${COUNT} 0\r\n\r\n`);
  rig.settle();
  const got = [...rig.textOf(receiver.id).matchAll(/MSG (\d+)\.(\d+) /g)];
  for (const link of links) {
    const own = got.filter(([, from]) => Number(from) === link.id).map(([, , i]) => Number(i));
    assert.deepEqual(
      own,
      Array.from({ length: COUNT + 1 }, (_, i) => i),
    );
  }
  const first = got.findLastIndex(([, from]) => Number(from) === links[0]?.id);
  const second = got.findIndex(([, from]) => Number(from) === links[1]?.id);
  assert.ok(second < first, "neither waits for the end of the other");
});

test("a closed link's deferred input leaves no subscriptions behind", () => {
  const rig = new Turns();
  const link = rig.client();
  rig.send(
    link,
    many((i) => `SUB a.${i} ${i}\r\n`),
  );
  rig.engine.closed(link.id, "Client Closed", rig.now);
  rig.settle();
  assert.equal(rig.engine.global.sublist.count, 0);
});

test("a closing link's many subscriptions are removed in slices, and receive nothing meanwhile", () => {
  const rig = new Turns();
  rig.isOver = false;
  for (const kind of ["client", "leaf"] as const) {
    const [link, other] = [kind === "leaf" ? rig.leaf() : rig.client(), rig.client()];
    const { sublist } = rig.engine.global;
    const before = sublist.count;
    const line = kind === "leaf" ? "LS+ a.N\r\n" : "SUB a.N N\r\n";
    for (let i = 0; i < 5000; i++) rig.send(link, line.replaceAll("N", String(i)));
    rig.engine.closed(link.id, "Client Closed", rig.now);
    assert.ok(sublist.count > before, "it takes more than one turn");
    const written = rig.textOf(link.id);
    rig.send(other, "SUB me 1\r\nPUB a.4999 me 0\r\n\r\nPUB a.0 0\r\n\r\nUNSUB 1\r\n");
    assert.equal(rig.textOf(link.id), written);
    assert.ok(rig.settle() > 3);
    assert.equal(sublist.count, before);
    assert.equal(link.subs, null);
  }
});

test("input that fits a time slice is processed at once", () => {
  const rig = new Turns();
  rig.isOver = false;
  const link = rig.client();
  rig.send(link, `${many((i) => `SUB a.${i} ${i}\r\n`)}PING\r\n`);
  assert.ok(rig.textOf(link.id).endsWith("PONG\r\n"));
  assert.equal(rig.paused.size, 0);
});

test("of many busy links, one gets a long time slice and the others a short one", () => {
  let now = 0;
  const rounds: (() => void)[] = [];
  const isOver = turnLimiter(
    () => now,
    (done) => void rounds.push(done),
  );
  /** How long a link may go on that begins now. */
  const turn = (): number => {
    const began = now;
    while (!isOver(began)) now += 0.1;
    return now - began;
  };
  assert.ok(turn() > 5);
  for (let i = 0; i < 100; i++) assert.ok(turn() < 0.5);
  assert.equal(rounds.length, 1);
  rounds.pop()?.();
  assert.ok(turn() > 5);
});

const ENDS: Readonly<Record<string, (rig: Rig, link: Link) => void>> = {
  "is gone": ({ engine, now }, { id }) => engine.closed(id, "Read Error", now),
  "sends no more": ({ engine, now }, { id }) => engine.ended(id, now),
  "sends no more, and then is gone": ({ engine, now }, { id }) => {
    engine.ended(id, now);
    engine.closed(id, "Read Error", now);
  },
};

for (const [how, end] of Object.entries(ENDS))
  for (const [name, kind, make] of COSTLY) {
    slowTest(`others have their turn after a ${kind} sent ${name} and ${how}`, () => {
      const rig = new Turns();
      const receiver = rig.client("SUB b.* 1\r\nSUB q g 2\r\n");
      const busy = kind === "leaf" ? rig.leaf() : rig.client();
      rig.send(busy, `${many(make)}PING\r\n`);
      end(rig, busy);
      assert.ok(rig.settle() > 10);
      const got = rig.textOf(receiver.id).match(/MSG/g)?.length ?? 0;
      assert.equal(got, make(0).includes("1\r\nx") ? COUNT : 0, "nothing is lost");
      assert.equal(rig.textOf(busy.id).includes("PONG"), how === "sends no more");
      assert.equal(busy.shutdown.reason, how === "is gone" ? "Read Error" : "Client Closed");
      assert.equal(rig.engine.global.sublist.count, 2);
    });
  }

test("a member of a queue group that is gone is not chosen while its last input waits", () => {
  const rig = new Turns();
  const [stays, goes] = [rig.client("SUB q g 1\r\n"), rig.client("SUB q g 1\r\n")];
  rig.send(
    goes,
    many((i) => `SUB q g ${i}\r\nPUB q 0\r\n\r\n`),
  );
  rig.engine.closed(goes.id, "Read Error", rig.now);
  rig.settle();
  assert.equal((rig.textOf(stays.id) + rig.textOf(goes.id)).match(/MSG/g)?.length, COUNT);
});

test("a closed link is sent no error for its deferred input", () => {
  const rig = new Turns();
  const busy = rig.client();
  rig.send(busy, `${many((i) => `PUB b.${i} 1\r\nx\r\n`)}NONSENSE\r\n`);
  const before = rig.textOf(busy.id);
  rig.engine.closed(busy.id, "Client Closed", rig.now);
  rig.settle();
  assert.equal(rig.textOf(busy.id), before);
});

test("input split into two reads survives expensive work of other links in between", () => {
  const rig = new Turns();
  const receiver = rig.client("SUB c c\r\n");
  rig.send(receiver, Array.from({ length: 3000 }, (_, i) => `SUB b ${i}\r\n`).join(""));
  const [busy, other] = [rig.client(), rig.client()];
  rig.settle();
  const message = "PUB c 5\r\nhello\r\n";
  for (let cut = 1; cut < message.length; cut++) {
    rig.send(busy, message.slice(0, cut));
    rig.send(other, `SUB b ${cut}\r\nPUB b 0\r\n\r\n`);
    rig.settle();
    rig.send(busy, message.slice(cut));
    rig.settle();
  }
  assert.equal(rig.textOf(receiver.id).match(/hello/g)?.length, message.length - 1);
});

test("a reconnected leaf's messages do not overtake those of its previous link", () => {
  const rig = new Turns();
  const receiver = rig.client("SUB b.* 1\r\n");
  const sent: string[] = [];
  for (const count of [COUNT, 0, COUNT, 50, 1]) {
    const link = rig.leaf();
    const subjects = Array.from({ length: count }, (_, i) => `b.${sent.length + i}`);
    sent.push(...subjects);
    rig.send(link, subjects.map((subject) => `LMSG ${subject} 0\r\n\r\n`).join(""));
    if (count !== 1) rig.engine.closed(link.id, "Read Error", rig.now);
  }
  rig.settle();
  assert.deepEqual(rig.textOf(receiver.id).match(/b\.\d+/g), sent);
  const isRead = [...rig.engine.global.leaves].map(({ id }) => !rig.paused.has(id));
  assert.deepEqual(isRead, [true]);
});

test("a CONNECT in a closed leaf link's deferred input neither replaces nor waits for the next link", () => {
  for (const isNextGone of [false, true]) {
    const rig = new Turns();
    const first = rig.leaf();
    const again = 'CONNECT {"name":"l","remote_account":"A"}\r\nPING\r\n';
    rig.send(first, many((i) => `LMSG b.${i} 0\r\n\r\n`) + again);
    rig.engine.closed(first.id, "Read Error", rig.now);
    const next = rig.leaf();
    rig.send(next, "PING\r\n");
    if (isNextGone) rig.engine.closed(next.id, "Read Error", rig.now);
    rig.settle();
    assert.deepEqual([first.state, next.state], ["closed", isNextGone ? "closed" : "active"]);
  }
});

for (const [isOver, slices] of [
  [false, 1],
  [true, 20],
] as const)
  test(`20 waiting links with one PING each need ${slices} slices if time is ${isOver ? "short" : "left"}`, () => {
    const rig = new Turns();
    const links = Array.from({ length: 20 }, () => rig.client());
    rig.settle();
    for (const link of links)
      rig.engine.scheduler.deferredInput.add(link, Buffer.from("PING\r\n"), true);
    rig.isOver = isOver;
    assert.equal(rig.settle(), slices);
    for (const { id } of links) assert.ok(rig.textOf(id).endsWith("PONG\r\n"));
  });

test("a shared slice does not restart when the server announces the end of a link", () => {
  const rig = new Turns();
  const { engine } = rig;
  const links = Array.from({ length: 50 }, () => rig.client());
  rig.settle();
  for (const link of links) {
    engine.scheduler.deferredInput.add(link, Buffer.from("PUB a 0\r\n\r\n"), true);
    engine.closed(link.id, "Read Error", rig.now);
  }
  let clock = rig.now;
  engine.world.isTurnOver = (began): boolean => clock - began > 5;
  engine.observer = { closed: () => engine.at(++clock, () => {}) };
  engine.advance(rig.now);
  assert.equal(links.filter(({ state }) => state === "closed").length, 6);
});

test("a time slice does not restart when the server answers a request", () => {
  const rig = new Turns();
  const { engine } = rig;
  let clock = rig.now;
  engine.world.isTurnOver = (began): boolean => clock - began > 5;
  engine.subscribeInternal(engine.global, utf8ToLatin1("ask"), "", ({ account, reply }) => {
    const rest = { reply: "", header: null, source: null, queues: null } as const;
    engine.publish({ account, subject: reply, payload: new Uint8Array(0), ...rest }, ++clock);
  });
  const busy = rig.client();
  rig.send(
    busy,
    many((i) => `PUB ask box.${i} 0\r\n\r\n`),
  );
  assert.ok(rig.paused.has(busy.id));
});

for (const kind of ["client", "leaf"] as const)
  slowTest(`the deferred input of closed connections has a limit: ${kind}`, () => {
    const rig = new Turns();
    const input =
      many((i) => `${kind === "leaf" ? "LS+" : "SUB a"} b.${i}\r\n`) + "?".repeat(2 ** 20);
    // Twice: the room is given back.
    for (let round = 0; round < 2; round++) {
      for (let i = 0; i < 100; i++) {
        const link = rig[kind]();
        rig.send(link, input);
        // A leaf is replaced by the next one.
        if (kind === "client") rig.engine.closed(link.id, "Read Error", rig.now);
      }
      const { size } = rig.engine.links;
      assert.ok(size > 50 && size <= 65, `${size} links wait`);
      rig.settle();
    }
    assert.match(rig.log.join("\n"), /reached max_closing_pending/);
  });

slowTest("hundreds of links with one expensive message each do not starve another account", () => {
  const rig = new Rig({}, {}, { a: { account: "A" }, b: { account: "B" } });
  const client = (user: string, text = ""): Link => {
    const link = rig.engine.open("client", PLACE, rig.now);
    rig.send(link, `CONNECT {"verbose":false,"user":"${user}"}\r\n${text}`);
    return link;
  };
  const groups = client(
    "a",
    Array.from({ length: 5000 }, (_, i) => `SUB t q${i} ${i}\r\n`).join(""),
  );
  const senders = Array.from({ length: 100 }, () => client("a"));
  const other = client("b", "SUB b 1\r\n");
  const { engine, now } = rig;
  engine.world.isTurnOver = (): boolean => true;
  for (const { id } of senders) engine.receive(id, Buffer.from("PUB t 0\r\n\r\n"), now);
  assert.equal(groups.outMsgs, 5000, "one is taken in a round of the event loop");
  engine.receive(
    other.id,
    Buffer.from(`${many((i) => `SUB x.${i} x${i}\r\n`)}PUB b 0\r\n\r\n`),
    now,
  );
  assert.ok(engine.scheduler.deferredInput.has(other));
  while (other.outMsgs === 0) engine.advance(now);
  assert.ok(groups.outMsgs < 50 * 5000, `${groups.outMsgs} went first`);
  rig.takeTurns();
  assert.equal(groups.outMsgs, 100 * 5000);
});

slowTest(
  "logins with a message that a very large queue group refuses do not starve another account",
  () => {
    const rules = { allow: null, deny: ["t.no"] };
    const permissions = { publish: rules, subscribe: rules, responses: null };
    const rig = new Rig({}, {}, { a: { account: "A" }, group: { account: "A", permissions } });
    const { engine, now } = rig;
    const login = (user: string, text: string): Link => {
      const link = engine.open("client", PLACE, now);
      engine.receive(
        link.id,
        Buffer.from(`CONNECT {"verbose":false,"user":"${user}"}\r\n${text}`),
        now,
      );
      return link;
    };
    login("group", Array.from({ length: 20_000 }, (_, i) => `SUB t.* q ${i}\r\n`).join(""));
    const taken = (subject: string): number =>
      Array.from({ length: 20 }, () => login("a", `PUB ${subject} 0\r\n\r\n`)).filter(
        ({ inMsgs }) => inMsgs > 0,
      ).length;
    assert.deepEqual([taken("t.yes"), taken("t.no")], [20, 1]);
    rig.takeTurns();
    assert.equal([...engine.links.values()].filter(({ inMsgs }) => inMsgs === 1).length, 40);
  },
);

test("a route does not queue behind the links of its last message's account", () => {
  const mesh = new Mesh();
  const [here, there] = [mesh.member("here"), mesh.member("there")];
  mesh.dial(here, there);
  mesh.settle();
  const { links, scheduler, global } = here.engine;
  const route = [...links.values()].find((link) => link.route?.isDedicated === false) as Link;
  route.account = global;
  for (const link of [...Array.from({ length: 20 }, () => here.client("")), route])
    scheduler.deferredInput.add(link, Buffer.from("PING\r\n"), true);
  scheduler.deferredInput.next();
  assert.equal(scheduler.deferredInput.next()?.[0], route);
});

test("a link whose driver still holds its last input leaves its queue groups at once, and closes behind that input", () => {
  const rig = new Turns();
  const [gone, member] = [1, 2].map(() => rig.client("SUB job q 1\r\n")) as [Link, Link];
  rig.paused.add(gone.id);
  assert.equal(rig.engine.closing(gone.id, "Read Error", 1000, rig.now), true);
  rig.settle();
  assert.ok(!rig.paused.has(gone.id), "its driver is asked for the rest");
  rig.send(gone, `SUB job q 2\r\n${"PUB job 0\r\n\r\n".repeat(20)}`);
  rig.settle();
  assert.deepEqual([member.outMsgs, gone.state], [20, "active"]);
  rig.engine.closed(gone.id, "Read Error", rig.now);
  assert.equal(gone.state, "closed");
  assert.equal(rig.engine.closing(member.id, "Read Error", 2 ** 30, rig.now), false);
});

test("a closing link's decompressed input counts towards max_closing_pending once it is deferred", () => {
  const rig = new Turns();
  rig.engine.options.maxClosingPending = 1_000_000;
  const links = Array.from({ length: 20 }, () => rig.client());
  for (const { id } of links)
    assert.equal(rig.engine.closing(id, "Read Error", 200, rig.now), true);
  const inflated = Buffer.from("PUB a 0\r\n\r\n".repeat(10_000));
  for (const { id } of links) rig.engine.receive(id, inflated, rig.now);
  assert.equal(links.filter(({ state }) => state === "active").length, 8);
  assert.match(rig.log.join(), /reached max_closing_pending/);
});

test("a closing link's unfinished message counts towards max_closing_pending", () => {
  const rig = new Turns();
  rig.engine.options.maxClosingPending = 1_000_000;
  const links = [1, 2, 3].map(() => rig.client(`PUB a 400000\r\n${"x".repeat(399_990)}`));
  const kept = links.map(({ id }) => rig.engine.closing(id, "Read Error", 200, rig.now));
  assert.deepEqual(kept, [true, true, false]);
});

test("a client whose input waits is not stale", () => {
  const rig = new Rig({ pingInterval: 1000 });
  const link = rig.client();
  rig.engine.scheduler.deferredInput.hold(link, rig);
  for (let i = 0; i < 20; i++) rig.engine.advance((rig.now += 1000));
  assert.equal(link.state, "active");
  rig.engine.scheduler.deferredInput.release(link, rig);
  for (let i = 0; i < 20; i++) rig.engine.advance((rig.now += 1000));
  assert.equal(link.shutdown.reason, "Stale Connection");
});
