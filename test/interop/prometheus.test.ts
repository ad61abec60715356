/** `/metrics` and examples/monitoring with promtool and a real Prometheus. */
import { deepEqual, equal, match } from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { directory } from "../../src/testing/servers/directory.ts";
import { EXAMPLES, grafanaDashboard, startServers } from "../unit/server/monitored-site.ts";
import { installed, Running, runCli, skipWithout } from "./servers.ts";
import { reservePorts } from "../support/ports.ts";

const [prometheus, promtool] = [installed("prometheus"), installed("promtool")];
const options = { skip: skipWithout(prometheus, promtool) };

test("promtool accepts the scrape configuration and the alert rules", options, () => {
  const { code, out, err } = runCli(promtool, EXAMPLES, "check", "config", "prometheus.yml");
  equal(code, 0, err);
  match(out, /SUCCESS: \d+ rules found/);
});

test("an example alert fires for each kind of loss, and before discarding begins", options, () => {
  const discarded = (reason: string) =>
    `frond_link_spool_discarded_messages_total{reason="${reason}"}`;
  const cases = [
    ["FrondSpoolDiscarding", discarded("max_age"), "0+60x10"],
    ["FrondSpoolDiscarding", discarded("damaged"), "_x8 3 3 3"],
    ["FrondSpoolDiscarding", discarded("max_age"), "0 stale _x6 5069 5069 5069"],
    ["FrondSpoolDiscardingUnwanted", discarded("no_interest"), "0+60x10"],
    ["FrondSpoolBacklogOld", "frond_link_spool_oldest_age_seconds", "3600+60x10"],
    ["FrondSpoolWillDiscard", "frond_link_spool_discards_in_seconds", "7200-60x10"],
    ["FrondSpoolUnavailable", "frond_link_spool_full", "1+0x10"],
  ];
  const tests = cases.map(([name, series, values]) => ({
    interval: "1m",
    input_series: [{ series, values }],
    promql_expr_test: [
      {
        expr: 'count by (alertname) (ALERTS{alertstate="firing"})',
        eval_time: "10m",
        exp_samples: [{ labels: `{alertname="${name}"}`, value: 1 }],
      },
    ],
  }));
  const file = join(directory(), "alerts.test.json");
  writeFileSync(file, JSON.stringify({ rule_files: [join(EXAMPLES, "alerts.yml")], tests }));
  const { code, out, err } = runCli(promtool, EXAMPLES, "test", "rules", file);
  equal(code, 0, out + err);
});

test("promtool objects only to names that come from the NATS exporter", options, async (t) => {
  for (const server of await startServers(t)) {
    const input = await (await fetch(`${server.monitoringUrl}/metrics?connz_detailed=1`)).text();
    const { stderr } = spawnSync("promtool", ["check", "metrics"], { input, encoding: "utf8" });
    const ofExporter = /^(gnatsd|jetstream)_\w+ .*(suffix|unit|type|camelCase)/;
    deepEqual(
      stderr.split("\n").filter((line) => line !== "" && !ofExporter.test(line)),
      [],
    );
  }
});

test(
  "in Prometheus, each Grafana query has data and a lost link raises its alert",
  options,
  async (t) => {
    const servers = await startServers(t);
    const [folder, address] = [directory(), `127.0.0.1:${(await reservePorts(1))[0]}`];
    const targets = servers.map(({ monitoringUrl }) => new URL(monitoringUrl).host);
    const config = {
      global: { scrape_interval: "1s", evaluation_interval: "1s" },
      rule_files: [join(EXAMPLES, "alerts.yml")],
      scrape_configs: [{ job_name: "frond", static_configs: [{ targets }] }],
    };
    writeFileSync(join(folder, "prometheus.yml"), JSON.stringify(config));
    const running = new Running(
      t,
      [
        ...prometheus.command,
        "--config.file=prometheus.yml",
        "--storage.tsdb.path=data",
        `--web.listen-address=${address}`,
      ],
      folder,
    );
    await running.said(/Server is ready/);
    const ask = async <T>(path: string): Promise<T> => {
      const response = await fetch(`http://${address}/api/v1/${path}`);
      equal(response.status, 200, path);
      return ((await response.json()) as { data: T }).data;
    };
    const awaitData = async (query: string): Promise<void> => {
      for (let tries = 0; tries < 600; tries++) {
        const { result } = await ask<{ result: unknown[] }>(
          `query?query=${encodeURIComponent(query)}`,
        );
        if (result.length > 0) return;
        await sleep(100);
      }
      throw new Error(`no data for ${query}`);
    };
    for (const { expr } of grafanaDashboard().panels.flatMap((panel) => panel.targets))
      await awaitData(
        expr.replaceAll("$instance", targets.join("|")).replaceAll("$__rate_interval", "1m"),
      );

    await servers[0]?.stop();
    await awaitData('ALERTS{alertname="FrondLinkDown", server_name="edge"}');
    await awaitData('ALERTS{alertname="FrondScrapeFailing"}');
    const { groups } = await ask<{ groups: { rules: { health: string }[] }[] }>("rules");
    deepEqual(
      groups.flatMap(({ rules }) => rules).filter(({ health }) => health !== "ok"),
      [],
    );
  },
);
