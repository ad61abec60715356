/**
 * A generated cluster gains a front, on machines with the Debian package and a real systemd. The tests share
 * the machines and run in order. `test/interop/fronts` has the faults, and counts the readings.
 */
import { equal, match } from "node:assert/strict";
import { copyFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { referencePath } from "../support/reference.ts";
import { until } from "../support/until.ts";
import {
  addMachine,
  bootMachines,
  copy,
  HOSTS,
  machines,
  office,
  officeSees,
  on,
  PACKAGE,
  removeMachines,
} from "./debian-fleet.ts";
import { cannotBoot, type DebianMachine } from "./debian-machine.ts";

const nats = referencePath("nats-server 2.15.4");
const members = [...machines];
const [front, pump] = [addMachine("front"), addMachine("pump-9")];

function install(machine: DebianMachine, archive: string): Promise<string> {
  copy(`acme/${archive}.tar`, machine, "own.tar");
  return on(machine, "frond fleet install own.tar");
}

/** The machines have no HTTP client. */
const monitor = async (machine: DebianMachine, path: string): Promise<string> =>
  (
    await machine.run(
      `exec 3<>/dev/tcp/127.0.0.1/8222; printf 'GET /${path} HTTP/1.0\\r\\n\\r\\n' >&3; cat <&3`,
    )
  ).out;

const shows = (machine: DebianMachine, path: string, pattern: RegExp): Promise<unknown> =>
  until(`${pattern} in /${path}`, async () => pattern.test(await monitor(machine, path)));

async function installMembersInTurn(wanted: RegExp): Promise<void> {
  for (const [i, member] of members.entries()) {
    match(await install(member, `hubs/${HOSTS[i]}.example.com`), wanted);
    await shows(member, "healthz", /"ok"/);
  }
}

async function arrives(value: string): Promise<void> {
  await on(pump, `frond pub tank.level ${value}`);
  await officeSees("frond --context acme fleet readings pump-9", new RegExp(` ${value}$`, "m"));
}

const skip = cannotBoot() || (nats === null && "nats-server is missing");

describe("a front under systemd", { skip, timeout: 1_800_000 }, () => {
  before(async () => {
    await bootMachines(PACKAGE);
    await office(
      `frond fleet create acme --hub ${HOSTS.map((host) => `${host}.example.com`).join(" ")}`,
    );
    for (const [i, member] of members.entries()) {
      copyFileSync(String(nats), join(member.root, "usr/bin/nats-server"));
      await on(member, "systemctl disable --now frond");
      await install(member, `hubs/${HOSTS[i]}.example.com`);
    }
    await officeSees("frond fleet issue acme pump-9", /Wrote 1 archive/);
    await install(pump, "devices/pump-9");
    await arrives("41");
  });
  after(removeMachines);

  test("its archive starts the package's unit, and the members' archives reload them", async () => {
    await office("frond fleet create acme --front front.example.com");
    await install(front, "hubs/front.example.com");
    equal(
      await on(front, "systemctl is-enabled frond; systemctl is-active frond"),
      "enabled\nactive",
    );
    await shows(front, "metrics", /^frond_front_jetstream_members\S* 3$/m);
    match(await on(front, "frond doctor -c /etc/frond/server.conf"), /nothing found/);
    await installMembersInTurn(/Reloaded nats-server/);
    match(await office("frond fleet push acme '*'"), /1 done/);
    await arrives("42");
  });

  test("the last step restarts the members, and the device links to the front", async () => {
    await officeSees("frond fleet create acme --fronts-only", /closes its port for devices/);
    await installMembersInTurn(/Restarted nats-server/);
    await shows(front, "leafz", /"pump-9"/);
    await arrives("43");
  });

  test("it saves a revocation within the unit's sandbox, and keeps it through a reboot", async () => {
    await office(
      "frond fleet issue acme pump-8; cp acme/devices/pump-8.tar stolen.tar; frond fleet revoke acme pump-8",
    );
    await front.reboot();
    await arrives("44");
    await officeSees("frond fleet install stolen.tar --dir stolen", /pump-8 cannot log in/);
  });

  test("the office notices when it stops", async () => {
    await on(front, "systemctl disable --now frond");
    await officeSees("frond --context acme fleet", /acme-front-1/);
  });
});
