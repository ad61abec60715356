/** The Debian package's `restart-server` can run again after an interruption at any step. */
import { deepEqual } from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { directory } from "../../src/testing/servers/directory.ts";
import { repoUrl } from "../support/root.ts";

const COUNTED = `left=$(cat "$ROOT/steps"); echo $((left - 1)) >"$ROOT/steps"
[ "$left" != 0 ] || { kill -KILL $PPID; exit; }`;
const STAND_INS = {
  "deb-systemd-invoke": "exec systemctl restart",
  systemctl: `is_refused() { [ -e "$ROOT/mistake" ] && [ "$(cat "$ROOT/usr/bin/frond-server")" = new ]; }
case "$*" in
  restart*) ! is_refused ;;
  *ActiveState*) is_refused && echo failed || echo active ;;
  *ExecMainStatus*) is_refused && echo 78 || echo 0 ;;
esac`,
  ln: `${COUNTED}\nexec /bin/ln "$@"`,
  mv: `${COUNTED}\nexec /bin/mv "$@"`,
  sync: COUNTED,
};

/** An update to a version that refuses the configuration. */
function refusedUpdate() {
  const root = directory();
  const write = (name: string, text: string): void =>
    writeFileSync(join(root, name), text, { mode: 0o755 });
  let script = readFileSync(repoUrl("scripts/package/debian/restart-server"), "utf8");
  for (const folder of ["/usr/bin", "/usr/lib/frond", "/run/systemd/system", "/tools"]) {
    mkdirSync(root + folder, { recursive: true });
    script = script.replaceAll(folder, root + folder);
  }
  for (const [name, body] of Object.entries(STAND_INS))
    write(`tools/${name}`, `#!/bin/sh\n${body}\n`);
  write("usr/bin/frond-server", "new");
  write("usr/lib/frond/previous-server", "old");
  write("mistake", "");
  const env = { ROOT: root, PATH: `${root}/tools:${process.env["PATH"]}` };
  return {
    /** Returns the exit code and the installed version. */
    configure(steps = -1): unknown[] {
      write("steps", String(steps));
      const { status } = spawnSync("sh", ["-c", script], { env });
      return [status, readFileSync(join(root, "usr/bin/frond-server"), "utf8")];
    },
    correct: () => rmSync(join(root, "mistake")),
  };
}

test(
  "an interrupted rollback keeps the previous version, and a correction installs the new one",
  { skip: process.platform !== "linux" },
  () => {
    for (const [earlierRuns, steps] of [
      [0, 1],
      [0, 2],
      [1, 1],
      [1, 2],
      [1, 4],
    ] as const) {
      const update = refusedUpdate();
      if (earlierRuns > 0) update.configure();
      deepEqual(update.configure(steps)[0], null);
      deepEqual(update.configure(), [1, "old"]);
      update.correct();
      deepEqual(update.configure(), [0, "new"]);
    }
  },
);
