/** A protection that is written but would have no effect is refused, with its position and a remedy. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { refuseIdleProtections } from "../../../src/config/index.ts";
import { load } from "./host.ts";

const ANN = "{ user: ann, password: pw }";
const permitted = (rules: string) =>
  `authorization { users: [{ user: ann, password: pw, permissions { ${rules} } }] }`;
const check = (text: string) => refuseIdleProtections(load(`debug: false\n${text}`).origin.places);
const listener = (block: string, body: string) => `${block} { port: 1, ${body} }`;

for (const [text, problem] of [
  ['authorization { token: "" }', /token is unset or empty/],
  ['authorization { user: ann, password: "" }', /anyone could log in as "ann"/],
  ['accounts { A { users: [{ user: ann, password: "" }] } }', /anyone could log in as "ann"/],
  ["authorization { proxy_required: true }", /proxy_required has no effect/],
  ['authorization { token: "${TOKEN}" }', /taken literally/],
  ['authorization { user: ann, password: "$PASSWORD" }', /taken literally/],
  ...["websocket", "mqtt", "leafnodes", "cluster"].map(
    (block) => [listener(block, "authorization { password: pw }"), /has no user/] as const,
  ),
  [listener("leafnodes", "authorization { users: [] }"), /users is unset or empty/],
  [listener("leafnodes", 'authorization { users: [{ account: "$G" }] }'), /has no user/],
  [
    `accounts { "$SYS" { users: [${ANN}] } }, ${listener("mqtt", 'authorization { token: "" }')}`,
    /token is unset or empty/,
  ],
  [
    `authorization { users: [${ANN}] }, no_auth_user: ann, ${listener("mqtt", 'authorization { token: "" }')}`,
    /token is unset or empty/,
  ],
  [`authorization { token: t }, ${listener("cluster", 'authorization { user: "" }')}`, /user is/],
  [listener("cluster", 'routes: ["tls://peer:1"]'), /does not enable TLS/],
  [listener("cluster", 'routes: ["tsl://peer:1"]'), /tsl:\/\/ does not enable TLS/],
  [listener("gateway", 'name: a, gateways: [{ name: b, url: "tsl://b:1" }]'), /does not enable/],
  [permitted("subscribe: []"), /empty subscribe list/],
  [permitted("publish { allow: [], deny: a }"), /empty publish list/],
  [permitted('subscribe { deny: "secret/#" }'), /write "secret\.>"/],
  [permitted('publish { deny: "a.>,b.>" }'), /one string is one subject/],
  [permitted('publish { deny: "a.*|b.c" }'), /write \["a\.\*", "b\.c"\]/],
  [permitted('publish { deny: "a.b,c.>,d" }'), /write \["a\.b", "c\.>", "d"\]/],
  [permitted('subscribe { deny: "a.b, c.d" }'), /write \["a\.b", "c\.d"\]/],
  [permitted('publish { deny: "[a.b,c.d]" }'), /write \["a\.b", "c\.d"\]/],
  // The remedy must still deny the token.
  [permitted('publish { deny: "u.auth0|123.>,b.>" }'), /write \["u\.auth0\|123\.>", "b\.>"\]/],
  [permitted('publish { deny: "u.auth0|123.#" }'), /write "u\.auth0\|123\.>"/],
  [permitted('publish { deny: "u.auth0|*.mail" }'), /write "u\.\*\.mail"/],
  [permitted('publish { deny: "u.auth0|*" }'), /write "u\.\*"/],
  ['leafnodes { remotes: [{ url: "nats://hub", deny_exports: "pin*" }] }', /write "pin\.>"/],
  [`authorization { users: [${ANN}] }, authorization { timeout: 5 }`, /drops its users/],
  [`accounts { A { users: [${ANN}] } }, accounts { B {} }`, /drops its A/],
  [`${listener("leafnodes", `authorization ${ANN}`)}, leaf { port: 1 }`, /drops its authorization/],
  [permitted("publish { deny: a, deny: b }"), /deny replaces/],
  [permitted("publish: a }, permissions { subscribe: b"), /drops its publish/],
  ['server_metadata { "frond.confine": "telemetry.>" }', /not a value of frond\.confine/],
  ['server_metadata { "frond.confined": "telemetry.*.>" }', /write "frond\.confine"/],
  ['server_metadata { "frond.save_revocations": "yes" }', /not a value/],
] as const)
  test(`${text} is refused`, () => {
    assert.throws(() => check(text), problem);
    assert.throws(() => check(text), { code: "CONFIG", message: /^t\.conf:2:\d+: .+; \w+/ });
  });

test("what admits no stranger by accident is accepted", () => {
  for (const text of [
    "",
    "authorization { timeout: 5 }",
    "authorization { users: [] }",
    "authorization { users: [{ user: guest }] }",
    'authorization { users: [{ user: guest, password: "" }] }, no_auth_user: guest',
    'authorization { user: ann, password: "$2a$11$ABC/DEF" }',
    'leafnodes { remotes: [{ url: "ws://hub", proxy { url: "http://p:1", username: u, password: "$ECRET99" } }] }',
    `authorization { users: [] }, accounts { A { users: [${ANN}] } }`,
    `authorization { token: t }, ${listener("mqtt", 'authorization { token: "" }')}`,
    `authorization ${ANN}, authorization { token: t }`,
    `${listener("leafnodes", `authorization ${ANN}`)}, leafnodes { remotes: [] }`,
    listener(
      "cluster",
      'routes: ["nats-routes://peer:1", "routes://peer:2", "nats-route://peer:3", "tcp://peer:4"]',
    ),
    permitted('publish { deny: ["users.auth0|123.>", "t.*.auth0|123", "price.EUR,USD", "a;b"] }'),
    'leafnodes { remotes: [{ url: "nats://hub", deny_exports: "users.auth0|123.>" }] }',
    permitted("publish: [], allow_responses: true"),
    permitted('publish { allow: [], deny: ">" }, subscribe { deny: [] }'),
    permitted('publish: "telemetry/#", subscribe { deny: "tcp/ip" }'),
    'server_metadata { "frond.expiry_delay": "soon", "frond.later": "x" }',
  ])
    assert.doesNotThrow(() => check(text), text);
});
