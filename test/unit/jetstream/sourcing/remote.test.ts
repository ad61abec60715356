/** A source against a scripted origin in another domain: requests, retries, order and flow control. */
import { deepEqual, equal, match, notEqual, ok } from "node:assert/strict";
import { test } from "node:test";
import { accountHash, utf8Bytes } from "../../../../src/core/index.ts";
import { MessageView } from "../../../../src/jetstream/store/index.ts";
import { Harness, type Headers, type Loose, type Received } from "../harness.ts";

const isEcho = ({ body }: Received): boolean => !body.includes("stream_name");

class Origin {
  readonly h = new Harness({ domain: "near" });
  requests = this.h.subscribe("$JS.far.API.>");
  readonly confirmations = this.h.subscribe("$JS.FC.>");
  #deliverSubject = "";

  constructor(source: Loose = {}, kind = "sources") {
    const origin = { name: "O", external: { api: "$JS.far.API" }, ...source };
    this.h.addStream({
      name: "T",
      subjects: undefined,
      [kind]: kind === "mirror" ? origin : [origin],
    });
    this.h.advance(1);
  }

  get last(): Received {
    const request = this.requests.at(-1);
    ok(request !== undefined);
    return request;
  }

  /** The requests for a consumer, without those for an echo. */
  get creations(): Received[] {
    return this.requests.filter((request) => !isEcho(request));
  }

  /** In a cluster, `direct` and `sourcing` choose the server that answers, which must be the same for both. */
  echo(): void {
    const { direct, sourcing } = JSON.parse(this.creations.at(-1)?.body ?? "").config;
    equal(this.last.body, JSON.stringify({ config: { direct, sourcing } }));
    this.respond(refusal(10_185));
  }

  /** A leaf link comes up. Only one that leads to the origin has interest in its API. */
  linkUp(leadsToOrigin = true): void {
    if (leadsToOrigin) this.h.bus().newestLeaf++;
    this.h.js.accounts.get("A")?.streams.get("T")?.sourcing?.linkUp();
  }

  /** Lets time pass while the link of another device comes up each second. */
  advanceWithVisitors(seconds: number): void {
    for (let second = 0; second < seconds; second++) {
      this.linkUp(false);
      this.h.advance(1000);
    }
  }

  get bodies(): string[] {
    return this.h.messages("T").map(({ body }) => body);
  }

  respond(body: Loose, headers: Headers = {}): void {
    this.h.send(this.last.reply, typeof body === "string" ? body : JSON.stringify(body), headers);
    this.h.advance();
  }

  accept(config: Loose = {}, name = "C"): void {
    const request = this.creations.at(-1);
    ok(request !== undefined);
    this.#deliverSubject = request.json.config.deliver_subject;
    const response = {
      name,
      config: { deliver_subject: this.#deliverSubject, ...config },
      num_pending: 1,
    };
    this.h.send(request.reply, JSON.stringify(response), { "Nats-Stream-Identity": "identity" });
    this.h.advance();
  }

  send(body: string, header: string, reply: string): void {
    this.h.send(this.#deliverSubject, body, header, reply);
    this.h.advance();
  }

  deliver(streamSeq: number, consumerSeq: number, prefix = "O.C.1"): void {
    const reply = `$JS.ACK.${prefix}.${streamSeq}.${consumerSeq}.1796149340491412189.7@o.a`;
    this.send(String(streamSeq), "", reply);
  }

  /** Answers a check with the message that `deliver` has sent for this sequence. */
  show(streamSeq: number): void {
    equal(this.last.json.config.opt_start_seq, streamSeq);
    this.accept();
    this.deliver(streamSeq, 1);
  }

  heartbeat(lines: string): void {
    this.send("", `NATS/1.0 100 Idle Heartbeat\r\n${lines}\r\n\r\n`, "");
  }

  flowControl(reply: string): void {
    this.send("", "NATS/1.0 100 FlowControl Request\r\n\r\n", reply);
  }
}

const refusal = (err_code: number) => ({ error: { code: 400, err_code, description: "no" } });

test("a version 2 reply subject names the requester's domain", () => {
  const h = new Harness({ domain: "near", replyV2: true });
  const requests = h.subscribe("$JS.far.API.>");
  h.addStream({ name: "T", sources: [{ name: "O", external: { api: "$JS.far.API" } }] });
  h.advance(1);
  match(requests[0]?.reply ?? "", /^\$JSC\.R\.near\.\w+\.O\./);
});

test("the request is the one that nats-server sends", () => {
  const { last } = new Origin({
    filter_subject: "o.a",
    external: { api: "$JS.far.API", deliver: "dlv" },
  });
  const { config } = last.json;
  equal(last.subject, `$JS.far.API.CONSUMER.CREATE.O.${config.name}.o.a`);
  match(
    `${config.name} ${config.deliver_subject} ${last.reply}`,
    /^JS_SRC_\w{8} dlv\.S\.\w{8} \$JSC\.R\.\w{8}$/,
  );
  deepEqual(last.headers, { "Nats-Required-Api-Level": "5", "Nats-Stream-Identity": "" });
  deepEqual(
    [config.direct, config.sourcing, config.flow_control, config.deliver_policy],
    [true, true, true, "all"],
  );
  deepEqual(config.metadata, {
    "_nats.src.acc": "A",
    "_nats.src.domain": "near",
    "_nats.src.stream": "T",
  });
});

test("an older origin is asked with a lower level, and then without one", () => {
  const origin = new Origin();
  origin.respond(refusal(10_185));
  deepEqual(origin.last.headers, { "Nats-Required-Api-Level": "4" });
  origin.respond(refusal(10_025));
  deepEqual([origin.last.header, origin.last.json.config.sourcing], ["", undefined]);
  match(origin.last.json.config.name, /^JS_SRC_\w{8}_\w{8}$/);
  origin.respond(refusal(10_025));
  equal(origin.requests.length, 3);
  equal(origin.h.api("STREAM.INFO.T").sources[0].error.err_code, 10_025);
});

test("an unanswered request is repeated once an echo arrives, which is asked for less and less often", () => {
  const origin = new Origin();
  origin.h.advance(2000);
  equal(origin.requests.length, 2);
  origin.h.advance(600_000);
  ok(origin.requests.length > 10 && origin.requests.length < 30);
  equal(origin.creations.length, 1);
  origin.echo();
  equal(origin.creations.length, 2);
});

test("an echo has the request's subject, and a level that no origin has", () => {
  const origin = new Origin({ filter_subject: "o.a" });
  origin.h.advance(2000);
  equal(origin.last.subject, origin.creations[0]?.subject);
  deepEqual(origin.last.headers, { "Nats-Required-Api-Level": "9999" });
});

test("a late response counts, and its consumer has a listener meanwhile", () => {
  const origin = new Origin();
  const subject = origin.last.json.config.deliver_subject;
  origin.h.advance(2000);
  ok(origin.h.bus().hasInterest(subject));
  origin.h.advance(600_000);
  origin.accept();
  origin.echo();
  origin.deliver(1, 1);
  deepEqual([origin.bodies, origin.creations.length], [["1"], 1]);
});

test("a late message keeps its consumer, and the echo behind it means nothing", () => {
  const origin = new Origin();
  origin.accept();
  for (const seq of [1, 2]) {
    origin.h.advance(600_000);
    origin.deliver(seq, seq);
    origin.echo();
  }
  deepEqual([origin.bodies, origin.creations.length], [["1", "2"], 1]);
  deepEqual(
    origin.h.clock.lines.filter((line) => line.includes("permissions")),
    [],
  );
});

test("the request is repeated as soon as the origin's API can be reached again", () => {
  const origin = new Origin();
  origin.accept();
  origin.deliver(4, 1);
  origin.requests.close();
  origin.h.advance(3_600_000);
  origin.requests = origin.h.subscribe("$JS.far.API.>");
  origin.h.advance();
  origin.show(4);
  equal(origin.last.json.config.opt_start_seq, 5);
  equal(origin.last.headers["Nats-Stream-Identity"], "identity");
});

test("after a link is replaced, a silent consumer is replaced within two seconds", () => {
  const origin = new Origin();
  origin.accept();
  origin.h.advance(3000);
  origin.linkUp();
  origin.h.advance(1500);
  origin.echo();
  equal(origin.creations.length, 2);
});

test("a consumer that continues on a new link is kept, whatever its origin", () => {
  for (const config of [{}, { sourcing: true }, { sourcing: true, ack_policy: "flow_control" }]) {
    const origin = new Origin();
    const bus = origin.h.bus();
    bus.isLeafLinked = true;
    origin.accept(config);
    origin.deliver(1, 1);
    origin.h.advance(3000);
    bus.leafLink = {};
    origin.linkUp();
    origin.h.advance(200);
    origin.deliver(2, 2);
    origin.h.advance(5000);
    deepEqual([origin.bodies, origin.requests.length], [["1", "2"], 1]);
  }
});

test("the links of other devices neither hasten nor postpone a request", () => {
  for (const isAccepted of [false, true]) {
    const [alone, visited] = [new Origin(), new Origin()];
    if (isAccepted) for (const origin of [alone, visited]) origin.accept();
    for (const seconds of [1, 8, 2, 120]) {
      alone.h.advance(seconds * 1000);
      visited.advanceWithVisitors(seconds);
      equal(visited.requests.length, alone.requests.length);
    }
    visited.echo();
    equal(visited.creations.length, 2);
  }
});

test("a new link whose interest comes late ends the pause between two echoes", () => {
  const origin = new Origin();
  origin.accept();
  origin.h.advance(60_000);
  const asked = origin.requests.length;
  origin.linkUp(false);
  origin.h.advance(3000);
  equal(origin.requests.length, asked);
  origin.h.bus().newestLeaf++;
  origin.h.advance(500);
  equal(origin.requests.length, asked + 1);
});

test("heartbeats keep a consumer, and ten seconds of silence end it", () => {
  const origin = new Origin();
  origin.accept();
  for (let second = 0; second < 30; second++) {
    origin.h.advance(1000);
    origin.heartbeat("Nats-Last-Consumer: 0");
  }
  origin.h.advance(9000);
  equal(origin.requests.length, 1);
  origin.h.advance(1100);
  origin.echo();
  equal(origin.creations.length, 2);
});

const lastError = ({ h }: Origin): string =>
  h.js.accounts.get("A")?.streams.get("T")?.sourcing?.status()[0]?.lastError?.text ?? "";

for (const [kind, deliver, subject] of [
  ["mirror", undefined, "$JS.M.>"],
  ["sources", undefined, "$JS.S.>"],
  ["mirror", "dlv", "dlv.M.>"],
] as const) {
  test(`if only the origin's answers arrive, the error and one warning name ${subject}`, () => {
    const origin = new Origin({ external: { api: "$JS.far.API", deliver } }, kind);
    const warnings = () => origin.h.clock.lines.filter((line) => line.includes(`"${subject}"`));
    for (let round = 1; round <= 3; round++) {
      origin.accept();
      origin.h.advance(9999);
      equal(origin.requests.length, 2 * round - 1);
      origin.h.advance(1);
      origin.echo();
      equal(origin.creations.length, round + 1);
      ok(lastError(origin).includes(`"${subject}"`));
    }
    equal(warnings().length, 1);
    origin.accept();
    origin.deliver(1, 1);
    deepEqual(origin.bodies, ["1"]);
    origin.h.advance(10_000);
    origin.echo();
    match(lastError(origin), /stopped sending heartbeats/);
    equal(warnings().length, 1);
  });
}

test("after a late response or echo, only the second silent consumer blames the deliver subject", () => {
  for (const [response, echo] of [
    [20_000, 0],
    [0, 20_000],
  ] as const) {
    const origin = new Origin();
    for (const warnings of [0, 1, 1]) {
      origin.h.advance(response);
      origin.accept();
      origin.h.advance(10_000 + echo);
      origin.echo();
      equal(origin.h.clock.lines.filter((line) => line.includes("permissions")).length, warnings);
    }
  }
});

test("a link that is replaced just after the origin's answer does not blame the deliver subject", () => {
  const origin = new Origin();
  origin.accept();
  origin.linkUp();
  origin.h.advance(1999);
  origin.echo();
  match(lastError(origin), /stopped sending heartbeats/);
});

test("a lost message is noticed from the next one, or from a heartbeat", () => {
  const origin = new Origin();
  origin.accept();
  origin.deliver(1, 1);
  origin.deliver(3, 3);
  origin.h.advance(1000);
  equal(origin.last.json.config.opt_start_seq, 2);
  origin.accept();
  origin.deliver(2, 1);
  origin.heartbeat("Nats-Last-Consumer: 2");
  origin.h.advance(1000);
  deepEqual([origin.last.json.config.opt_start_seq, origin.bodies], [3, ["1", "2"]]);
});

for (const kind of ["sources", "mirror"]) {
  test(`after a gap, only an origin that would reuse its consumer is asked for a new name: ${kind}`, () => {
    for (const sourcing of [undefined, true]) {
      const origin = new Origin({}, kind);
      const { name, deliver_subject } = origin.last.json.config;
      origin.respond({ name, config: { deliver_subject, sourcing } });
      origin.h.advance(20_000);
      origin.h.send(deliver_subject, "", "NATS/1.0 100 Idle\r\nNats-Last-Consumer: 5\r\n\r\n", "");
      origin.h.advance(1000);
      equal(origin.creations.length, 2);
      equal(origin.last.json.config.name === name, sourcing === true);
      origin.accept();
      origin.deliver(1, 1);
      deepEqual(origin.bodies, ["1"]);
    }
  });
}

test("a new link keeps the consumer of an origin that would refuse to restart it", () => {
  const origin = new Origin();
  const bus = origin.h.bus();
  const { name, deliver_subject } = origin.last.json.config;
  bus.isLeafLinked = true;
  origin.accept({}, name);
  origin.deliver(1, 1, `O.${name}.1`);
  bus.leafLink = {};
  origin.linkUp();
  origin.h.advance(1000);
  ok(bus.hasInterest(deliver_subject));
  origin.deliver(2, 2, `O.${name}.1`);
  deepEqual([origin.bodies, origin.creations.length], [["1", "2"], 1]);
  origin.deliver(4, 4, `O.${name}.1`);
  origin.h.advance(1000);
  equal(origin.creations.length, 2);
  notEqual(origin.last.json.config.name, name);
});

test("redeliveries, other consumers and malformed acknowledgement subjects are ignored", () => {
  const origin = new Origin({}, "mirror");
  origin.accept();
  origin.deliver(1, 1, "O.OLD.1");
  origin.deliver(1, 1, "O.C.2");
  for (const reply of [
    "",
    "$JS.ACK.O.C",
    "$JS.ACK.O.C.1.x.1.1.0",
    `$JS.ACK.O.C.1.${"9".repeat(30)}.1.1.0`,
  ]) {
    origin.send("forged", "", reply);
  }
  origin.deliver(5, 1, "far.hash.O.C.1");
  const { subject, time } = origin.h.api("STREAM.MSG.GET.T", { seq: 5 }).message;
  deepEqual([origin.bodies, subject, time], [["5"], "o.a", "2026-12-01T18:22:20.491412189Z"]);
  deepEqual([origin.requests.length, origin.h.api("STREAM.INFO.T").mirror.lag], [1, 6]);
});

test("a malformed response is an error, and nothing is subscribed for it", () => {
  for (const body of [
    "",
    "[]",
    "{}",
    { config: { deliver_subject: ">" } },
    { config: { deliver_subject: "a b" } },
  ]) {
    const origin = new Origin();
    origin.respond(body);
    equal(origin.h.api("STREAM.INFO.T").sources[0].error.err_code, 10_045);
  }
});

test("a work queue's messages are confirmed only after they are synced", () => {
  const origin = new Origin();
  origin.accept({ ack_policy: "flow_control" });
  origin.h.advance(100);
  origin.h.disk.syncDelay = 1000;
  origin.deliver(7, 1);
  origin.flowControl("$JS.API.STREAM.DELETE.T");
  origin.flowControl("$JS.FC.O.C.x");
  equal(origin.confirmations.length, 0);
  origin.h.advance(5000);
  deepEqual(
    origin.confirmations.map(({ headers }) => headers),
    [{ "Nats-Last-Consumer": "1", "Nats-Last-Stream": "7" }],
  );
  origin.h.disk.powerOff();
  origin.h.restart({ kill: true });
  deepEqual(origin.bodies, ["7"]);
});

test("a stalled consumer is answered again, and then reported", () => {
  const origin = new Origin();
  origin.accept();
  for (let count = 0; count < 4; count++) {
    origin.heartbeat("Nats-Consumer-Stalled: $JS.FC.O.C.x");
    origin.h.advance(1000);
  }
  origin.echo();
  origin.heartbeat("Nats-Consumer-Stalled: $JS.FC.O.C.x");
  equal(origin.confirmations.length, 2);
  equal(origin.h.api("STREAM.INFO.T").sources[0].error.err_code, 10_228);
});

test("an echo that only overtakes the heartbeat after a flow control response is no stall", () => {
  for (const isAlive of [true, false]) {
    const origin = new Origin();
    origin.accept();
    for (let count = 0; count < 3; count++) origin.heartbeat("Nats-Consumer-Stalled: $JS.FC.O.C.x");
    origin.h.advance(1300);
    origin.echo();
    if (isAlive) origin.heartbeat("Nats-Last-Consumer: 0");
    else {
      origin.h.advance(10_000);
      origin.echo();
    }
    equal(origin.creations.length, isAlive ? 1 : 2);
    equal(origin.h.api("STREAM.INFO.T").sources[0].error, undefined);
  }
});

test("heartbeats that left before the flow control response arrived are no stall", () => {
  const origin = new Origin();
  origin.accept();
  origin.flowControl("$JS.FC.O.C.x");
  for (let count = 0; count < 100; count++) {
    origin.heartbeat("Nats-Consumer-Stalled: $JS.FC.O.C.x");
    origin.h.advance(100);
  }
  origin.deliver(1, 1);
  origin.echo();
  deepEqual([origin.bodies, origin.creations.length], [["1"], 1]);
  equal(origin.h.api("STREAM.INFO.T").sources[0].error, undefined);
});

test("a source goes on with a warning if the origin ignores or refuses each check", () => {
  for (const isRefused of [false, true]) {
    const origin = new Origin();
    origin.accept();
    origin.deliver(1, 1);
    origin.h.advance(10_000);
    origin.echo();
    for (let round = 0; round < 3; round++) {
      equal(origin.last.json.config.headers_only, true);
      if (isRefused) {
        origin.respond(refusal(10_026));
        origin.accept();
      } else {
        origin.h.advance(30_000);
        origin.respond(refusal(10_185));
      }
    }
    origin.accept();
    origin.deliver(2, 1);
    deepEqual(origin.bodies, ["1", "2"]);
    equal(origin.h.clock.lines.filter((line) => line.includes("cannot check")).length, 1);
  }
});

test("a changed deliver prefix is used at once, and the source keeps its position", () => {
  const origin = new Origin();
  origin.accept();
  origin.deliver(7, 1);
  const external = { api: "$JS.far.API", deliver: "dlv" };
  origin.h.updateStream({ sources: [{ name: "O", external }] }, "T");
  origin.h.advance(1);
  origin.show(7);
  const { config } = origin.last.json;
  match(config.deliver_subject, /^dlv\.S\./);
  equal(config.opt_start_seq, 8);
  deepEqual(origin.h.api("STREAM.INFO.T").sources[0].external, external);
  origin.h.updateStream({ description: "unrelated" }, "T");
  origin.h.advance(1);
  equal(origin.requests.length, 3);
});

test("each origin of one name continues after its own last copy by nats-server 2.9", () => {
  const apis = ["$JS.API", "$JS.far.API", "JS.other-account.API", "$JS.new.API"];
  const headers = [
    `O:${accountHash("$JS.far.API")} 20`,
    `O:${accountHash("JS.other-account.API")} 7`,
    "O 50",
  ];
  for (const stored of [headers, headers.toReversed()]) {
    const h = new Harness({ domain: "near" });
    h.addStream({ name: "T", subjects: ["t"] });
    for (const header of stored) {
      const block = utf8Bytes(`NATS/1.0\r\nNats-Stream-Source: ${header}\r\n\r\n`);
      const copy = new MessageView().set(utf8Bytes("o.a"), block, utf8Bytes(""));
      h.js.accounts.get("A")?.streams.get("T")?.writer.storeSourced(copy);
    }
    const requests = apis.map((api) => h.subscribe(`${api}.CONSUMER.CREATE.>`));
    const sources = apis.map((api, i) => ({ name: "O", external: i === 0 ? undefined : { api } }));
    h.updateStream({ sources }, "T");
    h.advance(1000);
    const starts = requests
      .map(([first]) => first?.json.config)
      .map((config) => config.opt_start_seq ?? config.deliver_policy);
    deepEqual(starts, [51, 21, 8, "all"]);
  }
});

test("flow control whose reply subject is marked as foreign is answered with that mark", (t) => {
  const origin = new Origin();
  origin.accept({ ack_policy: "flow_control" });
  origin.deliver(7, 1);
  const route = t.mock.method(origin.h.bus(), "route");
  origin.flowControl(" $JS.API.STREAM.DELETE.T");
  origin.flowControl(" $JS.FC.O.C.x");
  origin.h.advance(100);
  const subjects = route.mock.calls.map((call) => call.arguments[0].subject);
  deepEqual(
    subjects.filter((subject) => /\$JS\.(FC|API)\./.test(subject)),
    [" $JS.FC.O.C.x"],
  );
});
