/** An ext4 file system on a loop device of its own, whose counters show what a card would be written. */
import { execFile, spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { promisify } from "node:util";

const IMAGE_BYTES = 128 * 1024 * 1024;
const SECTOR_BYTES = 512;
/** The layout of a file system of a card's size. Lazy initialisation would write in the background. */
const LAYOUT = ["-T", "default", "-E", "lazy_itable_init=0,lazy_journal_init=0"];

/** @param {string} command @param {...string} args */
async function run(command, ...args) {
  const env = { ...process.env, PATH: `${process.env["PATH"]}:/usr/sbin:/sbin` };
  return (await promisify(execFile)(command, args, { env })).stdout.trim();
}

/** The completed write operations of a block device, and their bytes. @param {string} device */
export function diskCounters(device) {
  const fields = readFileSync(`/sys/block/${device}/stat`, "latin1").trim().split(/\s+/);
  return { writes: Number(fields[4]), bytes: SECTOR_BYTES * Number(fields[6]) };
}

/**
 * Mounts a new file system with the default options. That needs Linux and root.
 * @returns {Promise<{ folder: string, device: string, bytesWritten: () => number, remove: () => void } | Error>}
 */
export async function mountLoopDevice(size = IMAGE_BYTES) {
  const parent = mkdtempSync(join(tmpdir(), "frond-bench-card-"));
  const [image, folder] = [join(parent, "image"), join(parent, "mount")];
  try {
    mkdirSync(folder);
    writeFileSync(image, "");
    truncateSync(image, size);
    await run("mkfs.ext4", "-q", ...LAYOUT, image);
    // The kernel frees such a device when it is unmounted.
    await run("mount", "-o", "loop", image, folder);
  } catch (error) {
    rmSync(parent, { recursive: true, force: true });
    return new Error(`no loop device: ${String(error)}`);
  }
  const remove = () => {
    process.off("exit", remove);
    spawnSync("umount", ["--lazy", folder]);
    rmSync(parent, { recursive: true, force: true });
  };
  process.on("exit", remove);
  const device = basename(await run("findmnt", "-n", "-o", "SOURCE", folder));
  return { folder, device, bytesWritten: () => diskCounters(device).bytes, remove };
}
