/** Warnings about valid settings that are probably unintended, and hints beside errors. */
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  applyOverrides,
  findMistakes,
  loadConfig,
  mistakeWarnings,
} from "../../../src/config/index.ts";
import { type AnySchema, snakeCase } from "../../../src/config/tables/rows.ts";
import { OPTIONS } from "../../../src/config/tables/schema.ts";
import { load, memoryHost, problemsOf } from "./host.ts";

const NBSP = "\u00A0";
const remote = (body: string) => `leafnodes { remotes: [ { url: "nats://hub", ${body} } ] }\n`;
const spool = (body: string) => remote(`spool { subjects: [">"], ${body} }`);
const user = (body: string) =>
  `authorization { users: [ { user: a, password: b, permissions { ${body} } } ] }`;
const warningsOf = (text: string) => mistakeWarnings(load(text).origin.places);

function onlyWarning(text: string): string {
  const warnings = warningsOf(text);
  assert.equal(warnings.length, 1, `${text}\n${warnings.join("\n")}`);
  return warnings[0] ?? "";
}

const SUBJECT_LISTS: ((list: string) => string)[] = [
  (list) => remote(`spool { subjects: ${list} }`),
  (list) => spool(`latest: ${list}`),
  (list) => `leafnodes { port: 7422, spools: [ { name: a, subjects: ${list} } ] }`,
  (list) => `jetstream { streams: [{ name: A, subjects: ${list} }] }`,
  (list) => `leafnodes { urgent: ${list} }`,
  ...["urgent", "allow_imports", "allow_exports", "deny_imports", "deny_export"].map(
    (key) => (list: string) => remote(`${key}: ${list}`),
  ),
  (list) => user(`publish: ${list}`),
  (list) => user(`sub { deny: ${list} }`),
  (list) => `cluster { port: 6222, permissions { import { allow: ${list} } } }`,
];

for (const [written, meant] of [
  ['"telemetry/#"', '"telemetry.>"'],
  ['"telemetry.#"', '"telemetry.>"'],
  ['"site/+/level"', '"site.*.level"'],
  ['"tank/v1.2/#"', '"tank.v1//2.>"'],
  ['"/tank//+/"', '"/.tank./.*./"'],
  ['"site.a/+.level"', '"site.a.*.level"'],
  ['"site/level"', '"site.level"'],
  ['"a.>,b.>"', '["a.>", "b.>"]'],
  ['"a.{x,y}.>"', '["a.x.>", "a.y.>"]'],
  ['"telemetry*"', '"telemetry.>"'],
  ['"telemetry.**"', '"telemetry.>"'],
  ['"telemetry.&gt;"', '"telemetry.>"'],
  ['"site.${SITE}.>"', '"site.*.>"'],
  ["“telemetry.>”", '"telemetry.>"'],
  [`"telemetry.>${NBSP}"`, '"telemetry.>"'],
  ['"telemetry.\u200B>"', '"telemetry.>"'],
] as const) {
  test(`the subject ${written} gets the spelling ${meant} in every list`, () => {
    for (const list of SUBJECT_LISTS) {
      const warning = onlyWarning(list(`[\n${written}\n]`));
      assert.match(warning, /^t\.conf:2:\d+: .* is taken literally/);
      assert.ok(warning.endsWith(`; write ${meant}`), warning);
      assert.deepEqual(warningsOf(list(meant)), []);
    }
  });
}

test("a separator inside a denied token gets a warning that admits the doubt", () => {
  assert.match(
    onlyWarning(user('publish { deny: "users.auth0|123.>" }')),
    /; if you mean a list, write \["users\.auth0", "123\.>"\]$/,
  );
});

test("only a listed scheme gives a remote clear text, and an unknown one gets a warning", () => {
  const remote = (scheme: string) => `leafnodes { remotes: [{ url: "${scheme}://hub:1" }] }`;
  for (const scheme of ["nats", "NATS-leaf", "leaf", "leafnode", "tcp", "ws", "tls", "wss"])
    assert.deepEqual(warningsOf(remote(scheme)), [], scheme);
  for (const scheme of ["tsl", "wws", "http", "nats-route"])
    assert.match(onlyWarning(remote(scheme)), /is unknown, so this remote requires TLS/);
});

test("ordinary settings give no warning", () => {
  const subjects = [
    "$SYS.ACCOUNT.>",
    "küche.*",
    "lang.c++",
    "a//b.>",
    "/.a",
    "price.1,5",
    "CN=a,O=b.>",
  ];
  for (const text of [
    ...SUBJECT_LISTS.map((list) => list(JSON.stringify(subjects))),
    'leafnodes { port: 7422, spools: [ { user: "*", subjects: ["site.{{name()}}.>"] } ] }',
    user('subscribe: ["orders.> workers", "jobs.* v1.*"], publish: "site.{{name()}}.>"'),
    'mappings { "a.*": "b.$1", "c.*": "d.{{split(1,-)}}", "e/f": "e.f" }',
    'accounts { "$SYS" {} }, system_account: "$SYS"',
    'authorization { user: a, password: "$2a$11$ABC/DEF" }',
    spool("max_age: 2m, max_bytes: 1.5GB, max_msgs: 10k"),
    "PORT: 1\nport: $PORT\nN: 2\nhttp: $N\nN: 3\nping_max: $N",
    "jetstream: enabled\njetstream { domain: a }",
    'store_dir: /a\nstore_dir: "/a"',
  ])
    assert.deepEqual(warningsOf(text), [], text);
});

test("a repeated block names what it drops, under any spelling of its key", () => {
  for (const key of ["leafnodes", "leaf", "LeafNodes"]) {
    const text = `${remote("hub: false")}\n${key} { port: 7422 }`;
    assert.deepEqual(load(text).options.leafnodes.remotes, []);
    assert.match(onlyWarning(text), /^t\.conf:3:\d+: .* on line 1 and drops its remotes; merge/);
  }
});

test("a repeated list, account or value warns", () => {
  assert.match(onlyWarning(remote("hub: true") + remote("hub: false")), /drops its remotes/);
  assert.match(onlyWarning(remote('urls: ["nats://b"]')), /urls replaces url .* one urls list/);
  assert.match(onlyWarning("accounts { A { users: [{user: a}] }\nA {} }"), /drops its users/);
  assert.match(onlyWarning("port: 1\nport: 2"), /line 1, which has no effect/);
  assert.match(onlyWarning("listen: 127.0.0.1:1\nport: 2"), /replaces port 1 of listen/);
});

test("a block replaces the one of an include with a warning, and a single value without", () => {
  const files = {
    "t.conf": "include base.conf\nport: 2\nleafnodes { port: 7422 }",
    "base.conf": `port: 1\n${remote("hub: false")}`,
  };
  const loaded = loadConfig(memoryHost(files), "t.conf");
  for (const { origin } of [loaded, applyOverrides(loaded, { debug: true })]) {
    const warnings = mistakeWarnings(origin.places);
    assert.match(warnings.join("\n"), /^t\.conf:3:\d+: .* at base\.conf:2 and drops [^\n]*$/);
  }
});

for (const [text, pattern] of [
  ["jetstream { sync_interval: 2m }", /23 days; for minutes, write "2m"$/],
  ["WAIT: 1m\nmqtt { ack_wait: $WAIT }", /11 days; for minutes, write "1m"$/],
  [spool("max_msgs: 10MB"), /count of 10485760.*max_bytes$/],
  [remote("max_bandwidth: 64Kb"), /65536 bytes per second.*"64kbit\/s"/],
  ['server_name: "$HOSTNAME"', /taken literally.*write \$HOSTNAME without quotes$/],
  ["store_dir: ~/data", /folder named ~/],
  ["store_dir: “/data”", /curly quotes.*write "\/data"$/],
  [`store_dir: /my${NBSP}data`, /no-break space.*write "\/my data"$/],
  [`store_dir: "/data${NBSP}"`, /no-break space.*write "\/data"$/],
  [`accounts { "A${NBSP}" {} }`, /no-break space.*write "A"$/],
  [`jetstream { domain: a${NBSP}}`, /no-break space .* is ignored/],
] as const) {
  test(`${JSON.stringify(text)} gets its meaning and a spelling`, () => {
    assert.match(onlyWarning(text), pattern);
  });
}

test("a folder whose name includes the no-break space beside it stays in use", () => {
  for (const [text, folder] of [
    [`store_dir: /data${NBSP}`, `/data${NBSP}`],
    [`store_dir:${NBSP}"/data"`, `${NBSP}"/data"`],
    [`DIR = /data${NBSP}\njetstream { store: $DIR }`, `/data${NBSP}`],
    [spool(`dir: /data${NBSP}`), `/data${NBSP}`],
  ] as const) {
    for (const isOld of [true, false]) {
      const exists = (path: string) => isOld && path === folder;
      const { options } = loadConfig({ ...memoryHost({ "t.conf": text }), exists }, "t.conf");
      const used = options.storeDir ?? options.leafnodes.remotes[0]?.spool?.dir;
      assert.equal(used, isOld ? folder : "/data", text);
    }
    assert.match(onlyWarning(text), /no-break space .* if that folder exists/);
  }
});

test("an encryption key keeps the no-break space beside it", () => {
  const text = `jetstream { key: hunter2${NBSP}\n}`;
  assert.equal(load(text).options.jetstream.key, `hunter2${NBSP}`);
  assert.match(onlyWarning(text), /key includes a no-break space/);
});

test("no warning or hint shows a secret", () => {
  for (const text of [
    "authorization { token: “hunter2” }",
    `authorization { user: a, password: "hunter2${NBSP}" }`,
    'authorization { token: "$HUNTER2" }',
    "authorization { token: hunter2\ntoken: hunter2b }",
    `jetstream { ek: hunter2${NBSP}\n}`,
    `leafnodes { remotes: [ { url: "nats://u:hunter2@hub/${NBSP}" } ] }`,
  ])
    assert.doesNotMatch(onlyWarning(text), /hunter2/i);
  for (const text of ["authorization { users: [“a:hunter2”] }", "authorization { pass: 4711,22 }"])
    assert.doesNotMatch(problemsOf(text).join("\n"), /hunter2|4711/);
});

test("a log gets 20 warnings and the number of the others", () => {
  const subjects = Array.from({ length: 50 }, (_, i) => `s${i}/#`);
  const { places } = load(remote(`urgent: ${JSON.stringify(subjects)}`)).origin;
  assert.equal(findMistakes(places).length, 50);
  assert.deepEqual(mistakeWarnings(places).slice(20), [
    "30 more configuration warnings are not shown",
  ]);
});

test("store_dir in two places is a warning for one folder, and an error for two", () => {
  const { options, warnings } = load("store_dir: /a\njetstream { store_dir: /a }");
  assert.equal(options.storeDir, "/a");
  assert.match(warnings[0]?.message ?? "", /keep only one/);
  assert.throws(() => load("store_dir: /a\njetstream { store_dir: /b }"), /Duplicate 'store_dir'/);
});

test("a number as people write it gets an error with its line and spelling", () => {
  for (const [setting, meant] of [
    ["max_msgs: 10,000", "10000"],
    ["max_msgs: 1,000,000", "1000000"],
    ["max_msgs: 10 000", "10000"],
    ["max_msgs: 10_000", "10000"],
    ["max_msgs: 10.000", "10000"],
    [`max_msgs: 10${NBSP}000`, "10000"],
    ["max_bytes: 1,5GB", "1536MB"],
    ["max_bytes: 2 GB", "2GB"],
    ["max_age: 7 days", '"7days"'],
  ] as const) {
    const [first = "", ...others] = problemsOf(spool(`\n${setting}\n`));
    assert.match(first, /^t\.conf:2:\d+: max_/);
    assert.ok(first.endsWith(`write ${meant}`), first);
    assert.doesNotMatch(others.join("\n"), /unknown field/);
    assert.deepEqual(problemsOf(spool(setting.replace(/: .*/, `: ${meant}`))), []);
  }
});

test("a comma still separates entries", () => {
  assert.equal(load("port: 1,ping_max: 2").options.pingMax, 2);
  assert.equal(load("ping_max: 1,2: 3\nport: $2").options.port, 3);
});

test("Frond's own options take 5000.0 as a whole number", () => {
  const [first] = load(spool("max_msgs: 5000.0")).options.leafnodes.remotes;
  assert.equal(first?.spool?.maxMsgs, 5000);
  assert.match(problemsOf(spool("max_msgs: 0.5")).join("\n"), /whole number .* got 0\.5$/);
  assert.match(problemsOf("max_payload: 5000.0")[0] ?? "", /write 5000$/);
});

/** For each option that only Frond has, a function that puts a value into a configuration. */
function* ownOptions(
  schema: AnySchema,
  wrap: (body: string) => string,
  isOwnBlock: boolean,
): Generator<(value: string) => string> {
  for (const [member, { doc, kind }] of schema.members) {
    const set = (value: string) => wrap(`${snakeCase(member)}: ${value}\n`);
    const isOwn = isOwnBlock || /Only Frond|Frond only/.test(doc);
    if (isOwn) yield set;
    const isList = kind.label.startsWith("list of") && !kind.label.includes("map of");
    const inner = (body: string) => set(isList ? `[ { ${body} } ]` : `{ ${body} }`);
    if (kind.schema !== undefined) yield* ownOptions(kind.schema, inner, isOwn);
  }
}

test("Frond's own options report a wrong type without Go's type names", () => {
  const options = [...ownOptions(OPTIONS, (body) => body, false)];
  assert.ok(options.length > 50);
  for (const set of options) {
    for (const value of ["true", "1.5", "7", "x", "[ 1 ]", "{ a: 1 }"])
      assert.doesNotMatch(problemsOf(set(value)).join("\n"), /interface|int64|float64/, set(value));
  }
});

test("a tls:// route or gateway needs a tls block", () => {
  const gateway = (inner: string, outer = "") =>
    `gateway { name: a, port: 7222, ${outer} gateways: [{ name: b, ${inner} }] }`;
  for (const [text, expected] of [
    [
      'cluster { TLS port: 6222, routes: ["nats://a:1", "tls://u:s3cret@b:1", "tls://c:1"] }',
      /this route .* to cluster/,
    ],
    [gateway('TLS url: "Tls://b:1"'), /this gateway .* to gateway/],
    [gateway('urls: ["tls://b:1"]', "TLS"), /this gateway .* to gateway/],
  ] as const) {
    const warning = onlyWarning(text.replace("TLS", ""));
    assert.match(warning, expected);
    assert.ok(!warning.includes("s3cret"));
    assert.deepEqual(warningsOf(text.replace("TLS", "tls { timeout: 2 },")), []);
  }
});
