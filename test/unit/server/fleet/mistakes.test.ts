/** The warnings about hubs that would lose or repeat the messages of their devices. */
import { deepEqual, equal, match, throws } from "node:assert/strict";
import { test } from "node:test";
import { findMistakes, loadConfigText, validateOptions } from "../../../../src/config/index.ts";
import { nodeHost } from "../../../../src/platform/host.ts";

const load = (text: string) => loadConfigText(nodeHost(), text);
const advice = (text: string) =>
  findMistakes(load(text).origin.places).map(({ problem, fix }) => `${problem}; ${fix}`);
const template = (subject: string) =>
  `leafnodes { port: 7422, spools: [{ user: "*", subjects: ["${subject}"] }] }`;
const CLUSTER = "\ncluster { name: C, port: 6222 }";

test("a spool template in a cluster has a warning", () => {
  deepEqual(advice(template("commands.{{name()}}.>")), []);
  match(
    advice(template("commands.{{name()}}.>") + CLUSTER).join(),
    /cluster.*template repeats commands/,
  );
});

test("{{name}} is corrected to {{name()}}, and not to a wildcard", () => {
  match(advice(template("commands.{{name}}.>")).join(), /write "commands\.\{\{name\(\)\}\}\.>"$/);
  const user =
    'authorization { users: [{ user: a, password: p, permissions { subscribe: "c.{{name}}" } }] }';
  match(advice(user).join(), /write "c\.\{\{name\(\)\}\}"$/);
});

test("isolate has a warning only on a server between leaf nodes and a hub", () => {
  const remote = (more = "") => `remotes: [{ url: "nats://hub" ${more} }]`;
  for (const text of [
    `port: 7422, isolate: true, ${remote()}`,
    `port: 7422, ${remote(", isolate: true")}`,
  ])
    match(advice(`leafnodes { ${text} }`).join(), /isolate cuts .* off from the hub/);
  for (const text of ["port: 7422, isolate: true", remote(", isolate: true")])
    equal(advice(`leafnodes { ${text} }`).length, 0);
});

test("the refusal of JetStream in a cluster tells a hub to stay on nats-server", () => {
  match(
    validateOptions(load(`server_name: a, jetstream {}${CLUSTER}`).options).join(),
    /stay on nats-server.*docs\/fleets\/fleets\.md/,
  );
});

const device = (lines: string): string =>
  `\nleafnodes { remotes: [{ url: "nats://hub", ${lines} }] }`;
const mapping = (source: string): string => `mappings { "${source}": "local.>" }`;
const spool = (lines: string): string => `spool { subjects: "zb.>", ${lines} }`;

test("a mapping of a device's commands has a warning", () => {
  const covering = mapping("commands.pump.>");
  for (const text of [
    covering + device("fleet: true"),
    `accounts { A { ${covering} } }${device("account: A, fleet { name: pump }")}`,
    mapping("all.>") + device('fleet { subjects: "all.>" }'),
  ])
    match(advice(text).join(), /mappings do not apply.*strip_prefix/);
  for (const text of [
    covering + device("fleet: false"),
    covering + device("fleet { name: fan }"),
    mapping("zb.>") +
      device(`fleet: true, ${spool('prefix: "t.{{name()}}", time_key: published')}`),
  ])
    deepEqual(advice(text), []);
});

test("a prefix or a time key that cannot work is refused", () => {
  for (const prefix of ["t.", "t.>", "*.t", "a b", "t/a", "$JS", "_INBOX", "t.{{name}}"])
    throws(() => load(device(spool(`prefix: "${prefix}"`))), /spool prefix must be/);
  for (const key of ["a b", "value", "time_uncertain", 'a"b'])
    throws(() => load(device(spool(`time_key: '${key}'`))), /spool time_key must be/);
  const named = spool('prefix: "t.{{name()}}"');
  throws(() => load(device(`allow_exports: "zb.>", ${named}`)), /prefix .* not in allow_exports/);
  const faults = (text: string): string => validateOptions(load(text).options).join();
  match(faults(device(named)), /set server_name/);
  match(faults(`server_name: "pump.local"${device(named)}`), /name "pump.local".*no dot/);
  equal(faults(device(`fleet: true, ${named}`)), "");
});

test("a spool that acknowledges every subject gets a warning", () => {
  for (const [options, count] of [
    ['subjects: ">", acknowledge: true', 1],
    ['subjects: ["a", "*.>"], Acknowledge: on', 1],
    ['subjects: "a.>", acknowledge: true', 0],
    ['subjects: ">", acknowledge: false', 0],
  ] as const)
    for (const block of [
      `remotes: [{ url: "nats://127.0.0.1:7422", spool { store: memory, ${options} } }]`,
      `port: 7422, spools: [{ name: a, store: memory, ${options} }]`,
    ]) {
      const found = advice(`leafnodes { ${block} }`).filter((one) =>
        one.includes("local requests"),
      );
      deepEqual(found.length, count, block);
    }
});
