/** "Retire a device" of the manual, as printed, at a generated Frond hub. */
import { deepEqual } from "node:assert/strict";
import { test } from "node:test";
import { samplesOf } from "../../support/prometheus.ts";
import { blockOf } from "./manual.ts";
import { Site, stop } from "./site.ts";

test("a retired device leaves the hub's metrics, and an offline one stays", async (t) => {
  const site = await Site.create(t);
  await site.startHub();
  site.run("frond fleet issue acme pump-1 pump-2");
  for (const name of ["pump-1", "pump-2"]) {
    site.install(name);
    const device = await site.start(name);
    await site.lists(name, { state: "online" });
    await stop(device);
    await site.lists(name, { state: "offline" });
  }
  const [atOffice] = blockOf("fleet-setup", "acme fleet forget").split("\n");
  site.run(`frond fleet revoke acme pump-1; ${atOffice}`);
  const atHub = blockOf("fleet-setup", "sudo frond fleet forget");
  site.run(`cd hub; ${atHub.replaceAll(/sudo |\/etc\/frond\//g, "")}`);
  const response = await fetch(`http://127.0.0.1:${site.ports.monitorPort}/metrics`);
  const series = samplesOf(await response.text()).named("frond_device_up");
  deepEqual(
    series.map(({ labels }) => labels["name"]),
    ["pump-2"],
  );
});
