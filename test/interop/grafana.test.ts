/** The example dashboard's rows for a fleet, in a real Prometheus that scrapes `frond fleet serve` and a front. */
import { deepEqual, equal, ok } from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { isDeepStrictEqual } from "node:util";
import { grafanaDashboard } from "../unit/server/monitored-site.ts";
import { reservePorts } from "../support/ports.ts";
import { eventually, FrontedFleet, type Machine } from "./fronts/site.ts";
import { installed, natsServer, Running, skipWithout } from "./servers.ts";

const prometheus = installed("prometheus");
const { fleetPanels } = grafanaDashboard();

interface Series {
  readonly metric: Readonly<Record<string, string>>;
  readonly value: readonly [time: number, value: string];
}

/** Resolves with the address of its API. */
async function startPrometheus(
  t: TestContext,
  fleet: FrontedFleet,
  serve: string,
): Promise<string> {
  const { site, fronts } = fleet;
  const address = `127.0.0.1:${(await reservePorts(1))[0]}`;
  const job = (name: string, targets: string[]) => ({
    job_name: name,
    static_configs: [{ targets }],
  });
  const targets = fronts.map(({ host }) => `${host}:${site.ports.monitorPort}`);
  const config = {
    global: { scrape_interval: "3s", scrape_timeout: "3s" },
    scrape_configs: [job("frond", targets), job("frond-fleet", [serve])],
  };
  site.write("prometheus.yml", JSON.stringify(config));
  const flags = ["--config.file=prometheus.yml", "--storage.tsdb.path=tsdb"];
  const command = [...prometheus.command, ...flags, `--web.listen-address=${address}`];
  await new Running(t, command, site.dir).said(/Server is ready/);
  return `http://${address}/api/v1`;
}

/** The values of a panel by their legends, or by the code and name in a table. */
async function panelAt(api: string, title: string): Promise<Record<string, number>> {
  const panel = fleetPanels.find((one) => one.title === title);
  ok(panel, title);
  const shown: Record<string, number> = {};
  for (const { expr, legendFormat } of panel.targets) {
    const response = await fetch(`${api}/query?query=${encodeURIComponent(expr)}`);
    equal(response.status, 200, expr);
    const { data } = (await response.json()) as { data: { result: Series[] } };
    for (const { metric, value } of data.result) {
      const legend = legendFormat
        ? legendFormat.replaceAll(/\{\{(\w+)\}\}/g, (_, label: string) => metric[label] ?? "?")
        : [metric["code"], metric["name"], metric["remedy"] && "with a remedy"]
            .filter(Boolean)
            .join(" ");
      ok(!(legend in shown), `${title} shows ${legend} twice`);
      shown[legend] = Number(value[1]);
    }
  }
  return shown;
}

test(
  "the dashboard shows a fleet's devices, problems, backlogs, requests and fronts",
  { skip: skipWithout(prometheus, natsServer) },
  async (t) => {
    const fleet = await FrontedFleet.start(t, {
      fronts: ["127.0.0.4", "127.0.0.5"],
      devices: ["pump-1"],
    });
    await fleet.run("frond fleet issue acme pump-2");
    await fleet.answers("close");
    await fleet.run("frond --context acme fleet request pump-2 valve close --no-wait");
    const serve = `127.0.0.1:${(await reservePorts(1))[0]}`;
    await fleet.site
      .background(`frond --context acme fleet serve --port ${serve.split(":")[1]}`)
      .said(/Serving the devices/);
    const api = await startPrometheus(t, fleet, serve);
    const left = new Set(fleetPanels.map(({ title }) => title));
    const shows = async (title: string, wanted: Record<string, number>, isAll = true) => {
      let shown = {};
      await eventually(
        () => `${JSON.stringify(wanted)} in ${title}, which has ${JSON.stringify(shown)}`,
        async () => {
          shown = await panelAt(api, title);
          return isDeepStrictEqual(shown, isAll ? wanted : { ...shown, ...wanted });
        },
      );
      left.delete(title);
    };
    const ofServe = (values: Record<string, number>) =>
      Object.fromEntries(
        Object.entries(values).map(([name, value]) => [`${name}: ${serve}`, value]),
      );
    const ofFronts = (value: number) => ({ "acme-front-1": value, "acme-front-2": value });

    // The fronts have metrics of the same names, which must not count.
    await shows("Devices by state", ofServe({ online: 1, offline: 1, unknown: 0 }));
    await shows("Problems", ofServe({ "of the hub": 0, "of devices": 0, "incomplete list": 0 }));
    await shows("Requests by state", ofServe({ done: 1, waiting: 1 }), false);
    await shows("Most waiting commands", { "pump-1": 0, "pump-2": 1 });
    await shows("Fronts cut off", ofFronts(0));
    await shows("Members that each front reaches", ofFronts(3));
    await shows("Paused links", ofFronts(0));

    const nc = await fleet.site.connect();
    const status = {
      version: 1,
      backlog: { msgs: 7, oldest_age: 90 },
      problems: [{ code: "queue_full" }],
    };
    await nc.request("fleet.status.pump-2", JSON.stringify(status), { timeout: 60_000 });
    await nc.close();
    await (fleet.fronts[1] as Machine).stop();
    await shows("Largest backlogs", { "pump-1": 0, "pump-2": 7 });
    await shows("Oldest backlogs", { "pump-1": 0, "pump-2": 90 });
    await shows("Problems of devices", { "queue_full pump-2 with a remedy": 1 });
    await shows("Problems of the hub", { "front_missing with a remedy": 1 });
    await shows("Problems", ofServe({ "of the hub": 1, "of devices": 1, "incomplete list": 0 }));
    deepEqual([...left], []);
  },
);
