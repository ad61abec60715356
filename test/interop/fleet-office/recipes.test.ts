/** Follows docs/fleets/fleet-recipes.md on the production fleet. Scripts stand in for the device's system commands. */
import { equal, match, notEqual, ok } from "node:assert/strict";
import { cpSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { repoUrl } from "../../support/root.ts";
import { type Machine, Production } from "../fleet-example.ts";
import { frondCli, natsCli, natsServer, Running, skipWithout, until } from "../servers.ts";

const FLEET = "frond --context office fleet";
const UPDATER = "scripts/package/updater";
const STAND_INS = {
  frond: `exec '${frondCli.command.join("' '")}' --timeout=60s "$@"`,
  journalctl: 'echo "the end of the log$NATS_REQUEST_BODY"',
  shutdown: "echo reboot >> reboots",
  "apt-get": '[ "$2" != upgrade ] || echo upgraded',
  "apt-config": "",
  "dpkg-query": "",
};

const read = ({ dir }: Machine, file: string): string => readFileSync(join(dir, file), "utf8");

/** Runs the unit's command. */
function startMaintenance(t: TestContext, device: Machine): Running {
  const bin = join(device.dir, "bin");
  mkdirSync(bin);
  for (const [name, text] of Object.entries(STAND_INS))
    writeFileSync(join(bin, name), `#!/bin/sh\n${text}\n`, { mode: 0o755 });
  mkdirSync(join(device.dir, "updater"));
  const parts = readdirSync(repoUrl(UPDATER)).map((name) => [
    `${UPDATER}/${name}`,
    `updater/${name}`,
  ]);
  for (const [file = "", as = ""] of [
    ...parts,
    ["examples/fleet/maintenance.sh", "maintenance.sh"],
  ]) {
    const text = readFileSync(repoUrl(file), "utf8").replaceAll(
      /\/usr\/lib\/frond|\/var\/(?=cache|lib\/apt)/g,
      `${device.dir}/`,
    );
    writeFileSync(join(device.dir, as), device.local(text));
  }
  device.install("frond-maintenance@.service", "unit");
  const command = /^ExecStart=([^]*?[^\\])$/m
    .exec(read(device, "unit"))?.[1]
    ?.replace("%i", "pump-1");
  return new Running(t, ["bash", "-ec", `export PATH='${bin}':$PATH; exec ${command}`], device.dir);
}

async function stop(running: Running | undefined): Promise<void> {
  running?.child.kill("SIGINT");
  await running?.ended();
}

/** Repeats a command until its output matches. */
async function says(machine: Machine, script: string, pattern: RegExp): Promise<void> {
  let text = "";
  await until(
    () => `${pattern} from ${script}:\n${text}`,
    () => pattern.test((text = machine.shell(script).text)),
  );
}

/**
 * A nats-server cluster can announce a restore's subject before its members know of it. The first chunk then
 * finds no responder, and the recipe says to begin again.
 */
async function restore(office: Machine): Promise<void> {
  let text = "";
  let hasRaced = false;
  await until(
    () => `the restore:\n${text}`,
    () => {
      office.shell(
        "for s in FLEET_{COMMANDS,STATUS,RESULTS} READINGS; do nats --context office stream rm -f $s || :; done",
      );
      const attempt = office.attempt("backup restore");
      text = attempt.text;
      hasRaced ||= text.includes("no responders");
      ok(attempt.code === 0 || hasRaced, text);
      return attempt.code === 0;
    },
  );
}

test("the recipes work as printed", { skip: skipWithout(natsServer, natsCli) }, async (t) => {
  const fleet = await Production.create(t);
  const { office, device, members } = fleet;
  const hub = await fleet.startHub();
  office.run("fleet init");
  let server = fleet.startDevice();
  await server.said(/Connected leafnode/);
  await startMaintenance(t, device).said(/Listening/);
  const restartDevice = async (meanwhile: () => unknown = () => {}): Promise<void> => {
    await stop(server);
    await meanwhile();
    await (server = fleet.startDevice()).said(/Connected leafnode/);
  };
  const reloadWith = async (file: string): Promise<void> => {
    for (const [i, running] of hub.entries()) {
      const { length } = running.text;
      members[i]?.copy(office, file);
      running.child.kill("SIGHUP");
      await until("the reload", () =>
        running.text.includes("Reloaded server configuration", length),
      );
    }
  };

  await t.test("a report, one reboot and an update", () => {
    match(
      office.attempt("maintenance.report").text,
      /== frond links\n.*Up for.*== frond doctor\n.*== log\nthe end of the log\n/s,
    );
    match(
      office.shell(`${FLEET} request pump-1 maintenance.report payload`).text,
      /the end of the log\n/,
    );
    for (const words of ["maintenance.reboot", "maintenance.reboot", "maintenance.update"])
      office.run(words);
    equal(read(device, "reboots"), "reboot\n");
  });

  await t.test("a restored hub repeats nothing, and cancels what it has not sent", async () => {
    await restartDevice(() => {
      office.shell(
        `for n in 1 2; do ${FLEET} request pump-$n maintenance.reboot --id r$n --no-wait; done`,
      );
      office.run("backup account");
    });
    equal(office.shell(`${FLEET} result r1 --wait`).code, 0);
    await restartDevice(() => restore(office));
    await says(office, `${FLEET} result r1`, /unknown .*(no result|restore)/);
    await says(office, `${FLEET} cancel r2`, /1 cancelled/);
    equal(read(device, "reboots"), "reboot\nreboot\n");
  });

  await t.test("a lost device is kept out, and its successor gets its name", async () => {
    office.run("user rm");
    await reloadWith("accounts.conf");
    await server.said(/Authorization Violation|Revoked/i);
    notEqual(
      /^SU\w+/m.exec(read(office, "creds/pump-1.creds"))?.[0],
      /^SU\w+/m.exec(read(device, "device.creds"))?.[0],
    );
    await restartDevice(() => {
      rmSync(join(device.dir, "fleet"), { recursive: true });
      device.copy(office, "creds/pump-1.creds", "device.creds");
    });
  });

  await t.test("a device follows a moved hub, also after a restart", async () => {
    office.run("s/^subjectAltName");
    for (const [i, old] of members.entries()) {
      const moved = (members[i] = fleet.machine(i + 4));
      await stop(hub[i]);
      cpSync(old.dir, moved.dir, { recursive: true });
      moved.install("hub.conf");
      moved.copy(office, "hub.pem");
      hub[i] = moved.start(t, "HOST=hub-4");
      await says(
        moved,
        moved.local("curl -s --noproxy '*' --cacert ca.pem https://localhost:8222/healthz"),
        /"ok"/,
      );
    }
    office.run("--server tls://hub-4");
    await says(office, `${FLEET} request pump-1 maintenance.update`, /upgraded/);
    await restartDevice();
  });

  await t.test("a device may trust either authority", async () => {
    office.run("authority 2");
    await reloadWith("hub.pem");
    await restartDevice();
    await restartDevice(() => device.copy(office, "ca2.pem", "ca.pem"));
    match(office.shell(`${FLEET} request pump-1 maintenance.update`).text, /upgraded/);
  });
});
