/** The recipes "Only port 443" and "Replace the authority", as printed, on a fleet with fronts. */
import { doesNotMatch, notEqual, ok } from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { test } from "node:test";
import { reservePorts } from "../../support/ports.ts";
import { blockOf } from "../generated/manual.ts";
import { natsServer, skipWithout } from "../servers.ts";
import { eventually, FrontedFleet, type Machine } from "./site.ts";

/** Installs each machine's newest archive and restarts it, one at a time. */
async function installInTurn(fleet: FrontedFleet, machines: readonly Machine[]): Promise<void> {
  for (const machine of machines) {
    await fleet.run(`frond fleet install acme/hubs/${machine.host}.tar --dir ${machine.folder}`);
    await machine.stop();
    await machine.start();
    await machine.healthy();
  }
  await fleet.catchesUp();
}

test("the recipes work with fronts", { skip: skipWithout(natsServer) }, async (t) => {
  const fleet = await FrontedFleet.start(t, { devices: ["pump-1"] });
  const { site, members, fronts } = fleet;
  const machines = [...members, ...fronts];
  const endFlow = fleet.flow();
  const follow = async (words: string): Promise<void> => {
    for (const line of blockOf("fleets/fleet-recipes", words).trim().split("\n"))
      if (line.startsWith("sudo")) await installInTurn(fleet, machines);
      else await fleet.run(line);
  };

  await t.test("every machine and the device move to a new authority", async () => {
    await follow("--authority 2");
    await site.lists("pump-1", { config: 1 });
    await follow("acme/retired");
    const authority = new X509Certificate(site.read("acme/ca2.pem"));
    for (const { folder } of machines)
      ok(new X509Certificate(site.read(`${folder}/hub.pem`)).verify(authority.publicKey), folder);
    for (const front of fronts)
      await eventually(
        () =>
          `the routes of ${front.host}:\n${fronts.map(({ running }) => running.text).join("\n")}`,
        async () => (await front.monitor(`healthz?members=${machines.length}`)).status === "ok",
      );
    await fleet.catchesUp();
    await fleet.answers("new-authority");
  });

  await t.test("a device reaches each front over WebSocket, from front.conf", async () => {
    const [wss, blocked] = await reservePorts(2);
    // The fronts share this machine, so each takes only its own address.
    const block = blockOf("fleets/fleet-recipes", "websocket {").replace(
      "443",
      `${wss}, host: $INTERFACE`,
    );
    site.write("acme/front.conf", site.read("acme/front.conf") + block);
    doesNotMatch(await fleet.run("frond fleet create acme"), /warning/i);
    await installInTurn(fleet, fronts);
    const urls = fronts.flatMap(({ host }) => [`tls://${host}:${blocked}`, `wss://${host}:${wss}`]);
    site.edit("acme/device.conf", /urls: .*/, `urls: ${JSON.stringify(urls)}`);
    await fleet.addDevices("pump-2");
    const device = fleet.devices[1];
    ok(device);
    const first = await fleet.frontOf(device);
    await site.lists("pump-2", { hub_url: `wss://${first.host}:${wss}` });
    await first.stop();
    await fleet.catchesUp();
    const second = await fleet.frontOf(device);
    notEqual(second, first);
    await site.lists("pump-2", { hub_url: `wss://${second.host}:${wss}` });
  });

  endFlow();
  await fleet.assertEachReadingOnce();
});
