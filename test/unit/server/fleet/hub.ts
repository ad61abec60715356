/** A Frond hub with the command stream of a fleet, and its device `pump`. */
import type { TestContext } from "node:test";
import type { RemoteOptionsInput } from "../../../../src/config/index.ts";
import type { Server, StartOptions } from "../../../../src/server/index.ts";
import { directory } from "../../../../src/testing/servers/directory.ts";
import { Client } from "../jetstream/client.ts";
import { start, until } from "../peers.ts";

interface FleetHub {
  hub: Server;
  remote: (more?: RemoteOptionsInput) => RemoteOptionsInput;
  device: (options?: StartOptions, more?: RemoteOptionsInput) => ReturnType<typeof start>;
}

type Queue = { name: string; msgs: number; delivered: number };

export async function fleetHub(t: TestContext, filter = "commands.pump.>"): Promise<FleetHub> {
  const leafnodes = {
    host: "127.0.0.1",
    port: -1,
    authorization: { users: [{ user: "pump", password: "p" }] },
  };
  const { server: hub } = await start(t, { jetstream: true, storeDir: directory(), leafnodes });
  const office = await Client.of(t, hub);
  await office.ok("STREAM.CREATE.FLEET_COMMANDS", {
    name: "FLEET_COMMANDS",
    subjects: [filter],
    storage: "memory",
  });
  const config = {
    durable_name: "pump",
    deliver_subject: "fleet.deliver.pump",
    ack_policy: "explicit",
    max_ack_pending: 1,
  };
  await office.ok("CONSUMER.CREATE.FLEET_COMMANDS.pump", { stream_name: "FLEET_COMMANDS", config });
  const remote = (more: RemoteOptionsInput = {}) => ({
    url: hub.leafUrl,
    user: "pump",
    password: "p",
    fleet: true,
    ...more,
  });
  const device = (options: StartOptions = {}, more: RemoteOptionsInput = {}) =>
    start(t, {
      port: -1,
      storeDir: directory(),
      ...options,
      leafnodes: { ...options.leafnodes, remotes: [remote(more)] },
    });
  return { hub, remote, device };
}

export const queueOf = ({ inner }: Server): Queue | undefined =>
  inner.fleet.devices?.view(inner.remotes.all[0]?.id ?? 0) as Queue | undefined;

export const queueHas = (device: Server, msgs: number, delivered: number): Promise<boolean> =>
  until(
    () => `${msgs} waiting and ${delivered} delivered: ${JSON.stringify(queueOf(device))}`,
    () => queueOf(device)?.msgs === msgs && queueOf(device)?.delivered === delivered,
  );
