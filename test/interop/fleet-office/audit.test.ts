/** An audit of several sleeping devices, whose histories and readings are planted, below each kind of hub. */
import { deepEqual, rejects } from "node:assert/strict";
import { test } from "node:test";
import { headers } from "@nats-io/transport-node";
import { writeHistory } from "../../../src/core/index.ts";
import { ApiError, CODES } from "../../../src/office/manager/api.ts";
import type { AuditOptions, FleetManager } from "../../../src/office/manager/index.ts";
import { frondServer, natsServer, natsServer210, skipWithout } from "../servers.ts";
import { Office, startHub } from "./office.ts";
import { addReadingsStream } from "./readings.ts";

const [COUNT, HOUR] = [3000, 3_600_000];
const HUBS = [
  [frondServer, 1],
  [natsServer, 1],
  [natsServer, 3],
  [natsServer210, 1],
] as const;

/** `a` has all its readings, `b` lacks two stretches, and the history of `c` is malformed. */
async function plantFleet(o: Office): Promise<Date> {
  const date = Date.now() - 60_000;
  for (let seq = 1; seq <= COUNT; seq++)
    for (const name of "abc") {
      if (name === "b" && ((seq > 100 && seq <= 150) || seq > COUNT - 7)) continue;
      const [subject, id] = [`telemetry.${name}.level`, `~${name}xr1token${seq}`];
      const head = headers();
      head.set("Nats-Msg-Id", id);
      if (seq % 100 === 0) await o.publish(subject, "1", { "Nats-Msg-Id": id });
      else o.nc.publish(subject, "1", { headers: head });
    }
  const until = new Date(Date.now() - 1);
  for (const name of "ab") {
    const [origin, run] = [`${name}x`, "r1"].map((one) => ({ name: one, first: 1, date }));
    const history = { origin, runs: [run], entries: [], last: COUNT, lastDate: 0, asked: -1 };
    await o.status(name, { history: writeHistory(history as Parameters<typeof writeHistory>[0]) });
  }
  await o.status("c", { history: "1 zzzzzzzzzzzzzz" });
  return until;
}

async function summaries(fleet: FleetManager, options: AuditOptions): Promise<string[]> {
  return (await fleet.audit(options)).map(({ name, state, gaps }) =>
    [name, state, ...gaps.map(({ count }) => count)].join(" "),
  );
}

for (const [kind, size] of HUBS)
  test(`an audit below ${size} ${kind.name}`, { skip: skipWithout(kind) }, async (t) => {
    const o = await Office.open(t, await startHub(t, kind, size, ["enabled"]), 0, {
      replicas: size,
    });
    await addReadingsStream(o, { num_replicas: size });
    const period = { since: HOUR, until: await plantFleet(o) };
    const all = ["a complete", "b gaps 50 7", "c unknown"];
    deepEqual(await summaries(o.fleet, period), all);
    deepEqual(await summaries(o.fleet, { ...period, devices: ["b*"] }), [all[1]]);
    deepEqual(await summaries(o.fleet, { since: HOUR, devices: ["a"] }), ["a unknown"]);
    await rejects(o.fleet.audit({ ...period, devices: ["d"] }), { code: "NO_DEVICE" });
    const { api } = o.fleet;
    const call = api.call.bind(api);
    api.call = (subject, ...rest) =>
      subject.startsWith("CONSUMER.CREATE.")
        ? Promise.reject(new ApiError(CODES.denied, "denied"))
        : call(subject, ...rest);
    deepEqual(await summaries(o.fleet, period), all, "without a consumer");
  });
