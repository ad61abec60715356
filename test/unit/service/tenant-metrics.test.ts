/** Only a scrape that provably comes from the service's machine shows single accounts. */
import { deepEqual } from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Signer } from "../../simulated/fuzz/signed/keys.ts";
import { until } from "../../interop/servers.ts";
import { slowTest } from "../../support/slow.ts";
import { HubRig } from "./hub-rig.ts";

slowTest("a request that may have come through a proxy gets no series of an account", async (t) => {
  const rig = await HubRig.start(t, "Frond");
  const tenant = new Signer("account", "metrics");
  await rig.open(tenant);
  const shows = async (headers = {}) =>
    (await (await fetch(`${rig.api.url}/metrics`, { headers })).text()).includes(tenant.id);
  const restart = async (from: RegExp, to: string) => {
    const file = join(rig.dir, "service.conf");
    await rig.stopService();
    writeFileSync(file, readFileSync(file, "utf8").replace(from, to));
    await rig.startService();
  };
  const isCounted = async () =>
    /"connections": ?1/.test((await rig.api.admin("GET", `/${tenant.id}`)).text);
  await until("the account's series", shows);
  for (const name of ["x-forwarded-for", "x-real-ip", "forwarded"])
    deepEqual([name, await shows({ [name]: "192.0.2.1" })], [name, false]);

  await restart(/public_url: .*/, 'public_url: "https://service.example"');
  await until("the usage to be counted", isCounted);
  deepEqual(await shows(), false);

  await restart(/# hook:/, 'trusted_proxies: ["127.0.0.1"] # hook:');
  await until("the account's series", shows);
  deepEqual(await shows({ "x-forwarded-for": "192.0.2.1" }), false);
});
