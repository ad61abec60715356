/** What `create`, `issue` and `install` write, keep and refuse. */
import { deepEqual, doesNotMatch, equal, match, notEqual, ok } from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { existsSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { loadPacked } from "../../../src/office/setup/packed-config.ts";
import { planOf } from "../../../src/office/setup/plan.ts";
import * as templates from "../../../src/office/setup/templates.ts";
import { Site, stop } from "./site.ts";
import { repoUrl } from "../../support/root.ts";

const SEEDS = /\bS[UAO][A-Z2-7]{56}\b/g;
const KEYS = "cat acme/{ca.pem,ca-key.pem,hub-key.pem,config.key,office.creds}";

test("create keeps the selection, the keys, the edits and the earlier names", async (t) => {
  const site = await Site.create(t, "");
  site.run("frond auth operator add mine; frond context add home --select");
  const selection = () => site.run("cat .config/nats/context.txt .config/nats/nsc/nsc.json");
  const selected = selection();
  site.run(site.createCommand("Hub.Example.com"));
  equal(selection(), selected);
  const { validTo } = new X509Certificate(site.read("acme/ca.pem"));
  equal(Math.round((Date.parse(validTo) - Date.now()) / (365.25 * 86_400_000)), 30);

  const keys = site.run(KEYS);
  site.edit("acme/device.conf", "1GB", "2GB");
  const edited = site.read("acme/device.conf");
  doesNotMatch(site.run("frond fleet create acme"), /warning/);
  match(site.run("frond fleet create acme --hub 192.0.2.7"), /device.conf has your edits/);
  deepEqual([site.run(KEYS), site.read("acme/device.conf")], [keys, edited]);
  match(site.read("acme/device.conf.new"), new RegExp(`192.0.2.7:${site.ports.leafPort}`));
  for (const host of ["hub.example.com", "192.0.2.7"]) {
    const certificate = new X509Certificate(site.run(`tar -xOf acme/hubs/${host}.tar hub.pem`));
    equal(certificate.subjectAltName, "IP Address:192.0.2.7, DNS:hub.example.com");
  }

  site.refuses("frond fleet create other/acme --hub localhost", /the name acme is in use/);
  site.refuses("frond fleet create home --hub localhost", /the name home is in use/);
  site.refuses(
    "NSC_HOME=empty XDG_DATA_HOME=empty frond fleet create acme",
    /key store lacks the account/,
  );
  for (const key of ["config.key", "ca-key.pem"]) {
    site.refuses(`rm acme/${key}; frond fleet create acme`, /restore it from your backup/);
    ok(!existsSync(join(site.dir, "acme", key)));
  }
});

test("issue and install", async (t) => {
  const site = await Site.create(t);
  const hub = await site.startHub();
  site.write("names.csv", "\uFEFFpump-1\r\npump-2\r\n");
  site.run("frond fleet issue acme --names names.csv & frond fleet issue acme pump-1; wait $!");
  const archive = site.read("acme/devices/pump-1.tar");
  site.run("frond fleet issue acme pump-1");
  equal(site.read("acme/devices/pump-1.tar"), archive);
  site.refuses("frond fleet issue acme pump-3 office", /cannot name a device/);
  site.refuses("frond fleet issue acme pump-3 PUMP-1", /letter case/);
  equal((await site.api("STREAM.INFO.FLEET_COMMANDS")).state.consumer_count, 2);
  await stop(hub);

  await t.test("an archive is private, and has only its own secret", () => {
    for (const file of ["hubs/localhost.tar", "devices/pump-1.tar"])
      equal(statSync(join(site.dir, "acme", file)).mode & 0o777, 0o600);
    deepEqual(
      archive.match(SEEDS),
      site.read(".data/nats/nsc/keys/creds/acme/acme/pump-1.creds").match(SEEDS),
    );
    doesNotMatch(archive, /PRIVATE KEY/);
    const ofHub = site.read("acme/hubs/localhost.tar");
    equal(ofHub.match(SEEDS), null);
    deepEqual(ofHub.match(/-+BEGIN PRIVATE[^]*?END PRIVATE KEY-+\n/g), [
      site.read("acme/hub-key.pem"),
    ]);
  });

  await t.test("a replaced configuration is kept, and another device's needs --force", () => {
    site.run("mkdir pump-1; echo 'port: 4111' > pump-1/server.conf");
    site.install("pump-1");
    equal(site.read("pump-1/server.conf.old-1"), "port: 4111\n");
    const login = site.read("pump-1/config/device.creds");
    for (const other of ["devices/pump-2", "hubs/localhost"])
      site.refuses(
        `frond fleet install acme/${other}.tar --dir pump-1`,
        /has the device pump-1.*--force/,
      );
    site.run("frond fleet install acme/devices/pump-2.tar --dir pump-1 --force");
    notEqual(site.read("pump-1/config/device.creds"), login);
    equal(site.read("pump-1/config/device.creds.old-1"), login);
  });

  await t.test("a hub's older archive does not undo a revocation", () => {
    site.run(`cp -r .data older; cp acme/hubs/localhost.tar old.tar; frond auth user revoke pump-1 acme
      frond fleet create acme; frond fleet install acme/hubs/localhost.tar --dir hub`);
    const accounts = site.read("hub/accounts.conf");
    notEqual(accounts, site.run("tar -xOf old.tar accounts.conf"));
    site.run("frond fleet install old.tar --dir hub");
    equal(site.read("hub/accounts.conf"), accounts);
  });

  await t.test("an older key store undoes no revocation, and replaces no key", () => {
    site.run("rm -r .data; mv older .data; find .data -name pump-2.jwt -delete");
    site.refuses("frond fleet create acme", /older account/);
    site.refuses("frond fleet issue acme pump-2", /login that the key store lacks/);
  });
});

/** Paths and addresses differ between any two fleets. */
const withoutPlaces = (options: unknown, ...others: string[]) =>
  JSON.parse(
    JSON.stringify(options, (key, value) =>
      /File$|Dir$|^(urls|routes|credentials|name|advertise)$/.test(key) || others.includes(key)
        ? undefined
        : value,
    ),
  );

const example = (name: string) => readFileSync(repoUrl(`examples/fleet/${name}`), "utf8");

test("examples/fleet has the settings of the generated files", () => {
  const plan = planOf("acme", { hub: ["a", "b", "c"], subjects: ["telemetry.>"] });
  const hubs = [
    `NAME: a, HOST: a\n${example("hub.conf")}`,
    templates.hubServerConf(plan, { host: "a", member: 1 }, templates.hubConf(plan)),
  ].map((text) => {
    const { leafnodes, jetstream, cluster, tls } = loadPacked("member", {
      "server.conf": text,
      "accounts.conf": "",
    }).options;
    return withoutPlaces({ leafnodes, jetstream, cluster, tls });
  });
  deepEqual(hubs[0], hubs[1]);
  const generated = templates.deviceConf(plan, "ca.pem", "").replace(/config_keys.*/, "");
  const devices = [example("device.conf"), `store_dir: data\n${generated}`].map((text) => {
    const { leafnodes, jetstream } = loadPacked("device", {
      "server.conf": `server_name: a\n${text}`,
    }).options;
    // The example's programs use the hub's subjects, as those of existing fleets do.
    return withoutPlaces({ leafnodes, jetstream }, "subjects", "urgent", "prefix", "stripPrefix");
  });
  deepEqual(devices[0], devices[1]);
});
