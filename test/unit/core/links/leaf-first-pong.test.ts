/** The order of a link's first PONG and its initial interest, against scripted peers. */
import { deepEqual, equal, ok } from "node:assert/strict";
import { test } from "node:test";
import type { Link } from "../../../../src/core/index.ts";
import { PLACE, Rig } from "../rig.ts";

const SUBJECTS = 3000;
const [FROND, NATS_SERVER] = ["node22.0.0", "go1.25.0"];
const CONNECT = 'CONNECT {"name":"L","headers":true,"protocol":1}\r\n';
const count = (text: string, word: string): number => text.split(word).length - 1;

function busyServer(): Rig {
  const rig = new Rig({ leaf: { compression: "s2_auto" } });
  rig.client(
    Array.from({ length: SUBJECTS }, (_, n) => `SUB orders.region.${n} ${n}\r\n`).join(""),
  );
  pass(rig, 10);
  return rig;
}

function pass(rig: Rig, time: number): void {
  for (let left = time; left > 0; left--) {
    rig.engine.advance(++rig.now);
    rig.takeTurns();
  }
}

/** `go` names the peer's kind, as the negotiation of compression does. */
function accept(rig: Rig, go: string | null, rest: string): Link {
  const link = rig.engine.open("leaf", { ...PLACE, connectionType: "LEAFNODE" }, rig.now);
  if (go !== null) rig.send(link, `INFO {"go":"${go}","compression":"off"}\r\n`);
  rig.send(link, CONNECT + rest);
  pass(rig, 10);
  return link;
}

function dial(rig: Rig, hub: object, awaitsInterest = true): Link {
  const link = rig.remote({ awaitsInterest });
  const info = { server_id: "HUB", client_id: 1, info_on_connect: true, ...hub };
  rig.send(link, `INFO ${JSON.stringify(info)}\r\n`);
  return link;
}

/** Answers the link's PINGs until it has sent a PONG. Returns what preceded that. */
function beforePong(rig: Rig, link: Link): string {
  for (let answered = 0; !rig.textOf(link.id).includes("PONG"); answered++) {
    ok(answered < count(rig.textOf(link.id), "PING"), "the link waits for nothing");
    rig.send(link, "PONG\r\n");
  }
  return rig.textOf(link.id).split("PONG")[0] ?? "";
}

for (const [name, go, rest] of [
  ["a Frond", FROND, "PING\r\n"],
  ["an unknown peer that asks with its login", null, "PING\r\n"],
  ["a Frond that asks twice", FROND, "LS+ a\r\nPING\r\nPING\r\n"],
] as const) {
  test(`a hub answers ${name} after its whole interest`, () => {
    const rig = busyServer();
    const link = accept(rig, go, rest);
    equal(count(beforePong(rig, link), "LS+ orders."), SUBJECTS);
    equal(count(rig.textOf(link.id), "PONG"), count(rest, "PING"));
  });
}

test("a Frond without compression names its kind in CONNECT, however late its PING comes", () => {
  const login = (go: string): string => {
    const leaf = new Rig();
    return leaf.textOf(dial(leaf, { go }, false).id);
  };
  ok(!login(NATS_SERVER).includes('"go"'));
  const rig = busyServer();
  const link = rig.engine.open("leaf", { ...PLACE, connectionType: "LEAFNODE" }, rig.now);
  rig.send(link, `${login(FROND)}LS+ a\r\n`);
  pass(rig, 1000);
  rig.send(link, "PING\r\n");
  equal(count(beforePong(rig, link), "LS+ orders."), SUBJECTS);
});

test("a leaf answers a Frond hub after its whole interest", () => {
  const rig = busyServer();
  const link = dial(rig, { go: FROND }, false);
  rig.send(link, 'INFO {"connect_info":true}\r\nLS+ a\r\nPING\r\n');
  pass(rig, 10);
  equal(count(beforePong(rig, link), "LS+ orders."), SUBJECTS);
});

for (const go of [NATS_SERVER, null]) {
  test(`a nats-server's keepalive is answered during a long interest, with go ${go}`, () => {
    const rig = busyServer();
    const link = accept(rig, go, "LS+ $LDS.x\r\n");
    // A thin or stalled line delivers the PING together with the interest.
    rig.send(link, "PING\r\n");
    const text = rig.textOf(link.id);
    deepEqual([count(text, "PONG"), count(text, "LS+ orders.") < SUBJECTS], [1, true]);
  });
}

/** Lets the link's PINGs become late, and then sends 500 lines of interest. Returns how many follow. */
function answerToInterest(rig: Rig, link: Link): number {
  rig.engine.advance((rig.now += 3000));
  const before = count(rig.textOf(link.id), "LS+ orders.");
  rig.send(link, Array.from({ length: 500 }, (_, n) => `LS+ devices.region.${n}\r\n`).join(""));
  return count(rig.textOf(link.id), "LS+ orders.") - before;
}

test("a hub that may send no more PINGs still answers a Frond's interest with its own", () => {
  const rig = busyServer();
  const link = accept(rig, FROND, "PING\r\n");
  while (link.paced?.window.mayPing === true) link.paced.pinged(rig.now, link, 0);
  ok(answerToInterest(rig, link) >= 500);
});

test("a hub sends all its interest, and no message, to a Frond that has run out of PINGs", () => {
  const rig = busyServer();
  const link = accept(rig, FROND, "LS+ a\r\n");
  rig.client("PUB a 1\r\nx\r\n".repeat(100));
  const sent = () => ["LS+ orders.", "PONG", "LMSG"].map((x) => count(rig.textOf(link.id), x));
  rig.send(link, "PING\r\n".repeat(255));
  ok((sent()[0] ?? 0) < SUBJECTS / 2);
  rig.send(link, "PING\r\n");
  deepEqual(sent(), [SUBJECTS, 256, 0]);
});

test("a nats-server leaf's interest puts no more output in front of the hub's PONGs", () => {
  const rig = busyServer();
  equal(answerToInterest(rig, accept(rig, NATS_SERVER, "LS+ $LDS.x\r\n")), 0);
});

test("the first PONG and later ones overtake the messages behind the interest", () => {
  const rig = busyServer();
  const link = accept(rig, FROND, "LS+ a\r\nPING\r\n");
  const publisher = rig.client(`PUB a 1000\r\n${"x".repeat(1000)}\r\n`.repeat(2000));
  rig.send(publisher, "SUB late 1\r\n");
  pass(rig, 10);
  equal(count(beforePong(rig, link), "LS+ orders."), SUBJECTS);
  rig.send(link, "PING\r\n");
  const text = rig.textOf(link.id);
  deepEqual([count(text, "PONG"), count(text, "LMSG a") < 500], [2, true]);
});

test("a spool's PING goes with CONNECT", () => {
  const sent = (hub: object, awaitsInterest?: boolean): string => {
    const rig = new Rig();
    return rig.textOf(dial(rig, hub, awaitsInterest).id).replace(/ \{.*\}/, "");
  };
  equal(sent({ go: NATS_SERVER }), "CONNECT\r\nPING\r\n");
  equal(sent({ go: FROND }), "CONNECT\r\nPING\r\n");
  equal(sent({ go: NATS_SERVER }, false), "CONNECT\r\n");
});

test("CONNECT and its PING are one write, and a refusal keeps its cause", () => {
  const writes: string[] = [];
  const writev = (_: number, frames: readonly Uint8Array[]): number => {
    writes.push(Buffer.concat(frames).toString());
    return 0;
  };
  const leaf = new Rig({}, { writev, write: (id, frame) => writev(id, [frame]) });
  const link = dial(leaf, { go: NATS_SERVER });
  equal(writes.length, 1);
  const hub = new Rig({}, {}, { edge: { account: "$G" } });
  const accepted = hub.engine.open("leaf", { ...PLACE, connectionType: "LEAFNODE" }, hub.now);
  hub.written.clear();
  hub.send(accepted, writes.join(""));
  equal(hub.textOf(accepted.id), "-ERR 'Authorization Violation'\r\n");
  leaf.send(link, hub.textOf(accepted.id));
  equal(link.leaf?.lastError, "Authorization Violation");
});
