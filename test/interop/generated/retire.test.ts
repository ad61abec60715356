/** "Retire a device" of the manual, as printed, at a generated Frond hub. */
import { deepEqual, equal, match } from "node:assert/strict";
import { test } from "node:test";
import { samplesOf } from "../../support/prometheus.ts";
import { frondServer, natsServer, skipWithout, until } from "../servers.ts";
import { blockOf } from "./manual.ts";
import { reload, Site, stop } from "./site.ts";
import type { Problem } from "../../../src/fleet/contract/problems.ts";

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
  const [atOffice] = blockOf("fleets/fleet-setup", "acme fleet forget").split("\n");
  site.run(`frond fleet revoke acme pump-1; ${atOffice}`);
  const atHub = blockOf("fleets/fleet-setup", "sudo frond fleet forget");
  site.run(`cd hub; ${atHub.replaceAll(/sudo |\/etc\/frond\//g, "")}`);
  const response = await fetch(`http://127.0.0.1:${site.ports.monitorPort}/metrics`);
  const series = samplesOf(await response.text()).named("frond_device_up");
  deepEqual(
    series.map(({ labels }) => labels["name"]),
    ["pump-2"],
  );
});

const codesOf = (site: Site, name: string): string[] =>
  JSON.parse(site.shell(`frond --context acme fleet ls ${name} --json`).stdout)[0].problems.flatMap(
    ({ code, scope }: Problem) => (scope === "device" ? code : []),
  );

for (const kind of [frondServer, natsServer])
  test(
    `below ${kind.name}, the page revokes only a drained device, and the list shows the revocation`,
    { skip: skipWithout(kind) },
    async (t) => {
      const site = await Site.create(t);
      const hub = await site.startHub(kind);
      site.run("frond fleet issue acme pump-1 pump-2");
      site.install("pump-1");
      await site.start("pump-1");
      await site.lists("pump-1", { state: "online" });
      const { config } = await site.api("STREAM.INFO.READINGS");
      await site.api("STREAM.UPDATE.READINGS", { ...config, max_msgs: 1, discard: "new" });
      await site.publish("tank", "1", "2", "3");
      await site.stored(1);
      const drainAndRevoke = blockOf("fleets/fleet-setup", "&& frond fleet revoke");
      match(site.shell(drainAndRevoke).text, /waiting/);
      await site.lists("pump-1", { state: "online" });
      await site.api("STREAM.UPDATE.READINGS", config);
      await site.stored(3);
      const { text } = await until("the revocation", () => {
        const result = site.shell(drainAndRevoke);
        return /revocation|Revoked/.test(result.text) && result;
      });
      match(text, /0 readings waited on pump-1 at its last status/);
      if (kind === natsServer) {
        // This hub admits the device until it has its new archive.
        await site.publish("tank", "4");
        await site.stored(4);
        site.run("frond fleet install acme/hubs/localhost.tar --dir hub");
        await reload(hub);
      }
      await site.lists("pump-1", { state: "offline" });
      deepEqual([codesOf(site, "pump-1"), codesOf(site, "pump-2")], [["credentials_revoked"], []]);
      if (kind === frondServer) return;
      site.run("frond fleet issue acme pump-1 --replace");
      deepEqual(codesOf(site, "pump-1"), []);
    },
  );

test("revoke counts a backlog, the hub shows its refusals, and a replacement is not taken for revoked", async (t) => {
  const site = await Site.create(t);
  const hub = await site.startHub();
  site.run("frond fleet issue acme pump-1");
  site.install("pump-1");
  await site.api("STREAM.DELETE.READINGS");
  let device = await site.start("pump-1");
  await site.publish("tank", "1", "2", "3");
  await stop(device);
  device = await site.start("pump-1");
  const row = () => JSON.parse(site.shell("frond --context acme fleet ls --json").stdout)[0];
  await until("the backlog in the status", () => row().backlog?.msgs === 3);
  match(site.run("frond fleet revoke acme pump-1"), /3 readings waited on pump-1/);
  await hub.said(/authentication error - the login "pump-1" is revoked/);
  match(site.shell("cd hub; frond fleet -c server.conf").text, /credentials revoked, last refused/);
  match(row().problems[0].text, /revoked, and the hub last refused it/);

  await stop(device);
  site.run("frond fleet issue acme pump-1 --replace");
  site.run("frond fleet install acme/devices/pump-1.tar --dir pump-1 --force");
  device = await site.start("pump-1");
  await site.stored(3);
  await stop(device);
  await site.lists("pump-1", { state: "offline" });
  equal(codesOf(site, "pump-1").includes("credentials_revoked"), false);
});
