/** The name that the Debian package gives to a device, and to the clones of its image. */
import { equal, match, notEqual } from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { OptionsSource } from "../../../src/cli/server/options-source.ts";
import { startServer } from "../../../src/server/index.ts";
import { nodeHost } from "../../../src/platform/host.ts";
import { directory } from "../../../src/testing/servers/directory.ts";
import { repoPath } from "../../support/root.ts";

const SCRIPT = repoPath("scripts/package/debian/name-device");
const SERIAL = "sys/firmware/devicetree/base/serial-number";
const MACHINE_ID = "etc/machine-id";
const LINUX = { skip: process.platform !== "linux" && "the package is for Linux" };

/** Runs the script as on a machine that has these files, and returns the name. */
function boot(state: string, files: Record<string, string>): string {
  const root = directory();
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), text);
  }
  execFileSync("sh", [SCRIPT, state, root]);
  const file = join(state, "name");
  return existsSync(file)
    ? readFileSync(file, "utf8").replace("FROND_DEFAULT_NAME=", "").trim()
    : "";
}

function newInstallation(): string {
  const state = directory();
  writeFileSync(join(state, "name"), "");
  return state;
}

test("a device keeps its name, and a clone gets another one", LINUX, () => {
  const state = newInstallation();
  const name = boot(state, { [SERIAL]: "10000000a1\0", [MACHINE_ID]: "aa\n" });
  match(name, /^[\w-]*-[0-9a-f]{12}$/);
  equal(boot(state, { [SERIAL]: "10000000a1\0", [MACHINE_ID]: "bb\n" }), name);
  notEqual(boot(state, { [SERIAL]: "10000000a2\0", [MACHINE_ID]: "aa\n" }), name);
});

test("the machine ID tells apart devices without a serial number", LINUX, () => {
  const state = newInstallation();
  const name = boot(state, { [MACHINE_ID]: "aa\n" });
  equal(boot(state, { [SERIAL]: "0000000000000000\0", [MACHINE_ID]: "aa\n" }), name);
  notEqual(boot(state, { [MACHINE_ID]: "bb\n" }), name);
});

test("an upgraded installation gets no new name", LINUX, () => {
  equal(boot(directory(), { [MACHINE_ID]: "aa\n" }), "");
});

test("the unit's environment gets the name, and nothing else from that folder", LINUX, () => {
  const state = newInstallation();
  const line = `FROND_DEFAULT_NAME=${boot(state, { [MACHINE_ID]: "aa\n" })}\n`;
  const passed = (file: string): string => {
    const [script, to] = [repoPath("scripts/package/debian/pass-name"), join(state, "passed")];
    execFileSync("sh", [script, join(state, file), to]);
    return readFileSync(to, "utf8");
  };
  writeFileSync(join(state, "more"), `SECRET=1\n${line}FROND_DEFAULT_NAME="a\nb"\n`);
  symlinkSync("name", join(state, "link"));
  execFileSync("mkfifo", [join(state, "pipe")]);
  for (const file of ["name", "more"]) equal(passed(file), line);
  for (const file of ["link", "pipe", "missing"]) equal(passed(file), "");
});

test("a card in a replacement board starts with its backlog", LINUX, async (t) => {
  const storeDir = newInstallation();
  const configFile = join(storeDir, "server.conf");
  const remote = '{ url: "nats://127.0.0.1:1", disabled: true, spool { subjects: [t] } }';
  writeFileSync(configFile, `port: -1\nleafnodes { remotes = [${remote}] }`);
  t.after(() => delete process.env["FROND_DEFAULT_NAME"]);
  const startOn = async (serial: string) => {
    const serverName = (process.env["FROND_DEFAULT_NAME"] = boot(storeDir, { [SERIAL]: serial }));
    const server = await startServer({ configFile, serverName, storeDir });
    t.after(() => server.stop());
    return server;
  };
  const first = await startOn("a1");
  first.publish("t", "waiting");
  await first.stop();
  equal((await startOn("a2")).spools[0]?.msgs, 1);
});

test("FROND_DEFAULT_NAME applies only without server_name and --name", () => {
  const host = {
    ...nodeHost(),
    env: (name: string) => (name === "FROND_DEFAULT_NAME" ? "device" : undefined),
  };
  const nameOf = (config: string, flags = {}) => {
    const file = join(directory(), "server.conf");
    writeFileSync(file, config);
    return new OptionsSource(file, flags, host).load().options.serverName;
  };
  equal(nameOf("port: 4222"), "device");
  equal(nameOf("server_name: own"), "own");
  equal(nameOf("port: 4222", { serverName: "flag" }), "flag");
});
