/**
 * Runs the examples of `examples/runners` with the programs that they are for, which are no dependencies of Frond: Vitest,
 * Jest, Express, NestJS, Moleculer, TypeScript; the commands of `docs/library/api.md`; and the library's tests in Bun and Deno.
 * They are installed once, below `.reference`.
 */
import { spawnSync } from "node:child_process";
import {
  chmodSync,
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { fileURLToPath } from "node:url";

const PACKAGES = [
  "@nestjs/common@12.9.0",
  "@nestjs/core@12.9.0",
  "@nestjs/microservices@12.9.0",
  "@rollup/plugin-commonjs@29.1.2",
  "@rollup/plugin-node-resolve@16.1.0",
  "bun@1.5.0",
  "deno@2.9.10",
  "esbuild@0.28.2",
  "express@5.3.0",
  "jest@30.5.2",
  "jsdom@31.3.0",
  "moleculer@0.15.2",
  "nats@2.29.3",
  "reflect-metadata@0.2.2",
  "rollup@5.2.1",
  "rxjs@7.8.2",
  // The last release with the resolution `node10`, which the package supports.
  "typescript@5.9.3",
  "vitest@5.1.2",
  "ws@8.23.4",
];
const JEST = ["npx", "jest", "--testMatch"];
const SETUP = ["--globalSetup", "./jest-setup.mjs", "--globalTeardown", "./jest-teardown.mjs"];
/** What a program does with the library; in them nothing replaces timers, which is Node's alone. */
const LIBRARY_TESTS = [
  "server/listen/attach",
  "server/listen/attach-neighbours",
  "server/login/bcrypt",
  "server/program/authenticate",
  "runtime/program/interest-ready",
  "runtime/program/program",
  "runtime/remotes/remotes",
  "server/runtimes",
  "server/test-servers",
].map((name) => `./dist/test/unit/${name}.test.js`);

const root = fileURLToPath(new URL("../..", import.meta.url));
/** Each block of commands, by its heading. */
const BUNDLING = readFileSync(`${root}/docs/library/api.md`, "utf8")
  .split("\n### ")
  .flatMap((section) =>
    [...section.matchAll(/```sh\n(.*?)```/gs)].map(([, commands = ""]) => ({
      name: `docs/library/api.md, ${section.slice(0, section.indexOf("\n"))}`,
      command: ["sh", "-e", "-c", commands],
    })),
  );

/** @type {{ name: string, command: string[], env?: Record<string, string>, cwd?: string }[]} */
const RUNS = [
  { name: "Vitest", command: ["npx", "vitest", "run", "vitest.test.mjs"] },
  { name: "Vitest with jsdom", command: ["npx", "vitest", "run", "jsdom.test.mjs"] },
  {
    name: "Jest, ES modules",
    command: [...JEST, "**/jest.test.mjs"],
    env: { NODE_OPTIONS: "--experimental-vm-modules" },
  },
  { name: "Jest, CommonJS", command: [...JEST, "**/commonjs.test.cjs", ...SETUP] },
  { name: "Jest, require", command: [...JEST, "**/require.test.cjs"] },
  { name: "Express", command: ["node", "express.mjs"] },
  ...["node10", "node16", "nodenext", "bundler"].map((resolution) => ({
    name: `TypeScript without Node's types, ${resolution}`,
    command: ["npx", "tsc", "--project", `types-${resolution}.json`],
  })),
  { name: "NestJS", command: ["node", "nest.mjs"] },
  { name: "Moleculer", command: ["node", "moleculer.mjs"] },
  ...BUNDLING,
  {
    name: "the library's tests in Bun",
    command: ["bun", "test", "--timeout", "120000", ...LIBRARY_TESTS],
    cwd: root,
  },
  {
    name: "the library's tests in Deno",
    command: ["deno", "test", "--allow-all", "--no-check", ...LIBRARY_TESTS],
    cwd: root,
  },
];

const folder = `${root}/.reference/runners`;
mkdirSync(folder, { recursive: true });
writeFileSync(`${folder}/package.json`, '{ "private": true }\n');
/** A used clone may have the version of an earlier list. @param {string} wanted such as `jest@30.5.2` */
function isInstalled(wanted) {
  const name = wanted.replace(/@[^@]+$/, "");
  const manifest = `${folder}/node_modules/${name}/package.json`;
  return (
    existsSync(manifest) &&
    `${name}@${JSON.parse(readFileSync(manifest, "utf8")).version}` === wanted
  );
}
if (!PACKAGES.every(isInstalled)) {
  const install = ["install", "--no-audit", "--no-fund", "--ignore-scripts", ...PACKAGES];
  const { status } = spawnSync("npm", install, { cwd: folder, stdio: "inherit" });
  if (status !== 0) process.exit(1);
}
for (const [resolution, module] of Object.entries({
  node10: "commonjs",
  node16: "node16",
  nodenext: "nodenext",
  bundler: "esnext",
})) {
  const options = { module, moduleResolution: resolution, types: [], target: "es2022" };
  const compilerOptions = { ...options, strict: true, noEmit: true };
  const project = JSON.stringify({ compilerOptions, files: ["types.ts"] });
  writeFileSync(`${folder}/types-${resolution}.json`, project);
}
writeFileSync(
  `${folder}/types.ts`,
  `import { ConfigError, startServer, type Server } from "frond";
import { testServer } from "frond/testing";
export const server: Promise<Server> = startServer({ port: 1 });
export const others = [ConfigError, testServer];
`,
);
cpSync(`${root}/examples/runners`, folder, { recursive: true });
cpSync(`${folder}/bundled.mjs`, `${folder}/app.mjs`);
mkdirSync(`${folder}/node_modules/@nats-io`, { recursive: true });
for (const [name, target] of [
  ["frond", root],
  ["@nats-io/transport-node", `${root}/node_modules/@nats-io/transport-node`],
]) {
  rmSync(`${folder}/node_modules/${name}`, { recursive: true, force: true });
  symlinkSync(String(target), `${folder}/node_modules/${name}`);
}

/** Their packages would put the programs in place by scripts. @param {string} scope @param {string} file */
function binary(scope, file) {
  const [platform = ""] = readdirSync(`${folder}/node_modules/${scope}`);
  const path = `${folder}/node_modules/${scope}/${platform}/${file}`;
  chmodSync(path, 0o755);
  return path.slice(0, path.lastIndexOf("/"));
}
const PATH = [binary("@oven", "bin/bun"), binary("@deno", "deno"), process.env["PATH"]].join(":");

const only = process.argv[2] ?? "";
for (const { name, command, env, cwd = folder } of RUNS.filter((run) => run.name.includes(only))) {
  const [program = "", ...args] = command;
  const options = { cwd, encoding: "utf8", env: { ...process.env, PATH, ...env } };
  const { status, stdout, stderr } = spawnSync(program, args, {
    ...options,
    timeout: 300_000,
    encoding: "utf8",
  });
  console.log(`${status === 0 ? "ok    " : "FAILED"} ${name}`);
  if (status === 0) continue;
  console.log(stdout + stderr);
  process.exitCode = 1;
}
