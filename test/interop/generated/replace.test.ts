/** `issue --replace` gives a new key to a revoked name, and to no other. */
import { deepEqual, doesNotMatch, equal, match, notEqual } from "node:assert/strict";
import { test } from "node:test";
import { Site } from "./site.ts";

const seedIn = (site: Site, archive: string): string | undefined =>
  /\bSU[A-Z2-7]{56}\b/.exec(site.read(`acme/${archive}.tar`))?.[0];

test("issue --replace", async (t) => {
  const site = await Site.create(t);
  site.write("names.txt", "pump-1\npump-2\n");
  const hub = await site.startHub();
  site.run("frond fleet issue acme --names names.txt; frond fleet issue acme --reader backend");
  const seeds = (): unknown[] => ["pump-1", "pump-2"].map((one) => seedIn(site, `devices/${one}`));
  const [first, ofReader] = [seeds(), seedIn(site, "readers/backend")];
  site.run(`cp acme/devices/pump-1.tar stolen.tar; cp acme/readers/backend.tar reader.tar
    for name in pump-1 backend; do frond auth user revoke $name acme --operator acme; done
    frond fleet create acme; frond fleet install acme/hubs/localhost.tar --dir hub; cp -r .data older`);
  hub.child.kill("SIGHUP");
  await hub.said(/Reloaded server configuration/);

  await t.test("only the revoked name of a list gets a key, and only once", () => {
    site.refuses("frond fleet issue acme pump-1", /revoked devices get no archive.*--replace/);
    const text = site.run("frond fleet issue acme --names names.txt --replace");
    match(text, /Replaced the revoked key of pump-1\n/);
    match(text, /kept the key of pump-2,/);
    const second = seeds();
    notEqual(second[0], first[0]);
    equal(second[1], first[1]);
    doesNotMatch(site.run("frond fleet issue acme pump-1 --replace"), /Replaced/);
    deepEqual(seeds(), second);
  });

  await t.test("the hub accepts the new key, and refuses the former one", () => {
    match(site.install("pump-1"), /accepted/);
    site.refuses(
      "frond fleet install stolen.tar --dir stolen; cd stolen; frond doctor --require-login -c server.conf",
      /rejected|revoked/,
    );
  });

  await t.test("a reader gets a new key, but a name never changes its kind", () => {
    site.refuses("frond fleet issue acme backend --replace", /did not sign it/);
    site.refuses("frond fleet issue acme --reader pump-1 --replace", /other permissions/);
    match(site.run("frond fleet issue acme --reader backend --replace"), /Replaced/);
    const second = seedIn(site, "readers/backend");
    notEqual(second, ofReader);
    site.run("frond fleet issue acme --reader backend --replace");
    equal(seedIn(site, "readers/backend"), second);
    const call = "frond --context acme-backend request '$JS.API.INFO' ''";
    site.run(`frond fleet install acme/readers/backend.tar; ${call}`);
    site.refuses(`frond fleet install reader.tar; ${call}`, /[Aa]uthoriz|revoked|rejected/);
  });

  await t.test("an older key store does not overwrite the only record of a new key", () => {
    const before = seeds();
    site.run("rm -r .data; mv older .data");
    for (const who of ["pump-1", "--reader backend"])
      site.refuses(`frond fleet issue acme ${who} --replace`, /login that the key store lacks/);
    deepEqual(seeds(), before);
  });
});
