/**
 * Makes what the package ships out of `src`, without the TypeScript compiler:
 *
 * - `dist/esm`, the library for `import`: an unminified file for each source file, so that stack traces lead to readable code;
 * - `dist/esm/browser`, `frond/browser`: the leaf node, and a file for each part that it loads on demand;
 * - `dist/cjs`, the library for `require` and the two commands, in a few small files: a command starts in less than half the
 *   time that two hundred modules need. What only the commands use is in there too, so that it is no dependency;
 * - `dist/cjs/frond-command.js`, the start of `frond`, and small files with all that `frond auth`, `frond pub` and the other
 *   client verbs need. They have their own copy of the client, whose forty modules take longer to load than Node takes to start;
 * - `dist/bin`, which starts the commands with Node's compile cache, and the server with the code of
 *   its last start (`src/cli/warm-code.ts`).
 */
import { chmodSync, copyFileSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join, relative } from "node:path";
import { fileURLToPath } from "node:url";
import { rolldown } from "rolldown";
import { transformSync } from "rolldown/utils";
import { buildDashboard } from "./dashboard.mjs";
import { licences } from "./licences.mjs";
import { COMMANDS, ENABLE_CODE_CACHE, launcher, requireNode } from "./launchers.mjs";
import { whenUsed } from "./when-used.mjs";

const LIBRARY = {
  frond: "server/index",
  config: "entries/config",
  core: "entries/core",
  fleet: "office/manager/index",
  service: "service/index",
  testing: "testing/public",
};
/** Started by their names, beside the code that starts them. */
const BCRYPT_WORKER = "platform/crypto/bcrypt-worker";
const SERVICE_WORKER = "service/service-worker";
const WORKERS = [BCRYPT_WORKER, SERVICE_WORKER];

/** What a client verb needs only for some flags. */
const UNUSED_BY_CLIENT_VERBS = [
  "node:child_process",
  "node:crypto",
  "node:dns",
  "node:dns/promises",
  "node:tls",
  "readline",
  "tweetnacl",
];

const root = fileURLToPath(new URL("../..", import.meta.url));
/** @type {{ version: string, engines: { node: string }, dependencies: Record<string, string> }} */
const manifest = JSON.parse(readFileSync(`${root}/package.json`, "utf8"));
const installed = Object.keys(manifest.dependencies);
/** The files that the bundles are made from. `build.mjs` runs this script again when one of them changes. */
export const inputs = [
  "package.json",
  ...["bundle", "launchers", "licences", "when-used"].map((name) => `scripts/compile/${name}.mjs`),
  ...[...Object.keys(LIBRARY), "browser"].map((name) => `api/${name}.d.ts`),
];

/** `runtime/version.ts` imports package.json, of which a bundle needs only the version. */
const onlyVersion = {
  name: "only-version",
  resolveId: (/** @type {string} */ id) =>
    id === "frond/package.json" ? `${root}src/manifest.js` : null,
  load: (/** @type {string} */ id) =>
    /src.manifest\.js$/.test(id) ? `export default { version: "${manifest.version}" };` : null,
};

/** A page reads no configuration text, so its table of limits needs nothing for the manual, the parser or a reload. */
const withoutLimitDocs = {
  name: "without-limit-docs",
  transform: {
    filter: { id: /core.contract.limits\.ts$/ },
    // The printer puts each member on one line.
    handler: (/** @type {string} */ code) =>
      transformSync("limits.ts", code).code.replace(
        /^\t+(description|effect|zero|aliases|standard|needsRestart): .*[^[{]$/gm,
        "",
      ),
  },
};

/** `string-width` takes longer to load than the rest of a command, and plain ASCII does not need it. */
const lazyStringWidth = {
  name: "lazy-string-width",
  transform: {
    filter: { id: /cli.frond.text.output\.[jt]s$/ },
    handler: (/** @type {string} */ code) =>
      code.replace(
        'import stringWidth from "string-width";',
        'const stringWidth = (text) => /^[ -~]*$/.test(text) ? text.length : require("string-width").default(text);',
      ),
  },
};

/** `src` has only stand-ins for the modules that the build generates. */
const generated = {
  name: "generated",
  load: {
    filter: { id: /src.(server.dashboard.assets|service.http.page-script)\.js$/ },
    handler(/** @type {string} */ id) {
      const path = join(root, "dist", relative(root, id));
      inputs.push(path);
      return readFileSync(path, "utf8");
    },
  },
};

/**
 * @param {Record<string, string>} entries Name -> path below `src`.
 * @param {string[]} external Packages that are left out.
 * @param {import("rolldown").OutputOptions} output
 * @param {import("rolldown").InputOptions} [input]
 */
async function bundle(entries, external, output, input = {}) {
  const bundled = await rolldown({
    input: Object.fromEntries(
      Object.entries(entries).map(([name, path]) => [name, `${root}/src/${path}.ts`]),
    ),
    platform: "node",
    logLevel: "warn",
    tsconfig: false,
    // As Node does when it runs the sources.
    transform: { typescript: { onlyRemoveTypeImports: true } },
    // No file of ours is imported for its effects alone: a module need not load one that it takes nothing from.
    treeshake: output.format === "cjs" || { moduleSideEffects: false },
    checks: { ineffectiveDynamicImport: false },
    plugins: [onlyVersion, generated, lazyStringWidth, output.format === "cjs" && whenUsed()],
    external: (id) => id.startsWith("node:") || external.some((name) => id.startsWith(name)),
    ...input,
  });
  const { output: files } = await bundled.write(output);
  inputs.push(...(await bundled.watchFiles));
  await bundled.close();
  return files.filter((file) => file.type === "chunk");
}

for (const folder of ["esm", "cjs"])
  rmSync(`${root}/dist/${folder}`, { recursive: true, force: true });
const dashboardFiles = await buildDashboard();
/** @type {import("rolldown").OutputOptions} */
const ESM = { format: "esm", comments: false };
await bundle({ ...LIBRARY, [BCRYPT_WORKER]: BCRYPT_WORKER }, installed, {
  ...ESM,
  dir: `${root}/dist/esm`,
  preserveModules: true,
  preserveModulesRoot: `${root}/src`,
  // npm packs no folder named node_modules.
  entryFileNames: ({ name }) => `${name.replace(/^.*node_modules/, "packages")}.js`,
});
await bundle(
  { index: "browser/index" },
  ["@nats-io/"],
  {
    ...ESM,
    dir: `${root}/dist/esm/browser`,
    chunkFileNames: "[name].js",
    // Names and lines stay, but simpler expressions make an application's gzipped bundle 1.7 KB smaller.
    minify: {
      mangle: false,
      compress: { joinVars: false, sequences: false },
      codegen: { removeWhitespace: false },
    },
    // One file compresses better than several, and the entry point re-exports only the API from it.
    codeSplitting: {
      groups: [{ name: "leaf-node", test: (id) => !/browser.index/.test(id), tags: ["$initial"] }],
    },
  },
  {
    platform: "browser",
    preserveEntrySignatures: "strict",
    plugins: [onlyVersion, withoutLimitDocs],
  },
);
copyFileSync(`${root}/api/browser.d.ts`, `${root}/dist/esm/browser/index.d.ts`);
// The service's thread shares no objects with the program, so one build of it is enough. It has
// nodemailer built in, which therefore cannot conflict with a user's own version.
writeFileSync(`${root}/dist/esm/${SERVICE_WORKER}.js`, 'import "../../cjs/service-worker.js";\n');
const commands = { "frond-server-command": "cli/frond-server", "frond-verbs": "cli/frond/verbs" };
const workers = Object.fromEntries(WORKERS.map((path) => [path.replace(/.*\//, ""), path]));
const warm = { "warm-code": "cli/warm-code" };
/** @type {import("rolldown").OutputOptions} */
const CJS = {
  dir: `${root}/dist/cjs`,
  format: "cjs",
  // V8 keeps each file's source in memory, and one character beyond Latin-1 doubles its size.
  charset: "ascii",
  // What `loadWarm` loads cannot import.
  dynamicImportInCjs: false,
  entryFileNames: "[name].js",
  chunkFileNames: "[name]-[hash].js",
  minify: { mangle: { keepNames: true }, compress: true, codegen: { removeWhitespace: true } },
};
/** @param {RegExp} pattern Matches a path below `src`. */
const ownFiles = (pattern) => (/** @type {string} */ id) =>
  pattern.test(relative(`${root}src`, id));
const chunks = await bundle({ ...LIBRARY, ...workers, ...commands, ...warm }, installed, {
  ...CJS,
  // What most entries need, and what starts a server, in a file each: every further one costs a start time.
  codeSplitting: {
    groups: [
      {
        name: "base",
        test: ownFiles(/^(auth|config|core|leaf|monitoring|server|transports)./),
        minShareCount: 4,
      },
      { name: "server-cli", test: ownFiles(/^cli.server./) },
      { name: "warm", test: ownFiles(/^cli.warm-code/), priority: 1 },
    ],
  },
});
/** The other verbs come from the bundle above. They share no object with this one. */
const otherVerbs = {
  name: "other-verbs",
  resolveId: (/** @type {string} */ id) =>
    id === "./frond/verbs.ts" ? { id: "./frond-verbs.js", external: true } : null,
};
const clientChunks = await bundle({ "frond-command": "cli/frond" }, [], CJS, {
  treeshake: { moduleSideEffects: (id) => id.includes("node_modules") },
  plugins: [onlyVersion, otherVerbs, lazyStringWidth, whenUsed(UNUSED_BY_CLIENT_VERBS)],
});
writeFileSync(
  `${root}/dist/cjs/LICENSES.txt`,
  licences([
    ...[...chunks, ...clientChunks].flatMap(({ moduleIds }) => moduleIds),
    ...dashboardFiles,
  ]),
);

// Declarations in `dist/cjs` are CommonJS to TypeScript, and the ES modules re-export them.
// TypeScript's old `node10` resolution cannot follow the Node client's re-exports, so its copy of the
// declarations names the package that declares those types.
mkdirSync(`${root}/dist/cjs/node10`);
for (const name of Object.keys(LIBRARY)) {
  const declarations = readFileSync(`${root}/api/${name}.d.ts`, "utf8");
  writeFileSync(`${root}/dist/cjs/${name}.d.ts`, declarations);
  writeFileSync(
    `${root}/dist/cjs/node10/${name}.d.ts`,
    declarations.replace("from '@nats-io/transport-node'", "from '@nats-io/nats-core'"),
  );
  writeFileSync(`${root}/dist/esm/${name}.d.ts`, `export * from "../cjs/${name}.js";\n`);
}

rmSync(`${root}/dist/bin`, { recursive: true, force: true });
mkdirSync(`${root}/dist/bin`);
for (const folder of ["bin", "cjs"]) {
  writeFileSync(`${root}/dist/${folder}/package.json`, '{ "type": "commonjs" }\n');
}
/** What a server runs, each after what it requires. */
const started = ["base", "server-cli"].map((name) => {
  // Other chunks are named after a source file, and the launcher would run such a namesake.
  const [chunk, other] = chunks.filter((one) => one.name === name);
  if (chunk === undefined || other !== undefined)
    throw new Error(`there must be exactly one chunk "${name}"`);
  return `require.resolve("../cjs/${chunk.fileName}")`;
});
for (const name of COMMANDS) {
  const preload = [
    requireNode(name, Number(manifest.engines.node.replace(">=", ""))),
    ENABLE_CODE_CACHE,
  ];
  if (name === "frond-server")
    preload.push(`require("../cjs/warm-code.js").loadWarm([${started.join(", ")}]);`);
  writeFileSync(`${root}/dist/bin/${name}.js`, `#!/usr/bin/env node\n${launcher(name, preload)}`);
  chmodSync(`${root}/dist/bin/${name}.js`, 0o755);
}
