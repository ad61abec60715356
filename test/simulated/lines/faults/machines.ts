/** A hub and a leaf node with default settings, each on a simulated disk of its own. */
import type { TestContext } from "node:test";
import { directory } from "../../../../src/testing/servers/directory.ts";
import { SECOND, Site } from "../site.ts";
import { run } from "../virtual-time.ts";
import { Card } from "./card.ts";

export const mqtt = await import("../../../unit/server/mqtt/client.ts");

export const SYNC_TIME = 40;
export const [PUBLISH, QOS_1, QOS_2, RETAIN] = [0x30, 2, 4, 1];

type Name = "hub" | "leaf";

export interface Machines {
  readonly site: Site;
  readonly disks: Readonly<Record<Name, Card["disk"]>>;
  readonly cutPower: (which: Name) => Promise<void>;
}

export async function start(t: TestContext, seed: number, spool = ""): Promise<Machines> {
  const root = directory();
  const card = new Card(root);
  const disks = { hub: card.addMachine("hub"), leaf: card.addMachine("leaf") };
  const site = await Site.start(null, {
    seed,
    up: 1000,
    roundTrip: 100,
    hub: `store_dir: ${JSON.stringify(`${root}/hub`)}, jetstream { domain: hub }`,
    stream: { storage: "file" },
    leaf: `store_dir: ${JSON.stringify(`${root}/leaf`)}, jetstream { domain: leaf }, mqtt { port: 1883 }`,
    leafnodes: "port: 7422",
    spool: `store: file\n${spool}`,
  });
  // A start and a stop get hardly any virtual time.
  const setSyncTime = (time: number): void => {
    for (const disk of Object.values(disks)) disk.syncDelay = time;
  };
  t.after(() => {
    setSyncTime(1);
    return site.stop();
  });
  setSyncTime(SYNC_TIME);
  const cutPower = async (which: Name): Promise<void> => {
    setSyncTime(1);
    await site.restart(which, (stop) => card.cutPower(which, stop));
    setSyncTime(SYNC_TIME);
  };
  return { site, disks, cutPower };
}

export async function sensorOf({ leaf }: Site): Promise<ReturnType<typeof mqtt.Client.open>> {
  const client = mqtt.Client.open({ inner: leaf } as never);
  client.send(mqtt.connectPacket({ id: "sensor", resume: true }));
  await run(2 * SECOND);
  await client.next(mqtt.CONNACK);
  return client;
}

/** Each message has its own subject, so a repeat cannot hide a loss. */
export async function missingAtHub(site: Site, numbers: Iterable<number>): Promise<number[]> {
  const { state } = await site.atHub.api("STREAM.INFO.T", { subjects_filter: ">" });
  const { subjects = {} } = state as { subjects?: object };
  return [...numbers].filter((n) => !(`t.${n}` in subjects));
}
