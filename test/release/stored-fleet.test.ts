/** The roster, its `forget` requests and the `spool-dirs` that a release wrote open whole. */
import { deepEqual, equal } from "node:assert/strict";
import { createHash } from "node:crypto";
import { readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "node:test";
import type { Device } from "../../src/server/index.ts";
import { copyOf, releasesWith } from "./releases.ts";
import { deviceIn, fleetHub, sortedDevices } from "./sample-fleet.ts";

/** The fields that a release recorded. A later build may add more. */
const fieldsOf = (device: Device | undefined, like: object) =>
  Object.fromEntries(Object.entries(device ?? {}).filter(([key]) => key in like));

for (const release of releasesWith("roster")) {
  const recorded: Device[] = JSON.parse(readFileSync(copyOf(release, "roster.json"), "utf8"));

  test(`${release}: a roster keeps every device with its waiting commands`, async (t) => {
    const storeDir = copyOf(release, "roster");
    rmSync(join(storeDir, "roster/forget"), { recursive: true });
    for (const start of ["first start", "after this build has written to the store"]) {
      const hub = await fleetHub(storeDir);
      t.after(() => hub.stop());
      const devices = await sortedDevices(hub);
      deepEqual(
        devices.map((one) => fieldsOf(one, recorded[0] ?? {})),
        recorded,
        start,
      );
      deepEqual(
        hub.spools.flatMap((spool) => spool.peek().map(({ subject }) => subject)).sort(),
        recorded.map(({ login }) => `commands.${login}`),
      );
      await hub.stop();
    }
  });

  test(`${release}: requests to forget are applied at the next start`, async (t) => {
    const storeDir = copyOf(release, "roster");
    const hub = await fleetHub(storeDir);
    t.after(() => hub.stop());
    deepEqual(
      (await sortedDevices(hub)).map(({ login, spool }) => [login, spool?.msgs]),
      [
        ["north-1", 1],
        ["north-2", 1],
      ],
    );
    deepEqual([hub.spools.length, readdirSync(join(storeDir, "roster/forget"))], [2, []]);
  });
}

for (const release of releasesWith("spool-dirs")) {
  test(`${release}: a record in spool-dirs leads to the backlog of an old store_dir`, async (t) => {
    const home = copyOf(release, "spool-dirs");
    // A record holds an absolute path, so the test must rewrite it for the copy's place.
    const hashOf = (path: string) => createHash("sha256").update(path).digest("hex").slice(0, 16);
    const nameOf = (spools: string) => `${hashOf(dirname(dirname(spools)))}-${hashOf(spools)}`;
    const records = join(home, "state/spool-dirs");
    const [name = ""] = readdirSync(records);
    const text = readFileSync(join(records, name), "utf8");
    const [old = "", moved] = [text.split("\n")[1], join(home, "first", "spool")];
    equal(name, nameOf(old));
    rmSync(join(records, name));
    writeFileSync(join(records, nameOf(moved)), text.replace(old, moved));

    const device = await deviceIn(home, "second");
    t.after(() => device.stop());
    equal(device.spools[0]?.msgs, 3);
  });
}
