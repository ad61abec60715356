/**
 * Runs examples/fleet/maintenance.sh and the updater with the real dpkg and a database of its own. The
 * package's `frond` is a script that prints its arguments and the report of a real leaf node.
 */
import { deepEqual, equal, match } from "node:assert/strict";
import { execFileSync, spawn, spawnSync } from "node:child_process";
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { test, type TestContext } from "node:test";
import { noMonitorText, noSystemAnswer } from "../../../src/cli/frond/client/monitoring.ts";
import { folderName } from "../../../src/storage/index.ts";
import { directory } from "../../../src/testing/servers/directory.ts";
import { start, until } from "../server/peers.ts";
import { reservePorts } from "../../support/ports.ts";
import { Desk, Running } from "./frond-helpers.ts";
import { repoUrl } from "../../support/root.ts";

const UPDATER = "scripts/package/updater";
const WITH_DPKG = {
  skip: spawnSync("/usr/bin/dpkg", ["--version"]).status !== 0 && "it needs dpkg",
};

/** What `frond links --json` prints for a link that is up or down. */
async function linksReport(t: TestContext, isUp: boolean, remote = {}): Promise<string> {
  const { server: hub } = await start(t, { leafnodes: { port: -1 } });
  const url = isUp ? hub.leafUrl : `nats://127.0.0.1:${(await reservePorts(1))[0]}`;
  const { server } = await start(t, { httpPort: -1, leafnodes: { remotes: [{ url, ...remote }] } });
  if (isUp) await until("the link", () => server.remotes.list()[0]?.state === "up");
  return (await new Desk(t).run(["links", "--json", "-s", server.monitoringUrl])).out;
}

/** What `frond links` prints for a configuration without a monitoring port. */
const NO_PORT = noMonitorText("server.conf");

class Device {
  readonly #dir = directory();
  readonly config = join(this.#dir, "etc/server.conf");
  readonly saved = join(this.#dir, "frond-update");
  readonly #env = {
    PATH: `${this.#dir}/bin:${process.env["PATH"]}:/usr/sbin:/sbin`,
    DPKG_ADMINDIR: join(this.#dir, "database"),
    NATS_REQUEST_SUBJECT: "maintenance.update",
  };

  constructor(report = NO_PORT) {
    this.#write("database/status", "");
    for (const name of ["info", "updates"]) mkdirSync(join(this.#dir, "database", name));
    this.#copy("examples/fleet/maintenance.sh", "maintenance.sh");
    for (const name of readdirSync(repoUrl(UPDATER)))
      this.#copy(`${UPDATER}/${name}`, `package/${this.#dir}/lib/updater/${name}`);
    for (const name of ["sleep", "apt-config", "systemctl"]) this.command(name, "");
    this.command("frond-server", "exit 1");
    this.command("dpkg", 'exec /usr/bin/dpkg --force-not-root --log=/dev/null "$@"');
    this.offer(1, report);
    execFileSync("apt-get", ["-qq", "upgrade"], { env: this.#env });
    writeFileSync(this.config, "# edited\n");
  }

  command(name: string, text: string): void {
    this.#write(`bin/${name}`, `#!/bin/sh\n${text}\n`);
  }

  /** Makes this the only version in the repository. `after` runs at the end of `apt-get`. */
  offer(version: number, report: string, after = ""): void {
    const dir = this.#dir;
    this.#write(
      "package/DEBIAN/control",
      `Package: frond\nVersion: ${version}\nArchitecture: all\nMaintainer: test\nDescription: test\n`,
    );
    this.#write("package/DEBIAN/conffiles", `${this.config}\n`);
    this.#write("package/DEBIAN/postinst", `#!/bin/sh\nprintf ${version} >>${dir}/starts\n`);
    this.#write(`package/${this.config}`, `# default ${version}\n`);
    this.#write(
      `package/${dir}/bin/frond`,
      `#!/bin/sh\necho ${version} "$@"\ncat <<'END'\n${report}\nEND\n`,
    );
    execFileSync("dpkg-deb", ["-Znone", "--build", "package", "new.deb"], { cwd: dir });
    this.onUpgrade(`dpkg --force-confold -i ${dir}/new.deb\n${after}`);
  }

  onUpgrade(text: string): void {
    this.command("apt-get", `[ "$2" = upgrade ] || exit 0\n${text}`);
  }

  /** The versions that were started, in order. */
  get starts(): string {
    return readFileSync(join(this.#dir, "starts"), "utf8");
  }

  run(...args: string[]): Running["ended"] {
    // In a process group of its own, `kill -9 0` ends the whole job.
    const options = { env: this.#env, detached: true };
    return new Running(spawn("sh", [join(this.#dir, "maintenance.sh"), ...args], options)).ended;
  }

  /** Moves each path of the script into the device's folder. */
  #copy(file: string, name: string): void {
    const text = readFileSync(repoUrl(file), "utf8")
      .replaceAll(
        /\/var\/(lib|cache)(?=\/)/g,
        (_, kind) => `${this.#dir}${kind === "lib" ? "" : "/cache"}`,
      )
      .replaceAll("/etc/frond", `${this.#dir}/etc`)
      .replaceAll("/usr/lib/frond", `${this.#dir}/lib`);
    this.#write(name, text);
  }

  #write(name: string, text: string): void {
    const file = join(this.#dir, name);
    mkdirSync(dirname(file), { recursive: true });
    writeFileSync(file, text, { mode: 0o755 });
  }
}

test(
  "an update without a link is undone, and a later one keeps the configuration",
  WITH_DPKG,
  async (t) => {
    const device = new Device(await linksReport(t, true));
    for (const report of ["", await linksReport(t, false)]) {
      device.offer(2, report);
      const { code, out } = await device.run();
      match(out, /frond 2 has no link to the hub: reinstalling 1/);
      equal(code, 1);
    }
    device.offer(3, await linksReport(t, true));
    equal((await device.run()).code, 0);
    deepEqual(
      [device.starts, readFileSync(device.config, "utf8"), existsSync(device.saved)],
      ["121213", "# edited\n", false],
    );
  },
);

test("an update that cannot open the command queue is undone", WITH_DPKG, async (t) => {
  const dir = directory();
  mkdirSync(join(dir, folderName("pump")));
  symlinkSync("commands", join(dir, folderName("pump"), "commands"));
  const unopened = await linksReport(t, true, { fleet: { name: "pump", dir } });
  const device = new Device(await linksReport(t, true));
  device.offer(2, unopened);
  match((await device.run()).out, /frond 2 cannot open a spool or command queue: reinstalling 1/);
  // A fault that the previous version had too says nothing about the new one.
  const damaged = new Device();
  missesAnswers(damaged, 1, unopened);
  damaged.offer(2, unopened);
  equal((await damaged.run()).code, 0);
  deepEqual([device.starts, damaged.starts], ["121", "12"]);
});

test("the unit's next start finishes an interrupted update", WITH_DPKG, async () => {
  const device = new Device();
  device.offer(2, "", "kill -9 0");
  await device.run();
  equal(device.starts, "12");
  match((await device.run("listen", "pump-1")).out, /^1 .* reply /);
  equal(device.starts, "121");
});

test("the listener waits for a starting server, and a rollback does not", WITH_DPKG, async () => {
  const device = new Device();
  device.offer(2, "", "kill -9 0");
  await device.run();
  device.command(
    "systemctl",
    '[ $1 = is-active ] || exit; cd "$(dirname $0)/.."; printf . >>starts; grep -qF ... starts || echo activating',
  );
  match((await device.run("listen", "a")).out, /^1 .* reply /);
  equal(device.starts, "121...");
});

test("a device that runs only briefly still undoes an update", WITH_DPKG, async () => {
  const device = new Device();
  device.offer(2, "");
  device.command(
    "sleep",
    `[ $1 = 5 ] || exit 1\necho >>$0.calls\n[ $(($(wc -l <$0.calls) % 25)) != 0 ] || kill -9 0`,
  );
  await device.run();
  await device.run("listen", "a");
  equal(device.starts, "12");
  await device.run("listen", "a");
  equal(device.starts, "121");
});

test("a device that links only at the end of each run keeps its update", WITH_DPKG, async () => {
  const device = new Device();
  device.offer(2, "");
  device.command("frond-server", 'cd "$(dirname $0)"; echo >>checks; [ $(wc -l <checks) = 35 ]');
  device.command(
    "sleep",
    'cd "$(dirname $0)"; [ $(wc -l <checks) -lt 35 ] || { rm checks; kill -9 0; }',
  );
  await device.run();
  await device.run("listen", "a");
  // A later outage says nothing about this version.
  device.command("frond-server", 'cd "$(dirname $0)"; echo >>checks; exit 1');
  for (let boot = 0; boot < 2; boot++) await device.run("listen", "a");
  deepEqual([device.starts, existsSync(device.saved)], ["12", true]);
});

test("the unit's next start configures a package that was only unpacked", WITH_DPKG, async (t) => {
  const report = await linksReport(t, true);
  const device = new Device(report);
  device.offer(2, report);
  device.onUpgrade('dpkg --unpack "$(dirname $0)/../new.deb"; kill -9 0');
  await device.run();
  equal(device.starts, "1");
  await device.run("listen", "a");
  deepEqual([device.starts, existsSync(device.saved)], ["12", false]);
});

test("an unpacked update stays while another program holds dpkg's lock", WITH_DPKG, async (t) => {
  const report = await linksReport(t, true);
  const device = new Device(report);
  device.offer(2, report);
  device.onUpgrade('dpkg --unpack "$(dirname $0)/../new.deb"; kill -9 0');
  await device.run();
  device.command(
    "dpkg",
    `mkdir $0.once 2>/dev/null && echo "dpkg: error: lock was locked by another process" >&2 && exit 2
     exec /usr/bin/dpkg --force-not-root --log=/dev/null "$@"`,
  );
  await device.run("listen", "a");
  equal(device.starts, "12");
});

test("nothing is updated if the installed package cannot be saved", WITH_DPKG, async () => {
  const device = new Device();
  device.offer(2, "");
  device.command("cp", "exit 1");
  deepEqual([(await device.run()).code, device.starts], [1, "1"]);
});

test("a failure of apt-get fails the request, and reinstalls nothing", WITH_DPKG, async () => {
  const device = new Device();
  device.command("apt-get", "exit 100");
  deepEqual([(await device.run()).code, device.starts], [100, "1"]);
});

test("the address and the subject follow the device's configuration", WITH_DPKG, async () => {
  const device = new Device();
  writeFileSync(device.config, "fleet { strip_prefix: true }");
  match((await device.run("listen", "a")).out, /127\.0\.0\.1:4222 reply maintenance\.\* /);
  writeFileSync(device.config, 'tls { cert_file: "local.pem" } # strip_prefix: true');
  match(
    (await device.run("listen", "a")).out,
    /:4111 --tlsca .* reply commands\.a\.maintenance\.\* /,
  );
});

test("an update that loses one of two links is undone", WITH_DPKG, async (t) => {
  const one = await linksReport(t, true);
  const device = new Device(one.replace('"up": 1', '"up": 2'));
  device.offer(2, one);
  deepEqual([(await device.run()).code, device.starts], [1, "121"]);
});

test("without a monitoring port, an update stays if the server starts", WITH_DPKG, async () => {
  // `frond links` prints the second text if the unit's environment has a login.
  for (const report of [NO_PORT, noSystemAnswer().message]) {
    const device = new Device(report);
    device.command("frond-server", "");
    const waited = countWaits(device);
    device.offer(2, "");
    deepEqual([(await device.run()).code, device.starts, waited()], [0, "12", 0]);
  }
});

/** Adds up the seconds that the updater sleeps before it installs version 2, without the polls of its probe. */
function countWaits(device: Device): () => number {
  const file = join(directory(), "waits");
  writeFileSync(file, "");
  device.command("sleep", `[ $1 = 1 ] || grep -q 2 "$(dirname $0)/../starts" || echo $1 >>${file}`);
  const waits = () => readFileSync(file, "utf8").split("\n").map(Number);
  return () => waits().reduce((sum, seconds) => sum + seconds);
}

/** The installed version misses its first answers, and then prints the report. */
function missesAnswers(device: Device, count: number, report: string): void {
  device.command(
    "frond",
    `[ $1 = links ] || exit; echo >>$0.asked; [ $(wc -l <$0.asked) -gt ${count} ] || exit\ncat <<'END'\n${report}\nEND`,
  );
}

test("missed answers of the monitoring port leave the link's check on", WITH_DPKG, async (t) => {
  const [up, down] = [await linksReport(t, true), await linksReport(t, false)];
  for (const count of [1, 12]) {
    const device = new Device();
    device.command("frond-server", "");
    missesAnswers(device, count, up);
    device.offer(2, down);
    match((await device.run()).out, /frond 2 has no link to the hub: reinstalling 1/);
  }
});

test("if the port never answers, an update stays if the server starts", WITH_DPKG, async () => {
  const device = new Device("");
  const waited = countWaits(device);
  device.offer(2, "");
  deepEqual([(await device.run()).code, device.starts, waited()], [1, "121", 120]);
  device.command("frond-server", "");
  deepEqual([(await device.run()).code, device.starts], [0, "1212"]);
});

test("a second update keeps the last package that worked", WITH_DPKG, async () => {
  const device = new Device();
  device.offer(2, "", "kill -9 0");
  await device.run();
  device.offer(3, "");
  deepEqual([(await device.run()).code, device.starts], [1, "1231"]);
});

test("the listener ends when strip_prefix changes", WITH_DPKG, async () => {
  const device = new Device();
  device.command("frond", `echo 'strip_prefix: true' >${device.config}; exec /bin/sleep 120`);
  equal((await device.run("listen", "a")).code, null);
});

/** Stands in for a server that the package does not restart, as under a policy-rc.d. */
function keepsOldServer(device: Device): void {
  device.command("readlink", '[ -e $0.restarted ] || echo "/usr/bin/frond-server (deleted)"');
  device.command(
    "systemctl",
    'cd "$(dirname $0)"; [ $1 != restart ] || { printf R >>../starts; touch readlink.restarted; }',
  );
}

test("the updater restarts a server that still runs the old program", WITH_DPKG, async (t) => {
  const report = await linksReport(t, true);
  const device = new Device(report);
  keepsOldServer(device);
  device.offer(2, report);
  deepEqual([(await device.run()).code, device.starts], [0, "12R"]);
});

test("an old server that does not stop confirms no update", WITH_DPKG, async (t) => {
  const report = await linksReport(t, true);
  const device = new Device(report);
  keepsOldServer(device);
  device.command("systemctl", "");
  device.offer(2, report);
  deepEqual([(await device.run()).code, device.starts], [1, "121"]);
});
