/** Kills a fleet's members, fronts and devices at random while commands flow, and counts at the devices' programs. */
import { deepEqual, ok } from "node:assert/strict";
import type { TestContext } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { headers, type NatsConnection } from "@nats-io/transport-node";
import { directory } from "../../src/testing/servers/directory.ts";
import { Random } from "../../src/testing/simulator/random.ts";
import { FIRST_SEED } from "../support/seeds.ts";
import { connectAgain, DEVICES, KILLS, startFleet, Victim } from "./fleet-cluster.ts";
import { frondServer, until } from "./servers.ts";

function startDevices(t: TestContext, dir: string, leaves: number, devicePorts: number[]) {
  return Promise.all(
    DEVICES.map(async (name, i) => {
      const config = `server_name: ${name}, listen: "127.0.0.1:${devicePorts[i]}", store_dir: ${name}
        leafnodes { remotes: [{ url: "nats://127.0.0.1:${leaves}", credentials: "${name}.creds", fleet: true }] }`;
      const victim = new Victim(t, frondServer, dir, name, config);
      await victim.start();
      const device = { name, victim, sent: [] as string[], got: [] as string[] };
      const program = await connectAgain(t, { servers: `127.0.0.1:${devicePorts[i]}` });
      program.subscribe(`commands.${name}.>`, {
        callback: (_, m) => void device.got.push(`${m.subject} ${m.string()}`),
      });
      return device;
    }),
  );
}

async function sendCommands(
  office: NatsConnection,
  { name, sent }: { name: string; sent: string[] },
  state: { isOver: boolean },
): Promise<void> {
  for (let n = 1; !state.isOver; n++) {
    const [subject, id] = [`commands.${name}.s${n % 2}`, headers()];
    id.set("Nats-Msg-Id", `${name} ${n}`);
    // The ID lets the publisher repeat a command whose acknowledgement a dying member has lost.
    const publish = () => office.request(subject, `${n}`, { headers: id, timeout: 2000 });
    await until("the hub to store a command", () =>
      publish().then(
        (m) => m.json<{ seq: number }>().seq > 0,
        () => false,
      ),
    );
    sent.push(`${subject} ${n}`);
    await sleep(100);
  }
}

export async function killAtRandom(t: TestContext, frontCount: number): Promise<void> {
  const [dir, seed] = [directory(), FIRST_SEED];
  const random = new Random(seed);
  const { members, fronts, leaves, devicePorts, office, fleet } = await startFleet(
    t,
    dir,
    frontCount,
  );
  const devices = await startDevices(t, dir, leaves, devicePorts);

  const state = { isOver: false };
  const publishing = devices.map((device) => sendCommands(office, device, state));
  // The first device is never killed, so it may repeat nothing.
  const groups = [members, devices.slice(1).map(({ victim }) => victim), fronts].filter(
    ({ length }) => length > 0,
  );
  const kills = Math.ceil((KILLS * groups.length) / 2);
  for (let round = 0; round < kills; round++) {
    const victims = groups[round % groups.length] ?? [];
    const victim = victims[Math.floor(random.next() * victims.length)] as Victim;
    await sleep(2000 * random.next());
    await victim.kill();
    await sleep(3000 * random.next());
    await victim.start();
    const before = devices.map(({ got }) => got.length);
    await until("commands to flow again", () =>
      devices.every(({ got }, i) => got.length > (before[i] ?? 0) + 2),
    );
  }
  state.isOver = true;
  await Promise.all(publishing);

  const progress = () =>
    JSON.stringify(devices.map(({ sent, got }) => sent.filter((one) => !got.includes(one))));
  await until(
    () => `all commands, with seed ${seed}: ${progress()}`,
    () => progress() === "[[],[],[]]",
  );
  await until("an idle fleet", () =>
    JSON.parse(fleet("--json")).every(
      (one: { state: string; waiting: number }) => one.state === "online" && one.waiting === 0,
    ),
  );
  for (const { victim, sent, got } of devices) {
    const firsts = [...new Set(got)];
    for (const subject of [".s0 ", ".s1 "])
      deepEqual(
        firsts.filter((one) => one.includes(subject)),
        sent.filter((one) => one.includes(subject)),
      );
    ok(
      got.length - firsts.length <= 2 * victim.kills,
      `${got.length - firsts.length} repeats after ${victim.kills} kills`,
    );
  }
  t.diagnostic(
    `${devices.reduce((sum, { sent }) => sum + sent.length, 0)} commands, ${kills} kills`,
  );
  // A kill can lose a device's first status. The device repeats it when no receipt has come for 30 s.
  await until("the status of every device", () =>
    JSON.parse(fleet("--json")).every((one: { jwt_expires?: string }) =>
      one.jwt_expires?.startsWith("20"),
    ),
  );
}
