/** `frond doctor` names what keeps a front from serving devices, and is silent about a sound one. */
import { deepEqual, match } from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { examine, examineWithStores } from "../../../src/cli/frond/commands/doctor/run-checks.ts";
import { loadConfig } from "../../../src/config/index.ts";
import { nodeHost } from "../../../src/platform/host.ts";
import { nodePlatform } from "../../../src/platform/platform.ts";
import { FrondServer } from "../../../src/server/server.ts";
import { directory } from "../../../src/testing/servers/directory.ts";
import { until } from "../../support/until.ts";

function saved(text: string): string {
  const file = join(directory(), "server.conf");
  writeFileSync(file, `host: 127.0.0.1\nserver_metadata { "frond.front": "true" }\n${text}`);
  return file;
}

const CLUSTER = 'cluster { name: C, listen: "127.0.0.1:-1" }\n';
const aboutFronts = (findings: readonly { severity: string; problem: string }[]) =>
  findings.filter(({ problem }) => /front/.test(problem)).map((f) => `${f.severity}: ${f.problem}`);

test("a front needs a cluster port and no JetStream", () => {
  const found = (text: string) => aboutFronts(examine([saved(text)]));
  deepEqual(found(CLUSTER), []);
  deepEqual(found(""), ["error: this front has no cluster port"]);
  deepEqual(found("cluster { name: C }"), ["error: this front has no cluster port"]);
  match(found("jetstream {}").join(), /^warning: frond.front is ignored/);
  const ofNats = saved("");
  deepEqual(aboutFronts(examine([ofNats], [ofNats])), []);
});

test("the doctor reports a running front that is cut off, and no other server's state", async (t) => {
  const file = saved(`server_name: x\nport: -1\nhttp: "127.0.0.1:-1"\n${CLUSTER}`);
  const { options, origin } = loadConfig(nodeHost(), file);
  const real = nodePlatform();
  let skipped = 0;
  const clock = {
    ...real.clock,
    now: () => real.clock.now() + skipped,
    at: (deadline: number, fire: () => void, mayExit: boolean) =>
      real.clock.at(deadline - skipped, fire, mayExit),
  };
  const logger = { log() {}, debugEnabled: false, traceEnabled: false };
  const server = new FrondServer(options, { platform: { ...real, clock }, logger, origin });
  t.after(() => server.stop());
  // The 30 s cannot pass on a slow machine before the test lets them.
  const view = t.mock.getter(server.front, "view", () => ({ members: 0, fault: null }));
  await server.start();
  const { host } = new URL(server.ports().monitoring[0] ?? "");
  const found = async (name: string) => {
    const own = saved(`server_name: ${name}\nhttp: "${host}"\n${CLUSTER}`);
    return aboutFronts((await examineWithStores([own])).findings);
  };
  deepEqual(await found("x"), []);
  view.mock.restore();
  skipped = 30_000;
  await until("the front is cut off", () => server.front.isCutOff);
  match((await found("x")).join(), /^error: .*no route to a JetStream member for/);
  deepEqual(await found("y"), []);
});
