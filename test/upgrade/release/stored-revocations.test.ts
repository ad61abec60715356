/** The revocations, keys and notes that each release has saved, and the fixtures for version 1, keep their meaning. Their keys protect nothing. */
import { deepEqual, equal, ok, rejects } from "node:assert/strict";
import { readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { PATIENT, until } from "../../support/until.ts";
import { MemoryDisk } from "../../unit/service/memory-disk.ts";
import { openRegistry } from "../../unit/service/registry.ts";
import { copyOf, releasesWith } from "./releases.ts";
import { commandHub, frondFleet } from "./sample-commands.ts";
import { MIRROR, mirroringPump, planChanges } from "./sample-marks.ts";
import { logIn, savingHubIn } from "./sample-resolver.ts";

for (const release of ["format-1", ...releasesWith("saved-revocations")])
  test(`${release}: saved-revocations.json refuses a user whom the preload admits`, async () => {
    const dir = copyOf(release, "saved-revocations");
    const tryLogin = async (): Promise<void> => {
      const server = await savingHubIn(dir);
      await logIn(server, dir, "gone")
        .then((client) => client.close())
        .finally(() => server.stop());
    };
    await rejects(tryLogin(), /Authorization Violation/i);
    rmSync(join(dir, "saved-revocations.json"));
    await tryLogin();
  });

for (const release of ["format-1", ...releasesWith("refusal")])
  test(`${release}: a roster knows why and when the hub has refused a device`, async (t) => {
    const hub = await savingHubIn(copyOf(release, "refusal"), true);
    t.after(() => hub.stop());
    const [device] = await hub.fleet.list();
    deepEqual([device?.name, device?.refusal], ["pump", "revoked"]);
    ok(Number(device?.refusedAt) >= Number(device?.lastSeen));
  });

for (const release of ["format-1", ...releasesWith("revoked")])
  test(`${release}: a fleet's list shows the devices with frond.revoked`, async (t) => {
    const hub = await commandHub(copyOf(release, "revoked"));
    t.after(() => hub.stop());
    const rows: { problems: { code: string }[] }[] = JSON.parse(
      (await frondFleet(hub, "--json")).out,
    );
    deepEqual(
      rows.map(({ problems }) => problems[0]?.code),
      ["credentials_revoked", "credentials_revoked"],
    );
  });

for (const release of ["format-1", ...releasesWith("service-key")])
  test(`${release}: the account service knows an account's ML-DSA key`, async () => {
    const [dir, disk] = [copyOf(release, "service-key"), new MemoryDisk()];
    disk.journal = new Uint8Array(readFileSync(join(dir, "journal")));
    const { store } = await openRegistry(disk);
    equal(store.rows().next().value?.publicKey, readFileSync(join(dir, "key"), "utf8"));
    await store.close();
  });

for (const release of ["format-1", ...releasesWith("service-confirmed")])
  test(`${release}: the account service knows the link that has confirmed a plan`, async (t) => {
    const [dir, disk] = [copyOf(release, "service-confirmed"), new MemoryDisk()];
    disk.journal = new Uint8Array(readFileSync(join(dir, "journal")));
    const { registry, store } = await openRegistry(disk);
    t.after(() => store.close());
    const [plans, token] = [planChanges(registry), readFileSync(join(dir, "token"), "utf8")];
    equal(store.rows().next().value?.plan, "Developer");
    await rejects(plans.verify(token), { code: "CONFIRMED" });
    await rejects(plans.verify(`${token.slice(0, -1)}!`), { code: "BAD_TOKEN" });
  });

for (const release of ["format-1", ...releasesWith("mirror-note")])
  test(`${release}: a device creates the mirror that an interrupted request has deleted`, async (t) => {
    const device = await mirroringPump(copyOf(release, "mirror-note"));
    t.after(() => device.stop());
    await until("the mirror", async () => {
      const info = await device.request("$JS.API.STREAM.INFO.COPY", "", PATIENT);
      return JSON.parse(info.string()).config?.max_msgs === MIRROR.max_msgs;
    });
  });
