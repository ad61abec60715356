/** The request `frond.mirror` loses no mirror to a power cut. */
import { deepEqual, equal, ok } from "node:assert/strict";
import { test } from "node:test";
import { finished, FleetSite, MINUTE, SECOND } from "../fleet-site.ts";
import { run } from "../virtual-time.ts";

test("a mirror returns if the power fails right after its deletion, and not after a later one", async (t) => {
  // These streams are in memory, so the power cut takes the new mirror in any case.
  const site = await FleetSite.online(t, { device: "jetstream { domain: edge, max_mem: 1GB }" });
  const call = async (subject: string, body?: object): Promise<{ config?: object }> => {
    const nc = await site.connect();
    const answer = await finished(nc.request(subject, body && JSON.stringify(body)));
    await finished(nc.close());
    return answer.json();
  };
  const create = (name: string, config: object) =>
    call(`$JS.API.STREAM.CREATE.${name}`, { name, storage: "memory", ...config });
  await create("ORIGIN", { subjects: ["origin"] });
  const { config } = await create("COPY", { mirror: { name: "ORIGIN" }, max_msgs: 77 });
  ok(config);
  for (const value of [1, 2]) await call("origin", { value });
  await run(5 * SECOND);
  await call("$JS.API.STREAM.DELETE.ORIGIN");
  await create("ORIGIN", { subjects: ["origin"] });
  await call("origin", { value: 3 });
  await site.until("the divergence", () => site.problems.includes("mirror_diverged"), 10 * MINUTE);
  await finished(site.manager.request("pump", "frond.mirror", "", { id: "again" }));
  for (let n = 0; !site.log.some((line) => line.includes("Deleted the diverged")); n++) {
    ok(n < 10 * SECOND);
    await run(1);
  }
  await site.cutPower();
  await site.wake();
  await run(MINUTE);
  deepEqual((await call("$JS.API.STREAM.INFO.COPY")).config, config);
  deepEqual(await site.states("again"), ["done"]);
  await call("$JS.API.STREAM.DELETE.COPY");
  await site.stopDevice();
  await site.wake();
  await run(MINUTE);
  equal((await call("$JS.API.STREAM.INFO.COPY")).config, undefined);
});
