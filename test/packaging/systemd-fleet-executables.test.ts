/**
 * The README's fleet on machines with the Debian package and a real systemd, in a network of their own.
 * The tests share the machines and run in order. The office is an ordinary user on the hub's machine.
 */
import { equal, match } from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { appendFileSync, copyFileSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { referencePath } from "../support/reference.ts";
import { until } from "../support/until.ts";
import { cannotBoot } from "./debian-machine.ts";
import {
  bootMachines,
  clone,
  copy,
  device,
  HOSTS,
  hub,
  machines,
  namespaceOf,
  office,
  officeSees,
  on,
  PACKAGE,
  removeMachines,
  textOf,
} from "./debian-fleet.ts";

/** The exit code of Mosquitto's clients for a refused login. */
const NOT_AUTHORIZED = 5;

/** The image has no MQTT client or openssl, so this machine's runs with the host's network and names. */
function sensor(host: string, command: string): number | null {
  const { root } = machines[HOSTS.indexOf(host)] ?? device;
  const script = `cat /etc/hosts etc/hosts > hosts; mount --bind hosts /etc/hosts; ${command}`;
  const args = ["netns", "exec", namespaceOf(host), "unshare", "--mount", "sh", "-ec", script];
  return spawnSync("ip", args, { cwd: root }).status;
}

/** One MQTT port for the device's programs and the sensors of its network. */
const SINGLE_PORT = {
  line: 'mqtt { listen: "0.0.0.0:1883", authorization { user: sensor, password: "choose-a-password" } }',
  publish:
    "mosquitto_pub -h pump-1.example.com -u sensor -P choose-a-password -t tank/level -m 4.2",
};

const ofGuide = (block: RegExp): string => block.exec(textOf("docs/fleets/fleets.md"))?.[0] ?? "";
const USERS = /^authorization \{ users[^`]*/m;
const PUBLISH = /^mosquitto_pub -h 192[^`]*/m;
const withLogin = (command: string, login: string) => command.replace(/-u \S+ -P \S+/, login);

/** Replaces the `mqtt` line of `device-ports.conf`, and installs the result on pump-1. */
async function installPorts(lines: string): Promise<void> {
  const file = join(hub.root, "home/office/acme/device-ports.conf");
  writeFileSync(file, readFileSync(file, "utf8").replace(/^mqtt.*/m, lines));
  await office("frond fleet issue acme pump-1");
  copy("acme/devices/pump-1.tar", device);
  await on(device, "frond fleet install pump-1.tar");
}

let readings = 0;

/** Runs a `mosquitto_pub` with a new value, and waits until the office has that value from the device. */
async function arrives(host: string, command: string, from = "pump-1"): Promise<void> {
  const value = `7.7${++readings}5`;
  equal(sensor(host, command.replace(/-m \S+/, `-m ${value}`)), 0, command);
  await officeSees(
    `frond --context acme fleet readings ${from}`,
    new RegExp(value.replace(".", "\\.")),
  );
}

describe("a generated fleet under systemd", { skip: cannotBoot(), timeout: 1_200_000 }, () => {
  before(() => bootMachines(PACKAGE));
  after(removeMachines);

  test("the README's six lines bring a reading to the office", async () => {
    const lines =
      /^frond fleet create acme[^`]*/m.exec(textOf("README.md"))?.[0].split(/\n+/) ?? [];
    const [create = "", installHub = "", issue = "", installDevice = "", publish = "", read = ""] =
      lines;
    await office(create);
    copy("acme/hubs/hub.example.com.tar", hub);
    await on(hub, installHub);
    await office(issue);
    copy("acme/devices/pump-1.tar", device);
    match(await on(device, installDevice), /accepted pump-1/);
    equal(sensor("pump-1", publish), 0);
    await officeSees(read, /tank\.level.*4\.2/);
  });

  test("the server can read its files, and write only those that a push changes", async () => {
    const access = (files: string) => `stat --format='%U:%G %a' ${files} | uniq`;
    equal(await on(hub, access("/etc/frond/*")), "root:frond 640");
    equal(await on(device, access("/var/lib/frond/config/*")), "frond:frond 600");
    for (const machine of [hub, device])
      match(await on(machine, "frond doctor -c /etc/frond/server.conf"), /nothing found/);
    match(
      await office(
        "sed -i 's/max_age: 0/max_age: 8d/' acme/device.conf; frond fleet push acme pump-1",
      ),
      /1 done/,
    );
    await on(
      device,
      "frond fleet install pump-1.tar; grep 'max_age: 8d' /var/lib/frond/config/device.conf",
    );
  });

  test("with a single port, every MQTT client needs the password", async () => {
    const { line, publish } = SINGLE_PORT;
    await installPorts(line);
    await arrives("pump-2", publish);
    await arrives("pump-1", publish.replace(/-h \S+/, ""));
    for (const host of ["pump-1", "pump-2"])
      for (const login of ["", "-u sensor -P wrong"])
        equal(sensor(host, withLogin(publish, login)), NOT_AUTHORIZED, login);
    await on(device, "frond --no-context publish tank.level 6.125");
    await officeSees("frond --context acme fleet readings pump-1", /6\.125/);
    match(await office("sed -i s/8d/9d/ acme/device.conf; frond fleet push acme pump-1"), /1 done/);
    await arrives("pump-2", publish);
  });

  test("the guide's sensors use a plain port and a TLS port, and only they need a password", async () => {
    equal(
      sensor(
        "pump-1",
        /^openssl req[^`]*/m.exec(textOf("docs/server/mqtt-reference.md"))?.[0] ?? "",
      ),
      0,
    );
    copyFileSync(join(device.root, "sensors.pem"), join(clone.root, "sensors.pem"));
    await on(device, ofGuide(/sudo install [^`]*/));
    await installPorts(ofGuide(/^no_auth_user[^`]*/m) + ofGuide(USERS));
    const [plain = "", secure = ""] = ofGuide(PUBLISH).split("\n");
    // The sensors' network gets its address after the server has started.
    equal(sensor("pump-2", "ip address add 192.168.7.2/24 dev eth0"), 0);
    equal(sensor("pump-1", "ip address add 192.168.7.1/24 dev eth0"), 0);
    await until("the plain port", () => sensor("pump-2", plain) === 0);
    for (const command of [plain, secure]) {
      await arrives("pump-2", command);
      for (const login of ["", "-u local", "-u meter -P wrong"])
        equal(sensor("pump-2", withLogin(command, login)), NOT_AUTHORIZED, login);
    }
    await arrives("pump-1", "mosquitto_pub -t tank/level -m 4.2");
    match(await on(device, "frond doctor -c /etc/frond/server.conf"), /:8883 .*needs a login/);
  });

  test("an image installs the archive on its boot partition, and deletes it", async () => {
    const unit = "frond-first-boot.service";
    writeFileSync(join(clone.root, "etc/systemd/system", unit), textOf(`examples/fleet/${unit}`));
    await on(clone, "mkdir -p /boot/firmware; systemctl enable frond-first-boot");
    copy("acme/devices/pump-2.tar", clone, "boot/firmware/frond.tar");
    await clone.reboot();
    await officeSees("frond --context acme fleet", /2 online/);
    equal(await on(clone, "ls /boot/firmware"), "");
  });

  test("a push after the guide's steps leaves the other device's programs logged in", async () => {
    match(await office("sed -i s/9d/7d/ acme/device.conf; frond fleet push acme '*'"), /2 done/);
    await arrives("pump-2", "mosquitto_pub -t tank/level -m 4.2", "pump-2");
  });

  test("users in device.conf replace those of device-ports.conf, so a push can add a sensor", async () => {
    const users = ofGuide(USERS).replace("{ user: local }", "$&, { user: probe, password: new }");
    appendFileSync(join(hub.root, "home/office/acme/device.conf"), users);
    match(await office("frond fleet push acme pump-1"), /1 done/);
    await on(device, "systemctl reload frond");
    const [, secure = ""] = ofGuide(PUBLISH).split("\n");
    await arrives("pump-2", withLogin(secure, "-u probe -P new"));
    await arrives("pump-1", "mosquitto_pub -t tank/level -m 4.2");
  });

  test("the unit of the pages starts while the hub is down, and serves once it is back", async () => {
    const unit = "frond-pages.service";
    writeFileSync(join(hub.root, "etc/systemd/system", unit), textOf(`examples/fleet/${unit}`));
    await office("frond fleet issue acme --reader pages");
    copy("acme/readers/pages.tar", hub, "etc/frond/pages.tar");
    await on(hub, "systemctl stop frond; systemctl start frond-pages");
    await officeSees("systemctl show frond-pages --property NRestarts", /=[1-9]/);
    await on(hub, "systemctl start frond");
    // The machine has no HTTP client, and the office's shell has no /dev/tcp.
    writeFileSync(
      join(hub.root, "opt/scrape.bash"),
      String.raw`exec 3<>/dev/tcp/127.0.0.1/8223; printf 'GET /metrics HTTP/1.0\r\nHost: fleet.example.com\r\n\r\n' >&3; cat <&3`,
    );
    await officeSees("bash /opt/scrape.bash", /frond_device_silent_sensors\{/);
    await on(hub, "systemctl stop frond-pages");
  });

  test("a hub is reloaded for a revocation, and restarted for a new port", async () => {
    const renew = async (flags: string): Promise<string> => {
      await office(`frond fleet create acme ${flags}`);
      copy("acme/hubs/hub.example.com.tar", hub);
      return on(hub, "frond fleet install hub.example.com.tar");
    };
    await office("frond auth user revoke pump-2 acme");
    match(await renew(""), /Reloaded frond/);
    await officeSees("frond --context acme fleet", /1 online, 1 offline/);
    match(await renew("--port 4333"), /Restarted frond/);
    await officeSees("frond --context acme fleet", /1 online, 1 offline/);
  });

  test("an install with which the hub does not start is undone, and the unit may open port 443", async () => {
    const pack = async (line: string): Promise<void> => {
      await office(
        `echo '${line}' >> acme/hub.conf; frond fleet create acme; sed -i '$d' acme/hub.conf`,
      );
      copy("acme/hubs/hub.example.com.tar", hub);
    };
    const install = "frond fleet install hub.example.com.tar";
    const state = () =>
      on(
        hub,
        "find /etc/frond /etc/systemd/system -type f | sort | xargs sha256sum; systemctl is-active frond",
      );
    const websocket = "websocket { port: 443, tls { cert_file: hub.pem, key_file: hub-key.pem } }";
    const original = await state();
    await pack(`${websocket}, log_file: /etc/frond/read-only.log`);
    const { code, out } = await hub.run(install);
    equal(code, 1, out);
    match(out, /^frond: error: nothing was installed[^]*read-only.log[^]*back in place/);
    equal(await state(), original);
    await officeSees("frond --context acme fleet", /1 online/);
    await pack(websocket);
    await on(hub, install);
    match(await on(hub, "ss --listening --tcp --numeric"), /:443 /);
  });

  test("the manual's command for debugging runs the device as the unit's user", async () => {
    const command = /`sudo -u frond (frond-server .*?)`/.exec(
      textOf("docs/operating/deployment.md"),
    )?.[1];
    await on(
      device,
      `systemctl stop frond; cd /root; setpriv --reuid=frond --regid=frond --clear-groups ${command} > log 2>&1 &
      until grep -q 'Server is ready' log; do kill -0 $!; sleep 1; done; kill $!; wait; systemctl start frond`,
    );
  });

  const nats = referencePath("nats-server 2.15.4");
  test(
    "a cluster runs from install and from plain tar",
    { skip: nats === null && "nats-server is missing" },
    async () => {
      const byHand = /^useradd[^`]*/m.exec(textOf("docs/fleets/fleet-setup.md"))?.[0] ?? "";
      const pack = async (): Promise<void> => {
        await office(
          `frond fleet create big --hub ${HOSTS.map((host) => `${host}.example.com`).join(" ")}`,
        );
        for (const [i, machine] of machines.entries())
          copy(`big/hubs/${HOSTS[i]}.example.com.tar`, machine, "HOST.tar");
      };
      await pack();
      for (const machine of machines) {
        copyFileSync(String(nats), join(machine.root, "usr/bin/nats-server"));
        await on(machine, "systemctl disable --now frond");
        await on(
          machine,
          machine === clone ? `umask 027; ${byHand}` : "frond fleet install HOST.tar",
        );
      }
      await officeSees("frond fleet issue big pump-9", /Wrote 1 archive/);
      await pack();
      match(await on(hub, "frond fleet install HOST.tar"), /Reloaded nats-server/);
      await on(clone, "tar -xf HOST.tar -C /etc/nats; systemctl reload nats-server");
      await on(clone, "ls /var/lib/nats/jetstream/*/streams/READINGS");
      match(await office("frond fleet install big/devices/pump-9.tar --dir pump-9"), /accepted/);
    },
  );
});
