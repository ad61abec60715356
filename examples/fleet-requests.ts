/**
 * Both sides of a request to devices that are asleep: the office sends it and reads the results, and
 * each device answers when it starts. Run it with `node examples/fleet-requests.ts`.
 */
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { connect, headers, type Subscription } from "@nats-io/transport-node";
import { startServer } from "frond";
import { FleetManager, type RequestRow } from "frond/fleet";

// Any hub with JetStream will do. Isolation keeps one device's reconnect off the other devices' lines.
const folder = await mkdtemp(join(tmpdir(), "frond-fleet-"));
const hub = await startServer({
  jetstream: { storeDir: folder },
  leafnodes: { port: -1, isolateLeafnodeInterest: true, compression: "s2_fast" },
});

// The device's side.

async function moveValve(name: string, position: string): Promise<string> {
  await sleep(100);
  if (name === "pump-2") throw new Error("the valve is jammed");
  return position === "close" ? "closed" : "open";
}

/** Answers only after the work. If the program crashes before that, it gets the request again. */
async function serve(name: string, requests: Subscription): Promise<void> {
  for await (const request of requests) {
    // A request can expire while this loop is busy with an earlier one.
    if (Date.now() > Date.parse(request.headers?.get("Frond-Deadline") ?? "")) {
      const expired = headers();
      expired.set("Frond-State", "expired");
      request.respond("", { headers: expired });
      continue;
    }
    try {
      request.respond(await moveValve(name, request.string()));
    } catch (error) {
      const failure = headers();
      failure.set("Nats-Service-Error", error instanceof Error ? error.message : "unknown error");
      request.respond("", { headers: failure });
    }
  }
}

/** Returns a function that stops the device. With credentials, `fleet` needs no name. */
async function startDevice(name: string): Promise<() => Promise<void>> {
  const server = await startServer({
    serverName: name,
    storeDir: join(folder, name),
    leafnodes: {
      remotes: [{ url: hub.leafUrl, requestIsolation: true, fleet: { name, requestsOnly: true } }],
    },
  });
  const program = await connect({ servers: server.clientUrl });
  const serving = serve(name, program.subscribe(`commands.${name}.valve`));
  return async () => {
    await program.drain();
    await serving;
    await server.stop();
  };
}

// The office's side.

function print(rows: readonly RequestRow[]): void {
  for (const { name, state, answer, error } of rows)
    console.log(`${name}: ${state} (${error ?? answer ?? "no answer yet"})`);
}

const office = await connect({ servers: hub.clientUrl });
const fleet = new FleetManager(office);
await fleet.init();
await fleet.add(["pump-1", "pump-2"]);

const { id, devices } = await fleet.request("pump-*", "valve", "close");
print(await fleet.results(id));

const stops = await Promise.all(devices.map(startDevice));
print(await fleet.results(id, { wait: true }));

await Promise.all([office.close(), ...stops.map((stop) => stop())]);
await hub.stop();
await rm(folder, { recursive: true });
