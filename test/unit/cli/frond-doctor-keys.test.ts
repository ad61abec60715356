/** `frond doctor` advises the `frond.` keys to a fleet's Frond hub, and to no other server. */
import { deepEqual, equal, ok } from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { examine } from "../../../src/cli/frond/commands/doctor/run-checks.ts";
import { frondSettings, loadConfig } from "../../../src/config/index.ts";
import { frondBlock } from "../../../src/office/setup/templates.ts";
import { nodeHost } from "../../../src/platform/host.ts";
import { directory } from "../../../src/testing/servers/directory.ts";

function saved(text: string): string {
  const file = join(directory(), "server.conf");
  writeFileSync(file, text);
  return file;
}

const LEAF_PORT = "leafnodes { port: 7422 }\n";
const SERVER = `jetstream {}\n${LEAF_PORT}`;
const LOGIN =
  'authorization { users: [{ user: a, password: p, permissions { publish: "fleet.status.a" } }] }\n';
const HUB = SERVER + LOGIN;
const DEVICE = 'leafnodes { remotes: [{ url: "nats://a:p@localhost:7422", fleet: true }] }\n';
const ALL = ["note frond.sync_delay", "warning frond.confine"];
const INTERVAL = `${HUB}jetstream { sync_interval: 5s }\n`;

const findings = (files: string[], ofNats: string[] = []) =>
  examine(files, ofNats).filter(({ problem }) => problem.includes("does not set frond."));
const advised = (...texts: string[]) =>
  findings(texts.map(saved))
    .map(({ severity, problem }) => `${severity} ${problem.split(" ").at(-1)}`)
    .sort();

test("a hub is advised if it has a device's login, or if a device dials it", () => {
  deepEqual(advised(HUB), ALL);
  deepEqual(advised(SERVER, DEVICE), ALL);
  deepEqual(advised(`${HUB}server_metadata { site: north }`), ALL);
});

test("only a hub with a sync interval is advised to sync", () => {
  deepEqual(advised(INTERVAL), ["warning frond.confine", "warning frond.sync"]);
  ok(!advised(`${HUB}jetstream { sync_interval: always }`).includes("warning frond.sync"));
});

test("a key with any value, in any letter case, gets no advice", () => {
  deepEqual(advised(HUB + frondBlock()), []);
  deepEqual(
    advised(`${HUB}server_metadata { "Frond.Sync": "interval", "frond.confine": "off" }`),
    [],
  );
});

test("a delay for syncs is advised only to a hub that syncs before it acknowledges", () => {
  const hub = HUB + frondBlock().replace(/^.*"frond.sync_delay".*$/m, "");
  deepEqual(advised(hub), ["note frond.sync_delay"]);
  deepEqual(advised(hub.replace('"always"', '"interval"')), []);
});

test("a server that does not hold a fleet's streams gets no advice", () => {
  const site = `jetstream {}\n${LOGIN}leafnodes { port: 7422, remotes: [{ url: "nats://localhost:7500" }] }`;
  deepEqual(advised(SERVER), []);
  deepEqual(advised(`jetstream {}\n${DEVICE}`), []);
  deepEqual(advised(`jetstream {}\n${LOGIN}`), []);
  deepEqual(advised(LEAF_PORT + LOGIN, DEVICE), []);
  deepEqual(advised(site, DEVICE), []);
});

test("a file for nats-server gets no advice", () => {
  const file = saved(HUB);
  deepEqual(findings([file], [file]), []);
});

test("the advised values are those of a generated hub, and the others change nothing", () => {
  const settingsOf = (text: string) => frondSettings(loadConfig(nodeHost(), saved(text)).options);
  const fixes = [INTERVAL, `${HUB}server_metadata { "frond.sync": "always" }`]
    .flatMap((text) => findings([saved(text)]))
    .map(({ fix }) => /^add ("\S+"): (".*?") to .* write (".*?")/.exec(fix) ?? []);
  const [taken = "", declined = ""] = [2, 3].map(
    (i) =>
      `${INTERVAL}server_metadata { ${fixes.map((fix) => `${fix[1]}: ${fix[i]}`).join(", ")} }`,
  );
  // Only `frond fleet revoke` needs that key, and it gives the advice itself.
  deepEqual(settingsOf(taken), { ...settingsOf(frondBlock()), saveRevocations: false });
  deepEqual(settingsOf(declined), { ...settingsOf(HUB), sync: "interval" });
  for (const text of [taken, declined])
    equal(examine([saved(text)]).filter(({ problem }) => problem.includes("frond.")).length, 0);
});
