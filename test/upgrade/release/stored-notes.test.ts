/** The notes, the advertised address, the request index and the journal that a release wrote keep their meaning. */
import { deepEqual, equal, ok, rejects } from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { journalOf } from "../../../src/office/manager/requests/records.ts";
import { startServer } from "../../../src/server/index.ts";
import { PATIENT, until } from "../../support/until.ts";
import { copyOf, releasesWith } from "./releases.ts";
import { INDEXED, type NoteFacts, readingsOf } from "./sample-notes.ts";
import { namedPump, requestHub } from "./sample-requests.ts";

for (const release of releasesWith("notes")) {
  const facts = JSON.parse(readFileSync(copyOf(release, "notes.json"), "utf8")) as NoteFacts;
  const sample = (name: string): string => join(copyOf(release, "notes"), name);

  test(`${release}: a backlog keeps its corrected times`, async () => {
    deepEqual(await readingsOf(sample("spool")), facts.readings);
  });

  test(`${release}: a device knows the advertised address of its moved hub`, async (t) => {
    const remotes = [{ url: facts.urls.configured, disabled: true }];
    const device = await startServer({ storeDir: sample("moved"), leafnodes: { remotes } });
    t.after(() => device.stop());
    equal(device.remotes.list()[0]?.urls[1], facts.urls.advertised);
  });

  test(`${release}: a request that has timed out accepts its late answer`, async (t) => {
    const { hub, fleet, stop } = await requestHub(sample("hub"));
    t.after(stop);
    const device = await namedPump(sample("device"), { hub });
    t.after(() => device.stop());
    await device.ready({ links: true, ...PATIENT });
    device.publish(facts.reply, "at last");
    const row = async () => (await fleet.results("slow", { devices: ["pump"] }))[0];
    await until("the late answer", async () => (await row())?.late === true);
    equal((await row())?.answer, "at last");
  });

  test(`${release}: the index finds another client's request, and saves the search for an unknown ID`, async (t) => {
    const { fleet, stop } = await requestHub(sample("hub"));
    t.after(stop);
    await rejects(fleet.results("unknown"), { code: "NO_REQUEST" });
    ok(fleet.api.nc.stats().inMsgs < INDEXED / 10);
    equal((await fleet.results("foreign"))[0]?.state, "waiting");
  });

  test(`${release}: the states in the journal hold, and the next prune records them`, async (t) => {
    const { fleet, stop } = await requestHub(sample("hub"));
    t.after(stop);
    for (const hasJournal of [true, false]) {
      equal(journalOf(await fleet.api.existingStream("FLEET_COMMANDS")).length > 0, hasJournal);
      const rows = (await fleet.results("slow")).map(({ state, pruned }) => [state, pruned]);
      deepEqual(rows, [
        ["timeout", true],
        ["waiting", undefined],
      ]);
      deepEqual((await fleet.request("*", "slow", "", { id: "slow" })).sent, []);
      await fleet.prune({ results: 0 });
    }
  });
}
