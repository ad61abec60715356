/** A trial login reaches the same outcome on a slow line as on a fast one. */
import { equal, ok } from "node:assert/strict";
import { test } from "node:test";
import type { ServerPlatform } from "../../../src/platform/platform.ts";
import { finished, FleetSite, SECOND } from "./fleet-site.ts";
import { clock } from "./virtual-time.ts";

const { loadConfigText } = await import("../../../src/config/index.ts");
const { TrialLogin } = await import("../../../src/server/fleet/trial-login.ts");

async function outcome(platform: ServerPlatform, password: string): Promise<string> {
  const text = `leafnodes { remotes: [{ url: "tls://pump:${password}@192.0.2.1:7422" }] }`;
  const loaded = loadConfigText(platform.files.config, text);
  const [remote] = loaded.options.leafnodes.remotes;
  ok(remote);
  return (await finished(new TrialLogin(loaded, { platform }).run(remote))).outcome;
}

for (const [up, roundTrip] of [
  [1000, 100],
  [1000, 1200],
  [16, 1200],
  [9.6, 2000],
] as const)
  test(`a login is judged at ${up} kbit/s with a round trip of ${roundTrip} ms`, async (t) => {
    const { device } = await FleetSite.online(t, { up, roundTrip });
    equal(await outcome(device.platform, "p"), "accepted");
    equal(await outcome(device.platform, "wrong"), "refused");
  });

test("a silent hub is reported within 15 s", async (t) => {
  const { device } = await FleetSite.online(t);
  const began = clock.now;
  const connector = () => ({ connect: () => new Promise<never>(() => {}) });
  equal(await outcome({ ...device.platform, connector }, "p"), "unanswered");
  ok(clock.now - began < 15 * SECOND);
});
