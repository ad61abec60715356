/** `issue` after the office is restored from a backup that lacks the keys of later devices. */
import { deepEqual, doesNotMatch, equal, match } from "node:assert/strict";
import { test } from "node:test";
import { blockOf } from "./generated/manual.ts";
import { reload, Site, stop } from "./generated/site.ts";
import { frondServer, natsServer, skipWithout } from "./servers.ts";

const restore = (site: Site) => site.run("rm -r acme .data; tar -xf backup.tar");

/** What a successful `issue` prints as warnings. */
function warningsOf(site: Site, words: string): string[] {
  return site.run(`frond fleet issue acme ${words}`).match(/(?<=warning: ).*/g) ?? [];
}

async function report(site: Site, name: string): Promise<void> {
  site.install(name);
  const device = await site.start(name);
  await site.lists(name, { state: "online" });
  await stop(device);
}

for (const kind of [frondServer, natsServer])
  test(
    `issue warns of a second key at a ${kind.name} hub`,
    { skip: skipWithout(kind) },
    async (t) => {
      const site = await Site.create(t);
      let hub = await site.startHub(kind);
      site.run("frond fleet issue acme old; tar -cf backup.tar acme .data");
      deepEqual(warningsOf(site, "lost other unused"), []);
      for (const name of ["old", "lost", "other"]) await report(site, name);
      const lookup = blockOf("fleets/fleet-setup", "connz").replace(
        "8222",
        `${site.ports.monitorPort}`,
      );
      const key = site.run(lookup.replace("pump-2", "lost")).trim();

      await t.test("the warning names each such device and its key, and no other", () => {
        site.run("frond --context acme fleet add added");
        const many = Array.from({ length: 300 }, (_, i) => `new-${i}`).join(" ");
        for (const words of ["old lost unused added", "lost --replace", `${many} lost`]) {
          restore(site);
          const [warning = "", ...more] = warningsOf(site, words);
          match(warning, new RegExp(`^lost has reported .* second key.* ${key} \\(lost\\)$`));
          deepEqual(more, []);
        }
        deepEqual(warningsOf(site, "lost"), []);
      });

      await t.test("a name whose key was revoked gets none", async () => {
        restore(site);
        site.shell(`frond fleet revoke acme old ${key}`);
        site.run("frond fleet install acme/hubs/localhost.tar --dir hub");
        await reload(hub);
        const [warning = "", ...more] = warningsOf(site, "old lost other --replace");
        match(warning, /^other has reported/);
        doesNotMatch(warning, /lost\b|old\b/);
        deepEqual(more, []);
        site.run("frond auth user rm old acme --force");
        deepEqual(warningsOf(site, "old"), []);
      });

      await t.test("the warning stays after the hub has forgotten its connections", async () => {
        await stop(hub);
        hub = await site.start("hub", kind);
        restore(site);
        const warnings = warningsOf(site, "other");
        equal(warnings.length, 1);
        match(warnings.join(), /^other has reported .* no longer shows/);
      });
    },
  );
