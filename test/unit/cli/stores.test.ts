/** Stores that would stop a start: the cause, the remedy, and the doctor's prediction. */
import { deepEqual, doesNotMatch, equal, match, rejects } from "node:assert/strict";
import {
  chownSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { gunzipSync } from "node:zlib";
import { examineWithStores } from "../../../src/cli/frond/commands/doctor/run-checks.ts";
import { isLastingFault } from "../../../src/cli/server/systemd.ts";
import { startServer } from "../../../src/server/index.ts";
import { directory } from "../../../src/testing/servers/directory.ts";
import { repoUrl } from "../../support/root.ts";

const SPOOL =
  'leafnodes { remotes = [{ url: "nats://127.0.0.1:1", disabled: true, spool { subjects: [t] } }] }';
const AS_ROOT = { skip: process.geteuid?.() !== 0 && "needs root" };
const OTHER_USER = 4321;

class Site {
  readonly store = join(directory(), "data");
  readonly file = join(dirname(this.store), "server.conf");

  start(config: string) {
    this.configure(config);
    return startServer({ configFile: this.file });
  }

  configure(config: string): void {
    writeFileSync(
      this.file,
      `listen: "127.0.0.1:-1"\nstore_dir: ${JSON.stringify(this.store)}\n${config}`,
    );
  }

  async doctor(severity = "error"): Promise<string> {
    const { findings } = await examineWithStores([this.file]);
    return findings
      .flatMap((one) => (one.severity === severity ? `${one.problem}; ${one.fix}` : []))
      .join("\n");
  }

  /** The doctor and the start must name the same cause. Returns whether the fault is lasting. */
  async assertRefused(config: string, cause: RegExp): Promise<boolean> {
    this.configure(config);
    match(await this.doctor(), cause);
    let isLasting = false;
    await rejects(this.start(config), (error: Error) => {
      isLasting = isLastingFault(error);
      return cause.test(error.message);
    });
    return isLasting;
  }

  get paths(): string[] {
    const names = readdirSync(this.store, { recursive: true, encoding: "utf8" });
    return names.map((name) => join(this.store, name)).sort();
  }
}

test("a store_dir that is a file is named as such", async () => {
  const site = new Site();
  writeFileSync(site.store, "");
  for (const config of [SPOOL, "jetstream {}"])
    equal(
      await site.assertRefused(config, /storage directory is not a directory.*remove the file/),
      true,
    );
});

test("a store_dir that links to a missing disk is named, and retried", AS_ROOT, async () => {
  const site = new Site();
  symlinkSync(`${site.store}-disk`, site.store);
  equal(await site.assertRefused(SPOOL, /is a link to .*-disk, which does not exist/), false);
});

test("the doctor predicts a missing or wrong key of JetStream", async () => {
  const site = new Site();
  await (await site.start("jetstream { key: one }")).stop();
  equal(await site.doctor(), "");
  equal(await site.assertRefused("jetstream {}", /no key is configured/), true);
  equal(await site.assertRefused("jetstream { key: two }", /neither key nor prev_key/), true);
});

test("the doctor predicts whether the streams of a nats-server can be imported", async () => {
  const site = new Site();
  const recorded = repoUrl("test/unit/jetstream/migration/nats-server.json.gz");
  const { files } = JSON.parse(String(gunzipSync(readFileSync(recorded))));
  for (const [name, data] of Object.entries<string>(files)) {
    const path = join(site.store, "jetstream", name);
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, Buffer.from(data, "base64"));
  }
  site.configure("jetstream {}");
  const before = site.paths;
  equal(await site.doctor(), "");
  deepEqual(site.paths, before);
  writeFileSync(join(site.store, "jetstream/$G/streams/LOG/meta.key"), "");
  await site.assertRefused("jetstream {}", /cannot import .* it is encrypted/);
});

test("the doctor predicts the backlog of another server, also beside a running one", async () => {
  const site = new Site();
  const server = await site.start(`server_name: one\n${SPOOL}`);
  server.publish("t", "waiting");
  equal(await site.doctor(), "");
  await rejects(site.start(`server_name: one\n${SPOOL}`), (error) => !isLastingFault(error));
  await server.stop();
  equal(await site.assertRefused(`server_name: two\n${SPOOL}`, /another server, "one"/), true);
});

test("the doctor does not ask for a server_name where the package has made one", async () => {
  const site = new Site();
  site.configure(SPOOL);
  match(await site.doctor("note"), /server_name/);
  mkdirSync(site.store);
  writeFileSync(join(site.store, "name"), "FROND_DEFAULT_NAME=pi-3f2a9c41d07e\n");
  doesNotMatch(await site.doctor("note"), /server_name/);
});

test("a run as root leaves every file with the directory's owner", AS_ROOT, async () => {
  const site = new Site();
  mkdirSync(site.store);
  chownSync(site.store, OTHER_USER, OTHER_USER);
  const listener = 'listen: "127.0.0.1:-1", remotes';
  const server = await site.start(`jetstream {}\n${SPOOL.replace("remotes", listener)}`);
  await server.request("$JS.API.STREAM.CREATE.S", '{"name":"S","subjects":["t"]}', {
    timeout: 60_000,
  });
  server.publish("t", "stored");
  await server.flush();
  const ofRoot = () =>
    site.paths.filter((path) => lstatSync(path, { throwIfNoEntry: false })?.uid === 0);
  // After a crash, the locks stay too.
  deepEqual(
    ofRoot().filter((path) => path.includes("lock-")),
    [],
  );
  await server.stop();
  deepEqual(ofRoot(), []);
  equal(await site.doctor(), "");
  chownSync(site.paths.find((path) => path.endsWith("spool.json")) ?? "", 0, 0);
  match(await site.doctor(), /cannot write .*spool\.json; .*chown -R 4321/);
});
