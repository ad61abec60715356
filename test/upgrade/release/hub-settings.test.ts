/** `create` gives an older folder the present settings, and keeps its edits. */
import { deepEqual, equal, fail, throws } from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { frondSettings, loadConfigText } from "../../../src/config/index.ts";
import { FleetFolder } from "../../../src/office/setup/folder.ts";
import { writeHubConf } from "../../../src/office/setup/hub-settings.ts";
import { devicePortsConf, FROND_SETTINGS, hubConf } from "../../../src/office/setup/templates.ts";
import { nodeHost } from "../../../src/platform/host.ts";
import { copyOf } from "./releases.ts";
import { fleetIn } from "./sample-office.ts";

const oldFolder = (): FleetFolder => FleetFolder.open(join(copyOf("0.6.0", "office"), "acme"));

test("an unedited file gets the present text, and an edited one gets it beside it", () => {
  const folder = oldFolder();
  const edited = `${folder.read("device-ports.conf")}debug: true\n`;
  folder.write("device-ports.conf", edited);
  const changed = (): string[] =>
    fleetIn(folder.path(".."), "create", "acme").match(/(?<=^Changed acme.).*/gm) ?? [];
  deepEqual([changed(), changed()], [["hub.conf", "device.conf"], []]);
  equal(folder.read("hub.conf"), hubConf(folder.record));
  equal(folder.read("device-ports.conf"), edited);
  equal(folder.read("device-ports.conf.new"), devicePortsConf(folder.record));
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
    writeHubConf(folder, true, () => {});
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
  throws(() => writeHubConf(folder, true, () => {}), /Add them there:[^]*frond\.sync/);
});
