/** The commands of an npm installation take compiled code only from a folder that no other user controls. */
import { deepEqual, equal } from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { chmodSync, chownSync, mkdirSync, readdirSync, realpathSync, symlinkSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { directory } from "../../../src/testing/servers/directory.ts";
import { repoPath, repoUrl } from "../../support/root.ts";

const { ENABLE_CODE_CACHE }: { ENABLE_CODE_CACHE: string } = await import(
  repoUrl("scripts/compile/launchers.mjs").href
);
const [ROOT_USER, USER, OTHER] = [0, 61_234, 61_235];
const AS_ROOT = { skip: process.geteuid?.() !== 0 && "it needs root" };

/** The folder that a process of this user chooses for its cache, or null. */
function cacheOf(uid: number, temporary: string, variables = {}): string | null {
  const program = `process.setuid(${uid}); ${ENABLE_CODE_CACHE}
    process.stdout.write(require("node:module").getCompileCacheDir() ?? "")`;
  const env = { TMPDIR: temporary, ...variables };
  const folder = execFileSync(process.execPath, ["-e", program], { env, encoding: "utf8" });
  return folder === "" ? null : dirname(folder);
}

function folderOf(uid: number, path: string, mode: number): string {
  mkdirSync(path, { recursive: true });
  chownSync(path, uid, uid);
  chmodSync(path, mode);
  return path;
}

const sharedFolder = (): string => folderOf(ROOT_USER, realpathSync(directory()), 0o1777);
const ownFolder = (temporary: string, uid: number): string =>
  join(temporary, `node-compile-cache-${uid}`);

test("each user keeps a cache, whoever owns Node's shared folder", AS_ROOT, () => {
  const temporary = sharedFolder();
  folderOf(OTHER, join(temporary, "node-compile-cache"), 0o777);
  for (const uid of [USER, ROOT_USER, USER])
    equal(cacheOf(uid, temporary), ownFolder(temporary, uid));
});

test("a folder or a link that another user has prepared is not used", AS_ROOT, () => {
  for (const uid of [ROOT_USER, USER]) {
    const [foreign, open, linked] = [sharedFolder(), sharedFolder(), sharedFolder()];
    folderOf(OTHER, ownFolder(foreign, uid), 0o700);
    folderOf(uid, ownFolder(open, uid), 0o777);
    symlinkSync(folderOf(uid, join(linked, "target"), 0o700), ownFolder(linked, uid));
    for (const temporary of [foreign, open, linked]) equal(cacheOf(uid, temporary), null);
  }
});

test("root has no cache below a folder that another user can change", AS_ROOT, () => {
  const users = folderOf(USER, sharedFolder(), 0o700);
  const below = folderOf(ROOT_USER, join(users, "tmp"), 0o1777);
  const open = folderOf(ROOT_USER, sharedFolder(), 0o777);
  for (const temporary of [users, below, open]) {
    deepEqual(
      [cacheOf(ROOT_USER, temporary), cacheOf(USER, temporary)],
      [null, ownFolder(temporary, USER)],
    );
  }
});

test("Node's variables still move the cache, or turn it off", AS_ROOT, () => {
  const [temporary, chosen] = [sharedFolder(), sharedFolder()];
  equal(cacheOf(ROOT_USER, temporary, { NODE_COMPILE_CACHE: chosen }), chosen);
  equal(cacheOf(ROOT_USER, temporary, { NODE_DISABLE_COMPILE_CACHE: "1" }), null);
});

test("both commands choose their folder in this way", AS_ROOT, () => {
  for (const command of ["frond", "frond-server"]) {
    const env = { TMPDIR: sharedFolder() };
    execFileSync(process.execPath, [repoPath(`dist/bin/${command}.js`), "--version"], { env });
    deepEqual(readdirSync(env.TMPDIR), ["node-compile-cache-0"]);
  }
});
