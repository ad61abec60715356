/** Lets promtool evaluate the example rules on real scrapes. */
import { doesNotMatch, equal, match } from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { directory } from "../../../src/testing/servers/directory.ts";
import { EXAMPLES } from "../../unit/server/monitored-site.ts";
import { installed, runCli } from "../servers.ts";

export const promtool = installed("promtool");

/** Each scrape lasts `minutes`. Checks that exactly these alerts fire at the end, with complete texts. */
export function checkAlerts(
  scrapes: readonly string[],
  alerts: readonly string[],
  minutes = 10,
): void {
  const samples = scrapes.map(
    (text) =>
      new Map(
        [...text.matchAll(/^(frond_.*) (\S+)$/gm)].map(([, series, value]) => [series, value]),
      ),
  );
  const input_series = [...new Set(samples.flatMap((one) => [...one.keys()]))].map((series) => ({
    series,
    values: samples
      .map((one) =>
        one.has(series) ? `${one.get(series)}+0x${minutes - 1}` : `stale _x${minutes - 1}`,
      )
      .join(" "),
  }));
  const eval_time = `${minutes * scrapes.length - 1}m`;
  const run = (checks: object) => {
    const file = join(directory(), "alerts.test.json");
    const tests = [{ interval: "1m", input_series, ...checks }];
    writeFileSync(file, JSON.stringify({ rule_files: [join(EXAMPLES, "alerts.yml")], tests }));
    const { code, out, err } = runCli(promtool, EXAMPLES, "test", "rules", file);
    return { code, text: out + err };
  };
  const exp_samples = alerts.map((name) => ({ labels: `{alertname="${name}"}`, value: 1 }));
  const fired = run({
    promql_expr_test: [
      { expr: 'group by (alertname) (ALERTS{alertstate="firing"})', eval_time, exp_samples },
    ],
  });
  equal(fired.code, 0, fired.text);
  for (const alertname of alerts) {
    // promtool prints the texts of an alert that it does not expect.
    const texts =
      run({ alert_rule_test: [{ alertname, eval_time }] })
        .text.match(/Annotations:.*/g)
        ?.join() ?? "";
    match(texts, /summary=/);
    doesNotMatch(texts, / {2}|="[ .]| "[,}]|no value/);
  }
}
