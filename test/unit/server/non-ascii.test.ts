/**
 * A subject is bytes, whatever it is written in. Every option, claim and query that takes one is tried with a word of
 * ASCII and with one that is not: what peers see must be the same but for the word.
 */
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { describeOptions } from "../../../src/config/index.ts";
import { finish } from "../../../src/core/index.ts";
import { connz, explainz, subsz } from "../../../src/monitoring/index.ts";
import type { Server, StartOptions } from "../../../src/server/index.ts";
import { fleetHub } from "./fleet/hub.ts";
import { Operator, user as tokenUser } from "./operators.ts";
import { dialPlain, type Peer, start, until } from "./peers.ts";
import { slowTest } from "../../support/slow.ts";

/** `à` ends with a byte that JavaScript takes for white space, and U+3000 is white space in text. */
const WORDS = ["tuer", "tür", "日本", "là", "a\u3000b"];

/** Users `a` and `b`, each in an account of the same name in capitals. */
type Accounts = Readonly<Record<string, Readonly<Record<string, unknown>>>>;
const user = (name: string, more = {}): object => ({ user: name, password: "p", ...more });

const onWire = (word: string): string => Buffer.from(word).toString("latin1");

/** Sends lines in which `W` stands for the word; returns what came since the last call, in the same form. */
async function say(peer: Peer, word: string, ...lines: readonly string[]): Promise<string> {
  const text = lines.map((line) => `${line}\r\n`).join("");
  peer.send(`${text.replaceAll("W", onWire(word))}PING\r\n`);
  await peer.until(/PONG\r\n(PING\r\n)?$/);
  const received = peer.received
    // The server's first PING comes when it likes.
    .replaceAll(/(?<=^|\r\n)PING\r\n/g, "")
    .replace(/PONG\r\n$/, "")
    // An error shows blanks of other scripts as escapes, as Go does.
    .replaceAll(/\\u([\da-f]{4})/g, (_, code: string) =>
      onWire(String.fromCharCode(Number.parseInt(code, 16))),
    )
    .replaceAll(onWire(word), "W");
  peer.received = "";
  return received.replaceAll("\r\n", "|");
}

async function join(t: TestContext, server: Server, name: string): Promise<Peer> {
  const peer = dialPlain(t, server.inner.clientPort);
  // `b` gets messages without the headers that imports add.
  const headers = name !== "b";
  const connect = { verbose: false, pedantic: false, headers, user: name, pass: "p" };
  await peer.until(/INFO .*\r\n/);
  peer.received = "";
  peer.send(`CONNECT ${JSON.stringify(connect)}\r\nPING\r\n`);
  await peer.until(/PONG/);
  peer.received = "";
  return peer;
}

const SPOOL = { subjects: ["W.>"], store: "memory" } as const;
const LATEST = { ...SPOOL, latest: ["W.a"] } as const;
const URGENT = { urgent: ["W.>"], linger: "1h" } as const;

const RULES = {
  publish: { deny: ["W.>"] },
  subscribe: { allow: ["W.ok", "all.> W"], deny: ["W.no"] },
};

async function playRules(peer: Peer, word: string): Promise<string> {
  const said = [
    await say(peer, word, "PUB W.a 0", ""),
    await say(peer, word, "SUB W.ok 1", "SUB W.no 2", "SUB W.other 3"),
    await say(peer, word, "SUB all.x W 4", "SUB all.x other 5"),
  ];
  return said.join("");
}

const REFUSED = [
  "-ERR 'Permissions Violation for Publish to \"W.a\"'",
  "-ERR 'Permissions Violation for Subscription to \"W.no\"'",
  "-ERR 'Permissions Violation for Subscription to \"W.other\"'",
  '-ERR \'Permissions Violation for Subscription to "all.x" using queue "other"\'',
  "",
].join("|");

/** What a member of the cluster is told that two clients subscribe to. */
async function playMember(server: Server, word: string, t: TestContext): Promise<string> {
  const [url = ""] = server.inner.ports().cluster;
  const peer = dialPlain(t, Number(new URL(url).port));
  await peer.until(/INFO .*\r\n/);
  const about = {
    server_id: "PEER",
    server_name: "peer",
    cluster: "c",
    host: "127.0.0.1",
    port: 1,
  };
  peer.send(`CONNECT {"name":"PEER","cluster":"c"}\r\nINFO ${JSON.stringify(about)}\r\nPING\r\n`);
  await peer.until(/PONG\r\n/);
  await say(await join(t, server, "a"), word, "SUB W.no 1", "SUB W.ok 2");
  await peer.until(new RegExp(`RS\\+ \\$G ${onWire(word)}\\.ok\r\n`));
  return [...peer.received.replaceAll(onWire(word), "W").matchAll(/RS\+ \$G W.*/g)].join("|");
}

interface Case {
  readonly options: StartOptions;
  readonly play: (server: Server, word: string, t: TestContext) => Promise<string>;
  readonly expected: string;
}

const withRules = (options: StartOptions): Case => ({
  options,
  play: async (server, word, t) => playRules(await join(t, server, "a"), word),
  expected: REFUSED,
});

const accounts = (all: Accounts): StartOptions => ({ accounts: all });

/** `b` subscribes, `a` publishes; what `b` gets. */
function passing(
  options: StartOptions,
  subscribe: string,
  publish: string,
  expected: string,
): Case {
  return {
    options,
    play: async (server, word, t) => {
      const [a, b] = [await join(t, server, "a"), await join(t, server, "b")];
      await say(b, word, subscribe);
      await say(a, word, publish, "");
      return say(b, word);
    },
    expected,
  };
}

const MAPPINGS = {
  "W.*": "to.W.{{wildcard(1)}}",
  "W.x.*": [{ destination: "W2.$1", weight: "100%" }],
};
const mapped = (more: object): StartOptions =>
  accounts({ A: { users: [user("a"), user("b")], ...more } });

/** By option, as `docs/reference/config.md` names them. */
const CASES: Readonly<Record<string, Case>> = {
  "cluster.permissions": {
    options: {
      cluster: {
        name: "c",
        listen: "127.0.0.1:-1",
        poolSize: -1,
        permissions: { import: { allow: ["W.ok"] } },
      },
    },
    play: playMember,
    expected: "RS+ $G W.ok",
  },
  "user.permissions": withRules(accounts({ A: { users: [user("a", { permissions: RULES })] } })),
  "account.default_permissions": withRules(
    accounts({ A: { users: [user("a")], defaultPermissions: RULES } }),
  ),
  "authorization.default_permissions": withRules({
    authorization: { defaultPermissions: RULES, users: [user("a")] },
  }),
  "options.mappings": passing(
    { authorization: { users: [user("a"), user("b")] }, mappings: MAPPINGS },
    "SUB to.W.* 1",
    "PUB W.W 0",
    "MSG to.W.W 1 0||",
  ),
  "account.mappings": passing(
    mapped({ mappings: MAPPINGS }),
    "SUB W2.* 1",
    "PUB W.x.W 0",
    "MSG W2.W 1 0||",
  ),
  "account.exports": passing(
    accounts({
      A: { users: [user("a")], exports: [{ stream: "W.>" }] },
      B: {
        users: [user("b")],
        imports: [{ stream: { account: "A", subject: "W.*" }, prefix: "W" }],
      },
    }),
    "SUB W.W.W 1",
    "PUB W.W 0",
    "MSG W.W.W 1 0||",
  ),
  "account.imports": passing(
    accounts({
      B: { users: [user("b")], exports: [{ service: "W.>" }] },
      A: {
        users: [user("a")],
        imports: [{ service: { account: "B", subject: "W.*" }, to: "ask.W.$1" }],
      },
    }),
    "SUB W.> W 1",
    "PUB ask.W.W 0",
    "MSG W.W 1 0||",
  ),
  "account.msg_trace": {
    ...passing(mapped({ msgTrace: "W.traces" }), "SUB W.traces 1", "", "traced"),
    play: async (server, word, t) => {
      const [a, b] = [await join(t, server, "a"), await join(t, server, "b")];
      await say(b, word, "SUB W.traces 1");
      const header = "NATS/1.0\r\ntraceparent: 00-1-2-01\r\n\r\n";
      await say(a, word, `HPUB W.x ${header.length} ${header.length}\r\n${header}`);
      const trace = await b.until(/"subj":"[^"]*"/);
      return trace.includes(`"subj":"${onWire(`${word}.x`)}"`) ? "traced" : trace;
    },
  },
  "jetstream.streams.subjects": {
    options: { jetstream: { streams: [{ name: "S", subjects: ["W.>"], storage: "memory" }] } },
    play: async (server, word, t) => {
      const peer = await join(t, server, "");
      peer.send(`SUB ack 1\r\nPUB ${onWire(word)}.a ack 0\r\n\r\n`);
      return /"stream":"(\w+)"/.exec(await peer.until(/"seq":\s*1/))?.[1] ?? "";
    },
    expected: "S",
  },
  "leafnodes.spool.subjects": spooling({ remotes: [{ url: "nats://127.0.0.1:1", spool: SPOOL }] }),
  "leafnodes.spools.subjects": spooling({ port: -1, spools: [{ name: "absent", ...SPOOL }] }),
  "leafnodes.spool.latest": spooling(
    { remotes: [{ url: "nats://127.0.0.1:1", spool: LATEST }] },
    "W.a",
  ),
  "leafnodes.spools.latest": spooling({ port: -1, spools: [{ name: "absent", ...LATEST }] }, "W.a"),
  "leafnodes.fleet.subjects": {
    options: {},
    play: async (_, word, t) => {
      const { hub, device } = await fleetHub(t, `${word}.pump.>`);
      hub.publish(`${word}.pump.${word}`, "x");
      const { server } = await device({}, { fleet: { subjects: [`${word}.{{name()}}.>`] } });
      const subject = await new Promise<string>((resolve) =>
        server.subscribe(`${word}.pump.*`, (message) => resolve(message.subject)),
      );
      return subject.replaceAll(word, "W");
    },
    expected: "W.pump.W",
  },
  "leafnodes.urgent": overtaking(URGENT),
  "leafnodes.spools.urgent": overtaking({ spools: [{ name: "edge", ...URGENT }] }),
  "leafnodes.remotes.urgent": overtaking({}, URGENT),
  ...Object.fromEntries(
    (["deny_imports", "deny_exports", "allow_imports", "allow_exports"] as const).map((name) => [
      `leafnodes.remotes.${name}`,
      crossing(name),
    ]),
  ),
};

/** A server whose spool has no link, so it keeps what matches. */
function spooling(leafnodes: NonNullable<StartOptions["leafnodes"]>, second = "other"): Case {
  return {
    options: { leafnodes },
    play: async (server, word, t) => {
      await say(await join(t, server, ""), word, "PUB W.a 0", "", `PUB ${second} 0`, "");
      return `${server.spools[0]?.msgs} kept`;
    },
    expected: "1 kept",
  };
}

/** A link on which only urgent messages do not linger. The leaf sends if it has options. */
function overtaking(ofHub: object, ofRemote: object | null = null): Case {
  return {
    options: { leafnodes: { host: "127.0.0.1", port: -1, ...ofHub } },
    play: async (hub, word, t) => {
      const remotes = [{ url: hub.leafUrl, ...withWord(ofRemote, word) }];
      const { server: leaf } = await start(t, { serverName: "edge", leafnodes: { remotes } });
      const [from, to] = ofRemote === null ? [hub, leaf] : [leaf, hub];
      const subscriber = await join(t, to, "");
      await say(subscriber, word, "SUB *.a 1");
      await until("interest", () => from.explain("other.a").links[0]?.out.crosses === true);
      await say(await join(t, from, ""), word, "PUB other.a 0", "", "PUB W.a 0", "");
      await subscriber.until(/\.a 1 0\r\n\r\n/);
      return say(subscriber, word);
    },
    expected: "MSG W.a 1 0||",
  };
}

/** Two servers, of which one dials with this list. */
function crossing(name: "deny_imports" | "deny_exports" | "allow_imports" | "allow_exports"): Case {
  return {
    options: { leafnodes: { host: "127.0.0.1", port: -1 } },
    play: async (hub, word, t) => {
      const remote = { url: hub.leafUrl, [name]: [`${word}.>`] };
      const { server: leaf } = await start(t, { leafnodes: { remotes: [remote] } });
      await leaf.ready({ links: true, timeout: 120_000 });
      const [from, to] = name.endsWith("exports") ? [leaf, hub] : [hub, leaf];
      const hears = await join(t, to, "");
      await say(hears, word, "SUB > 1");
      const { engine } = from.inner;
      await until("interest", () => [...engine.global.sublist].some((sub) => sub.subject === ">"));
      await say(await join(t, from, ""), word, "PUB W.a 0", "", "PUB ok 0", "", "PUB W.b 0", "");
      const last = name.startsWith("deny") ? /ok 1 0\r\n\r\n/ : /\.b 1 0\r\n\r\n/;
      await hears.until(last);
      return say(hears, word);
    },
    expected: name.startsWith("deny") ? "MSG ok 1 0||" : "MSG W.a 1 0||MSG W.b 1 0||",
  };
}

/** Replaces `W` in every text and name of some options. */
function withWord<T>(value: T, word: string): T {
  return JSON.parse(JSON.stringify(value).replaceAll(/W/g, word)) as T;
}

test("every option that takes a subject has a case here", () => {
  const takesSubjects = /subject|permissions|exports|imports/;
  const names = describeOptions().flatMap(({ name, options }) =>
    options
      .filter((option) => takesSubjects.test(option.kind) && !option.unsupported)
      .map((option) => `${name}.${option.name}`),
  );
  assert.deepEqual(Object.keys(CASES).sort(), names.sort());
});

for (const [name, { options, play, expected }] of Object.entries(CASES)) {
  test(`${name} holds for subjects in any script`, async (t) => {
    for (const word of WORDS) {
      const listen = { host: "127.0.0.1", port: -1 };
      const { server, log } = await start(t, {
        ...listen,
        trace: true,
        ...withWord(options, word),
      });
      assert.equal(await play(server, word, t), expected, word);
      // Bytes that were taken for characters.
      assert.deepEqual(
        word === "tuer" ? [] : log.filter((line) => /[\u0080-\u00bf]/.test(line)),
        [],
      );
    }
  });
}

slowTest("the claims of accounts and users hold for subjects in any script", async (t) => {
  for (const word of WORDS) {
    const operator = new Operator();
    const service = { name: "s", subject: `${word}.>`, type: "service" };
    const there = operator.account({ exports: [service] });
    const from = { account: there.public, type: "service" };
    const here = operator.account({
      imports: [{ ...from, subject: `${word}.ask`, local_subject: `${word}.mine` }],
      mappings: { [`${word}.from`]: [{ subject: `${word}.to` }] },
      default_permissions: { pub: { deny: [`${word}.no`] } },
    });
    const { server } = await operator.start(t);
    const answers = await tokenUser(t, server, there);
    await say(answers, word, "SUB W.ask 1");
    const bound = await tokenUser(t, server, here);
    assert.match(await say(bound, word, "PUB W.no 0", ""), /Publish to "W\.no"/);
    const rules = withWord({ pub: { allow: ["W.>"] }, sub: { deny: ["W.secret"] } }, word);
    const own = await tokenUser(t, server, here, rules);
    assert.match(await say(own, word, "SUB W.secret 1"), /Subscription to "W\.secret"/);
    assert.equal(await say(own, word, "SUB W.to 2", "PUB W.from 0", ""), "MSG W.to 2 0||");
    await say(own, word, "PUB W.mine 0", "");
    assert.match(await say(answers, word), /^HMSG W\.ask 1 /);
  }
});

test("monitoring takes and shows subjects in any script", async (t) => {
  for (const word of WORDS) {
    const { server } = await start(t, accounts({ $SYS: { users: [user("b")] } }));
    const peer = await join(t, server, "b");
    await say(peer, word, "SUB W.* W 1", "SUB box 2");
    const state = server.inner.monitorState();
    const shown = JSON.stringify(finish(subsz(state, { subscriptions: true, test: `${word}.x` })));
    assert.match(shown, new RegExp(`"subject":"${word}\\.\\*","qgroup":"${word}"`));
    const filter = { account: "$SYS", filterSubject: `${word}.>`, subscriptions: true };
    assert.match(JSON.stringify(finish(connz(state, filter))), new RegExp(`"${word}\\.\\*"`));
    const none = finish(connz(state, { ...filter, filterSubject: `${word}x.>` }));
    assert.equal(none["num_connections"], 0);
    assert.equal(
      finish(explainz(state, { account: "$SYS", subject: `${word}.x` }))["subject"],
      `${word}.x`,
    );
    const payload = onWire(`${word}.x`);
    const count = `PUB $SYS.DEBUG.SUBSCRIBERS box ${payload.length}`;
    peer.send(`${count}\r\n${payload}\r\n`);
    await peer.until(/MSG box 2 1\r\n1\r\n/);
  }
});
