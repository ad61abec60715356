/** A fleet below real hubs: other versions and shapes, and a cluster whose members and devices are killed. */
import { deepEqual, match } from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "@nats-io/transport-node";
import { devicePermissions } from "../../src/fleet/contract/names.ts";
import { directory } from "../../src/testing/servers/directory.ts";
import { start } from "../unit/server/peers.ts";
import { killAtRandom } from "./fleet-chaos.ts";
import { frond, haproxy } from "./fleet-cluster.ts";
import {
  frondServer,
  natsServer,
  natsServer210,
  ServerUnderTest,
  skipWithout,
  until,
} from "./servers.ts";
import { PATIENT } from "../support/until.ts";

const HUBS = [
  { what: "nats-server 2.10", kind: natsServer210, more: "jetstream { store_dir: js }", via: null },
  {
    what: "a domain with the newer acknowledgements",
    kind: natsServer,
    more: "jetstream { store_dir: js, domain: hub }\nfeature_flags { js_ack_fc_v2: true }",
    via: null,
  },
  {
    what: "nats-server in between",
    kind: natsServer,
    more: "jetstream { store_dir: js, domain: hub }",
    via: natsServer,
  },
  {
    what: "Frond in between",
    kind: natsServer,
    more: "jetstream { store_dir: js }",
    via: frondServer,
  },
];

for (const { what, kind, more, via } of HUBS) {
  test(
    `commands, requests, expiry and status work through ${what}`,
    { skip: skipWithout(kind) },
    async (t) => {
      const users = `[{ user: office, password: p }, { user: pump, password: p, permissions: ${JSON.stringify(devicePermissions("pump"))} }]`;
      const config = (account: string, leafnodes: string) =>
        `listen: "127.0.0.1:-1"\naccounts { APP { ${account} users: ${users} } }\nleafnodes { listen: "127.0.0.1:-1"\n${leafnodes} }\n`;
      const hub = await ServerUnderTest.start(t, kind, config("jetstream: enabled,", "") + more);
      const upward = `remotes: [{ url: "nats://office:p@127.0.0.1:${await hub.leafPort()}", account: APP }]`;
      const entry =
        via === null
          ? hub
          : await ServerUnderTest.start(t, via, `server_name: site\n${config("", upward)}`);
      const servers = `127.0.0.1:${await hub.clientPort()}`;
      const fleet = (...args: string[]) =>
        frond(hub.dir, "-s", servers, "--user", "office", "--password", "p", "fleet", ...args);
      match(fleet("init", "pump"), /1 replica/);
      const office = await connect({ servers, user: "office", pass: "p" });
      t.after(() => office.close());
      for (const n of "12") await office.request("commands.pump.valve", n, PATIENT);
      const remotes = [{ url: `nats://pump:p@127.0.0.1:${await entry.leafPort()}`, fleet: true }];
      const { server } = await start(t, { storeDir: directory(), leafnodes: { remotes } });
      const got: string[] = [];
      server.subscribe("commands.pump.valve", (m) => got.push(m.string()));
      await office.request("commands.pump.valve", "3", PATIENT);
      await until("three commands", () => got.length >= 3);
      server.subscribe("commands.pump.level", (m) => void m.respond("4.2"));
      fleet("request", "pump", "level", "read", "--id", "level", "--no-wait");
      await until(
        "the answer",
        () => JSON.parse(fleet("result", "level", "--json"))[0].answer === "4.2",
      );
      // The device learns this limit from the receipt of its next status.
      match(fleet("init", "--max-age", "3s"), /Updated FLEET_COMMANDS.*\nUpdated FLEET_STATUS/);
      server.inner.remotes.all[0]?.redial();
      await until("a discard in the list", async () => {
        await office.request("commands.pump.unread", "late", PATIENT);
        await sleep(1000);
        return JSON.parse(fleet("--json"))[0].discards?.command_max_age > 0;
      });
      deepEqual([got, JSON.parse(fleet("--json"))[0].state], [["1", "2", "3"], "online"]);
    },
  );
}

test(
  "random kills of members and devices behind haproxy lose no command",
  { skip: skipWithout(natsServer, haproxy) },
  (t) => killAtRandom(t, 0),
);
