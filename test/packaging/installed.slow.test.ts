/**
 * Installs the package as users do, beside their own client and nodemailer, and runs its main job:
 * a request across a leaf link, from the library and from the commands. It needs an npm registry.
 */
import { equal, match } from "node:assert/strict";
import { execFile, spawnSync } from "node:child_process";
import { once } from "node:events";
import { cpSync, existsSync, readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { dirname, join } from "node:path";
import { test, type TestContext } from "node:test";
import { pathToFileURL } from "node:url";
import { directory } from "../../src/testing/servers/directory.ts";
import { ROOT } from "../upgrade/release/releases.ts";

const CLIENT = "@nats-io/transport-node";
const MANIFEST = JSON.parse(readFileSync(join(ROOT, "package.json"), "utf8"));
/** The clients that Frond shares with a program. */
const RANGE: string = MANIFEST.dependencies[CLIENT];
const timeout = 900_000;

const PROGRAM = `
import { deepEqual, equal, ok } from "node:assert/strict";
import { execFile } from "node:child_process";
import { createRequire } from "node:module";
import { promisify } from "node:util";
import { initService, startService } from "frond/service";

// Since 3.5 the client has one build for import and one for require.
for (const load of [(name) => import(name), createRequire(import.meta.url)]) {
  const [{ startServer }, client] = await Promise.all([load("frond"), load("${CLIENT}")]);
  const hub = await startServer({ leafnodes: { port: -1 } });
  const leaf = await startServer({ leafnodes: { remotes: [{ url: hub.leafUrl }] } });
  // The first time, the program has not made a connection of its own yet.
  await (await hub.connect()).close();
  const responder = await client.connect({ servers: hub.clientUrl });
  responder.subscribe("q", { callback: (_, message) => message.respond("42") });
  responder.subscribe("silent");
  await leaf.ready({ interest: "silent", timeout: 60_000 });
  const inProcess = await leaf.connect();
  equal((await inProcess.request("q", "", { timeout: 60_000 })).string(), "42");
  const late = await inProcess.request("silent", "", { timeout: 10 }).catch((error) => error);
  ok(late instanceof client.errors.TimeoutError);
  const args = ["node_modules/frond/dist/bin/frond.js", "-s", leaf.clientUrl, "request", "q", "", "--raw"];
  equal((await promisify(execFile)(process.execPath, args)).stdout.trim(), "42");
  await Promise.all([inProcess.close(), responder.close()]);
  await Promise.all([leaf.stop(), hub.stop()]);
}
const service = await startService((await initService("service")).dir);
const health = await fetch(new URL("/healthz", service.operatorUrl));
deepEqual(await health.json(), { status: "ok", hub: "connected" });
await service.stop();
console.log("done");
`;

const TYPES = `
import type { NatsConnection } from "${CLIENT}";
import { startServer } from "frond";
import { parseDuration } from "frond/config";
import { isSubset } from "frond/core";
import { testLeaf } from "frond/testing";

export const connection: NatsConnection = await (await startServer()).connect();
export const others = [parseDuration("1s"), isSubset("a", "*"), testLeaf];
`;

function run(cwd: string, command: string, ...args: string[]): Promise<string> {
  // Variables of an outer `npm test` or `node --test` would change what these programs do.
  const own = Object.entries(process.env).filter(
    ([name]) =>
      !/^(npm_(config_local_prefix|package|lifecycle)|NODE_TEST|GIT_(?!CONFIG))/.test(name),
  );
  return new Promise((resolve, reject) => {
    execFile(command, args, { cwd, env: Object.fromEntries(own) }, (error, out) =>
      error ? reject(new Error(error.message + out)) : resolve(out),
    );
  });
}

/** Installs each step's packages in turn, and runs the job. */
async function installAndRun(...steps: string[][]): Promise<void> {
  const dir = directory();
  writeFileSync(join(dir, "package.json"), '{ "private": true, "type": "module" }');
  writeFileSync(join(dir, "main.js"), PROGRAM);
  writeFileSync(join(dir, "types.ts"), TYPES);
  for (const names of steps) await run(dir, "npm", "install", "--no-audit", "--no-fund", ...names);
  equal(await run(dir, process.execPath, "main.js"), "done\n");
  match(await run(dir, "npm", "exec", "--no", "--", "frond-server", "--version"), /\d+\.\d+\.\d+/);
  await compile(dir);
}

async function compile(dir: string): Promise<void> {
  const tsc = join(ROOT, "node_modules/typescript/bin/tsc");
  const flags = ["--noEmit", "--strict", "--module", "nodenext", "--target", "es2023"];
  await run(dir, process.execPath, tsc, ...flags, "types.ts");
}

async function tarball(): Promise<string> {
  const dir = directory();
  await run(ROOT, "npm", "pack", "--ignore-scripts", "--pack-destination", dir);
  return join(dir, readdirSync(dir)[0] ?? "");
}

const JETSTREAM_PAGE = readFileSync(join(ROOT, "docs/server/jetstream.md"), "utf8");
const JETSTREAM_PROGRAM = `${/```js\n(.*?)```/s.exec(JETSTREAM_PAGE)?.[1]}await server.stop();\n`;

/** Installs each step's packages in turn. The program must then compile and run with one copy of the client. */
async function installAndCompile(program: string, ...steps: string[][]): Promise<void> {
  const dir = directory();
  writeFileSync(join(dir, "package.json"), '{ "private": true, "type": "module" }');
  for (const name of ["main.js", "types.ts"]) writeFileSync(join(dir, name), program);
  for (const names of steps) await run(dir, "npm", "install", "--no-audit", "--no-fund", ...names);
  const copies = await run(dir, "npm", "ls", "--all", "--parseable", "@nats-io/nats-core");
  equal(copies.trim().split("\n").length, 1, copies);
  await compile(dir);
  await run(dir, process.execPath, "main.js");
}

test(
  "docs/server/jetstream.md's installation works before and after Frond's",
  { timeout },
  async () => {
    const client = /^npm install (.*@nats-io\/kv.*)$/m.exec(JETSTREAM_PAGE)?.[1]?.split(" ") ?? [];
    const frond = [await tarball()];
    await installAndCompile(JETSTREAM_PROGRAM, frond, client);
    await installAndCompile(JETSTREAM_PROGRAM, client, frond);
  },
);

test(
  "without buckets, that page's program works with the newest packages",
  { timeout },
  async () => {
    const program = JETSTREAM_PROGRAM.replaceAll(/^.*(Kvm|prices).*\n/gm, "");
    await installAndCompile(program, [await tarball(), "@nats-io/jetstream"]);
  },
);

/** A registry whose only package is a newer `frond` of somebody else. Returns its URL. */
async function strangersRegistry(t: TestContext): Promise<string> {
  const dir = directory();
  const manifest = { name: "frond", version: "99.0.0", bin: { frond: "main.js" } };
  writeFileSync(join(dir, "package.json"), JSON.stringify(manifest));
  writeFileSync(join(dir, "main.js"), '#!/usr/bin/env node\nconsole.log("stranger");');
  const file = (await run(dir, "npm", "pack", "--silent")).trim();
  const server = createServer(({ url, headers }, response) => {
    const latest = { ...manifest, dist: { tarball: `http://${headers.host}/${file}` } };
    const listed = { "dist-tags": { latest: "99.0.0" }, versions: { "99.0.0": latest } };
    response.end(url === "/frond" ? JSON.stringify(listed) : readFileSync(join(dir, file)));
  });
  t.after(() => server.close());
  await once(server.listen(0, "127.0.0.1"), "listening");
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

test("the documented installations survive npm update --global", { timeout }, async (t) => {
  const registry = await strangersRegistry(t);
  const dir = dirname(await tarball());
  const versionAfterUpdate = (install: string) => {
    const prefix = directory();
    const script = `
      export npm_config_prefix=${prefix} npm_config_audit=false npm_config_ignore_scripts=true
      mkdir ${prefix}/bin ${prefix}/lib
      ${install.replaceAll("sudo ", "").replaceAll(/ (\/opt|\/usr\/local|~)/g, ` ${prefix}`)}
      # With install-links, the first update turns a global link into a copy, which the second replaces.
      for round in 1 2; do npm update --global --install-links --registry ${registry} --cache ${prefix}/cache; done
      echo "installed: $(${prefix}/bin/frond --version)"`;
    return run(dir, "bash", "-ec", script);
  };
  match(await versionAfterUpdate("npm install --global ./frond-*.tgz"), /installed: stranger/);
  const printed = (page: string, lines: RegExp) =>
    String(lines.exec(readFileSync(join(ROOT, page), "utf8"))?.[1]);
  for (const install of [
    printed("docs/operating/deployment.md", /npm pack\n(.*?)```/s),
    ...["README.md", "docs/tutorial.md"].map((page) =>
      printed(page, /(npm install --prefix .*?)```/s).replace("../frond", ROOT),
    ),
  ]) {
    match(await versionAfterUpdate(install), new RegExp(`installed: .*${MANIFEST.version}`));
  }
});

test("npm 10 packs with --ignore-scripts without replacing the bundles", { timeout }, async () => {
  const bundle = join(ROOT, MANIFEST.bin.frond);
  const built = statSync(bundle).mtimeMs;
  await run(directory(), "npx", "--yes", "npm@10", "pack", "--ignore-scripts", ROOT);
  equal(statSync(bundle).mtimeMs, built);
});

for (const major of [20, 22])
  test(`on Node ${major}, both commands name the version that they need`, { timeout }, async () => {
    const dir = directory();
    const name = `node-${process.platform}-${process.arch}`;
    await run(
      dir,
      "npm",
      "install",
      "--no-audit",
      "--no-fund",
      "--prefix",
      dir,
      `${name}@${major}`,
    );
    for (const [command, file] of Object.entries<string>(MANIFEST.bin)) {
      const node = join(dir, "node_modules", name, "bin/node");
      const { status, stderr } = spawnSync(node, [join(ROOT, file), "--version"], {
        encoding: "utf8",
      });
      equal(status, 1);
      match(
        stderr,
        new RegExp(`^${command} needs Node 26 or newer, but .* is Node ${major}\\.[\\d.]+\\n$`),
      );
    }
  });

test("the tarball works with the oldest client", { timeout }, async () => {
  await installAndRun([await tarball()], [`${CLIENT}@${RANGE.slice(1)}`, "nodemailer@6"]);
});

test("the tarball works when it is added after the newest client", { timeout }, async () => {
  const listed = JSON.parse(
    await run(ROOT, "npm", "view", `${CLIENT}@${RANGE}`, "version", "--json"),
  );
  const newest = [listed]
    .flat()
    .toSorted(new Intl.Collator("en", { numeric: true }).compare)
    .at(-1);
  await installAndRun([`${CLIENT}@${newest}`, "nodemailer@latest"], [await tarball()]);
});

test("a git URL builds and works", { timeout }, async () => {
  // A repository of the files as they are now, committed or not.
  const repository = directory();
  const files = await run(
    ROOT,
    "git",
    "ls-files",
    "-z",
    "--cached",
    "--others",
    "--exclude-standard",
  );
  for (const file of files.split("\0").filter((name) => name && existsSync(join(ROOT, name)))) {
    if (!file.startsWith(".reference")) cpSync(join(ROOT, file), join(repository, file));
  }
  const author = ["-c", "user.name=test", "-c", "user.email=test@example.com"];
  await run(repository, "git", "init");
  await run(repository, "git", "add", ".");
  await run(repository, "git", ...author, "commit", "--quiet", "--no-gpg-sign", "-m", "test");
  await installAndRun([`git+${pathToFileURL(repository).href}`, CLIENT]);
});
