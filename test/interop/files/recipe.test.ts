/** Follows "Send and fetch files" in docs/fleets/fleet-recipes.md in a generated fleet, with lines that break and a device that is killed. */
import { deepEqual, equal } from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { existsSync, mkdirSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { gunzipSync } from "node:zlib";
import { FaultProxy } from "../../../src/testing/servers/fault-proxy.ts";
import { repoPath } from "../../support/root.ts";
import { blockOf, projectFile } from "../generated/manual.ts";
import { Site } from "../generated/site.ts";
import { frondServer, type Running, until } from "../servers.ts";
import { BadWebServer, makeKey, standIn, WITH_TOOLS } from "./equipment.ts";

const UNIT = "examples/fleet/frond-files.service";
const [MODEL, LOG] = [randomBytes(1_000_000), randomBytes(150_000)];
const [PUT = "", AWAIT_PUT = ""] = blockOf("fleets/fleet-recipes", "files.sh put").split("\n");
const GET = blockOf("fleets/fleet-recipes", "files.sh get");

/** The first `dd` for a part waits while the file `hold-N` exists, and creates `held-N`. */
const HOLDING_DD = `n=\${3#skip=}
if [ -e hold-$n ] && mkdir held-$n 2>/dev/null; then while [ -e hold-$n ]; do /bin/sleep 0.1; done; fi
exec /bin/dd "$@"`;

class Fleet {
  readonly site: Site;
  readonly web: BadWebServer;
  readonly line: FaultProxy;
  readonly #groups: Running[] = [];

  static async create(t: TestContext): Promise<Fleet> {
    const site = await Site.create(t);
    const line = await FaultProxy.start({ port: site.ports.leafPort });
    t.after(() => line.close());
    const fleet = new Fleet(site, await BadWebServer.start(t), line);
    t.after(() => fleet.killAll());
    makeKey(t, site.dir);
    await site.startHub();
    site.run(`cp ${repoPath("examples/fleet")}/files*.sh .; frond fleet issue acme pump-1 pump-2`);
    for (const name of ["pump-1", "pump-2"]) {
      site.install(name);
      site.run(
        `grep -rl ':${site.ports.leafPort}' ${name} | xargs sed -i 's/:${site.ports.leafPort}/:${line.port}/'`,
      );
      mkdirSync(join(site.dir, `${name}-files`));
    }
    standIn(join(site.dir, "bin"), "sleep", "");
    standIn(join(site.dir, "bin"), "dd", HOLDING_DD);
    return fleet;
  }

  private constructor(site: Site, web: BadWebServer, line: FaultProxy) {
    [this.site, this.web, this.line] = [site, web, line];
  }

  /** Starts the server, and the unit's command with the unit's variables. */
  async boot(name: string): Promise<void> {
    const { site } = this;
    const server = this.#start(`cd ${name}; exec ${frondServer.command.join(" ")} -c server.conf`);
    await server.said(/Connected leafnode/);
    const unit = projectFile(UNIT)
      .replaceAll("/etc/frond-files", site.dir)
      .replace("/var/log/acme", join(site.dir, "logs"))
      .replace("http://apt.example.com/files", this.web.url);
    const variables = unit.match(/(?<=^Environment=).*/gm)?.join(" ");
    const listener = this.#start(`cd ${name}-files; set -f
      NATS_URL=127.0.0.1:${site.ports.devicePort} ${variables} exec ${/^ExecStart=(.*)/m.exec(unit)?.[1]}`);
    await listener.said(/Listening/);
  }

  /** Kills the device that runs, and the office's commands. */
  async killAll(): Promise<void> {
    for (const group of this.#groups.splice(0)) {
      const { pid, exitCode } = group.child;
      if (pid !== undefined && exitCode === null) process.kill(-pid, "SIGKILL");
      await group.ended();
    }
  }

  office(script: string): Running {
    const variables = blockOf("fleets/fleet-recipes", "export NATS_CONTEXT");
    return this.#start(variables.replace(/root@.*html/, this.web.folder) + script);
  }

  async says(script: string, code: number, pattern: RegExp): Promise<void> {
    const command = this.office(script);
    equal(await command.ended(), code, command.text);
    await command.said(pattern);
  }

  has(file: string): boolean {
    return existsSync(join(this.site.dir, file));
  }

  #start(script: string): Running {
    const running = this.site.background(`setsid bash -e <<'END'\n${script}\nEND`);
    this.#groups.push(running);
    return running;
  }
}

test("systemd accepts the unit", { skip: spawnSync("systemd-analyze").error?.message }, () => {
  const { status, stderr } = spawnSync("systemd-analyze", ["verify", repoPath(UNIT)]);
  deepEqual([status, String(stderr).match(/.*frond-files.*/g)], [0, null]);
});

test("a file reaches a killed device and a sleeping one", WITH_TOOLS, async (t) => {
  const fleet = await Fleet.create(t);
  const { site, web } = fleet;
  site.write("model-7.bin", MODEL);
  Object.assign(web, { breaksAfter: 200_000, stallsAt: 400_000 });
  await fleet.boot("pump-1");
  await fleet.says(PUT, 0, /^m7$/m);
  await until("a part of the download", () => web.stalls > 0);
  fleet.line.cut();
  fleet.office(`frond --no-context -s 127.0.0.1:${site.ports.devicePort} reply valve closed`);
  await fleet.says("frond fleet request pump-1 valve", 0, /closed/);
  await fleet.killAll();
  deepEqual(readdirSync(join(site.dir, "pump-1-files/inbox")), []);
  web.stallsAt = Infinity;
  await fleet.boot("pump-1");
  await until("the file", () => fleet.has("pump-1-files/inbox/model-7.bin"));
  await until("the answer", async () => {
    const result = fleet.office("frond fleet result m7");
    await result.ended();
    return result.text.includes("1 done, 1 waiting");
  });
  await fleet.killAll();
  await fleet.boot("pump-2");
  await fleet.says(`${PUT}\n${AWAIT_PUT}`, 0, /^2 done$/m);
  for (const name of ["pump-1", "pump-2"])
    deepEqual(readFileSync(join(site.dir, `${name}-files/inbox/model-7.bin`)), MODEL);
  equal(web.bytes, 2 * MODEL.length);
  site.write("model-7.bin", "other");
  await fleet.says(PUT, 1, /the ID m7 belongs to another transfer/);
  await fleet.says("sh files.sh put pump-2 'my model' m8", 1, /name may have only letters/);
});

test("a log arrives after a cut, a kill and an interrupted command", WITH_TOOLS, async (t) => {
  const fleet = await Fleet.create(t);
  const { site } = fleet;
  site.run("mkdir logs; touch pump-1-files/hold-1 pump-1-files/hold-3");
  site.write("logs/app.log", LOG);
  await fleet.boot("pump-1");
  fleet.office(GET);
  await until("the second part", () => fleet.has("pump-1-files/held-1"));
  fleet.line.cut();
  site.run("rm pump-1-files/hold-1; echo more >>logs/app.log");
  await until("the fourth part", () => fleet.has("pump-1-files/held-3"));
  await fleet.killAll();
  await fleet.boot("pump-1");
  await fleet.says(GET, 0, /^Wrote pump-1-app\.log\.gz$/m);
  const fetched = () => gunzipSync(readFileSync(join(site.dir, "pump-1-app.log.gz")));
  deepEqual(fetched(), LOG);

  await fleet.says("sh files.sh get pump-1 no.log log2", 1, /failed .*not a readable file/);
  await fleet.says("sh files.sh get 'pump-*' app.log log3", 1, /one device/);
  site.write("logs/app.log", "short");
  standIn(join(site.dir, "bin"), "dd", 'printf x; /bin/dd "$@" | tail -c +2');
  await fleet.says("sh files.sh get pump-1 app.log log4", 1, /do not have the checksum/);
  standIn(join(site.dir, "bin"), "dd", '/bin/dd "$@"; echo more');
  await fleet.says("sh files.sh get pump-1 app.log log5", 1, /sent more than \d+ bytes/);
  standIn(join(site.dir, "bin"), "stat", "echo 100000000");
  await fleet.says("sh files.sh get pump-1 app.log log6", 1, /size below 100 MB/);
  deepEqual(fetched(), LOG);
});

test("one ID fetches each device's own log", WITH_TOOLS, async (t) => {
  const fleet = await Fleet.create(t);
  fleet.site.run("mkdir logs");
  for (const name of ["pump-1", "pump-2"]) {
    fleet.site.write("logs/app.log", name);
    await fleet.boot(name);
    await fleet.says(GET.replace("pump-1", name), 0, /^Wrote /m);
    equal(String(gunzipSync(readFileSync(join(fleet.site.dir, `${name}-app.log.gz`)))), name);
    await fleet.killAll();
  }
});
