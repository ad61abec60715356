/** Runs the generated files on each kind of hub, and counts at the final receivers. */
import { deepEqual, doesNotMatch, equal, match, ok } from "node:assert/strict";
import { test } from "node:test";
import { frondServer, natsServer, skipWithout } from "../servers.ts";
import { reload, Site, stop } from "./site.ts";

async function answersOnItsOwnSubject(site: Site): Promise<void> {
  site.background(`frond --server 127.0.0.1:${site.ports.devicePort} reply valve closed`);
  match(site.run("frond --context acme fleet request pump-1 valve close"), /closed/);
}

function assertNoAdvice(site: Site, folder: string, flag = "-c"): void {
  const { stdout } = site.shell(`cd ${folder} && frond doctor --json ${flag} server.conf`);
  deepEqual(
    JSON.parse(stdout).filter(({ severity }: { severity: string }) => severity !== "note"),
    [],
  );
}

for (const kind of [frondServer, natsServer]) {
  test(`a fleet below one ${kind.name}`, { skip: skipWithout(kind) }, async (t) => {
    const site = await Site.create(t);
    site.refuses(
      "frond fleet issue acme pump-1 --timeout 1s",
      /cannot log in at tls:.*Check that the hub runs/,
    );
    site.edit("acme/hub.conf", "domain: hub", "domain: hub, max_file_store: 100MB");
    site.run("frond fleet create acme");
    let hub = await site.startHub(kind);
    doesNotMatch(site.run("frond fleet issue acme pump-1 pump-2"), /warning/);
    const { config } = await site.api("STREAM.INFO.READINGS");
    deepEqual([config.max_bytes, config.allow_batched], [32 * 2 ** 20, true]);

    await stop(hub);
    match(site.install("pump-1"), /warning: The hub .* cannot be reached/);
    let device = await site.start("pump-1");
    await site.publish("tank.level", "4.1", "4.2");
    await stop(device);
    hub = await site.start("hub", kind);
    match(site.install("pump-1"), /accepted pump-1/);
    device = await site.start("pump-1");
    await answersOnItsOwnSubject(site);
    await site.publish("last", "1");
    deepEqual(await site.stored(3), {
      "telemetry.pump-1.tank.level": 2,
      "telemetry.pump-1.last": 1,
    });
    match(site.run("frond --context acme fleet readings pump-1"), /tank\.level.*4\.2/);
    for (const folder of ["hub", "pump-1"]) assertNoAdvice(site, folder);

    site.run(`frond auth user revoke pump-2 acme; frond fleet create acme --alias 127.0.0.1
      frond fleet install acme/hubs/localhost.tar --dir hub`);
    await reload(hub);
    site.run(`frond --context acme --server tls://127.0.0.1:${site.ports.port} rtt`);
    site.refuses(
      "frond fleet install acme/devices/pump-2.tar --dir pump-2",
      /pump-2 cannot log in/,
    );
    site.refuses("frond fleet issue acme pump-2", /revoked/);
    equal(device.text.match(/Connected leafnode/g)?.length, 1, "the renewal keeps the other link");

    await stop(device);
    const name = "pümpe@b8:27";
    site.run(`frond fleet issue acme ${name}`);
    site.install(name);
    await site.start(name);
    await site.publish("level", "1");
    equal((await site.stored(4))[`telemetry.${name}.level`], 1);
  });
}

test(
  "a generated cluster runs from plain tar, and survives the loss of a member",
  { skip: skipWithout(natsServer) },
  async (t) => {
    const site = await Site.create(t, "127.0.0.1 127.0.0.2 127.0.0.3");
    site.run("for n in 1 2 3; do mkdir hub-$n; tar -xf acme/hubs/127.0.0.$n.tar -C hub-$n; done");
    assertNoAdvice(site, "hub-1", "--nats-server");
    const first = await site.start("hub-1", natsServer);
    await site.start("hub-2", natsServer);
    site.refuses("frond fleet issue acme pump-1", /member/);
    await (await site.start("hub-3", natsServer)).said(/new .*metadata leader/);
    site.run("frond fleet issue acme pump-1");
    const { streams } = await site.api("STREAM.LIST");
    equal(streams.length, 4);
    for (const { config } of streams) equal(config.num_replicas, 3, config.name);
    ok((await site.api("STREAM.INFO.READINGS")).config.max_bytes > 0);

    match(site.install("pump-1"), /accepted pump-1/);
    const device = await site.start("pump-1");
    site.edit("acme/device.conf", "max_age: 0", "max_age: 8d");
    match(site.run("frond fleet push acme '*'"), /1 done/);

    site.run("frond fleet issue acme pump-2");
    await site.api("CONSUMER.DELETE.FLEET_COMMANDS.pump-2");
    site.install("pump-2");
    const { stdout } = site.shell("cd pump-2 && frond doctor --json -c server.conf");
    match(stdout, /no consumer pump-2[^]*electing a leader.*frond fleet add pump-2/);

    await stop(first);
    await site.publish("tank.level", ...Array.from({ length: 100 }, (_, i) => `${i}`));
    deepEqual(await site.stored(100), { "telemetry.pump-1.tank.level": 100 });
    await answersOnItsOwnSubject(site);
    site.refuses("frond fleet create acme --hub localhost", /streams would not survive/);

    // The command waits for the stopped member until the timeout.
    site.refuses(
      "frond --timeout 10s fleet revoke acme pump-1",
      /To finish[^]*a member that restarts/,
    );
    await device.said(/Revoked/i);
    site.refuses("cd pump-1; frond doctor --require-login -c server.conf", /rejected|revoked/);
  },
);
