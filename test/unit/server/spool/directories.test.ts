/** Spools whose directory or server name changes between two starts. */
import { deepEqual, equal, match, ok, rejects } from "node:assert/strict";
import fs, {
  cpSync,
  existsSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { loadConfig } from "../../../../src/config/index.ts";
import { nodeHost } from "../../../../src/platform/host.ts";
import { moveFolder } from "../../../../src/server/spool/move-folder.ts";
import { predictSpoolStart } from "../../../../src/server/spool/prediction.ts";
import { directory } from "../../../../src/testing/servers/directory.ts";
import { start } from "../peers.ts";
import { spoolOf } from "./site.ts";

let home = "";

/** Gives the test a working directory and a state directory of its own. */
function enterHome(t: TestContext): void {
  const [cwd, env] = [process.cwd(), process.env];
  t.after(() => {
    process.chdir(cwd);
    process.env = env;
  });
  home = directory();
  process.chdir(home);
  process.env = { ...env, STATE_DIRECTORY: "", XDG_STATE_HOME: join(home, "state") };
}

function writeConfig({ top = "", spool = "", name = "site", hub = 1, port = -1 }): string {
  const configFile = join(home, "leaf.conf");
  const remote = `url: "nats://127.0.0.1:${hub}", disabled: true, spool { subjects: "t.>", ${spool} }`;
  const text = `listen: "127.0.0.1:${port}"\nleafnodes { remotes: [{ ${remote} }] }`;
  writeFileSync(configFile, `${name && `server_name: ${name}`}\n${text}\n${top}`);
  return configFile;
}

/** Starts a leaf node, publishes `count` messages and stops it. Reports what it found at the start. */
async function run(t: TestContext, { count = 0, flags = {}, ...config }) {
  const { server, log } = await start(t, { configFile: writeConfig(config), ...flags });
  const { msgs, path } = spoolOf(server);
  for (let i = 0; i < count; i++) server.publish("t.a", "1");
  await server.flush();
  await server.stop();
  return { msgs, path, warnings: log.filter((line) => line.includes("The spool in")) };
}

test("a backlog follows each edit that changes its directory", async (t) => {
  enterHome(t);
  let { path } = await run(t, { count: 3 });
  for (const edit of [
    { top: "jetstream { store_dir: data }" },
    { top: "store_dir: other" },
    { top: "store_dir: other", spool: "dir: own" },
    { top: "store_dir: other" },
    {},
  ]) {
    const found = await run(t, edit);
    deepEqual([found.msgs, found.warnings, existsSync(path)], [3, [], false]);
    path = found.path;
  }
  process.chdir(directory());
  equal((await run(t, {})).msgs, 3);
});

test("a backlog is copied to another file system", async (t) => {
  enterHome(t);
  const { path } = await run(t, { count: 3 });
  const { rename } = fs.promises;
  const mocked = t.mock.method(fs.promises, "rename", (from: string, to: string) =>
    from === path
      ? Promise.reject(Object.assign(new Error(), { code: "EXDEV" }))
      : rename(from, to),
  );
  syncBuiltinESMExports();
  const { msgs } = await run(t, { top: "store_dir: data" });
  const renames = mocked.mock.callCount();
  mocked.mock.restore();
  syncBuiltinESMExports();
  deepEqual([msgs, renames, existsSync(path), readdirSync("data/spool").length], [3, 2, false, 1]);
});

test("a move keeps the original if the folder of its copy cannot be synced", async (t) => {
  const [from, to] = [directory(), join(directory(), "moved")];
  writeFileSync(join(from, "segment"), "readings");
  t.mock
    .method(fs.promises, "rename")
    .mock.mockImplementationOnce(() =>
      Promise.reject(Object.assign(new Error(), { code: "EXDEV" })),
    );
  t.mock.method(fs, "fsync", (fd: number, done: fs.NoParamCallback) =>
    done(fs.fstatSync(fd).isDirectory() ? Object.assign(new Error(), { code: "EIO" }) : null),
  );
  syncBuiltinESMExports();
  await rejects(moveFolder(from, to), { code: "EIO" }).finally(() => {
    t.mock.restoreAll();
    syncBuiltinESMExports();
  });
  deepEqual(readdirSync(from), ["segment"]);
});

test("a backlog that cannot be adopted safely is named at every start", async (t) => {
  enterHome(t);
  const { path } = await run(t, { count: 3 });
  cpSync("spool", "copy/spool", { recursive: true });
  for (const [edit, cause] of [
    [{ top: "store_dir: copy" }, "its link already has"],
    [{ top: "store_dir: data", hub: 2 }, "no configured link has its address"],
    [{ spool: "store: memory" }, "store: memory"],
  ] as const) {
    for (const _ of [1, 2]) {
      const warning = (await run(t, edit)).warnings.find((line) => line.includes(path));
      ok(warning?.includes("holds 3 messages") && warning.includes(cause), warning);
    }
  }
  equal((await run(t, {})).msgs, 3);
});

test("the spool of a server with another name and file is left alone", async (t) => {
  enterHome(t);
  const { path } = await run(t, { count: 3 });
  const remotes = [{ url: "nats://127.0.0.1:1", disabled: true, spool: { subjects: ["t.>"] } }];
  const options = { serverName: "other", storeDir: "data", leafnodes: { remotes } };
  const { server, log } = await start(t, options);
  deepEqual([spoolOf(server).msgs, log.filter((line) => line.includes(path))], [0, []]);
});

test("a renamed clone starts if its spool is empty, and only then", async (t) => {
  enterHome(t);
  const { path } = await run(t, { name: "image" });
  deepEqual(await run(t, { name: "clone", count: 2 }), { msgs: 0, path, warnings: [] });
  await rejects(run(t, { name: "third" }), /another server, "clone", and holds 2 messages/);
  equal((await run(t, { name: "clone" })).msgs, 2);
});

test("a backlog that Frond 0.1 stored under a name with a no-break space is still found", async (t) => {
  enterHome(t);
  const { path } = await run(t, { name: '"site\u00a0"', count: 3 });
  deepEqual(await run(t, { name: "site\u00a0" }), { msgs: 3, path, warnings: [] });
  // Without the configuration file, only the name says that the hub has moved.
  await run(t, { name: '"site\u00a0"' });
  const remotes = [{ url: "nats://127.0.0.1:2", disabled: true, spool: { subjects: ["t.>"] } }];
  const { server } = await start(t, { serverName: "site", leafnodes: { remotes } });
  equal(spoolOf(server).msgs, 3);
});

const contentOf = (folder: string) =>
  readdirSync(folder, { recursive: true, encoding: "utf8" })
    .map((name) => join(folder, name))
    .map((path) => [path, statSync(path).isFile() && readFileSync(path, "hex")]);

for (const [way, config] of [
  ["variables", { name: "$DEVICE", top: "store_dir: $DEVICE" }],
  ["flags", { name: "" }],
  ["flags, without names", { name: "" }],
  ["variables, without names", { name: "", top: "store_dir: $DEVICE" }],
  ["a variable behind another", { name: "", top: "D: $DEVICE, jetstream { store: $D }" }],
  ["a variable for dir", { name: "", spool: "dir: $DEVICE" }],
] as const) {
  test(`servers that share a file keep their own backlogs (${way})`, async (t) => {
    enterHome(t);
    const device = (name: string, count: number) => {
      process.env["DEVICE"] = name;
      const named = way === "flags" ? { serverName: name } : {};
      const flags = way.startsWith("flags") ? { ...named, storeDir: name } : {};
      return run(t, { ...config, flags, count });
    };
    const { path } = await device("one", 3);
    const before = contentOf(path);
    equal((await device("two", 2)).msgs, 0);
    deepEqual(contentOf(path), before);
    deepEqual([(await device("one", 0)).msgs, (await device("two", 0)).msgs], [3, 2]);
  });
}

test("the backlog of a server without a name follows an edit, but no other working directory", async (t) => {
  enterHome(t);
  await run(t, { name: "", count: 3 });
  const { msgs, path } = await run(t, { name: "", top: "store_dir: data" });
  process.chdir(directory());
  const elsewhere = await run(t, { name: "", top: "store_dir: data" });
  deepEqual([msgs, elsewhere.msgs, existsSync(path)], [3, 0, true]);
  match(elsewhere.warnings.join(), /holds 3 messages .* another server may have written it/);
});

for (const top of ["store_dir: data", "jetstream { store_dir: data }", "store_dir: $DATA"]) {
  test(`a variable in another option does not keep a backlog from following ${top}`, async (t) => {
    enterHome(t);
    Object.assign(process.env, { AGE: '"1h"', DATA: "data" });
    const unnamed = { name: "", spool: "max_age: $AGE" };
    await run(t, { ...unnamed, count: 3 });
    const { msgs, warnings } = await run(t, { ...unnamed, top });
    deepEqual([msgs, warnings], [3, []]);
  });
}

test("a backlog follows store_dir although Frond 0.3 has recorded a variable", async (t) => {
  enterHome(t);
  await run(t, { name: "", count: 3 });
  const records = "state/frond/spool-dirs";
  const record = join(records, readdirSync(records).join());
  writeFileSync(record, readFileSync(record, "utf8").replace(":true", ":false"));
  equal((await run(t, { name: "", top: "store_dir: data" })).msgs, 3);
});

test("a server without flags leaves the backlog of one that got its directory from a flag", async (t) => {
  enterHome(t);
  const flagged = { name: "", flags: { storeDir: "ünnamed" } };
  await run(t, { ...flagged, count: 3 });
  const { msgs, warnings } = await run(t, { name: "" });
  match(warnings.join(), /holds 3 messages .* another server may have written it/);
  deepEqual([msgs, (await run(t, flagged)).msgs], [0, 3]);
});

test("a packaged device leaves the backlog of a server that was started by hand from its file", async (t) => {
  enterHome(t);
  process.env["FROND_DEFAULT_NAME"] = "pi-3f2a";
  const byHand = { flags: { serverName: "second", storeDir: "second" } };
  await run(t, { ...byHand, count: 3 });
  deepEqual([(await run(t, {})).msgs, (await run(t, byHand)).msgs], [0, 3]);
});

test("a server without a name leaves the backlog of one that runs in a subdirectory", async (t) => {
  enterHome(t);
  process.chdir(fs.mkdtempSync("sub"));
  const { path } = await run(t, { name: "", count: 3 });
  process.chdir(home);
  deepEqual([(await run(t, { name: "" })).msgs, existsSync(path)], [0, true]);
});

test("the backlog of a server without a name follows the removal of an absolute store_dir", async (t) => {
  enterHome(t);
  const storeDir = directory();
  await run(t, { name: "", top: `store_dir: ${JSON.stringify(storeDir)}`, count: 3 });
  const records = join(home, "state/frond/spool-dirs");
  const path = JSON.stringify(join(storeDir, "spool"));
  deepEqual(
    readdirSync(records).map((name) => readFileSync(join(records, name), "utf8")),
    [`version 2\n{"directory":${path},"identified_by_file":true,"cwd":""}`],
  );
  equal((await run(t, { name: "" })).msgs, 3);
});

test("an edit of both the name and the directory leaves the backlog, and names it", async (t) => {
  enterHome(t);
  await run(t, { count: 3 });
  const { msgs, warnings } = await run(t, { name: "other", top: "store_dir: data" });
  match(warnings.join(), /holds 3 messages .* belongs to the server "site"/);
  deepEqual([msgs, (await run(t, {})).msgs], [0, 3]);
});

test("a start that fails leaves the backlog where it was, with its owner", async (t) => {
  enterHome(t);
  const { server: other } = await start(t, {});
  const port = Number(new URL(other.clientUrl).port);
  await run(t, { name: "stranger", top: "store_dir: taken", hub: 2, count: 1 });
  const { path } = await run(t, { name: "", count: 3 });
  const owner = () => JSON.parse(readFileSync(join(path, "spool.json"), "utf8"));
  const before = owner();
  await rejects(run(t, { top: "store_dir: data", port }), { code: "PORT_IN_USE" });
  deepEqual([owner(), readdirSync("data/spool")], [before, []]);
  await rejects(run(t, { top: "store_dir: taken" }), /another server, "stranger"/);
  deepEqual(owner(), before);
  equal((await run(t, { top: "store_dir: data" })).msgs, 3);
});

test("a reload that is refused moves no backlog, and the next one does", async (t) => {
  enterHome(t);
  const { path } = await run(t, { count: 3 });
  const configFile = join(home, "leaf.conf");
  writeFileSync(configFile, 'server_name: site, listen: "127.0.0.1:-1", store_dir: data');
  const { server } = await start(t, { configFile });
  writeFileSync("file", "");
  writeConfig({ top: "store_dir: data", spool: "dir: file" });
  await rejects(server.reload({ configFile }), { code: "STORE_FAILED" });
  equal(existsSync(path), true);
  writeConfig({ top: "store_dir: data" });
  await server.reload({ configFile });
  equal(spoolOf(server).msgs, 3);
});

test("a packaged device keeps its backlog through each change of its name", async (t) => {
  enterHome(t);
  process.env["FROND_DEFAULT_NAME"] = "pi-3f2a";
  const unnamed = { name: "", flags: { serverName: "pi-3f2a" } };
  await run(t, { ...unnamed, count: 3 });
  for (const edit of [
    { name: "pump-7" },
    { name: "pump-8" },
    unnamed,
    { name: "pump-9", top: "store_dir: data" },
  ]) {
    const { msgs, warnings } = await run(t, edit);
    deepEqual([msgs, warnings], [3, []]);
  }
});

test("a server starts although its working directory has been deleted", async (t) => {
  enterHome(t);
  const gone = directory();
  process.chdir(gone);
  rmSync(gone, { recursive: true });
  const top = `store_dir: ${JSON.stringify(join(home, "data"))}`;
  await run(t, { top, count: 3 });
  equal((await run(t, { top })).msgs, 3);
  await run(t, { top: "store_dir: data", spool: "store: memory" });
  await rejects(run(t, {}), {
    code: "STORE_FAILED",
    message: /working directory has been deleted/,
  });
});

test("the prediction agrees with the start, and changes nothing", async (t) => {
  enterHome(t);
  const { path } = await run(t, { count: 3 });
  const predict = (config: object, defaultName?: string) => {
    const file = writeConfig(config);
    const before = contentOf(home);
    const prediction = predictSpoolStart(loadConfig(nodeHost(), file).options, file, defaultName);
    deepEqual(contentOf(home), before);
    return prediction;
  };
  deepEqual(predict({}), { failure: null, notices: [], warnings: [] });
  match(predict({ top: "store_dir: data" }).notices.join(), /moves the spool/);
  match(predict({ spool: "store: memory" }).warnings.join(), /holds 3 messages/);
  match(predict({ name: "new" }, "pi").notices.join(), /former name "site"/);
  await rejects(run(t, { name: "new" }), { message: predict({ name: "new" }).failure });
  match(predict({ top: 'store_dir: "leaf.conf"' }).failure ?? "", /leaf.conf is not a directory/);
  await rejects(run(t, { top: 'store_dir: "leaf.conf"' }), { code: "STORE_FAILED" });
  writeFileSync(join(path, "spool.json"), '{"version":2}');
  await rejects(run(t, {}), { message: predict({}).failure });
});
