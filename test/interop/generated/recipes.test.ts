/** Follows the recipes of docs/fleets/fleet-recipes.md that change keys and addresses, while the device sleeps. */
import { deepEqual, equal, match } from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { frondServer, natsCli, natsServer, skipWithout } from "../servers.ts";
import { Site, stop } from "./site.ts";
import { repoUrl } from "../../support/root.ts";

const PAGE = readFileSync(repoUrl("docs/fleets/fleet-recipes.md"), "utf8");
const [OLD, NEW] = ["127.0.0.1", "127.0.0.2"];

function linesOf(words: string): string[] {
  const block = [...PAGE.matchAll(/^```(?:sh|cron)\n([^]*?)^```/gm)].find(([text]) =>
    text.includes(words),
  );
  return String(block?.[1])
    .replaceAll(/\w+\.example\.com/g, NEW)
    .trim()
    .split("\n");
}

for (const kind of [frondServer, natsServer]) {
  test(`the recipes work as printed below ${kind.name}`, { skip: skipWithout(kind) }, async (t) => {
    const site = await Site.create(t, OLD);
    site.run(`frond fleet install acme/hubs/${OLD}.tar --dir hub`);
    let hub = await site.start("hub", kind);
    const follow = async (words: string): Promise<void> => {
      for (const line of linesOf(words)) {
        site.run(line.replace(/^sudo (.*) (\S+\.tar)/, "$1 acme/hubs/$2 --dir hub"));
        if (!line.startsWith("sudo")) continue;
        await stop(hub);
        hub = await site.start("hub", kind);
      }
    };
    site.run("frond fleet issue acme pump-1");
    site.install("pump-1");
    await stop(hub);
    let device = await site.start("pump-1");
    await site.publish("before", "1", "2");
    await stop(device);
    hub = await site.start("hub", kind);

    await t.test("a sleeping device moves to a new address and authority", async () => {
      await follow("--hub new");
      await follow("--authority 2");
      device = await site.start("pump-1");
      await site.lists("pump-1", { config: 2, hub_url: `tls://${NEW}:${site.ports.leafPort}` });
      await stop(device);
      site.edit("acme/hub.conf", /\$INTERFACE/g, `"${NEW}"`);
      await follow("acme/retired");
      site.refuses(
        "frond fleet install acme/devices/pump-1.tar --dir old; cd old; sed -i s/127.0.0.1/127.0.0.2/ config/device.conf; frond doctor --require-login -c server.conf",
        /certificate/,
      );
      device = await site.start("pump-1");
      await site.publish("after", "3");
      deepEqual(await site.stored(3), {
        "telemetry.pump-1.before": 2,
        "telemetry.pump-1.after": 1,
      });
      await stop(device);
    });

    await t.test("a lost device is kept out, and its successor gets its name", async () => {
      const [revoke = "", replace = ""] = linesOf("fleet revoke");
      equal(site.shell(revoke).code, kind === frondServer ? 0 : 1);
      if (kind !== frondServer) await follow("```sh\nsudo frond fleet install hub");
      site.run(replace);
      site.refuses("cd pump-1; frond doctor --require-login -c server.conf", /rejected|revoked/);
      match(site.run("frond fleet install acme/devices/pump-1.tar --dir new"), /accepted/);
    });

    await t.test(
      "the database's login gets the readings from its consumer",
      { skip: skipWithout(natsCli) },
      () => {
        site.run("cp acme/ca2.pem acme/ca.pem");
        for (const words of ["user add telegraf", "consumer add READINGS telegraf"])
          site.run(linesOf(words).join("\n"));
        const login = "--context acme --creds telegraf.creds --tlsca ca.pem";
        match(
          site.run(`frond ${login} sub telegraf.readings --queue telegraf --count 3`),
          /"value":3/,
        );
      },
    );

    await t.test(
      "the daily job prunes the changes that the device has taken, and prints nothing",
      async () => {
        const stored = async () => (await site.api("STREAM.INFO.FLEET_COMMANDS")).state.messages;
        // The second push has withdrawn the first change.
        const before = await stored();
        const text = site.run(String(linesOf("fleet prune").at(-1)).replace(/^.*\* /, ""));
        deepEqual([before, text, await stored()], [1, "", 0]);
      },
    );
  });
}
