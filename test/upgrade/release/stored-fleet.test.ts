/** The roster, a fleet's streams, the command queue and the `spool-dirs` that a release wrote open whole. */
import { deepEqual, equal } from "node:assert/strict";
import { createHash } from "node:crypto";
import { readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "node:test";
import type { Device, Server } from "../../../src/server/index.ts";
import { PATIENT, until } from "../../support/until.ts";
import { copyOf, fieldsOf, releasesWith } from "./releases.ts";
import { commandHub, COMMANDS, frondFleet, type ListRow, pump } from "./sample-commands.ts";
import { deviceIn, fleetHub, sortedDevices } from "./sample-fleet.ts";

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
    const [old = "", moved] = [/\/[^"]+/.exec(text)?.[0], join(home, "first", "spool")];
    equal(name, nameOf(old));
    rmSync(join(records, name));
    writeFileSync(join(records, nameOf(moved)), text.replace(old, moved));

    const device = await deviceIn(home, "second");
    t.after(() => device.stop());
    equal(device.spools[0]?.msgs, 3);
  });
}

/** Subscribes, and expects the sample's commands of these kinds, in order for each subject. */
async function expectCommands(device: Server, ...kinds: (keyof typeof COMMANDS)[]): Promise<void> {
  const expected = kinds.flatMap((kind) =>
    COMMANDS[kind].map((part, i) => [`commands.pump.${part}`, `${kind} ${i}`, "bar"]),
  );
  const got: string[][] = [];
  device.subscribe("commands.>", (message) => {
    got.push([message.subject, message.string(), ...(message.headers.get("Unit") ?? [])]);
  });
  await until("the commands", () => got.length >= expected.length);
  const bySubject = ([a = ""]: string[], [b = ""]: string[]) => a.localeCompare(b);
  deepEqual(got.toSorted(bySubject), expected.toSorted(bySubject));
}

for (const release of releasesWith("command-queue")) {
  test(`${release}: a command queue delivers its commands without the hub`, async (t) => {
    const device = await pump(copyOf(release, "command-queue"));
    t.after(() => device.stop());
    await expectCommands(device, "queued");
  });

  test(`${release}: a fleet's streams list their devices and statuses`, async (t) => {
    const rows: ListRow[] = JSON.parse(readFileSync(copyOf(release, "fleet-streams.json"), "utf8"));
    const hub = await commandHub(copyOf(release, "fleet-streams"));
    t.after(() => hub.stop());
    const { code, out } = await frondFleet(hub, "--json");
    const listed = (JSON.parse(out) as ListRow[]).map((row, i) => fieldsOf(row, rows[i] ?? {}));
    deepEqual([code, listed], [1, rows]);
  });

  for (const repeatsInit of [false, true]) {
    const when = repeatsInit ? "after another frond fleet init" : "unchanged";
    test(`${release}: a fleet's consumer and permissions serve a device, ${when}`, async (t) => {
      const hub = await commandHub(copyOf(release, "fleet-streams"));
      t.after(() => hub.stop());
      if (repeatsInit) equal((await frondFleet(hub, "init", "pump")).code, 0);
      const device = await pump(copyOf(release, "command-queue"), hub);
      t.after(() => device.stop());
      await expectCommands(device, "queued", "waiting");
      await until("the acknowledgements", async () => {
        const options = { ...PATIENT, account: "FLEET" };
        const info = await hub.request("$JS.API.CONSUMER.INFO.FLEET_COMMANDS.pump", "", options);
        return JSON.parse(info.string()).ack_floor.stream_seq === 5;
      });
    });
  }
}
