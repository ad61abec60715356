/** The requests, results, records and `owner.json` that a release wrote keep their meaning. */
import { deepEqual, equal, rejects } from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { copyOf, fieldsOf, releasesWith } from "./releases.ts";
import { ANSWER, namedPump, requestHub, requestRows, STATES } from "./sample-requests.ts";

for (const release of releasesWith("request-streams")) {
  test(`${release}: every request keeps its state and its answer`, async (t) => {
    const old: object[] = JSON.parse(readFileSync(copyOf(release, "request-streams.json"), "utf8"));
    const { fleet, stop } = await requestHub(copyOf(release, "request-streams"));
    t.after(stop);
    for (const when of ["unchanged", "after another init"]) {
      const rows = (await requestRows(fleet)).map((row, i) => fieldsOf(row, old[i] ?? {}));
      deepEqual(rows, old, when);
      deepEqual(Object.fromEntries(rows.map(({ id, state }) => [id, state])), STATES);
      await fleet.init();
    }
  });

  test(`${release}: a recorded ID is not sent again, and refuses another payload`, async (t) => {
    const { fleet, stop } = await requestHub(copyOf(release, "request-streams"));
    t.after(stop);
    for (const id of Object.keys(STATES)) {
      deepEqual((await fleet.request("pump", id, `for ${id}`, { id })).sent, [], id);
      await rejects(fleet.request("pump", id, "other", { id }), { code: "ID_IN_USE" });
    }
  });

  test(`${release}: a device sends its stored result, and runs only the open requests`, async (t) => {
    const { hub, fleet, stop } = await requestHub(copyOf(release, "request-streams"));
    t.after(stop);
    const device = await namedPump(copyOf(release, "request-queue"), { hub });
    t.after(() => device.stop());
    const handled: string[] = [];
    device.subscribe("commands.pump.>", (message) => {
      handled.push(message.string());
      message.respond(ANSWER);
    });
    for (const id of ["answered", "queued", "waiting"]) {
      const [row] = await fleet.results(id, { wait: true });
      deepEqual([row?.state, Uint8Array.from(row?.data ?? [])], ["done", ANSWER], id);
    }
    equal((await fleet.results("begun", { wait: true }))[0]?.state, "failed");
    deepEqual(handled.toSorted(), ["for queued", "for waiting"]);
  });

  test(`${release}: owner.json lets only its server move a queue to a new directory`, async () => {
    const storeDir = copyOf(release, "request-queue");
    const remaining: number[] = [];
    for (const serverName of ["stranger", "edge"]) {
      const device = await namedPump(storeDir, { serverName, dir: join(storeDir, serverName) });
      await device.stop();
      remaining.push(readdirSync(join(storeDir, "fleet")).length);
    }
    deepEqual(remaining, [1, 0]);
  });
}
