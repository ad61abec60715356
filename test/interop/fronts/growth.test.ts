/** Follows the steps for fronts in docs/fleets/large-fleets.md as printed, while readings flow and one device sleeps. */
import { deepEqual, equal, match, ok } from "node:assert/strict";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { projectFile } from "../generated/manual.ts";
import { reload } from "../generated/site.ts";
import { natsServer, skipWithout } from "../servers.ts";
import { type Device, eventually, FrontedFleet, type Machine, MEMBERS } from "./site.ts";

const options = { skip: skipWithout(natsServer) };
const hostOfFront = (n: number): string => `127.0.0.${MEMBERS.length + n}`;

/** The first block of a section of the page, with loopback addresses for its machines. */
function steps(heading: string, words = ""): string {
  const page = projectFile("docs/fleets/large-fleets.md");
  const section = page.slice(page.indexOf(`### ${heading}\n`));
  const blocks = [...section.matchAll(/^```sh\n([^]*?)^```/gm)].map(([, text = ""]) => text);
  const text = blocks.find((one) => one.includes(words));
  ok(text, `no block with "${words}" under "${heading}"`);
  return text
    .replaceAll(/hub-(\d)\.example\.com/g, "127.0.0.$1")
    .replaceAll(/front-(\d)\.example\.com/g, (_, n) => hostOfFront(Number(n)));
}

/** Runs a block at the office. The comment of each `sudo` line chooses what stands in for it. */
async function follow(
  fleet: FrontedFleet,
  text: string,
  elsewhere: Readonly<Record<string, () => Promise<unknown>>>,
): Promise<void> {
  for (const part of text.split(/^(sudo .*)$/m)) {
    if (part.startsWith("sudo")) {
      const act = Object.entries(elsewhere).find(([comment]) => part.includes(comment))?.[1];
      ok(act, part);
      await act();
    } else if (part.trim() !== "") await fleet.run(part);
  }
}

async function installAndStart(machines: readonly Machine[]): Promise<void> {
  for (const machine of machines) machine.install();
  await Promise.all(machines.map((machine) => machine.start()));
  await Promise.all(machines.map((machine) => machine.healthy()));
}

/** Waits until the device runs a `device.conf` with exactly these machines. */
function dials({ site, name }: Device, machines: readonly Machine[]): Promise<unknown> {
  const hosts = () =>
    /urls: .*/.exec(site.read(`${name}/config/device.conf`))?.[0].match(/127[\d.]+/g);
  const wanted = machines.map(({ host }) => host).join();
  return eventually(
    () => `${wanted} instead of ${hosts()?.join()} at ${name}`,
    async () => hosts()?.join() === wanted,
  );
}

test("a new fleet gains a front and loses one", options, async (t) => {
  const fleet = await FrontedFleet.empty(t);
  const { site, members, devices } = fleet;
  const [first, second] = [fleet.addFront(hostOfFront(1)), fleet.addFront(hostOfFront(2))];
  const create = site.createCommand("").replace(/ --hub\s+/, " ");
  await follow(fleet, steps("Set up").replace("frond fleet create acme", create), {
    "on each member": () => installAndStart(members),
    "on each front": () => installAndStart([first, second]),
    "on the device": () => fleet.startDevice("pump-1"),
  });
  // The front that will be removed has all links, and is the sleeper's last address.
  await first.stop();
  await fleet.addDevices("sleeper");
  const [awake, sleeper] = devices;
  ok(awake && sleeper);
  const endFlow = fleet.flow();
  await fleet.catchesUp();
  await first.start();
  await sleeper.stop();

  const third = fleet.addFront(hostOfFront(3));
  await follow(fleet, steps("Add or remove a front"), {
    "on the new front": () => installAndStart([third]),
  });
  await dials(awake, [first, second, third]);
  await fleet.catchesUp();

  await follow(fleet, steps("Add or remove a front", "disable"), {
    "on the removed front": () => second.stop(),
  });
  ok(!existsSync(join(site.dir, `acme/hubs/${second.host}.tar`)));
  await dials(awake, [first, third]);
  await fleet.catchesUp();

  const refused = await fleet.shell(`frond fleet create acme --front ${third.host}`);
  equal(refused.code, 1, refused.text);
  match(refused.text, /sleeper: dials only/);

  await sleeper.start();
  await dials(sleeper, [first, third]);
  await fleet.answers("changed");
  // Only the new front remains, so it must serve both devices.
  await first.stop();
  await fleet.catchesUp();
  await fleet.answers("third");
  deepEqual(await third.links(), ["pump-1", "sleeper"]);
  endFlow();
  await fleet.assertEachReadingOnce();
});

test("a running cluster gains fronts, and keeps its streams", options, async (t) => {
  const fleet = await FrontedFleet.start(t, { fronts: [], devices: ["pump-1", "sleeper"] });
  const { members, devices } = fleet;
  const [awake, sleeper] = devices;
  ok(awake && sleeper);
  const endFlow = fleet.flow();
  await fleet.catchesUp();
  await sleeper.stop();
  const fronts = [fleet.addFront(hostOfFront(1)), fleet.addFront(hostOfFront(2))];
  const inTurn = (apply: (member: Machine) => Promise<void>) => async () => {
    for (const member of members) {
      member.install();
      await apply(member);
      await member.healthy();
      await fleet.catchesUp();
    }
  };

  await follow(fleet, steps("Add fronts to a cluster"), {
    "on each front": () => installAndStart(fronts),
    "reloads it": inTurn(({ running }) => reload(running)),
  });
  await dials(awake, fronts);
  await fleet.answers("with-fronts");

  const lastStep = steps("Add fronts to a cluster", "--fronts-only");
  const [close = ""] = lastStep.split("\n");
  const refused = await fleet.shell(close);
  equal(refused.code, 1, refused.text);
  match(refused.text, /sleeper: dials only/);

  await sleeper.start();
  await dials(sleeper, fronts);
  await eventually("the push's end", async () => {
    const rows = JSON.parse(
      (await fleet.shell("frond --context acme fleet ls --json 2>/dev/null")).text,
    );
    return rows.every(({ waiting }: { waiting: number }) => waiting === 0);
  });
  // The device sleeps again, this time through the closing of the members' port.
  await sleeper.stop();
  await follow(fleet, lastStep, {
    "restarts it": inTurn(async (member) => {
      await member.stop();
      await member.start();
    }),
  });
  await sleeper.start();
  await fleet.catchesUp();
  await fleet.answers("fronts-only");
  for (const device of devices) await fleet.frontOf(device);
  for (const member of members) equal((await member.monitor("varz")).leaf.port, undefined);
  endFlow();
  await fleet.assertEachReadingOnce();
});
