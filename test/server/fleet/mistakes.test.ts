/** The warnings about hubs that would lose or repeat the messages of their devices. */
import { deepEqual, equal, match } from "node:assert/strict";
import { test } from "node:test";
import { findMistakes, loadConfigText, validateOptions } from "../../../src/config/index.ts";
import { nodeHost } from "../../../src/server/node/host.ts";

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
    /stay on nats-server.*docs\/fleets\.md/,
  );
});
