/**
 * The exit codes and health signals that scripts, probes and alerts act on. A changed value is a
 * break. `test/simulated/lines` checks how soon a dead line changes them.
 */
import { deepEqual, match } from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { type Server, startServer, type StartOptions } from "../../src/server/index.ts";
import { directory } from "../../src/testing/servers/directory.ts";
import { Desk } from "../unit/cli/frond-helpers.ts";
import { PATIENT, until } from "../support/until.ts";
import { ROOT } from "../upgrade/release/releases.ts";

const NOWHERE = "nats://127.0.0.1:1";

async function started(t: TestContext, options: StartOptions): Promise<Server> {
  const server = await startServer({ streamsInMemory: true, http: "127.0.0.1:-1", ...options });
  t.after(() => server.stop());
  return server;
}

/** `signals`: the status of `/healthz?links=1`, `frond_link_up`, and the exit code of `frond links`. */
const STATES = {
  "a link that is up": { says: /^Up/, signals: [200, 1, 0] },
  "a link that is down": { remote: { url: NOWHERE }, says: /^Down/, signals: [503, 0, 1] },
  "a refused login": { remote: { password: "x" }, says: /credentials/, signals: [503, 0, 1] },
  "an optional link that is down": {
    remote: { url: NOWHERE, required: false },
    says: /^Down/,
    signals: [200, 0, 1],
  },
  "a login without an inbox": {
    remote: { user: "narrow" },
    says: /^Up/,
    signals: [200, 1, 0],
  },
  "messages that wait under max_age": {
    spool: { maxAge: "1h" },
    says: /Discarding begins/,
    signals: [200, 1, 0],
  },
  "a full spool": { spool: { maxMsgs: 1, discard: "new" }, says: /is full/, signals: [503, 1, 1] },
} as const;

for (const [name, state] of Object.entries(STATES)) {
  test(`the health signals of ${name}`, async (t) => {
    const users = [
      { user: "leaf", password: "p" },
      { user: "narrow", password: "p", permissions: { subscribe: ["commands.>"] } },
    ];
    const hub = await started(t, {
      jetstream: true,
      authorization: { users },
      leafnodes: { port: -1 },
    });
    const spool = {
      subjects: ["t"],
      store: "memory" as const,
      ...("spool" in state && state.spool),
    };
    const remote = { url: hub.leafUrl, user: "leaf", password: "p", required: true, spool };
    const remotes = [{ ...remote, ...("remote" in state && state.remote) }];
    const leaf = await started(t, { leafnodes: { remotes } });
    if (state.signals[1] === 1) await leaf.ready({ links: true, ...PATIENT });
    if ("spool" in state) for (const text of ["1", "2"]) leaf.publish("t", text);
    const text = () => leaf.remotes.list()[0]?.health?.text ?? "";
    await until(text, () => state.says.test(text()));

    const get = (path: string) => fetch(leaf.monitoringUrl + path);
    const metrics = await (await get("/metrics")).text();
    const links = await new Desk(t).run(["links", "-s", leaf.monitoringUrl, "--timeout", "2m"]);
    match(links.out, /Up for|Down for/);
    deepEqual(
      [
        (await get("/healthz")).status,
        (await get("/healthz?links=1")).status,
        Number(/^frond_link_up\S* (\d)/m.exec(metrics)?.[1]),
        links.code,
      ],
      [200, ...state.signals],
    );
  });
}

const EXIT_CODES = {
  "frond-server -v": 0,
  "frond-server -t -c sound.conf": 0,
  "frond-server -t -c broken.conf": 1,
  "frond-server -t -c sound.conf --test_reload renamed.conf": 3,
  "frond-server -c broken.conf": 1,
  "frond-server -c missing.conf": 1,
  "frond-server -c running.conf": 1,
  "frond-server -c sound.conf --log missing/log": 1,
  "frond-server -c running.conf --healthcheck": 0,
  "frond-server -c running.conf --healthcheck=links": 1,
  "frond doctor -c sound.conf": 0,
  "frond doctor -c broken.conf": 1,
  "frond fleet -c running.conf": 0,
  [`frond pub -s ${NOWHERE} t 1`]: 1,
};

test("the exit codes of the commands", async (t) => {
  const running = await started(t, {
    leafnodes: { port: -1, remotes: [{ url: NOWHERE, required: true }] },
  });
  const cwd = directory();
  const files = {
    sound: 'listen: "127.0.0.1:-1", server_name: one',
    renamed: 'listen: "127.0.0.1:-1", server_name: two',
    broken: "typo: 1",
    running: `listen: "${new URL(running.clientUrl).host}", http: "${new URL(running.monitoringUrl).host}"`,
  };
  for (const [name, text] of Object.entries(files)) writeFileSync(join(cwd, `${name}.conf`), text);
  const codes: Record<string, unknown> = {};
  for (const line of Object.keys(EXIT_CODES)) {
    const [program, ...args] = line.split(" ");
    const options = { cwd, env: { HOME: cwd }, stdio: "ignore", ...PATIENT } as const;
    const child = spawn(process.execPath, [join(ROOT, `dist/bin/${program}.js`), ...args], options);
    [codes[line]] = await once(child, "exit");
  }
  deepEqual(codes, EXIT_CODES);
});
