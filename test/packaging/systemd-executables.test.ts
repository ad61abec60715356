/**
 * The Debian package under a real systemd. The tests share one machine and run in order. They need
 * root, `systemd-nspawn`, `debootstrap`, and the package from `npm run package`.
 */
import { doesNotMatch, equal, match, notEqual } from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { copyFileSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { until } from "../support/until.ts";
import { cannotBoot, DebianMachine } from "./debian-machine.ts";
import { ROOT } from "../upgrade/release/releases.ts";

const CONFIG = "/etc/frond/server.conf";
const SOUND = `listen: "127.0.0.1:4222"
http: "127.0.0.1:8222"
store_dir: "/var/lib/frond"
leafnodes { remotes = [{ url: "nats://127.0.0.1:7422", spool { subjects: ["t"] } }] }
`;
const LOCAL_CERTIFICATE =
  "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=localhost -addext subjectAltName=DNS:localhost -keyout local-key.pem -out local.pem";

const machine = new DebianMachine();
const configure = (text: string) => writeFileSync(join(machine.root, CONFIG), text);

async function succeeds(command: string): Promise<string> {
  const { code, out } = await machine.run(command);
  equal(code, 0, `${command}: ${out}`);
  return out;
}

async function fails(command: string): Promise<string> {
  const { code, out } = await machine.run(command);
  notEqual(code, 0, `${command}: ${out}`);
  return out;
}

const property = (name: string) => succeeds(`systemctl show --value --property=${name} frond`);
const eventually = (name: string, value: string) =>
  until(`${name}=${value}`, async () => (await property(name)) === value);
const warned = (pattern: RegExp) =>
  until(`${pattern} in the journal`, async () =>
    pattern.test(await succeeds("journalctl --unit frond --priority warning --output cat")),
  );
const linkz = async () => JSON.parse((await machine.run("frond links --json")).out)[0];
const backlog = async () => (await linkz()).remotes[0].spool.msgs;

async function restartWith(config: string): Promise<void> {
  configure(config);
  await succeeds("systemctl restart frond");
}

async function restartAndWait(cause: RegExp): Promise<void> {
  await succeeds("systemctl restart --no-block frond");
  await until(`${cause} in the status`, async () => cause.test(await property("StatusText")));
  equal(await property("SubState"), "start");
}

/** A lasting fault fails the command, names its cause, and is not retried. */
async function assertRefused(config: string, cause: RegExp): Promise<void> {
  configure(config);
  await fails("systemctl restart frond");
  await eventually("SubState", "failed");
  match(await succeeds("systemctl --failed"), /frond\.service/);
  match(await property("StatusText"), cause);
  await warned(cause);
}

describe("the package under systemd", { skip: cannotBoot(), timeout: 1_200_000 }, () => {
  before(async () => {
    const { version } = JSON.parse(readFileSync(join(ROOT, "package.json"), "utf8"));
    const file = `frond_${version}_${process.arch === "x64" ? "amd64" : process.arch}.deb`;
    await machine.create();
    copyFileSync(join(ROOT, "build", file), join(machine.root, "frond.deb"));
    await machine.boot();
    await succeeds("dpkg --install /frond.deb");
  });
  after(() => machine.remove());

  test("the port is open when the installation or a restart returns", async () => {
    await succeeds(": </dev/tcp/127.0.0.1/4222");
    configure(SOUND);
    await succeeds("systemctl restart frond && : </dev/tcp/127.0.0.1/4222");
  });

  test("an update that refuses the configuration leaves the previous version running", async () => {
    // This stands for an older release, which accepts the file.
    const older = "#!/bin/sh\\nexec /usr/bin/older-server --config /etc/frond/sound.conf\\n";
    await succeeds(`cp ${CONFIG} /etc/frond/sound.conf; chmod 644 /etc/frond/sound.conf
      cd /usr/bin; mv frond-server older-server; printf '${older}' >frond-server; chmod 755 frond-server`);
    await restartWith(`${SOUND}authorization { token: "" }`);
    for (const command of ["dpkg --install /frond.deb", "dpkg --configure frond"]) {
      match(await fails(command), /server\.conf:5:\d+: token is unset or empty.*give it a value/);
      await succeeds("systemctl is-active frond && : </dev/tcp/127.0.0.1/4222");
    }
    // The next boot starts the same executable.
    await succeeds("systemctl restart frond");
    configure(SOUND);
    await succeeds("dpkg --configure frond");
    await succeeds("cmp /usr/bin/frond-server /usr/bin/older-server && systemctl is-active frond");
    doesNotMatch(await succeeds("ls /usr/lib/frond"), /previous|waiting/);
    await succeeds("rm /usr/bin/older-server /etc/frond/sound.conf");
  });

  test("the server has one heap, and trims it within the unit's filter of system calls", async (t) => {
    // glibc logs the symbol when the server loads it.
    const dropIn = "/run/systemd/system/frond.service.d/trim.conf";
    await succeeds(`mkdir -p $(dirname ${dropIn})
      printf '[Service]\\nEnvironment=LD_DEBUG=bindings LD_DEBUG_OUTPUT=/run/frond/ld\\n' >${dropIn}
      systemctl daemon-reload; systemctl restart frond`);
    t.after(() => succeeds(`rm ${dropIn}; systemctl daemon-reload; systemctl restart frond`));
    const pid = await property("MainPID");
    match(await succeeds(`tr '\\0' '\\n' </proc/${pid}/environ`), /^MALLOC_ARENA_MAX=1$/m);
    match(await succeeds(`cat /proc/${pid}/status`), /^Seccomp:\s+2$/m);
    await succeeds(
      `timeout 120 sh -c 'until grep -q malloc_trim /run/frond/ld.${pid}; do sleep 1; done'`,
    );
    await succeeds("frond pub still.running 1");
    equal(await property("MainPID"), pid);
  });

  test("the journal has the priority of each line", async () => {
    await warned(/connection refused/);
    doesNotMatch(await succeeds("journalctl --unit frond --priority warning"), /\[INF\]/);
    const all = await succeeds("journalctl --unit frond");
    match(all, /frond-server\[\d+\]: \[\d+\] .*Server is ready/);
  });

  test("a reload returns when it is applied, and fails if it is refused", async () => {
    const pid = await property("MainPID");
    // `-t` alone rejects this file for its warning, but a server accepts it.
    configure(`${SOUND.replace("7422", "7423")}ping_interval: 20\n`);
    await succeeds("systemctl reload frond");
    match((await linkz()).remotes[0].url, /7423/);
    configure(`${SOUND}typo: 1\n`);
    await fails("systemctl reload frond");
    await warned(/keeps its old configuration.*unknown field "typo"/);
    configure(SOUND.replace("4222", "4333"));
    await fails("systemctl reload frond");
    match(await property("StatusText"), /config reload not supported/);
    equal(await property("MainPID"), pid);
  });

  test("a broken file leaves the unit failed, with the cause", async () => {
    await assertRefused(`${SOUND}misspelt: 1\n`, /unknown field "misspelt"/);
  });

  test("a store_dir that cannot be used is predicted, and leaves the unit failed", async () => {
    for (const [folder, cause] of [
      ["/srv/frond", /ReadWritePaths=\/srv\/frond/],
      ["/home/frond", /ReadWritePaths=\/home\/frond/],
      ["/etc/hostname", /storage directory is not a directory/],
    ] as const) {
      await assertRefused(SOUND.replace("/var/lib/frond", folder), cause);
      match(await fails(`frond doctor -c ${CONFIG}`), cause);
    }
  });

  test("the advice for a read-only store_dir works, and the backlog follows the directory", async () => {
    await succeeds(`install -d -o frond /srv/frond /run/systemd/system/frond.service.d
      printf '[Service]\\nReadWritePaths=/srv/frond\\n' >/run/systemd/system/frond.service.d/a.conf
      systemctl daemon-reload`);
    await restartWith(SOUND.replace("/var/lib/frond", "/srv/frond"));
    await succeeds("frond pub t one; rm -r /var/lib/frond/spool");
    configure(SOUND);
    match(await succeeds(`frond doctor -c ${CONFIG}`), /next start moves the spool in \/srv/);
    await restartWith(SOUND);
    equal(await backlog(), 1);
  });

  test("a log or PID file that cannot be written is predicted, and leaves the unit failed", async () => {
    await succeeds("touch /var/log/frond/old.log");
    for (const [line, cause] of [
      ['log_file: "/var/log/frond/old.log"', /chown frond \/var\/log\/frond\/old.log/],
      ['pid_file: "/run/frond.pid"', /\/var\/log\/frond or \/run\/frond/],
    ] as const) {
      await assertRefused(`${SOUND}${line}\n`, cause);
      match(await fails(`frond doctor -c ${CONFIG}`), cause);
    }
  });

  test("a spool on a disk that is mounted late is retried", async () => {
    await succeeds("mkdir /srv/frond/disk");
    configure(
      SOUND.replace("subjects", 'dir: "/srv/frond/disk", subjects').replace("7422", "7424"),
    );
    await restartAndWait(/disk/);
    await succeeds("mount -t tmpfs -o uid=$(id -u frond) none /srv/frond/disk");
    await eventually("SubState", "running");
    await restartWith(SOUND);
  });

  test("an address or a file that does not exist yet is retried until it does", async () => {
    configure(`${SOUND.replace("127.0.0.1:4222", "192.0.2.1:4222")}include "later.conf"\n`);
    await restartAndWait(/later\.conf/);
    await succeeds(
      "systemd-run --no-block --unit app -p Requires=frond.service -p After=frond.service sleep 1d",
    );
    await warned(/later\.conf/);
    await succeeds("touch /etc/frond/later.conf");
    await warned(/cannot assign requested address/);
    await succeeds("ip address add 192.0.2.1/32 dev lo");
    await eventually("SubState", "running");
    await until(
      "the unit that requires it",
      async () => (await machine.run("systemctl is-active app")).code === 0,
    );
    await succeeds("systemctl stop app");
  });

  test("a log file on a disk that is mounted late is retried", async () => {
    await succeeds("mkdir /srv/frond/logs");
    configure(`${SOUND}log_file: "/srv/frond/logs/frond.log"\n`);
    await restartAndWait(/frond\.log/);
    await succeeds("mount -t tmpfs -o uid=$(id -u frond) none /srv/frond/logs");
    await eventually("SubState", "running");
  });

  test("a restart with a port used twice fails, and the unit starts after the edit", async () => {
    configure(SOUND.replace("8222", "4222"));
    match(await fails("systemctl restart frond"), /Job for frond.service failed/);
    configure(SOUND);
    await eventually("SubState", "running");
  });

  test("the boot waits for a file without a limit, and a restart meanwhile fails", async () => {
    configure(`${SOUND}include "misspelt.conf"\n`);
    await machine.reboot(/starting/);
    await succeeds("sleep 65");
    match(await property("StatusText"), /Waiting to start: .*misspelt/);
    equal(await property("NRestarts"), "0");
    match(await fails("systemctl restart frond"), /Job for frond.service failed/);
    await restartWith(SOUND);
  });

  test("a SIGHUP before the server has loaded does not leave the service dead", async () => {
    configure(SOUND);
    await succeeds(`systemctl stop frond; systemctl start --no-block frond
      until systemctl kill --kill-who=main --signal=HUP frond; do :; done`);
    await eventually("SubState", "running");
  });

  test("a run as root keeps the device's name and the owner of its files", async () => {
    const { server_name: name } = await linkz();
    await succeeds("systemctl stop frond; rm -r /var/lib/frond/spool");
    const log = await succeeds(`frond-server -js -c ${CONFIG} &
      until frond pub t one; do sleep 0.1; done; kill -KILL $!; wait`);
    match(log, new RegExp(name));
    equal(await succeeds("find /var/lib/frond ! -user frond"), "");
    await succeeds("systemctl start frond");
    equal(await backlog(), 1);
  });

  test("files of root are predicted, and the advice corrects them", async () => {
    await succeeds("systemctl stop frond; chown -R root /var/lib/frond/spool/*");
    const advice = /chown -R [^"]*/.exec(await fails(`frond doctor -c ${CONFIG}`));
    await assertRefused(SOUND, /belongs to root/);
    await succeeds(`${advice?.[0]} && systemctl start frond`);
  });

  test("the doctor knows the device's name, and a renamed device keeps its backlog", async () => {
    doesNotMatch(await succeeds(`frond doctor -c ${CONFIG}`), /server_name/);
    for (const config of [
      `${SOUND}server_name: pump-7\n`,
      `${SOUND}server_name: pump-8\n`,
      SOUND,
    ]) {
      configure(config);
      await succeeds(`frond doctor -c ${CONFIG}`);
      await restartWith(config);
      equal(await backlog(), 1);
    }
  });

  test("a clone gets a new name only if it has neither copy of the machine ID", async () => {
    const { server_name: name } = await linkz();
    await succeeds("rm /var/lib/dbus/machine-id; cp /etc/machine-id /var/lib/dbus/machine-id");
    const nameAfter = async (command: string) => {
      await succeeds(command);
      await machine.reboot();
      equal(await backlog(), 1);
      return (await linkz()).server_name;
    };
    equal(await nameAfter(": >/etc/machine-id"), name);
    notEqual(await nameAfter(": >/etc/machine-id; rm /var/lib/dbus/machine-id"), name);
  });

  test("the fleet example's maintenance unit reports, also after the server's restart", async () => {
    const install = (file: string, folder: string) =>
      copyFileSync(join(ROOT, "examples/fleet", file), join(machine.root, folder, file));
    install("maintenance.sh", "/etc/frond");
    install("frond-maintenance@.service", "/etc/systemd/system");
    execFileSync("openssl", LOCAL_CERTIFICATE.split(" "), {
      cwd: join(machine.root, "/etc/frond"),
      stdio: "pipe",
    });
    await succeeds("chown frond /etc/frond/local-key.pem; echo 127.0.0.1 localhost >>/etc/hosts");
    await succeeds("systemctl enable --now frond-maintenance@pump-1");
    const request = `frond --server tls://localhost:4111 --tlsca /etc/frond/local.pem \
      request --timeout 30s commands.pump-1.maintenance.report '$(touch /payload)'`;
    for (let starts = 0; starts < 2; starts++) {
      await restartWith(`${SOUND.replace("4222", "4111")}
        tls { cert_file: "/etc/frond/local.pem", key_file: "/etc/frond/local-key.pem" }`);
      const report = await until("the unit's subscription", async () => {
        const { out } = await machine.run(request);
        return !/no responders/i.test(out) && out;
      });
      match(report, /== frond links.*7422.*== frond doctor.*== log.*Server is ready/s);
    }
    await fails("ls /payload");
  });
});
