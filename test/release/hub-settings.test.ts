/** `create --update` gives the hub of a 0.6.0 fleet the later settings, and keeps its edits. */
import { deepEqual, doesNotMatch, equal, fail, match, ok, throws } from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { frondSettings, loadConfigText } from "../../src/config/index.ts";
import { FleetFolder } from "../../src/office/setup/folder.ts";
import {
  writeDevicePorts,
  writeFrontConf,
  writeHubConf,
} from "../../src/office/setup/hub-settings.ts";
import { planOf } from "../../src/office/setup/plan.ts";
import { FROND_SETTINGS, hubConf } from "../../src/office/setup/templates.ts";
import { nodeHost } from "../../src/server/node/host.ts";
import { copyOf } from "./releases.ts";
import { fleetIn } from "./sample-office.ts";

const BLOCK_OF_0_7_0 = `
# Only Frond reads these settings. nats-server ignores them.
server_metadata {
  # A power cut loses nothing that was acknowledged. To spare an SD card, write "interval".
  "frond.sync": "always"
  # After a start with a date over a day later, NTP gets this long before old messages expire.
  "frond.expiry_delay": "10m"
  # No device can harm another. The * stands for a device's name.
  "frond.confine": "telemetry.*.> fleet.status.* fleet.result.*.>"
}
`;

const oldFolder = (): FleetFolder => FleetFolder.open(join(copyOf("0.6.0", "office"), "acme"));

test("a renewal changes no setting, and prints the step that does", () => {
  const folder = oldFolder();
  const [home, before] = [folder.path(".."), folder.read("hub.conf")];
  const [, step = ""] =
    /frond fleet (create .*--update)/.exec(fleetIn(home, "create", "acme")) ?? [];
  equal(folder.read("hub.conf"), before);
  doesNotMatch(fleetIn(home, ...step.split(" ")), /--update/);
  writeHubConf(FleetFolder.open(folder.dir), false, fail);
  equal(folder.read("hub.conf"), hubConf(folder.record));
});

for (const edit of ["", "max_payload: 2MB\n"])
  test(`${edit ? "an edited" : "a"} hub.conf of 0.7.0 gets the sync delay only with --update`, () => {
    const folder = oldFolder();
    const released = `${hubConf(folder.record, false)}${BLOCK_OF_0_7_0}`;
    folder.update({ hasHubSettings: true });
    folder.noteGenerated("hub.conf", released);
    folder.write("hub.conf", released + edit);
    const delayAfter = (update: boolean) => {
      writeHubConf(folder, update, fail);
      return /"frond.sync_delay": "(.*)"/.exec(folder.read("hub.conf"))?.[1];
    };
    deepEqual([false, false, true, false].map(delayAfter), [
      undefined,
      undefined,
      "250ms",
      "250ms",
    ]);
    if (edit) ok(folder.read("hub.conf").endsWith(edit));
    else equal(folder.read("hub.conf"), hubConf(folder.record));
  });

for (const [name, edit] of Object.entries({
  unedited: (text: string) => text,
  edited: (text: string) => `${text}max_payload: 2MB\n`,
  "without its settings": (text: string) => text.replace(/server_metadata \{[^]*/, ""),
}))
  test(`a hub.conf of 0.10.0 saves revocations only after --update: ${name}`, () => {
    const folder = FleetFolder.open(join(copyOf("0.10.0", "office"), "acme"));
    const before = edit(folder.read("hub.conf"));
    folder.write("hub.conf", before);
    writeHubConf(folder, false, fail);
    equal(folder.read("hub.conf"), before);
    for (const update of [true, false]) {
      writeHubConf(folder, update, fail);
      equal(folder.read("hub.conf").match(/"frond.save_revocations": "true"/g)?.length, 1);
    }
  });

test("the devices of a 0.10.0 fleet lose MQTT's repeats only after --update", () => {
  const folder = FleetFolder.open(join(copyOf("0.10.0", "office"), "acme"));
  const before = folder.read("device-ports.conf");
  writeDevicePorts(folder, false, fail);
  equal(folder.read("device-ports.conf"), before);
  for (const update of [true, false]) {
    writeDevicePorts(folder, update, fail);
    match(folder.read("device-ports.conf"), /"frond.mqtt_repeat": "false"/);
  }
});

for (const [text, sync, own] of [
  ["port: 1 # server_metadata {", "always", []],
  ['\uFEFF# a { b\r\nserver_name: "{x"\r\nServer_Metadata = { rack: "7" }\r\n', "always", ["rack"]],
  ['M { rack: "7" }\nserver_metadata: $M', "always", ["rack"]],
  ['jetstream {}\n"server_metadata": {\n  "frond.sync": "interval"\n}\n', "interval", []],
] as const)
  test(`the settings are added once to ${JSON.stringify(text)}`, () => {
    const folder = oldFolder();
    folder.write("hub.conf", text);
    writeHubConf(folder, true, fail);
    const updated = folder.read("hub.conf");
    const { options } = loadConfigText(nodeHost(), updated);
    deepEqual(
      new Set(Object.keys(options.serverMetadata)),
      new Set([...Object.keys(FROND_SETTINGS), ...own]),
    );
    equal(frondSettings(options).sync, sync);
    for (const update of [true, false]) writeHubConf(folder, update, fail);
    equal(folder.read("hub.conf"), updated);
  });

test("metadata in an included file is not replaced", () => {
  const folder = oldFolder();
  folder.write("own.conf", 'server_metadata { rack: "7" }');
  folder.write("hub.conf", 'include "own.conf"\n');
  throws(() => writeHubConf(folder, true, fail), /Add them there:[^]*frond\.sync/);
});

for (const block of ["{ domain: hub }", "{ domain: hub, max_file: 1G }"])
  test(`a cluster with jetstream ${block} gets a sync interval, and the advice to restart`, () => {
    const [folder, warnings] = [oldFolder(), [] as string[]];
    folder.update(planOf("acme", { hub: ["a.test", "b.test", "c.test"] }));
    writeHubConf(folder, false, fail);
    doesNotMatch(folder.read("hub.conf"), /sync_interval/);
    folder.write("hub.conf", folder.read("hub.conf").replace("{ domain: hub }", block));
    writeHubConf(folder, true, (text) => void warnings.push(text));
    match(folder.read("hub.conf"), /jetstream \{[^}]*sync_interval: 5s/);
    ok(warnings.join().includes("Restart each member"));
  });

for (const edit of ["", "max_payload: 2MB\n"])
  test(`${edit ? "an edited" : "a"} front.conf of 1.0.0 is offered the domain only with --update`, () => {
    const folder = FleetFolder.open(join(copyOf("1.0.0", "office-fronts"), "acme"));
    const before = folder.read("front.conf") + edit;
    folder.write("front.conf", before);
    writeFrontConf(folder, false, fail);
    equal(folder.read("front.conf"), before);

    const warnings: string[] = [];
    writeFrontConf(folder, true, (text) => warnings.push(text));
    writeFrontConf(folder, false, fail);
    match(folder.read(edit ? "front.conf.new" : "front.conf"), /^jetstream \{ domain: hub,/m);
    equal(warnings.length, edit ? 1 : 0);
    if (edit) equal(folder.read("front.conf"), before);
  });
