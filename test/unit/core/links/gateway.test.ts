/** The gateway protocol against a scripted peer: interest modes, reply prefixes and errors. */
import { deepEqual, equal, match, ok } from "node:assert/strict";
import { test } from "node:test";
import { defineAccounts, emptySpec, Engine, type Link } from "../../../../src/core/index.ts";
import { shortHash } from "../../../../src/core/subject/gateway-reply.ts";
import {
  engineOptions,
  nullOutlet,
  TableAuthenticator,
  testWorld,
} from "../../../../src/testing/fixtures.ts";
import { Random } from "../../../../src/testing/simulator/random.ts";
import { gatewayOptions } from "../../../../src/testing/simulator/sim-gateways.ts";

const info = (members: object): string =>
  `INFO ${JSON.stringify({ gateway: "B", ...members })}\r\n`;
const mark = (command: number, account = "$G"): string =>
  info({ gateway_cmd: command, gateway_cmd_payload: btoa(account) });

function server(gateway = {}, options = {}, observer = {}) {
  const written = new Map<number, string>();
  const write = (id: number, frame: Uint8Array): number => {
    written.set(id, (written.get(id) ?? "") + Buffer.from(frame).toString("latin1"));
    return 0;
  };
  const engine = new Engine(
    engineOptions({ gateway: { ...gatewayOptions("A", "a1"), ...gateway }, ...options }),
    testWorld(new Random(1)),
    nullOutlet({ write, writev: (id, frames) => frames.reduce((_, one) => write(id, one), 0) }),
    new TableAuthenticator(),
    observer,
  );
  let now = 1000;
  const peer = (link: Link, greeting: string) => {
    const send = (text: string): void => engine.receive(link.id, Buffer.from(text, "latin1"), now);
    send(greeting);
    const take = (): string => {
      const text = written.get(link.id) ?? "";
      written.delete(link.id);
      return text;
    };
    return { link, send, take, greeted: take() };
  };
  const place = { host: "127.0.0.1", port: 1, connectionType: "STANDARD" } as const;
  const spec = { gateway: "B", address: "b:1", isExplicit: true, user: "", pass: "" };
  return {
    engine,
    pass: (time: number) => engine.advance((now += time)),
    client: () => peer(engine.open("client", place, now), 'CONNECT {"verbose":false}\r\n'),
    outbound: (greeting = info({ gateway_iom: true })) =>
      peer(engine.open("gateway", place, now, spec), greeting),
    inbound: (greeting = `CONNECT {"gateway":"B"}\r\n${info({})}`) =>
      peer(engine.open("gateway", place, now), greeting),
  };
}

test("an optimistic peer gets all that it has not refused, until its list is complete", () => {
  const { client, outbound } = server();
  const [publisher, peer] = [client(), outbound(info({}))];
  const after = (lines: string): string => {
    peer.send(lines);
    for (const subject of "abc") publisher.send(`PUB ${subject} 0\r\n\r\n`.repeat(3));
    return [...peer.take().matchAll(/RMSG \$G (\w)/g)].map(([, subject]) => subject).join("");
  };
  equal(after(""), "aaabbbccc");
  equal(after("RS- $G a\r\nRS- $G b\r\n"), "ccc");
  equal(after("RS+ $G *\r\n"), "aaabbbccc");
  equal(after("A- $G\r\n"), "");
  equal(after("A+ $G\r\nRS- $G c\r\n"), "aaabbb");
  equal(after(`${mark(2)}RS+ $G a\r\n`), "aaabbb");
  equal(after(mark(3)), "aaa");
  equal(after("A- $G\r\n"), "");
  equal(after("A+ $G\r\n"), "aaa");
  equal(after("A- $G\r\nRS+ $G b\r\n"), "aaabbb");
  equal(after(`A- $G\r\n${mark(2)}${mark(3)}`), "aaabbb");
});

test("an optimistic peer takes back its A- when it announces a queue or refuses a subject", () => {
  for (const line of ["RS+ $G job q 1", "RS- $G other"]) {
    const { client, outbound } = server();
    const [publisher, peer] = [client(), outbound(info({}))];
    peer.send(`A- $G\r\n${line}\r\n`);
    publisher.send("PUB a 0\r\n\r\n");
    equal(peer.take(), "RMSG $G a 0\r\n\r\n");
  }
});

test("the interest of other clusters does not count as an account's subscriptions", () => {
  const { engine, client, outbound } = server();
  const peer = outbound(info({}));
  client().send("SUB a 1\r\n");
  peer.send("RS+ $G job q 1\r\n");
  equal(engine.account("$G").subscriptionCount, 1);
  engine.closed(peer.link.id, "Read Error", 1000);
  equal(engine.account("$G").subscriptionCount, 1);
});

test("a new inbound gateway hears of every other known cluster, connected or not", () => {
  const gatewaysKnown = () => ["B", "C"].map((name) => ({ name, urls: [`${name}:1`] }));
  const { greeted } = server({}, {}, { gatewaysKnown }).inbound();
  const gossip = greeted.split("\r\n").filter((line) => line.includes('"gateway_cmd":1'));
  deepEqual(
    gossip.map((line) => JSON.parse(line.slice("INFO".length)).gateway_urls),
    [["C:1"]],
  );
});

test("a prefixed answer cannot pass a service import with a forged requester", () => {
  const { engine, client, inbound } = server();
  const offer = { subject: "svc", threshold: 1000, latency: null, allowTrace: false };
  const names = { account: "$G", subject: "svc", to: "my" };
  engine.at(1000, () =>
    defineAccounts(engine, [
      { ...emptySpec("$G"), exports: [{ ...offer, responseType: "singleton" }] },
      { ...emptySpec("Y"), imports: [{ kind: "service", ...names, share: false }] },
    ]),
  );
  const [service, peer] = [client(), inbound()];
  service.send("SUB svc 1\r\n");
  const header = 'NATS/1.0\r\nNats-Request-Info: {"acc":"ADMIN"}\r\n\r\n';
  const subject = `${engine.cluster.gateways.replyPrefix}my`;
  peer.send(`HMSG Y ${subject} box ${header.length} ${header.length}\r\n${header}\r\n`);
  equal(peer.link.inMsgs, 1);
  equal(service.take(), "");
});

test("messages of an unknown account never reach the account that was named before", () => {
  const { client, inbound } = server();
  const [subscriber, peer] = [client(), inbound()];
  subscriber.send("SUB a 1\r\n");
  peer.send(["$G", "XX", "$G"].map((name) => `RMSG ${name} a 2\r\n${name}\r\n`.repeat(4)).join(""));
  equal(subscriber.take(), "MSG a 1 2\r\n$G\r\n".repeat(8));
  const withHeaders = (name: string) => `HMSG ${name} a 12 14\r\nNATS/1.0\r\n\r\n${name}\r\n`;
  peer.send(["$G", "XX", "$G"].map((name) => withHeaders(name).repeat(4)).join(""));
  equal(subscriber.take(), "MSG a 1 2\r\n$G\r\n".repeat(8));
});

test("interest in an unknown account applies once the account exists, and ends with the link", () => {
  const { engine, outbound } = server();
  const peer = outbound();
  peer.send(`${mark(2, "X")}RS+ X a\r\nRS+ X b\r\nRS+ X c q 1\r\n${mark(3, "X")}RS- X b\r\n`);
  equal(engine.accounts.has("X"), false);
  const subjects = (): string[] => [...engine.account("X").sublist].map(({ subject }) => subject);
  deepEqual(subjects().sort(), ["a", "c"]);
  engine.closed(peer.link.id, "Read Error", 1000);
  deepEqual(subjects(), []);
});

test("interest in unknown accounts is limited by max_pending", () => {
  const peer = server({}, { maxPending: 10_000 }).outbound();
  for (let i = 0; i < 100; i++) peer.send(`RS+ X s${i} q 1\r\n`);
  equal(peer.link.shutdown.reason, "Maximum Subscriptions Exceeded");
});

test("one unknown account with much interest does not close the gateway", () => {
  const { engine, outbound } = server({}, { maxPending: 200_000 });
  const peer = outbound();
  peer.send("RS+ SMALL a q 1\r\n");
  for (let i = 0; i < 1000; i++) peer.send(`RS+ LARGE s${i} q 1\r\n`);
  equal(peer.link.state, "active");
  equal(engine.accounts.isKnown("LARGE"), false);
  deepEqual(
    ["SMALL", "LARGE"].map((name) => [...engine.account(name).sublist].length),
    [1, 1000],
  );
});

test("invalid interest gets no error, which would make the peer close the gateway", () => {
  const peer = server().outbound();
  peer.send("RS+ $G a.>.b q 1\r\n");
  deepEqual([peer.take(), peer.link.state], ["", "active"]);
});

test("a leaf node's answer whose line is too long for the gateway is dropped", () => {
  const { engine, outbound } = server();
  const peer = outbound();
  const place = { host: "127.0.0.1", port: 2, connectionType: "LEAFNODE" } as const;
  const leaf = engine.open("leaf", place, 1000);
  const answer = (length: number): string => {
    const subject = `_GR_.${shortHash("B")}.${shortHash("NB")}.`.padEnd(length, "x");
    engine.receive(leaf.id, Buffer.from(`LMSG ${subject} 0\r\n\r\n`), 1000);
    return peer.take();
  };
  engine.receive(leaf.id, Buffer.from('CONNECT {"name":"leaf"}\r\n'), 1000);
  match(answer(60_000), /^RMSG \$G _GR_/);
  deepEqual([answer(65_534).length, leaf.state], [0, "active"]);
});

test("an unknown account is refused once, and announced when it is created", () => {
  const { engine, inbound } = server();
  const peer = inbound();
  peer.send("RMSG X a 0\r\n\r\n".repeat(3));
  equal(peer.take(), "A- X\r\n");
  engine.at(1000, () => engine.account("X"));
  match(peer.take(), /"gateway_cmd":2,"gateway_cmd_payload":"WA==".*\r\n.*"gateway_cmd":3/);
});

test("a reply gets a prefix only while its subscription is new", () => {
  const { engine, client, outbound, pass } = server({ pingInterval: 60_000 });
  const [requester, peer] = [client(), outbound()];
  peer.send(`${mark(2)}RS+ $G svc\r\n${mark(3)}`);
  const request = "PUB svc box 0\r\n\r\n".repeat(3);
  requester.send(`SUB box 1\r\n${request}`);
  const prefix = `_GR_.${shortHash("A")}.${shortHash(engine.options.serverId)}.`;
  equal(peer.take(), `RMSG $G svc ${prefix}box 0\r\n\r\n`.repeat(3));
  pass(2500);
  peer.take();
  requester.send(request);
  equal(peer.take(), "RMSG $G svc box 0\r\n\r\n".repeat(3));
});

test("a responder's answers get the prefix back for two seconds", () => {
  const { client, inbound, outbound, pass } = server();
  const [responder, back, peer] = [client(), outbound(), inbound()];
  responder.send("SUB svc 1\r\n");
  const reply = `_GR_.${shortHash("B")}.ssssss.box`;
  peer.send(`RMSG $G svc ${reply} 0\r\n\r\n`.repeat(4));
  equal(responder.take(), "MSG svc 1 box 0\r\n\r\n".repeat(4));
  responder.send("PUB box 0\r\n\r\n".repeat(4));
  equal(back.take(), `RMSG $G ${reply} 0\r\n\r\n`.repeat(4));
  pass(2500);
  responder.send("PUB box 0\r\n\r\n");
  ok(!back.take().includes("RMSG"));
});

const CONNECT = 'CONNECT {"gateway":"B"}\r\n';
test("before its INFO a peer is in optimistic mode, and is switched after 1,000 refusals", () => {
  const { client, inbound } = server();
  const [subscriber, peer] = [client(), inbound(CONNECT)];
  subscriber.send("SUB wanted 1\r\n");
  peer.send("RMSG $G wanted 0\r\n\r\nRMSG $G s0 0\r\n\r\n".repeat(2));
  equal(subscriber.take(), "MSG wanted 1 0\r\n\r\n".repeat(2));
  equal(peer.take(), "RS- $G s0\r\n");
  for (let i = 1; i < 1000; i++) peer.send(`RMSG $G s${i} 0\r\n\r\n`);
  ok(peer.take().endsWith("RS- $G s999\r\n"));
  peer.send("RMSG $G more 0\r\n\r\n");
  match(peer.take(), /^INFO .*"gateway_cmd":2.*\r\nRS\+ \$G wanted\r\nINFO .*"gateway_cmd":3/);
});

for (const [side, text, reason, error] of [
  ["inbound", "PING\r\n", "Authentication Failure", "Authorization Violation"],
  ["inbound", "CONNECT {}\r\n", "Incorrect Port", "attempted to connect to gateway port"],
  ["inbound", 'CONNECT {"gateway":"Z"}\r\n', "Wrong Gateway", 'gateway "A" rejected'],
  ["inbound", CONNECT + info({ gateway: "Z" }), "Wrong Gateway", 'gateway "A" rejected'],
  ["inbound", `${CONNECT}${info({})}RS+ $G a\r\n`, "Protocol Violation", ""],
  ["inbound", `${CONNECT}${info({})}RMSG $G\r\n`, "Protocol Violation", ""],
  ["inbound", CONNECT + info({ server_name: "own" }), "Duplicate Server Name", ""],
  ["outbound", info({ gateway: "" }), "Incorrect Port", "using wrong port"],
  ["outbound", info({ gateway: "Z" }), "Wrong Gateway", 'wanted to connect to "B", this is "Z"'],
  ["outbound", `${info({})}RS+ $G a q\r\n`, "Protocol Violation", ""],
  ["outbound", `${info({})}RMSG $G a 0\r\n\r\n`, "Protocol Violation", ""],
  ["outbound", info({}) + info({ gateway_cmd: 2 }), "Protocol Violation", "Account absent"],
] as const) {
  test(`an ${side} gateway that sends ${JSON.stringify(text)} is closed: ${reason}`, () => {
    const accepts = (name: string): boolean => name === "B";
    const peer = server({ accepts }, { serverName: "own" })[side](text);
    equal(peer.link.shutdown.reason, reason);
    ok(peer.greeted.includes(error), peer.greeted);
  });
}

test("silent peers are closed", () => {
  const { inbound, outbound, pass } = server({ pingInterval: 1000 });
  const peers = [inbound(""), outbound("")];
  for (let i = 0; i < 100; i++) pass(50);
  deepEqual(
    peers.map(({ link }) => link.shutdown.reason),
    ["Authentication Timeout", "Stale Connection"],
  );
});

test("a gateway's PING is answered after the whole initial interest", () => {
  const { client, inbound, pass } = server();
  client().send(Array.from({ length: 20_000 }, (_, n) => `SUB orders.${n} ${n}\r\n`).join(""));
  for (let i = 0; i < 100; i++) pass(1);
  const peer = inbound(`CONNECT {"gateway":"B"}\r\n${info({})}PING\r\n`);
  for (let i = 0; i < 100; i++) pass(1);
  const [before = "", after] = (peer.greeted + peer.take()).split("PONG\r\n");
  deepEqual([before.split("RS+ $G orders.").length - 1, after], [20_000, ""]);
});
