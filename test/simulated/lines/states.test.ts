/** The states that a real remote passes through, and the health that monitoring reports in them. */
import { deepEqual, ok } from "node:assert/strict";
import { test } from "node:test";
import { REMOTE_STATES } from "../../../src/core/contract/remote-states.ts";
import { linkHealth } from "../../../src/monitoring/link-health.ts";
import type { RemoteEntry } from "../../../src/monitoring/link-status.ts";
import { MINUTE, RECIPE, SECOND, Site, type SiteOptions } from "./site.ts";
import { run } from "./virtual-time.ts";

const { RemoteHistory } = await import("../../../src/runtime/remotes/history.ts");
const { answer } = await import("../../../src/monitoring/endpoints.ts");
const MOBILE = { up: 256, roundTrip: 300, spool: null, stream: null };

test("a remote makes exactly the state changes of the documented table", async (t) => {
  const enter = t.mock.method(RemoteHistory.prototype, "enter");
  const site = await Site.start(t, { ...MOBILE, deadAddresses: 3 });
  const { line, leaf } = site;
  await site.connect();
  await run(5 * SECOND);
  line.forget();
  site.publish();
  await run(MINUTE);
  line.isOn = false;
  site.publish();
  const dials = line.dials.length;
  await site.timeUntil("a second connection", () => line.dials.length > dials, MINUTE);
  line.reset();
  line.isOn = line.isHubDown = true;
  await run(MINUTE);
  line.isHubDown = false;
  const { options } = site.remote;
  site.remote.stop("Client Closed", false);
  leaf.remotes.remove(site.remote);
  for (const state of ["waiting", "connecting", "handshake", "up"]) {
    const remote = leaf.remotes.create(options);
    for (const isFinal of [false, true]) {
      remote.start();
      for (const reached of ["up", "handshake", state]) {
        if (reached !== "up" || remote.state === "handshake") line.reset();
        await site.timeUntil(reached, () => remote.state === reached, MINUTE);
      }
      remote.stop("Client Closed", isFinal);
    }
  }
  const states = new Map<unknown, string>();
  const changes = new Set<string>();
  for (const call of enter.mock.calls) {
    const [from, to] = [states.get(call.this) ?? "disabled", call.arguments[0]];
    if (from !== to) changes.add(`${from} to ${to}`);
    states.set(call.this, to);
  }
  const listed = Object.entries(REMOTE_STATES).flatMap(([from, events]) =>
    Object.values<string>(events).map((to) => `${from} to ${to}`),
  );
  deepEqual([...changes].toSorted(), listed.toSorted());
});

function get({ leaf }: Site, path: string, query = ""): { status: number; text: string } {
  const task = answer(leaf.monitorState(), path, new URLSearchParams(query));
  let step = task.next();
  while (step.done !== true) step = task.next();
  return { status: step.value.status, text: [...step.value.body].join("") };
}

/** What probes and alert rules read. `frond links` and the dashboard show `counts` and `level`. */
function signals(site: Site): object {
  type Report = { now: string; up: number; down: number; remotes: RemoteEntry[] };
  const { now, up, down, remotes } = JSON.parse(get(site, "/linkz").text) as Report;
  ok(remotes[0]);
  const queries = ["", "links=1", "leaf-remotes-connected=1"];
  return {
    probes: queries.map((query) => get(site, "/healthz", query).status),
    metric: /^frond_link_up\{.* (\d)$/m.exec(get(site, "/metrics").text)?.[1],
    counts: [up, down],
    level: linkHealth(remotes[0], now).level,
    flaps: site.remote.flaps,
  };
}

const UP = { probes: [200, 200, 200], metric: "1", counts: [1, 0], level: "up", flaps: 0 };
const DOWN = { probes: [200, 503, 503], metric: "0", counts: [0, 1], level: "down", flaps: 0 };

const SETUPS: Partial<SiteOptions>[] = [
  {},
  { spool: "", remote: RECIPE, leaf: 'ping_interval: "10m"' },
  { hasRelay: true },
  { remote: 'dial_timeout: "90s", first_info_timeout: "90s"' },
];

for (const setup of SETUPS) {
  for (const fault of ["a dead line", "a paused hub"]) {
    test(`${fault} fails the health signals within a minute: ${JSON.stringify(setup)}`, async (t) => {
      const remote = `required: true\n${setup.remote ?? ""}`;
      const site = await Site.start(t, { ...MOBILE, ...setup, remote });
      const after = async (seconds: number): Promise<object> => {
        for (let left = seconds; left > 0; left--, await run(SECOND)) site.publish();
        return signals(site);
      };
      deepEqual(await after(20), UP);
      if (fault === "a dead line") site.line.isOn = false;
      else site.line.pauseHub();
      deepEqual(await after(35), { ...UP, level: "warning" });
      for (const seconds of [25, 10, 10]) deepEqual(await after(seconds), DOWN);
      site.line.isOn = true;
      site.line.resumeHub();
      deepEqual(await after(100), UP);
    });
  }
}
