/**
 * A device in TypeScript: a leaf node that keeps its readings while the link is down, and follows
 * the link through events. Run it with `node examples/leaf-with-spool.ts`.
 */
import { type ServerEvent, startServer } from "frond";

function report(event: ServerEvent): void {
  if (event.type === "link.up") console.log(`link to ${event.connection.name} is up`);
  if (event.type === "link.down") console.log(`link to ${event.connection.name} is down`);
  if (event.type === "spool.discarding") console.log(`losing readings: ${event.reason}`);
}

const hub = await startServer({ serverName: "hub", leafnodes: { port: -1 } });
hub.subscribe("telemetry.>", (message) => console.log(`hub receives ${message.string()}`));

// A real device sets `storeDir` and leaves out `store`, so that its readings survive a restart.
const device = await startServer({ serverName: "pump-1" });
const watching = (async () => {
  for await (const event of device.events()) report(event);
})();
const { id } = device.remotes.add({
  url: hub.leafUrl,
  spool: { subjects: ["telemetry.>"], store: "memory" },
});
await device.ready({ links: true });

device.remotes.disable(id);
for (const heat of [21, 22]) device.publish("telemetry.pump-1.heat", `${heat}`);
await device.flush();
console.log(`offline: ${device.remotes.get(id)?.spool?.msgs} readings wait`);

device.remotes.enable(id);
await device.drainSpools({ signal: AbortSignal.timeout(120_000) });
await hub.flush();

await device.stop();
await hub.stop();
await watching;
