/** Where `frond-server` keeps its streams without `store_dir`. */
import { deepEqual, doesNotMatch, equal, match } from "node:assert/strict";
import { mkdirSync, realpathSync, rmSync, writeFileSync } from "node:fs";
import { isAbsolute, join, relative } from "node:path";
import { beforeEach, test, type TestContext } from "node:test";
import { connect } from "@nats-io/transport-node";
import { defaultStreamFolder } from "../../../src/server/jetstream/default-store.ts";
import { directory } from "../../../src/testing/servers/directory.ts";
import { reservePorts } from "../../support/ports.ts";
import { PATIENT } from "../../support/until.ts";
import { ServerProcess } from "./server-process.ts";

const root = directory();
const [OWN, TEMPORARY] = [join("state", "frond", "jetstream"), join("tmp", "nats", "jetstream")];
const tmp = join(root, "tmp");
Object.assign(process.env, { XDG_STATE_HOME: join(root, "state"), TMPDIR: tmp, TEMP: tmp });

function empty(...folders: string[]): void {
  for (const folder of folders) rmSync(join(root, folder), { recursive: true, force: true });
  mkdirSync(tmp, { recursive: true });
}

beforeEach(() => {
  empty("state", "tmp", "data", "unit");
  delete process.env["STATE_DIRECTORY"];
  delete process.env["FROND_IMAGE_VOLUME"];
});

const STREAM = "frond.store/streams/A/S";
const CASES: [what: string, folders: string[], variables: object, wanted: string][] = [
  ["a new store", [], {}, OWN],
  ["Frond's temporary store", [`${TEMPORARY}/${STREAM}`], {}, TEMPORARY],
  ["the temporary store of nats-server", [`${TEMPORARY}/$G/streams/S`], {}, TEMPORARY],
  ["a temporary store without streams", [`${TEMPORARY}/frond.store/streams/A`], {}, OWN],
  ["streams in both places", [`${TEMPORARY}/${STREAM}`, `${OWN}/${STREAM}`], {}, OWN],
  ["a unit", [], { STATE_DIRECTORY: join(root, "unit") }, join("unit", "jetstream")],
  ["the image", ["data"], { FROND_IMAGE_VOLUME: join(root, "data") }, join("data", "jetstream")],
];

for (const [what, folders, variables, wanted] of CASES)
  test(`the folder for ${what} is ${wanted}`, () => {
    for (const folder of folders) mkdirSync(join(root, folder), { recursive: true });
    Object.assign(process.env, variables);
    const { path, isTemporary, ignored } = defaultStreamFolder();
    deepEqual([relative(root, path), isTemporary], [wanted, wanted === TEMPORARY]);
    equal(ignored !== undefined, folders.length === 2);
  });

test("a user without a usable state directory gets the temporary folder", () => {
  writeFileSync(join(root, "state"), "");
  deepEqual(defaultStreamFolder(), { path: join(root, TEMPORARY), isTemporary: true });
});

for (const [variable, folder] of [
  ["XDG_STATE_HOME", "frond"],
  ["STATE_DIRECTORY", ""],
  ["HOME", join(".local", "state", "frond")],
  ["TMPDIR", "nats"],
] as const)
  test(
    `a relative ${variable} is ignored, and the streams below it are named`,
    { skip: process.platform === "win32" },
    (t) => {
      const [first, second] = [directory(), directory()];
      const [cwd, env] = [process.cwd(), { ...process.env }];
      t.after(() => {
        process.chdir(cwd);
        for (const name of [variable, "XDG_STATE_HOME", "HOME"]) delete process.env[name];
        Object.assign(process.env, env);
      });
      Object.assign(process.env, { HOME: join(root, "data"), XDG_STATE_HOME: "", [variable]: "~" });
      const earlier = join(realpathSync(first), "~", folder, "jetstream");
      mkdirSync(join(earlier, STREAM), { recursive: true });
      process.chdir(first);
      const here = defaultStreamFolder();
      process.chdir(second);
      deepEqual(
        [isAbsolute(here.path), here.path, here.ignored],
        [true, defaultStreamFolder().path, earlier],
      );
    },
  );

/** Starts a server in a new working directory, and returns a function that creates a stream and lists all. */
async function start(t: TestContext, flag: string, config = "") {
  const server = ServerProcess.start(t, [flag], `listen: "127.0.0.1:-1"\n${config}`);
  const [, servers = ""] = await server.logged(/client connections on (\S+)/);
  await server.ready();
  const addAndStop = async (name: string): Promise<string[]> => {
    const nc = await connect({ servers, ...PATIENT });
    await nc.request(`$JS.API.STREAM.CREATE.${name}`, JSON.stringify({ name }), PATIENT);
    const answer = await nc.request("$JS.API.STREAM.NAMES", "", PATIENT);
    await nc.close();
    server.signal("SIGINT");
    await server.exited();
    return answer.json<{ streams: string[] }>().streams.filter((one) => !one.startsWith("$"));
  };
  return { log: server.text, addAndStop };
}

test("streams outlive the temporary folder and the working directory, and the log names their folder", async (t) => {
  const first = await start(t, "-js");
  match(first.log, /Store Directory: ".*state.frond.jetstream"/);
  doesNotMatch(first.log, /WRN/);
  await first.addAndStop("A");
  empty("tmp");
  deepEqual(await (await start(t, "-js")).addAndStop("B"), ["A", "B"]);
});

test("brokers run side by side, and each finds its own state in any order of starts", async (t) => {
  const [a, b] = await reservePorts(2);
  const broker = (port = 0) => start(t, "--mqtt", `mqtt { listen: "127.0.0.1:${port}" }`);
  const running = [await broker(a), await broker(b), await start(t, "-js")];
  for (const [i, one] of running.entries()) await one.addAndStop(`S${i}`);
  const [second, first] = [await broker(b), await broker(a)];
  deepEqual(await second.addAndStop("T"), ["S1", "T"]);
  deepEqual(await first.addAndStop("T"), ["S0", "T"]);
});
