/**
 * The files of `npm run package` work without Node: the arm64 ones under Debian's `qemu-user`. The
 * tests run on Linux x64, after that command.
 */
import { deepEqual, doesNotMatch, equal, match, ok } from "node:assert/strict";
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { promisify } from "node:util";
import { hashSync } from "bcryptjs";
import { connectAsync } from "mqtt";
import { startServer } from "../../src/server/index.ts";
import { directory } from "../../src/testing/servers/directory.ts";
import { until } from "../unit/cli/server-process.ts";
import { filesIn, ROOT } from "../upgrade/release/releases.ts";
import { reservePorts } from "../support/ports.ts";

const BUILD = join(ROOT, "build");
const { version } = JSON.parse(readFileSync(join(ROOT, "package.json"), "utf8"));
const LIMIT = { timeout: 400_000 };
const TARGETS = [
  { arch: "x64", debian: "amd64", emulator: [] },
  {
    arch: "arm64",
    debian: "arm64",
    emulator: ["/usr/bin/qemu-aarch64", "-L", "/usr/aarch64-linux-gnu"],
  },
];

const exec = promisify(execFile);
const withoutPath = (words: string[]) => ["PATH=", ...words];
const output = async (words: string[]) => (await exec("env", withoutPath(words))).stdout;

async function started(t: TestContext, words: string[], cwd: string) {
  const child = spawn("env", withoutPath(words), { cwd });
  t.after(() => child.kill("SIGKILL"));
  let log = "";
  child.stderr.on("data", (chunk) => (log += chunk));
  await until("the start", () => log.includes("Server is ready") || child.exitCode !== null);
  equal(child.exitCode, null, log);
  return { child, log: () => log };
}

for (const { arch, debian, emulator } of TARGETS) {
  const command = (name: string) => [...emulator, join(BUILD, `linux-${arch}`, name)];

  test(
    `${arch}: bcrypt logins, MQTT, a compressed link, a spool and the dashboard work`,
    LIMIT,
    async (t) => {
      const hub = await startServer({
        leafnodes: { port: -1, authorization: { timeout: 60_000 } },
      });
      t.after(() => hub.stop());
      const got: string[] = [];
      hub.subscribe("telemetry.>", (message) => void got.push(message.string()));
      const [port, http, mqtt] = await reservePorts(3);
      const dir = directory();
      writeFileSync(
        join(dir, "leaf.conf"),
        `listen: "127.0.0.1:${port}", http: "127.0.0.1:${http}", server_name: edge
       authorization { user: ann, password: "${hashSync("secret", 4)}", timeout: 120 }
       jetstream { store_dir: "store", domain: edge }
       mqtt { listen: "127.0.0.1:${mqtt}", js_api_timeout: "2m" }
       leafnodes { remotes: [{ url: "${hub.leafUrl}", compression: s2_fast, spool { subjects: ["telemetry.>"] } }] }`,
      );
      const leaf = await started(t, [...command("frond-server"), "-c", "leaf.conf"], dir);
      const device = await connectAsync(`mqtt://ann:secret@127.0.0.1:${mqtt}`, {
        connectTimeout: 120_000,
      });
      t.after(() => device.end(true));
      // The checksum of a long S2 chunk is computed in WebAssembly.
      const long = "reading ".repeat(20_000);
      await device.publishAsync("telemetry/long", long, { qos: 1 });
      const url = `nats://ann:secret@127.0.0.1:${port}`;
      await output([
        ...command("frond"),
        "-s",
        url,
        "--timeout",
        "2m",
        "publish",
        "telemetry.short",
        "7",
      ]);
      await until("both messages at the hub", () => got.includes(long) && got.includes("7"));
      match(await (await fetch(`http://127.0.0.1:${http}/ui/`)).text(), /<script/);
      leaf.child.kill("SIGTERM");
      equal((await once(leaf.child, "exit"))[0], 0);
      ok(!/worker/i.test(leaf.log()), leaf.log());
    },
  );

  test(
    `${arch}: a server calls glibc's malloc_trim, and runs on where that is missing or forbidden`,
    LIMIT,
    async (t) => {
      const serve = async (variable: string) => {
        const [port] = await reservePorts(1);
        const words = [variable, ...command("frond-server"), "-a", "127.0.0.1", "-p", `${port}`];
        return { port, ...(await started(t, words, directory())) };
      };
      const refused = [
        await serve("NODE_OPTIONS=--no-experimental-ffi"),
        await serve("NODE_OPTIONS=--permission --allow-fs-read=* --allow-net"),
      ];
      // glibc then logs each symbol that it finds. The other servers have started earlier, and try first.
      const allowed = await serve("LD_DEBUG=bindings");
      await until("the first trim", () => allowed.log().includes("`malloc_trim'"));
      for (const { port, log } of [...refused, allowed]) {
        const server = ["-s", `127.0.0.1:${port}`, "--timeout", "2m"];
        await output([...command("frond"), ...server, "publish", "still.running", "1"]);
        doesNotMatch(log(), /Warning:|\[(ERR|FTL)\]/);
      }
    },
  );

  test(
    `${arch}: the Debian package has both commands, a unit, a valid configuration, the manual and the credits`,
    LIMIT,
    async () => {
      const file = `frond_${version}_${debian}.deb`;
      const root = directory();
      await exec("dpkg-deb", ["--extract", join(BUILD, file), root]);
      for (const folder of [join(root, "usr/share/doc/frond"), join(BUILD, `linux-${arch}`)]) {
        deepEqual(readFileSync(join(folder, "NOTICE")), readFileSync(join(ROOT, "NOTICE")));
        match(readFileSync(join(folder, "LICENSES.txt"), "utf8"), /^Node\.js \d/m);
      }
      const manual = join(root, "usr/share/doc/frond");
      deepEqual(filesIn(join(manual, "docs")), filesIn(join(ROOT, "docs")));
      ok(filesIn(manual).includes("examples/fleet/maintenance.sh"));
      const unit = readFileSync(join(root, "usr/lib/systemd/system/frond.service"), "utf8");
      const [, program = "", config = ""] = /^ExecStart=(\S+) --config (\S+)$/m.exec(unit) ?? [];
      match(unit, /^Environment=MALLOC_ARENA_MAX=1$/m);
      const sections = await exec("readelf", ["--sections", "--wide", join(root, program)]);
      doesNotMatch(sections.stdout, /\.symtab|\.debug_/);
      await output([...emulator, join(root, program), "-t", "--config", join(root, config)]);
      match(
        await output([...emulator, join(root, "usr/bin/frond"), "links", "--help"]),
        /frond links/,
      );
    },
  );
}

test("lintian finds no error in the Debian package", LIMIT, async () => {
  const file = `frond_${version}_amd64.deb`;
  const { stdout } = await exec("lintian", ["--fail-on", "none", join(BUILD, file)]);
  deepEqual(stdout.match(/^E: .*/gm), null);
});
