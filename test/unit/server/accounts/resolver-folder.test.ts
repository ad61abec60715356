/** Loading a configuration, as `-t` does, only tests the resolver's folder. */
import { deepEqual, throws } from "node:assert/strict";
import { readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { loadConfig } from "../../../../src/config/index.ts";
import { nodeHost } from "../../../../src/platform/host.ts";
import { directory } from "../../../../src/testing/servers/directory.ts";

test("a check creates no folder, and refuses a path at or below a file", () => {
  const folder = directory();
  const file = join(folder, "hub.conf");
  const load = (dir: string): unknown => {
    writeFileSync(file, `resolver { type: full, dir: ${JSON.stringify(dir)} }`);
    return loadConfig(nodeHost(), file);
  };
  load(join(folder, "volume", "accounts"));
  deepEqual(readdirSync(folder), ["hub.conf"]);
  throws(() => load(file), /accessible directory/);
  throws(() => load(join(file, "a", "b")), /not a directory/);
});
