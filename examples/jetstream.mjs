/**
 * JetStream at the edge: a site writes orders to a local outbox and reads its configuration from a
 * local copy, so it keeps working while its link is down. The hub runs here too, and no file is
 * written. docs/server/jetstream.md installs its packages. Run it with `node examples/jetstream.mjs`.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { jetstream, jetstreamManager } from "@nats-io/jetstream";
import { Kvm } from "@nats-io/kv";
import { startServer } from "frond";

// Real servers set `storeDir` instead of `streamsInMemory`, so that their streams survive a restart.
const hub = await startServer({
  streamsInMemory: true,
  jetstream: { domain: "hub" },
  leafnodes: { port: -1 },
});
const site = await startServer({ streamsInMemory: true, jetstream: { domain: "site" } });
const [atHub, atSite] = [await hub.connect(), await site.connect()];

// The outbox keeps each order until the hub has stored it.
const siteStreams = (await jetstreamManager(atSite)).streams;
await siteStreams.add({ name: "OUTBOX", subjects: ["orders.>"], retention: "workqueue" });
const hubStreams = (await jetstreamManager(atHub)).streams;
await hubStreams.add({ name: "ORDERS", sources: [{ name: "OUTBOX", domain: "site" }] });

// The hub owns the configuration, and the site mirrors it.
const config = await new Kvm(atHub).create("config");
await config.put("currency", "EUR");
await siteStreams.add({
  name: "KV_config",
  mirror: { name: "KV_config", domain: "hub" },
  allow_direct: true,
});

// There is no link yet.
const js = jetstream(atSite);
for (const order of ["tea", "coffee"]) await js.publish("orders.new", order);
console.log(`offline: ${await count(siteStreams, "OUTBOX")} orders in the outbox`);

const link = site.remotes.add({ url: hub.leafUrl });
const orders = await jetstream(atHub).consumers.get("ORDERS");
for await (const order of await orders.fetch({ max_messages: 2 }))
  console.log(`hub has ${order.string()}`);
while ((await count(siteStreams, "OUTBOX")) > 0 || (await count(siteStreams, "KV_config")) === 0)
  await sleep(50);
console.log("online: the outbox is empty");

site.remotes.remove(link.id);
const copy = await new Kvm(atSite).open("config");
console.log(`offline: the currency is ${(await copy.get("currency"))?.string()}`);

await Promise.all([atHub.close(), atSite.close()]);
await Promise.all([site.stop(), hub.stop()]);

/** @param {import("@nats-io/jetstream").StreamAPI} streams @param {string} name */
async function count(streams, name) {
  return (await streams.info(name)).state.messages;
}
