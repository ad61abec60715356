/** Follows docs/fleets/fleet-setup.md to restore the office, undo a revocation and retire a device. */
import { deepEqual, match } from "node:assert/strict";
import { test } from "node:test";
import { blockOf } from "./generated/manual.ts";
import { reload, Site, stop } from "./generated/site.ts";
import { natsCli, nsc, skipWithout } from "./servers.ts";

const block = (words: string): string => blockOf("fleets/fleet-setup", words);

const skip = skipWithout(natsCli) || skipWithout(nsc);

test("the office's recipes work as printed", { skip }, async (t) => {
  const site = await Site.create(t);
  const hub = await site.startHub();
  site.run("frond fleet issue acme pump-1 pump-2");
  for (const name of ["pump-1", "pump-2"]) site.install(name);
  const neighbour = await site.start("pump-2");
  await site.publish("level", "1");
  await site.stored(1);
  await stop(neighbour);
  const device = await site.start("pump-1");

  await t.test("the folder and the key store restore the context", async () => {
    site.run("rm -r .config");
    site.refuses("frond --context acme fleet", /context/);
    site.run(block("```sh\nfrond fleet create acme\n```"));
    await site.lists("pump-1", { state: "online" });
  });

  await t.test("a revoked device returns with its readings, without a visit", async () => {
    site.run("frond fleet revoke acme pump-1");
    await device.said(/Revoked|Authorization Violation/i);
    await site.publish("level", "2");
    const steps = block("revocations delete-user").replace(
      /sudo (.*) hub\.example\.com\.tar/,
      "$1 acme/hubs/localhost.tar --dir hub",
    );
    match(site.run(steps), /has removed saved revocations/);
    await reload(hub);
    await site.stored(2);
  });

  await t.test("forget keeps the readings, and the purge deletes only that device's", async () => {
    await stop(device);
    const [forget = "", purge = ""] = block("stream purge").split("\n");
    site.run(`frond fleet revoke acme pump-1; ${forget}`);
    deepEqual(await site.stored(2), { "telemetry.pump-1.level": 1, "telemetry.pump-2.level": 1 });
    site.run(purge);
    deepEqual(await site.stored(1), { "telemetry.pump-2.level": 1 });
  });
});
