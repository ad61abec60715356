/** Where a server in the image finds relative paths, in a folder that stands for the image. `.ci/run image` tests real mounts. */
import { deepEqual, equal, match } from "node:assert/strict";
import { existsSync, mkdirSync, realpathSync, writeFileSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { afterEach, describe, test } from "node:test";
import { OptionsSource } from "../../../src/cli/server/options-source.ts";
import {
  loadConfig,
  type Options,
  queueDirectory,
  spoolDirectory,
} from "../../../src/config/index.ts";
import { loadServerConfig } from "../../../src/platform/files/image-paths.ts";
import { nodeHost } from "../../../src/platform/host.ts";
import { Ownership } from "../../../src/server/spool/ownership.ts";
import { assign } from "../../../src/spool/assign.ts";
import { chownAdvice } from "../../../src/storage/node/folder-fault.ts";
import { isUnused } from "../../../src/service/setup/unused-folder.ts";
import { directory } from "../../../src/testing/servers/directory.ts";

const home = process.cwd();
const skip = process.platform !== "linux" && "the image is for Linux";

/** A path that ends with a slash is a folder. */
function image(cwd: string, config: string, paths: readonly string[] = []) {
  const root = realpathSync(directory());
  const put = (path: string, text = ""): void => {
    mkdirSync(dirname(`${root}${path}x`), { recursive: true });
    if (!path.endsWith("/")) writeFileSync(root + path, text);
  };
  for (const path of ["/data/jetstream/", "/var/spool/mail", ...paths]) put(path);
  put("/leaf.conf", config);
  process.env["FROND_IMAGE_VOLUME"] = `${root}/data`;
  process.chdir(root + cwd);
  const file = `${root}/leaf.conf`;
  const source = new OptionsSource(file, {}, nodeHost());
  const log = () =>
    source.image?.takeRemarks().map(({ level, text }) => `${level} ${text.replaceAll(root, "")}`);
  const places = (options = source.load().options): string =>
    pathsOf(options)
      .flatMap((path) => (path ? resolve(path).replace(root, "") || "/" : []))
      .join(" ");
  return { root, file, put, log, places };
}

function pathsOf({ storeDir, logFile, resolver, leafnodes }: Options) {
  const { credentials, spool, fleet } = leafnodes.remotes[0] ?? {};
  const spools = [spool, ...leafnodes.spools].map((one) => one && spoolDirectory(one, storeDir));
  const accounts = resolver?.type === "full" ? resolver.dir : null;
  return [
    storeDir,
    logFile,
    accounts,
    credentials,
    ...spools,
    queueDirectory(fleet ?? null, storeDir),
  ];
}

const remote = (more: string) => `leafnodes { remotes [{ url: "nats://127.0.0.1", ${more} }] }\n`;
const store = (path: string) => `jetstream { store_dir: "${path}" }\n`;
const CREDS = remote('credentials: "keys/a"');
const SPOOL = remote('spool { subjects: ["a"] }');
const HUB = 'leafnodes { port: 7422, spools [{ name: a, subjects: ["a"] }] }';
const RESOLVER = 'resolver { type: full, dir: "./jwt" }';

const CASES: [what: string, cwd: string, config: string, paths: string[], wanted: string][] = [
  ["credentials in /", "/data", CREDS, ["/keys/a"], "/keys/a"],
  ["credentials that arrive later", "/data", CREDS, ["/keys/"], "/keys/a"],
  ["credentials in both places", "/data", CREDS, ["/keys/a", "/data/keys/a"], "/data/keys/a"],
  ["credentials in / and a new store", "/data", store("s") + CREDS, ["/keys/a"], "/data/s /keys/a"],
  ["a store of nats-server", "/data", store("data"), ["/data/jetstream/G"], "/data"],
  ["a new store named data", "/data", store("data"), [], "/data/data"],
  ["a new store named like a system folder", "/data", store("var"), [], "/data/var"],
  ["a new store that would be on no volume", "/", store("s"), [], "/data/s"],
  ["a new store in the user's folder", "/", store("n/s"), ["/n/"], "/n/s"],
  ["a new store on the volume", "/", store("data"), [], "/data"],
  ["a resolver of nats-server", "/data", RESOLVER, ["/jwt/A.jwt"], "/jwt"],
  ["a log folder in /", "/data", 'log_file: "logs/a"', ["/logs/"], "/logs/a"],
  ["a new spool", "/", SPOOL, [], "/data/spool"],
  ["a new spool of a hub", "/", HUB, [], "/data/spool"],
  ["a new command queue", "/", remote("fleet { name: a }"), [], "/data/fleet"],
  ["a spool in /", "/", SPOOL, ["/spool/a/spool.json"], "/spool"],
  ["a spool in the user's working directory", "/w", SPOOL, ["/w/"], "/w/spool"],
];

describe("in the image", { skip }, () => {
  afterEach(() => process.chdir(home));

  for (const [what, cwd, config, paths, wanted] of CASES)
    test(`the server and the tools locate ${what}`, () => {
      const { places, file } = image(cwd, config, paths);
      deepEqual([places(), places(loadServerConfig(file).options)], [wanted, wanted]);
    });

  test("of two stores, the earlier Frond's stays, with one warning", () => {
    const { places, log } = image("/data", store("data"), [
      "/data/jetstream/G",
      "/data/data/jetstream/G",
    ]);
    equal(places(), "/data/data");
    match(String(log()), /^warn .*"\/data\/data", not "\/data"/);
    places();
    deepEqual(log(), []);
  });

  test("a reload keeps the store when data appears in the other place", () => {
    const { places, put } = image("/data", store("s"));
    equal(places(), "/data/s");
    put("/s/jetstream/G");
    equal(places(), "/data/s");
  });

  test("the loader moves a resolver's folder, and creates it nowhere", () => {
    const { places, root } = image("/", RESOLVER);
    equal(places(), "/data/jwt");
    deepEqual([existsSync(`${root}/data/jwt`), existsSync(`${root}/jwt`)], [false, false]);
  });

  test("options with paths in /data stay as they are", () => {
    const accounts = "accounts { A { users [{ user: a, password: b }], mappings { a: b } } }";
    const { file } = image("/data", store("s") + SPOOL + accounts);
    deepEqual(loadServerConfig(file).options, loadConfig(nodeHost(), file).options);
  });

  test("a later store_dir finds the spool that was in /data", () => {
    const { file, root } = image("/", store("s") + SPOOL);
    const ownership = new Ownership(loadServerConfig(file).options, file, undefined);
    equal(ownership.earlierDirectories("spool").has(`${root}/data/spool`), true);
    equal(ownership.source, "file");
  });

  test("a new volume counts as empty", () => {
    const { put } = image("/data", "");
    equal(isUnused("."), true);
    put("/data/jetstream/G/");
    equal(isUnused("."), false);
  });
});

test("two logins at one hub keep their spools when their paths become absolute", () => {
  const common = { server: "s", config: "", removed: false, account: "$G", peers: ["hub:7422"] };
  const claim = (login: string) => ({ owner: { ...common, kind: "remote" as const, login } });
  const pairs = assign(["/a", "/b"].map(claim), ["./b", "a"].map(claim));
  deepEqual(
    [...pairs].map((pair) => pair.map(({ owner }) => owner.login).join()),
    ["/a,a", "/b,./b"],
  );
});

test("no advice changes the owner of a system folder", { skip }, () => {
  for (const folder of ["/", "/etc/", "/tmp/", "/var/lib/", "/usr/local/", "/var/run/"]) {
    equal(/chown -R 7 (.*)"/.exec(chownAdvice("7", folder, `${folder}own`))?.[1], `${folder}own`);
    equal(chownAdvice("7", folder).includes("chown"), false);
  }
});
