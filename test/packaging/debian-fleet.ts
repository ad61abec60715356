/** Three Debian machines in a network of their own. The office is an ordinary user on the hub's machine. */
import { equal } from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { appendFileSync, copyFileSync, readFileSync } from "node:fs";
import { basename, join } from "node:path";
import { until } from "../support/until.ts";
import { DebianMachine } from "./debian-machine.ts";
import { ROOT } from "../upgrade/release/releases.ts";

export const HOSTS = ["hub", "pump-1", "pump-2"];
const hosts = [...HOSTS];
export const namespaceOf = (host: string): string => `frond-${process.pid}-${host}`;
export const addressOf = (host: string): string => `192.0.2.${hosts.indexOf(host) + 1}`;
export const machines = HOSTS.map((host) => new DebianMachine(namespaceOf(host)));
export const [hub, device, clone] = machines as [DebianMachine, DebianMachine, DebianMachine];
export const textOf = (file: string): string => readFileSync(join(ROOT, file), "utf8");
const ip = (words: string) => execFileSync("ip", words.split(" "));

/** Adds a machine to those that `bootMachines` will boot. */
export function addMachine(host: string): DebianMachine {
  const machine = new DebianMachine(namespaceOf(host));
  hosts.push(host);
  machines.push(machine);
  return machine;
}

function connectHosts(): void {
  const network = namespaceOf("switch");
  ip(`netns add ${network}`);
  ip(`-n ${network} link add br0 up type bridge`);
  for (const host of hosts) {
    const own = namespaceOf(host);
    ip(`netns add ${own}`);
    ip(`-n ${network} link add ${host} master br0 up type veth peer name eth0 netns ${own}`);
    ip(`-n ${own} address add ${addressOf(host)}/24 dev eth0`);
    for (const link of ["lo", "eth0"]) ip(`-n ${own} link set ${link} up`);
  }
}

export async function on(machine: DebianMachine, command: string): Promise<string> {
  const { code, out } = await machine.run(`set -e; ${command.replaceAll(/^sudo /gm, "")}`);
  equal(code, 0, `${command}: ${out}`);
  return out;
}

export const asOffice = (command: string): string =>
  `runuser --login office <<'END'\nset -e\n${command}\nEND`;
export const office = (command: string): Promise<string> => on(hub, asOffice(command));

export function copy(file: string, to: DebianMachine, as = basename(file)): void {
  copyFileSync(join(hub.root, "home/office", file), join(to.root, as));
}

export async function officeSees(command: string, pattern: RegExp): Promise<void> {
  let out = "";
  await until(
    () => `${pattern} in ${out}`,
    async () => pattern.test((out = (await hub.run(asOffice(command))).out)),
  );
}

export const VERSION: string = JSON.parse(textOf("package.json")).version;
export const PACKAGE = join(
  ROOT,
  `build/frond_${VERSION}_${process.arch === "x64" ? "amd64" : process.arch}.deb`,
);

/** Installs this package on each machine. */
export async function bootMachines(file: string, resizable?: DebianMachine): Promise<void> {
  const names = hosts.map((host) => `${addressOf(host)} ${host}.example.com\n`);
  names.push(`${addressOf("hub")} apt.example.com\n`);
  connectHosts();
  for (const machine of machines) {
    await machine.create({ isResizable: machine === resizable });
    appendFileSync(join(machine.root, "etc/hosts"), names.join(""));
    copyFileSync(file, join(machine.root, "frond.deb"));
    await machine.boot();
    await on(machine, "dpkg --install /frond.deb");
  }
  await on(hub, "useradd --create-home office");
}

export async function removeMachines(): Promise<void> {
  for (const machine of machines) await machine.remove();
  for (const host of [...hosts, "switch"]) spawnSync("ip", ["netns", "delete", namespaceOf(host)]);
}
