/** The plan of `frond fleet push`: each device's step, the changes that it withdraws, and its forecast of readings. */
import { deepEqual, equal, match, notEqual } from "node:assert/strict";
import { test } from "node:test";
import type { Change } from "../../../src/fleet/contract/change.ts";
import { loadPacked } from "../../../src/office/setup/packed-config.ts";
import {
  type Attempt,
  type DeviceFacts,
  replacedBy,
  stepFor,
} from "../../../src/office/setup/push/plan.ts";
import {
  forecast,
  mappingHarm,
  type ReadingFacts,
} from "../../../src/office/setup/push/readings.ts";
import { ensureConfigKey } from "../../../src/office/setup/signing.ts";
import { managedOf } from "../../../src/server/fleet/config-rules.ts";
import { directory } from "../../../src/testing/servers/directory.ts";

const NEW: DeviceFacts = {
  state: "online",
  version: "1.1.0",
  config: 2,
  config_hash: "ours",
  status_time: "2030-01-02",
};
const BEHIND = { ...NEW, config: 1 };
const tried = (
  state: Attempt["state"],
  content: Attempt["content"] = "guarded",
  finished = "2030-01-03",
): Attempt[] => [{ state, content, finished }];

const STEPS: readonly (readonly [string, DeviceFacts, Attempt[], step: string, forced?: string])[] =
  [
    ["has an older serial", BEHIND, [], "send config-2"],
    ["has never connected", { state: "offline" }, [], "send config-2"],
    ["has no config_keys", { ...NEW, config: undefined }, [], "fail"],
    ["has a higher serial", { ...NEW, config: 3 }, [], "fail"],
    ["runs this text", NEW, [], "done"],
    ["runs another text", { ...NEW, config_hash: "theirs" }, tried("done"), "conflict"],
    ["got this text with other files", NEW, tried("done", "other"), "send config-2-2", "conflict"],
    ["sleeps with other files", { ...NEW, state: "offline" }, tried("done", "other"), "conflict"],
    ["waits for this change", BEHIND, tried("waiting"), "await config-2", "send config-2-2"],
    ["waits for the forced change", BEHIND, tried("waiting", "forced"), "await config-2"],
    ["waits for another copy's change", BEHIND, tried("waiting", "other"), "conflict"],
    ["has refused it", BEHIND, tried("failed"), "send config-2-2"],
    ["has not reported since its answer", BEHIND, tried("done"), "await config-2"],
    ["has not reported since another change", BEHIND, tried("done", "other"), "send config-2-2"],
    ["was installed again", BEHIND, tried("done", "guarded", "2030-01-01"), "send config-2-2"],
  ];

for (const [name, device, attempts, step, forced = step] of STEPS)
  test(`a device that ${name}: ${step}`, () => {
    const steps = [false, true].map((force) =>
      stepFor(device, attempts, { serial: 2, hash: "ours", force }),
    );
    deepEqual(
      steps.map((one) => ("id" in one ? `${one.action} ${one.id}` : one.action)),
      [step, forced],
    );
  });

const change = (serial: number, key = "K1", config = key, files = {}): Change => ({
  serial,
  key,
  config,
  files,
});
const CA = { "ca-2.pem": "" };

for (const [name, waiting, latest, withdrawn] of [
  ["all earlier ones", [change(1), change(2)], change(3), [2, 1]],
  ["no later one", [change(4)], change(3), []],
  ["none that adds its key", [change(1), change(2, "K1", "K1 K2")], change(3, "K2"), [1]],
  [
    "no link of a chain of keys",
    [change(1, "K1", "K1 K2"), change(2, "K2", "K2 K3")],
    change(3, "K3"),
    [],
  ],
  ["none that brings its file", [change(1, "K1", "K1", CA)], change(2, "K1", "ca-2.pem"), []],
  [
    "one whose file it has itself",
    [change(1, "K1", "K1", CA)],
    change(2, "K1", "ca-2.pem", CA),
    [1],
  ],
] as const)
  test(`a change withdraws ${name}`, () => {
    const replaced = replacedBy(
      latest,
      waiting.map((one) => ({ change: one })),
    );
    deepEqual(
      replaced.map((one) => one.change.serial),
      withdrawn,
    );
  });

const TEXT = `leafnodes { remotes: [{ url: "tls://hub", linger: 1s
  fleet { config_keys: [${ensureConfigKey(`${directory()}/key`).publicKey}] }
  spool { subjects: [">"], prefix: "telemetry.{{name()}}" }
}] }
`;
type Edit = readonly [from: string | RegExp, to: string];
const subjects = (list: string): Edit => ['[">"]', JSON.stringify(list.split(" "))];
const prefix = (text: string): Edit => ["telemetry.{{name()}}", text];
const remote = (text: string): Edit => ["linger: 1s", text];
const top = (text: string): Edit => [/$/, text];
const user = (rules: string): Edit =>
  top(`authorization { users: [{ user: a, password: b, permissions { ${rules} } }] }`);

function edited(...edits: readonly Edit[]) {
  let text = TEXT;
  for (const [from, to] of edits) notEqual(text, (text = text.replace(from, () => to)));
  return managedOf(loadPacked("device", { "server.conf": text }));
}

function dropped(edits: readonly Edit[], facts: Partial<ReadingFacts> = {}): string {
  const usual = {
    name: "p",
    running: edited(),
    subjects: ["telemetry.p.tank.level", "telemetry.p.door"],
    stored: ["telemetry.>", "archive.>"],
    checksItself: false,
  };
  return forecast({ ...usual, ...facts }, edited(...edits)).dropped.join(" ");
}

const ALL = "tank.level door";
const RENAME = top('mappings { "tank.*": "vat.{{wildcard(1)}}" }');
const EDITS: readonly (readonly [string, ...Edit[]])[] = [
  ...["tank/#", "tnak.>", "Tank.>", "tank", "tank.+", "tank.*.*", "telemetry.>"].map(
    (one) => [ALL, subjects(one)] as const,
  ),
  ...["telemetry", "telemetry.q", "telemetyr.{{name()}}"].map((one) => [ALL, prefix(one)] as const),
  [ALL, [/, prefix: ".*?"/, ""]],
  [ALL, remote('deny_exports: ["telemetry.*.tank.>", door]')],
  [ALL, remote('allow_exports: ["telemetry.>", "fleet.>"]')],
  [ALL, ["fleet {", 'fleet { subjects: ["tank.>", "door"],']],
  [ALL, subjects("tank.>"), RENAME],
  [ALL, top('mappings { ">": "_old.>" }')],
  [ALL, user('publish: "telemetry.>"')],
  ["door", subjects("tank.>")],
  ["door", subjects("vat.>"), RENAME],
  ["door", remote('deny_exports: ["door"]')],
  ["door", user('publish: "tank.*"')],
  ["", subjects("* *.*")],
  ["", RENAME],
  ["", top('mappings { door: [{ destination: door, weight: "10%" }] }')],
  ["", top('mappings { door: [{ destination: "_x", weight: "10%" }] }')],
  ["", prefix("telemetry.{{name()}}.v2")],
  ["", prefix("archive.{{name()}}")],
  ["", remote('deny_exports: ["debug.>"]')],
  ["", user('subscribe: "valve"')],
];

for (const [expected, ...edits] of EDITS)
  test(`${edits.map(([, to]) => to || "no prefix").join(" with ")} drops ${expected || "nothing"}`, () =>
    equal(dropped(edits), expected));

test("stored subjects are traced back through the running prefix and mappings", () => {
  const running = edited(subjects("vat.>"), RENAME, prefix("telemetry.{{name()}}.v1"));
  const facts = { running, subjects: ["telemetry.p.v1.vat.level", "telemetry.p.former"] };
  equal(dropped([subjects("tank.>")], facts), "");
  equal(dropped([subjects("vat.>")], facts), "tank.level");
  equal(dropped([subjects("vat.>")], { ...facts, checksItself: true }), "");
});

test("without the running text, any possible local subject counts", () => {
  equal(dropped([subjects("telemetry.>")], { running: null }), "");
  equal(dropped([subjects("tnak.>")], { running: null }), ALL);
});

test("a mapping must leave the server's own subjects alone", () => {
  const all = top('mappings { ">": "site.>" }\n');
  match(mappingHarm(edited(all)), /could not answer/);
  match(
    mappingHarm(edited(all, top("server_name: p, jetstream {}, mqtt { port: 1883 }"))),
    /locked out/,
  );
  equal(mappingHarm(edited(top('mappings { "*.level": "level.$1" }'))), "");
});
