/** A hub's roster with nats-server as a device, and as the cluster member that a device moves to. */
import { deepEqual, equal } from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { LEAFNODES, startHub, untilStates, visit } from "../unit/server/roster/devices.ts";
import {
  natsServer,
  oldNatsServer,
  type Program,
  ServerUnderTest,
  skipWithout,
} from "./servers.ts";

const users = ["pump", "valve"].map((user) => ({ user, password: "p" }));

const startDevice = (t: TestContext, kind: Program, url: string, login: string, rest = "") =>
  ServerUnderTest.start(
    t,
    kind,
    `listen: "127.0.0.1:-1"\n${rest}
     leafnodes { remotes = [ { url: "nats://${login}:p@${new URL(url).host}" } ] }`,
  );

for (const kind of [natsServer, oldNatsServer]) {
  test(`a hub remembers a leaf that runs ${kind.name}`, { skip: skipWithout(kind) }, async (t) => {
    const { server: hub } = await startHub(t, { authorization: { users } });
    for (let starts = 0; starts < 2; starts++) {
      const devices = [
        await startDevice(t, kind, hub.leafUrl, "pump", "server_name: pump-1"),
        await startDevice(t, kind, hub.leafUrl, "valve"),
      ];
      await untilStates(hub, "pump-1 online", "valve online");
      for (const { child } of devices) child.kill("SIGKILL");
      await untilStates(hub, "pump-1 offline", "valve offline");
    }
    const rows = (await hub.fleet.list()).map((one) => `${one.login} ${one.reconnects}`);
    deepEqual(rows.sort(), ["pump 1", "valve 1"]);
  });
}

test(
  "a device that has moved to a nats-server member is online",
  { skip: skipWithout(natsServer) },
  async (t) => {
    const { server: hub } = await startHub(t, {
      authorization: { users },
      leafnodes: LEAFNODES,
      cluster: { name: "C", host: "127.0.0.1", port: -1 },
    });
    const other = await ServerUnderTest.start(
      t,
      natsServer,
      `server_name: other\nlisten: "127.0.0.1:-1"
       authorization { users: ${JSON.stringify(users)} }
       cluster { name: C, listen: "127.0.0.1:-1", routes: ["${hub.routeUrl}"] }
       leafnodes { listen: "127.0.0.1:-1" }`,
    );
    await visit(hub, { name: "pump-1", user: "pump", pass: "p" });
    const url = `nats://127.0.0.1:${await other.leafPort()}`;
    const device = await startDevice(t, natsServer, url, "pump", "server_name: pump-1");
    await untilStates(hub, "pump-1 online");
    equal((await hub.fleet.list())[0]?.server, "other");
    device.child.kill("SIGKILL");
    await untilStates(hub, "pump-1 offline");
  },
);
