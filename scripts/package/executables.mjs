/** Embeds the built commands in Node's binary, with Node's single-executable support. */
import { execFile, execFileSync, spawnSync } from "node:child_process";
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { build } from "rolldown";
import { COMMANDS, launcher } from "../compile/launchers.mjs";
import { licences } from "../compile/licences.mjs";
import { NODE_VERSION, OWN_TARGET, pinnedNode } from "../pinned-node.mjs";
import { stripped } from "./strip.mjs";
import { withTrainingFleet } from "./training-fleet.mjs";

const root = fileURLToPath(new URL("../..", import.meta.url));
const read = (/** @type {string[]} */ ...path) => readFileSync(join(...path), "utf8");

/**
 * The words that start a Linux program of an architecture here: none, or Debian's `qemu-user` with
 * its cross libraries. Null if this machine cannot run it.
 * @param {string} arch
 */
function emulatorFor(arch) {
  if (`linux-${arch}` === OWN_TARGET) return [];
  const cpu = arch === "arm64" ? "aarch64" : "x86_64";
  const [qemu, libraries] = [`qemu-${cpu}`, `/usr/${cpu}-linux-gnu`];
  const hasLibraries = ["libstdc++.so.6", "libatomic.so.1"].every((name) =>
    existsSync(join(libraries, "lib", name)),
  );
  return hasLibraries && spawnSync(qemu, ["--version"]).status === 0
    ? [qemu, "-L", libraries]
    : null;
}

/** @param {string} folder */
function assetNames(folder) {
  return readdirSync(folder, { recursive: true, encoding: "utf8" })
    .filter((name) => /\.js(\.cache)?$/.test(name))
    .map((name) => name.replaceAll("\\", "/"));
}

/**
 * Writes the files that `src/cli/executable.ts` loads. Returns the licences of the packages in them.
 * @param {string} folder
 */
async function writeAssets(folder) {
  cpSync(join(root, "dist/cjs"), join(folder, "cjs"), { recursive: true });
  mkdirSync(join(folder, "bin"));
  for (const name of COMMANDS) writeFileSync(join(folder, `bin/${name}.js`), launcher(name));
  const require = createRequire(import.meta.url);
  const packages = Object.keys(JSON.parse(read(root, "package.json")).dependencies);
  const { output } = await build({
    input: Object.fromEntries(packages.map((name) => [name, require.resolve(name)])),
    platform: "node",
    output: {
      dir: join(folder, "packages"),
      format: "cjs",
      dynamicImportInCjs: false,
      minify: { mangle: { keepNames: true } },
    },
  });
  for (const name of assetNames(folder)) {
    const code = read(folder, name).replace(/^#!/, "//");
    writeFileSync(
      join(folder, name),
      `(function (exports, require, module, __filename, __dirname) { ${code}\n})`,
    );
  }
  await build({
    input: join(root, "src/cli/executable.ts"),
    tsconfig: false,
    platform: "node",
    output: { file: join(folder, "loader.js"), format: "cjs" },
  });
  return licences(output.flatMap((file) => (file.type === "chunk" ? file.moduleIds : [])));
}

/**
 * V8 accepts compiled code only from the same build of Node, so the target's own Node must run.
 * @param {string} arch
 * @param {string} folder
 */
async function writeCodeCache(arch, folder) {
  const emulator = emulatorFor(arch);
  if (emulator === null) {
    console.log(
      `This machine cannot run linux-${arch}, so those files have no code cache and start more slowly.`,
    );
    return;
  }
  const script = join(root, "scripts/package/code-cache.mjs");
  const [program, ...args] = [...emulator, pinnedNode(`linux-${arch}`), script, folder];
  await withTrainingFleet(async ({ device, devicePort, hubMonitor }) => {
    await promisify(execFile)(program, [...args, String(devicePort), hubMonitor], {
      cwd: device,
      timeout: 300_000,
      // V8 rejects code that was compiled under other flags, which `NODE_OPTIONS` could set.
      env: { HOME: device, PATH: process.env["PATH"] },
    });
  });
}

/**
 * @param {string} arch
 * @param {string} into
 */
export async function buildExecutables(arch, into) {
  const node = pinnedNode(`linux-${arch}`);
  const folder = mkdtempSync(join(tmpdir(), "frond-package-"));
  try {
    const ofPackages = await writeAssets(folder);
    await writeCodeCache(arch, folder);
    const executable = stripped(node, arch, join(folder, "node"));
    const assets = Object.fromEntries(assetNames(folder).map((name) => [name, name]));
    const files = COMMANDS.map((name) => {
      const output = join(into, name);
      writeFileSync(
        join(folder, "main.js"),
        `${read(folder, "loader.js")}\nexports.runCommand("${name}");\n`,
      );
      const config = {
        main: "main.js",
        executable,
        output,
        assets,
        disableExperimentalSEAWarning: true,
        // The server uses `node:ffi`. A flag of V8 would invalidate the code caches.
        execArgv: ["--disable-warning=ExperimentalWarning"],
      };
      writeFileSync(join(folder, "sea.json"), JSON.stringify(config));
      execFileSync(pinnedNode(OWN_TARGET), ["--build-sea", "sea.json"], {
        cwd: folder,
        stdio: "pipe",
        encoding: "utf8",
      });
      return output;
    });
    const ofNode = `Node.js ${NODE_VERSION}\n\n${read(node, "../../LICENSE")}`;
    const ofFrond = [read(root, "NOTICE"), read(root, "LICENSE")];
    const texts = [...ofFrond, read(folder, "cjs/LICENSES.txt"), ofPackages, ofNode];
    return { files, licences: texts.join(`\n${"-".repeat(80)}\n\n`) };
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}
