/**
 * The Node that the executables contain. npm ships Node itself, so `.reference/node26` is filled by npm and nothing touches the system.
 */
import { spawnSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { resolve } from "node:path";
import { fileURLToPath } from "node:url";

export const NODE_VERSION = "26.15.1";
const PLATFORM = process.platform === "win32" ? "win" : process.platform;
export const OWN_TARGET = `${PLATFORM}-${process.arch}`;

/** @param {string} target such as `linux-arm64` */
function placeOf(target) {
  const name = target === OWN_TARGET ? "node26" : `node26-${target}`;
  const prefix = fileURLToPath(new URL(`../.reference/${name}`, import.meta.url));
  const program = target.startsWith("win") ? "node.exe" : "node";
  const packageName = `node-${target === "darwin-arm64" ? "bin-" : ""}${target}`;
  return {
    prefix,
    packageName,
    binary: resolve(prefix, "node_modules", packageName, "bin", program),
  };
}

/** A used clone may still have the Node of an earlier `NODE_VERSION`. @param {string} binary */
function isPinned(binary) {
  const manifest = resolve(binary, "../../package.json");
  if (!existsSync(binary) || !existsSync(manifest)) return false;
  return JSON.parse(readFileSync(manifest, "utf8")).version.replace(/^v/, "") === NODE_VERSION;
}

/**
 * The path of the binary of `NODE_VERSION` for a platform. It is installed if it is missing.
 * @param {string} target such as `linux-arm64`
 */
export function pinnedNode(target) {
  const { prefix, packageName, binary } = placeOf(target);
  if (isPinned(binary)) return binary;
  const args = ["install", "--no-save", "--no-audit", "--no-fund", "--prefix", prefix];
  // npm installs a package for another platform only with --force.
  if (target !== OWN_TARGET) args.push("--force", "--loglevel=error");
  const npm = spawnSync("npm", [...args, `${packageName}@${NODE_VERSION}`], {
    stdio: ["ignore", "inherit", "inherit"],
    shell: PLATFORM === "win",
  });
  if (npm.status !== 0 || !isPinned(binary)) {
    throw new Error(`npm could not install ${packageName}@${NODE_VERSION} into ${prefix}`);
  }
  return binary;
}
