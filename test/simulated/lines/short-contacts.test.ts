/** A silent link is replaced at once if that loses nothing, and otherwise gets time to recover. */
import { deepEqual, equal, ok } from "node:assert/strict";
import { test } from "node:test";
import { Cluster } from "./cluster.ts";
import { FleetSite } from "./fleet-site.ts";
import type { Line } from "./line.ts";
import { MINUTE, RECIPE, SECOND, Site, type SiteOptions } from "./site.ts";
import { run } from "./virtual-time.ts";

const MOBILE = { up: 1000, roundTrip: 80 };
/** The pause between attempts can take 12 s of it. */
const CONTACT = 16 * SECOND;

async function gap(line: Line, seconds: number, eachSecond: () => unknown): Promise<void> {
  line.isOn = false;
  for (let n = 0; n < seconds; n++) {
    eachSecond();
    await run(SECOND);
  }
  line.isOn = true;
}

const VEHICLES: Record<string, Partial<SiteOptions>> = {
  "default settings": {},
  "no stream at the hub": { stream: null },
  "linger and urgent": { remote: RECIPE },
  "a JetStream domain": { leaf: "jetstream { domain: edge, max_mem: 1MB }" },
};

for (const [name, options] of Object.entries(VEHICLES)) {
  test(`a vehicle sends its backlog in each short contact: ${name}`, async (t) => {
    const site = await Site.start(t, { ...MOBILE, ...options });
    await site.warmUp();
    for (const seconds of [55, 35, 110, 200]) {
      await gap(site.line, seconds, () => site.publish());
      site.line.forget();
      await run(CONTACT);
      equal(site.seen.count, site.published, `after ${seconds} s: ${site.describe()}`);
    }
    equal(site.remote.unconfirmed + site.remote.dropped, 0);
    ok(!site.log.some((line) => line.includes("are lost")));
  });
}

test("a site sends the backlog of a machine with a spool in a short contact", async (t) => {
  const site = await Site.start(t, { ...MOBILE, leafnodes: "port: 7422" });
  await site.warmUp();
  const { client } = await site.startMachine();
  await gap(site.line, 55, () => client.publish("t.a", site.body(++site.published)));
  site.line.forget();
  await run(CONTACT);
  equal(site.seen.count, site.published, site.describe());
});

const SPOOL = 'spool { subjects: "telemetry.>", store: memory }';
for (const options of [
  { remote: SPOOL },
  { remote: SPOOL, isUnrestricted: true },
  { remote: `${SPOOL}, linger: 1s` },
  { remote: "" },
]) {
  test(`a device exchanges commands and results in a short contact: ${JSON.stringify(options)}`, async (t) => {
    const site = await FleetSite.online(t, options);
    const readings = new Set<string>();
    let sent = 0;
    site.office.subscribe("telemetry.pump.>", (m) => readings.add(m.string()));
    const publish = () => options.remote && site.program.publish("telemetry.pump.a", `${sent++}`);
    site.program.subscribe("commands.pump.>", (m) => {
      // The result and the acknowledgement go into the dead link.
      if (m.string() === "before") site.line.isOn = false;
      site.got.push(m.string());
      m.respond("ok");
    });
    await site.request("valve", "before");
    await site.until("the first request", () => site.got.length > 0, MINUTE);
    await site.request("valve", "during");
    await gap(site.line, 55, publish);
    site.line.forget();
    // The hub may take 15 s to repeat a command that it has sent into the dead link.
    await run(CONTACT + 15 * SECOND);
    deepEqual(await site.states("before", "during"), ["done", "done"], site.log.join("\n"));
    deepEqual([site.got, readings.size], [["before", "during"], sent]);
    equal(site.device.remotes.all[0]?.unconfirmed, 0);
  });
}

for (const direction of ["to", "from"]) {
  test(`one unspooled message ${direction} the hub makes a device wait for its old link`, async (t) => {
    const site = await FleetSite.online(t, { remote: SPOOL, isUnrestricted: true });
    const [sender, receiver] =
      direction === "to" ? [site.program, site.office] : [site.office, site.program];
    site.office.subscribe("telemetry.>", () => {});
    receiver.subscribe("live", (m) => site.got.push(m.string()));
    site.subscribe();
    site.send("valve", "open");
    await site.received(1);
    site.line.isOn = false;
    sender.publish("live", "once");
    await gap(site.line, 70, () => site.program.publish("telemetry.pump.a", "1"));
    deepEqual(
      [await site.received(1, 2 * MINUTE), site.device.remotes.all[0]?.flaps],
      [["once"], 0],
    );
  });
}

for (const hub of ["cluster", "balancer", "super-cluster"] as const) {
  test(`a spool continues at another address within 40 s: ${hub}`, async (t) => {
    const leaf = { isNamed: true, hasSpool: true, remote: "deny_imports: [orders, requests]" };
    const it = await Cluster.start(t, { ...MOBILE, ...leaf, hub, seed: 1, deadAddresses: 0 });
    const { readings } = it.flows;
    for (let n = 0; n < 2000; n++) readings.send();
    await run(MOBILE.roundTrip);
    it.lines[0].isOn = false;
    await run(40 * SECOND);
    deepEqual([readings.missing().length, it.logged("Loop detected")], [0, false]);
  });
}
