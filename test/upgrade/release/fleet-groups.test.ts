/** The texts, serials and refusals of a fleet's groups. `test/interop/generated/groups.test.ts` has real devices. */
import { deepEqual, equal, match, notEqual, ok, throws } from "node:assert/strict";
import { cpSync, existsSync, mkdirSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { unverifiedChange, withSerial } from "../../../src/fleet/contract/change.ts";
import type { StreamDevice } from "../../../src/office/manager/index.ts";
import { DEVICE_CONF } from "../../../src/office/setup/archive.ts";
import { DeviceConfig } from "../../../src/office/setup/device-config.ts";
import { FleetFolder } from "../../../src/office/setup/folder.ts";
import { hashOf } from "../../../src/office/setup/groups/history.ts";
import { copyOf, releasesWith } from "./releases.ts";
import { repoPath } from "../../support/root.ts";
import { directory } from "../../../src/testing/servers/directory.ts";

const VARIABLE = "max_age: 7d, max_msgs: $KEEP";

/** A folder that a release has written, with the serial 1 and without groups. */
class Folder {
  readonly dir: string;

  constructor(dir = copyOf("0.10.0", "history")) {
    this.dir = dir;
    mkdirSync(join(dir, "groups"), { recursive: true });
  }

  /** Its `device.conf` needs the variable `KEEP`. */
  static withGroups(): Folder {
    const folder = new Folder();
    folder.edit("device.conf", "max_age: 7d", VARIABLE);
    folder.group("north", "n-1\nn-2\n", "KEEP: 100\n");
    folder.group("south", "s-1\n", "KEEP: 200\n");
    return folder;
  }

  read(name: string): string {
    return FleetFolder.open(this.dir).read(name);
  }

  write(name: string, content: string | Buffer): void {
    writeFileSync(join(this.dir, name), content);
  }

  edit(name: string, from: string | RegExp, to: string): void {
    this.write(
      name,
      this.read(name).replace(from, () => to),
    );
  }

  group(name: string, list: string, conf: string): void {
    this.write(`groups/${name}.txt`, list);
    this.write(`groups/${name}.conf`, conf);
  }

  config(...names: string[]): DeviceConfig {
    return new DeviceConfig(FleetFolder.open(this.dir), names);
  }

  /** Returns the serial. */
  issue(...names: string[]): number {
    const config = this.config(...names);
    config.commit();
    return config.serial;
  }

  textOf(name: string): string {
    return this.config(name).filesOf(name, "")[DEVICE_CONF] ?? "";
  }

  async limitOn(name: string, config: number, text: string): Promise<number | undefined> {
    const device = { name, config, config_hash: hashOf(text) } as StreamDevice;
    return (await this.config().runningOn(device))?.remote.spool?.maxMsgs;
  }
}

for (const release of releasesWith("history"))
  test(`${release}: without groups, the text, the hash and the serial stay`, () => {
    const folder = new Folder(copyOf(release, "history"));
    const { config } = FleetFolder.open(folder.dir).record;
    folder.write("groups/north.txt", "pump\nnot,a,list\n");
    folder.write("groups/south.conf", "KEEP: 1\n");
    deepEqual([folder.issue("pump"), folder.config("pump").warnings], [1, []]);
    deepEqual(FleetFolder.open(folder.dir).record.config, config);
    equal(folder.textOf("pump"), folder.read("history/1.conf"));
    deepEqual(readdirSync(join(folder.dir, "history")).sort(), ["0.conf", "1.conf"]);
  });

test("issue and push make the same text: the group's file, device.conf and the name", () => {
  const folder = Folder.withGroups();
  const text = `KEEP: 200\n${folder.read("device.conf")}server_name: "s-1"\n`;
  equal(folder.textOf("s-1"), withSerial(text, 2));
  equal(unverifiedChange(folder.config("n-1", "s-1").sign("s-1", 2, true))?.config, text);
});

test("the serial rises once for an edit or a move, and not for a new name", () => {
  const folder = Folder.withGroups();
  deepEqual([folder.issue("n-1", "s-1"), folder.issue("n-1")], [2, 2]);
  folder.write("groups/north.txt", "# Sorted.\nn-0\nn-1\n");
  folder.write("groups/south.txt", "s-1\nn-2\n");
  equal(folder.issue("n-0", "n-2"), 2);
  folder.write("groups/south.conf", "KEEP: 201\n");
  equal(folder.issue("n-1"), 3);
  folder.write("groups/north.txt", "");
  folder.write("groups/south.txt", "s-1\nn-0\nn-1\nn-2\n");
  deepEqual([folder.issue("n-1"), folder.issue("n-0")], [4, 4]);
});

test("for one device, a serial never stands for two texts", () => {
  const folder = new Folder();
  folder.group("a", "", "debug: true\n");
  folder.group("b", "", "debug: false\n");
  const seen = new Map<string, string>();
  const issue = (name: string): void => {
    const config = folder.config(name);
    config.commit();
    const [key, text] = [`${name} ${config.serial}`, config.textHashOf(name)];
    equal(seen.get(key) ?? text, text, key);
    seen.set(key, text);
  };
  // This order has each move between no group, a and b. Every second one passes through both lists.
  for (const [i, place] of ["", "a", "b", "", "b", "a", "", "a", "b", "", "b", "a", ""].entries()) {
    if (i > 6) {
      for (const group of ["a", "b"]) folder.write(`groups/${group}.txt`, "x");
      issue("other");
    }
    for (const group of ["a", "b"]) folder.write(`groups/${group}.txt`, group === place ? "x" : "");
    if (i % 2 === 0) issue("other");
    issue("x");
  }
  equal(new Set(seen.values()).size, 3);
  rmSync(join(folder.dir, "groups"), { recursive: true });
  issue("x");
  equal(FleetFolder.open(folder.dir).record.config?.groups, undefined);
});

test("a fault stops only the chosen devices that it concerns, and names its file", () => {
  const folder = Folder.withGroups();
  folder.group("empty", "", "{{");
  folder.write("groups/south.txt", "s-1\nn-2\nlater\n");
  throws(() => folder.config("n-1", "n-2"), /n-2 is in more than one group.*north.txt.*south.txt/);
  throws(() => folder.config("n-1", "x"), /x: a device in no group[^]*KEEP/);
  const line = folder.read("device.conf").split(VARIABLE)[0]?.split("\n").length;
  for (const [text, reason] of [
    ["", `'KEEP' at .*device.conf:${line} can not be found`],
    ["# A comment.\nKEEP: many", `device.conf:${line}:`],
    ["KEEP: 1\nOTHER: 2", 'south.conf:2:1: unknown field "OTHER"'],
    ["KEEP: 1\nblock {", "south.conf: Parse error"],
    ['KEEP: "1', "south.conf: "],
    [`KEEP: 1 # SU${"A".repeat(56)}`, "secret key"],
  ] as const) {
    folder.write("groups/south.conf", text);
    throws(() => folder.config("s-1"), new RegExp(`s-1: .*south.conf does not load[^]*${reason}`));
    match(folder.textOf("n-1"), /^KEEP: 100\n/);
  }
  folder.edit("device-ports.conf", /$/, "server_name: same\n");
  throws(() => folder.config("n-1"), /device-ports.conf sets server_name/);
  folder.write("groups/south.txt", "s-1,south\n");
  throws(() => folder.config("n-1"), /south.txt:1: .*several columns/);
  ok(!existsSync(join(folder.dir, "history/2.conf")));
});

test("a setting, a pattern or a file without effect causes a warning", () => {
  const folder = Folder.withGroups();
  deepEqual(folder.config("n-1").warnings, []);
  folder.edit("device.conf", /^/, "KEEP: 5\n");
  folder.write("groups/south.txt", "s-*\n");
  folder.write("groups/west.conf", "KEEP: 1\n");
  match(
    folder.config("n-1").warnings.join("\n"),
    /"s-\*" has no effect.*\n.*west.conf has no effect.*\n.*device.conf:1:.*north.conf:1, which has no effect/,
  );
});

test("a group's files mean the same however they are saved", () => {
  const folder = Folder.withGroups();
  folder.issue("n-1", "n-2");
  const text = folder.textOf("n-1");
  folder.write("groups/._north.conf", "\0");
  folder.write("groups/._north.txt", "\0");
  for (const [list, conf] of [
    ["\uFEFFn-1\r\nn-2\r\n", "\uFEFFKEEP: 100\r\n"],
    ['Device;\n"N-1";\n\n n-2 \nn-1', "KEEP: 100"],
  ] as const)
    for (const encoding of list.startsWith("\uFEFF")
      ? (["utf8", "utf16le"] as const)
      : (["utf8"] as const)) {
      rmSync(join(folder.dir, "groups/north.txt"), { force: true });
      folder.write("groups/North.TXT", Buffer.from(list, encoding));
      folder.write("groups/north.conf", Buffer.from(conf, encoding));
      equal(folder.textOf("n-1"), text);
    }
  folder.write("groups/south.txt", "mu\u0308ller");
  match(folder.textOf("müller"), /^KEEP: 200/);
});

test("each group gets only the certificates that it names", () => {
  const folder = Folder.withGroups();
  cpSync(join(folder.dir, "ca.pem"), join(folder.dir, "site.pem"));
  folder.edit("device.conf", '"ca.pem"', "$CA");
  folder.edit("groups/north.conf", /$/, 'CA: "ca.pem"');
  folder.edit("groups/south.conf", /$/, 'CA: "site.pem"');
  const config = folder.config("n-1", "s-1");
  const filesOf = (name: string): string[] =>
    Object.keys(unverifiedChange(config.sign(name, 2, true))?.files ?? {});
  deepEqual([filesOf("n-1"), filesOf("s-1")], [["ca.pem"], ["site.pem"]]);
  config.commit();
  deepEqual(FleetFolder.open(folder.dir).record.config?.files, ["ca.pem", "site.pem"]);
});

test("the history has the text that a device runs, also after it has moved", async () => {
  const folder = Folder.withGroups();
  folder.issue("n-1");
  const text = folder.textOf("n-1");
  folder.group("north", "", "KEEP: 101\n");
  folder.write("groups/south.txt", "n-1");
  folder.issue("n-1");
  equal(await folder.limitOn("n-1", 2, text), 100);
  equal(await folder.limitOn("n-1", 3, folder.textOf("n-1")), 200);
  equal(await folder.limitOn("s-1", 2, text), undefined);
});

test("a folder with groups of version 1 is read", async () => {
  const dir = directory();
  cpSync(repoPath("test/unit/cli/fleet-format-1/groups"), dir, { recursive: true });
  const folder = new Folder(dir);
  equal(folder.config("n-1", "s-1").serial, 2);
  equal(await folder.limitOn("s-1", 2, folder.textOf("s-1")), 200);
  folder.write("groups/south.txt", "");
  notEqual(folder.config("n-1").serial, 2);
  folder.edit("fleet.json", '"n-1 n-2"', "null");
  throws(() => FleetFolder.open(dir), /is damaged/);
});
