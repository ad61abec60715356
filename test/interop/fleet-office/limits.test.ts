/** The fleet manager below hubs with limits of their own, with an uplink, and through a leaf node. */
import { deepEqual, equal, match, ok, rejects } from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { connect } from "@nats-io/transport-node";
import { FleetManager } from "../../../src/office/manager/index.ts";
import { directory } from "../../../src/testing/servers/directory.ts";
import { reservePorts } from "../../support/ports.ts";
import { natsServer, natsServer210, ServerUnderTest, skipWithout, until } from "../servers.ts";
import { addListed, Office, startHub, statesOf } from "./office.ts";

const accounts = (limits = "enabled"): string =>
  `accounts { APP { jetstream: ${limits}, users: [{ user: u0, password: p }] } }`;
const LISTEN = 'listen: "127.0.0.1:-1"';

for (const kind of [natsServer, natsServer210]) {
  const options = { skip: skipWithout(kind) };

  test(`a single ${kind.name} with a cluster name reports on its requests`, options, async (t) => {
    const hub = await ServerUnderTest.start(
      t,
      kind,
      `${LISTEN}, jetstream { store_dir: js }, cluster { name: plant }\n${accounts()}`,
    );
    const o = await Office.open(t, `127.0.0.1:${await hub.clientPort()}`);
    await o.fleet.request("a", "valve", "", { id: "x" });
    await o.has("x", { a: "waiting" });
    deepEqual(statesOf(await o.fleet.cancel("x")), { a: "cancelled" });
  });

  test(`a single ${kind.name} accepts a size that fits only once`, options, async (t) => {
    const limits = ["{ max_file: 512MB }", "{ max_file: 512MB, max_bytes_required: true }"];
    const servers = await startHub(t, kind, 1, limits);
    for (const user of ["u0", "u1"]) {
      const nc = await connect({ servers, user, pass: "p" });
      t.after(() => nc.close());
      const fleet = new FleetManager(nc);
      await rejects(fleet.init({ maxBytes: 2 ** 30 }), /insufficient storage/);
      const { streams } = await fleet.init({ maxBytes: 2 ** 28 });
      deepEqual([streams.length, streams[0]?.maxBytes, streams[0]?.replicas], [3, 2 ** 28, 1]);
    }
  });

  test(`${kind.name} with max_request_batch is read in batches`, options, async (t) => {
    const hub = await ServerUnderTest.start(
      t,
      kind,
      `${LISTEN}, jetstream { store_dir: js, limits { max_request_batch: 100 } }\n${accounts()}`,
    );
    const o = await Office.open(t, `127.0.0.1:${await hub.clientPort()}`);
    await Promise.all(
      Array.from({ length: 1000 }, () => o.publish("commands.a.plan", "x".repeat(1000))),
    );
    const before = o.nc.stats().outMsgs;
    equal((await o.fleet.prune()).kept, 1000);
    ok(o.nc.stats().outMsgs - before < 40);
  });

  test(
    `900 kB cross the office's leaf link to ${kind.name} in both directions`,
    options,
    async (t) => {
      const hub = await ServerUnderTest.start(
        t,
        kind,
        `${LISTEN}, jetstream { store_dir: js, domain: hub }, leafnodes { ${LISTEN} }\n${accounts()}`,
      );
      const o = await Office.open(t, `127.0.0.1:${await hub.clientPort()}`);
      const leaf = await ServerUnderTest.start(
        t,
        kind,
        `${LISTEN}, leafnodes { remotes: [{ url: "nats://u0:p@127.0.0.1:${await hub.leafPort()}" }] }`,
      );
      const nc = await connect({ servers: `127.0.0.1:${await leaf.clientPort()}` });
      t.after(() => nc.close());
      const fleet = new FleetManager(nc, { domain: "hub" });
      await until("the link", () => fleet.list().catch(() => null));
      const { id } = await fleet.request("a", "log", "x".repeat(900_000));
      deepEqual(statesOf(await fleet.results(id)), { a: "waiting" });
      await o.answer("a", id, "y".repeat(900_000));
      equal((await fleet.results(id))[0]?.data?.length, 900_000);
    },
  );

  test(
    `${kind.name} loads the commands after its account has got a consumer limit`,
    options,
    async (t) => {
      const address = `127.0.0.1:${(await reservePorts(1))[0]}`;
      const config = `listen: "${address}", jetstream { store_dir: ${JSON.stringify(directory())} }\n`;
      const hub = await ServerUnderTest.start(t, kind, config + accounts());
      const o = await Office.open(t, address);
      await o.fleet.request("a", "valve", "", { id: "x" });
      hub.child.kill("SIGINT");
      await hub.ended();
      await ServerUnderTest.start(t, kind, config + accounts("{ max_consumers: 50 }"));
      const later = await Office.open(t, address);
      await later.has("x", { a: "waiting" });
      equal((await later.fleet.init({ maxAge: 86_400_000 })).streams[0]?.action, "updated");
    },
  );

  test(
    `the list warns if ${kind.name} will not load a stream of Frond 0.4.0`,
    options,
    async (t) => {
      const address = `127.0.0.1:${(await reservePorts(1))[0]}`;
      const config = `listen: "${address}", jetstream { store_dir: ${JSON.stringify(directory())} }\n`;
      const limited = config + accounts("{ max_consumers: 50 }");
      const hub = await ServerUnderTest.start(t, kind, config + accounts());
      const { fleet } = await Office.open(t, address);
      const { api } = fleet;
      const stream = await api.existingStream("FLEET_COMMANDS");
      await api.call("STREAM.DELETE.FLEET_COMMANDS");
      await api.call("STREAM.CREATE.FLEET_COMMANDS", { ...stream.config, max_consumers: 100_000 });
      const warns = async () =>
        (await fleet.list()).problems.some(({ code }) => code === "consumer_limit");
      equal(await warns(), false);
      writeFileSync(join(hub.dir, "server.conf"), limited);
      hub.child.kill("SIGHUP");
      await hub.said(/Reloaded server configuration/);
      equal(await warns(), kind === natsServer210);
      hub.child.kill("SIGINT");
      await hub.ended();
      await ServerUnderTest.start(t, kind, limited);
      equal((await api.stream("FLEET_COMMANDS")) === null, kind === natsServer210);
    },
  );
}

test(
  "a third stream gets one replica where the hub allows no further replicated one",
  { skip: skipWithout(natsServer) },
  async (t) => {
    const ports = await reservePorts(3);
    const routes = JSON.stringify(ports.map((port) => `nats://127.0.0.1:${port}`));
    const [member] = await Promise.all(
      ports.map((port) =>
        ServerUnderTest.start(
          t,
          natsServer,
          `${LISTEN}, server_name: n${port}, jetstream { store_dir: js, limits { max_ha_assets: 2 } }
        cluster { name: hub, listen: "127.0.0.1:${port}", routes: ${routes} }\n${accounts()}`,
        ),
      ),
    );
    const nc = await connect({
      servers: `127.0.0.1:${await member?.clientPort()}`,
      user: "u0",
      pass: "p",
    });
    t.after(() => nc.close());
    const { streams, notes } = await until("JetStream", () =>
      new FleetManager(nc).init().catch(() => null),
    );
    deepEqual(
      streams.map(({ replicas }) => replicas),
      [3, 3, 1],
    );
    match(notes.join(), /FLEET_RESULTS has one/);
    const fleet = new FleetManager(nc);
    await addListed(fleet, ["a", "b"]);
    deepEqual(statesOf(await fleet.results((await fleet.request("*", "valve")).id)), {
      a: "waiting",
      b: "waiting",
    });
  },
);

test(
  "a cluster refuses a size that fits only without replicas",
  { skip: skipWithout(natsServer) },
  async (t) => {
    const servers = await startHub(t, natsServer, 3, ["enabled", "{ max_file: 512MB }"]);
    await Office.open(t, servers, 0, { replicas: 3 });
    const nc = await connect({ servers, user: "u1", pass: "p" });
    t.after(() => nc.close());
    const fleet = new FleetManager(nc);
    await rejects(fleet.init({ maxBytes: 2 ** 28 }), /insufficient storage/);
    equal(await fleet.api.stream("FLEET_COMMANDS"), null);
  },
);
