/** A store whose path leads to another folder since its start must leave that folder alone. */
import { deepEqual, match, throws } from "node:assert/strict";
import { mkdirSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import type { Completion } from "../../../src/storage/index.ts";
import { openNodeDisk } from "../../../src/storage/node/index.ts";
import { directory } from "../../../src/testing/servers/directory.ts";

const outcome = (start: (done: Completion) => void): Promise<string> =>
  new Promise((resolve) => start((error) => resolve(error?.message ?? "done")));

// Windows cannot rename a folder that is in use.
const options = { skip: process.platform === "win32" };

test("nothing changes a volume that is mounted over the store", options, async (t) => {
  const root = join(directory(), "store");
  const disk = await openNodeDisk(root);
  t.after(() => disk.close());
  renameSync(root, `${root}.hidden`);
  mkdirSync(root);
  writeFileSync(join(root, "old"), "kept");

  const write = (path: string) => outcome((done) => disk.write(path, 0, Uint8Array.of(1), done));
  const MOUNTED = /mounted over since the start; restart the server/;
  for (const path of ["old", "new", "folder/new"]) match(await write(path), MOUNTED);
  match(await outcome((done) => disk.remove("old", done)), MOUNTED);
  throws(() => disk.rename("old", "moved"), MOUNTED);
  throws(() => disk.truncate("old", 0), MOUNTED);
  deepEqual([readdirSync(root), readFileSync(join(root, "old"), "utf8")], [["old"], "kept"]);

  rmSync(root, { recursive: true });
  renameSync(`${root}.hidden`, root);
  match(await write("new"), /done/);
});
