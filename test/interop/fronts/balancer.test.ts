/** Follows "Behind a balancer" of docs/fleets/large-fleets.md, and runs the probes of docs/operating/operations.md on a front that is cut off. */
import { deepEqual, match, ok } from "node:assert/strict";
import { test } from "node:test";
import { reservePorts } from "../../support/ports.ts";
import { haproxy } from "../fleet-cluster.ts";
import { blockOf } from "../generated/manual.ts";
import { frondServer, installed, natsServer, Running, skipWithout } from "../servers.ts";
import { eventually, FrontedFleet, proxyRoutes } from "./site.ts";

const BALANCER = "127.0.0.6";
const options = { skip: skipWithout(natsServer, haproxy, installed("wget")) };

/** Makes the manual's edit. The fronts share this machine, so each gets its own port. */
async function openMonitoring(fleet: FrontedFleet): Promise<number[]> {
  const ports = await reservePorts(fleet.fronts.length);
  for (const [i, front] of fleet.fronts.entries()) {
    const line = blockOf("fleets/large-fleets", "http: ").replace("8222", `${ports[i]}`);
    fleet.site.edit("acme/front.conf", /^http: .*\n/m, line);
    const created = await fleet.run(`frond fleet create acme --alias ${BALANCER}`);
    match(created, /monitoring port has no login/);
    await fleet.run(`frond fleet install acme/hubs/${front.host}.tar --dir ${front.folder}`);
    await front.stop();
    await front.start();
  }
  return ports;
}

test("a front that is cut off is alive, and a balancer avoids it", options, async (t) => {
  const fleet = await FrontedFleet.start(t, { devices: [] });
  const { site } = fleet;
  const [cut, spare] = fleet.fronts;
  ok(cut && spare);
  const ports = await openMonitoring(fleet);
  const proxies = await proxyRoutes(t, cut);
  const { leafPort } = site.ports;
  let section = blockOf("fleets/large-fleets", "listen fronts")
    .replace("bind :", `bind ${BALANCER}:`)
    .replaceAll("7422", `${leafPort}`);
  for (const [i, { host }] of fleet.fronts.entries())
    section = section
      .replace(`front-${i + 1}.example.com`, host)
      .replace("port 8222", `port ${ports[i]}`);
  site.write("haproxy.cfg", section);
  const balancer = new Running(t, [...haproxy.command, "-db", "-f", "haproxy.cfg"], site.dir);
  site.edit("acme/device.conf", /urls: .*/, `urls: ["tls://${BALANCER}:${leafPort}"]`);

  const liveness = blockOf("operating/operations", "wget").replace("8222", `${ports[0]}`);
  const healthcheck = `cd ${cut.folder}; "${frondServer.command.join('" "')}" -c server.conf --healthcheck`;
  const probes = async () => [
    (await fleet.shell(healthcheck)).code,
    (await fleet.shell(liveness)).code,
  ];
  await eventually("both probes", async () => (await probes()).every((code) => code === 0));

  for (const proxy of proxies) {
    proxy.refuse(true);
    proxy.cut();
  }
  await balancer.said(/front-1 is DOWN.*code: 503/);
  deepEqual(await probes(), [1, 0]);
  await fleet.addDevices("pump-1", "pump-2");
  await fleet.catchesUp();
  match(await (await fetch(`http://${spare.host}:${ports[1]}/leafz`)).text(), /"leafnodes": ?2\b/);

  const { length } = balancer.text;
  for (const proxy of proxies) proxy.refuse(false);
  await eventually("the front's return", async () =>
    balancer.text.includes("front-1 is UP", length),
  );
  await spare.stop();
  await fleet.assertEachReadingOnce();
});
