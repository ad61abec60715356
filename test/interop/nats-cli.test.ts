/** The `nats` command's server, account, top and events verbs, at a hub with two levels of leaf nodes. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { copyFileSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { directory } from "../../src/testing/servers/directory.ts";
import {
  frondServer,
  natsCli,
  natsServer,
  type Program,
  Running,
  ServerUnderTest,
  skipWithout,
  until,
} from "./servers.ts";
import { repoUrl } from "../support/root.ts";

const ALL = [/\bhub\b/, /\bedge\b/, /\bdeep\b/];

/**
 * The user, the command line, what its output must contain, and its exit code if that is not 0.
 * `DEEP` is that server's ID.
 */
type Verb = readonly [string, string, readonly RegExp[], number?];

const NO_META_LEADER = /did not receive a response from the meta leader/;
const fromDeep = (verb: string, pattern: RegExp): Verb => [
  "sys",
  `server request ${verb} --name deep`,
  [/"name":"deep"/, pattern],
];

/** These change nothing, and run side by side. */
const QUERIES: readonly Verb[] = [
  ["sys", "server list 3", ALL],
  ["sys", "server ping", ALL],
  ["sys", "server info deep", [/Server information for deep/]],
  ["sys", "server report connections", [/Top \d+ Connections/, /│ deep +│ deep +│ +\d+ │/]],
  ["sys", "server report accounts", [/APP/, /SYS/]],
  ["sys", "server report leafnodes", ALL],
  ["sys", "server report health", ALL],
  ["sys", "server report jetstream", [/\bhub\b/, /\bedge\b/]],
  ["sys", "server report cpu", ALL],
  ["sys", "server report mem", ALL],
  ["sys", "server report gateways", ALL],
  ["sys", "server report routes", [/Cluster Report/]],
  ["sys", "server report downgrade 1", [/All assets are compatible/]],
  fromDeep("variables 1", /"server_name":"deep"/),
  fromDeep("subscriptions 1", /"num_subscriptions"/),
  fromDeep("connections 1", /"kind":"Leafnode"/),
  fromDeep("accounts 1", /"APP"/),
  fromDeep("gateways 1", /"outbound_gateways"/),
  fromDeep("jetstream 1", /"store_dir"/),
  fromDeep("jetstream-health 1", /"status":"ok"/),
  fromDeep("leafnodes 1", /"name":"edge"/),
  fromDeep("routes 1", /"num_routes":0/),
  fromDeep("ipqueue", /"data":/),
  fromDeep("raft", /"server":/),
  ["sys", "server request kick 9999 DEEP", [/no such client or leafnode id/]],
  ["sys", "server request profile heap --name edge", [/"edge" profile written/]],
  ["sys", "server request profile allocs --name hub", [/"hub" profile written/]],
  ["sys", "server request profile cpu --name deep --timeout 1s", [/"deep" profile written/]],
  ["sys", "server account info APP --host edge", [/JetStream: true/, /\$JS\.API\.> from/]],
  ["sys", "server check server --name deep", [/OK/]],
  ["sys", "top deep -o top.txt", []],
  ["app", "account info", [/Account: APP/, /JetStream Account Information/]],
  ["app", "account report statistics", [/Server Statistics/, /\bdeep\b/]],
  ["app", "account report connections", [/NATS CLI/]],
  ["app", "account tls", [/connection is not tls/], 1],
  [
    "app",
    "server check connection --connect-warn 1m --connect-critical 2m --rtt-warn 1m --rtt-critical 2m --req-warn 1m --req-critical 2m",
    [/OK Connection/],
  ],
  ["app", "server check request --subject $JS.deep.API.INFO --match-payload deep", [/OK/]],
  ["app", "server check credential --credential sys.creds --no-require-expiry", [/OK Credential/]],
  ["app", "server check jetstream", [/OK JetStream/]],
  ["sys", "server check meta --expect 1 --lag-critical 1 --seen-critical 1s", [/no cluster/], 2],
  ["sys", "--timeout 1s server cluster step-down -f", [NO_META_LEADER], 1],
  ["sys", "--timeout 1s server cluster peer-remove -f hub", [NO_META_LEADER], 1],
  ["sys", "server cluster evacuate -f hub", [/responses from multiple leaders/], 1],
  ["sys", "server cluster rescue", [/pick one from deep, edge, hub/], 1],
];

/** These depend on each other, and run in order. */
const CHANGES: readonly Verb[] = [
  ["app", "kv add K", []],
  ["app", "kv put K key value", []],
  ["app", "server check kv --bucket K --key key", [/OK/]],
  ["app", "--js-domain deep stream add S --subjects s --defaults", []],
  ["app", "--js-domain deep consumer add S C --pull --defaults", []],
  ["app", "--js-domain deep server check stream --stream S", [/OK S/]],
  ["app", "--js-domain deep server check consumer --stream S --consumer C", [/OK S_C/]],
  ["app", "request s hello", [/"domain":"deep"/]],
  ["app", "--js-domain deep server check message --stream S --subject s --content hello", [/OK/]],
  ["app", "--js-domain deep account backup saved -f", []],
  ["app", "--js-domain deep stream rm S -f", []],
  ["app", "--js-domain deep account restore saved", []],
  ["app", "--js-domain deep stream get S 1", [/hello/]],
  ["sys", "server account purge APP -f", [/initiated/]],
  ["sys", "server config reload DEEP -f", [/Server information for deep/]],
];

/** Views of the system account that need a terminal, and run until they are stopped. */
const LIVE_VIEWS: readonly (readonly [string, RegExp])[] = [
  ["server watch servers", /│ deep +│/],
  ["server watch jetstream", /│ deep +│/],
  ["server watch accounts", /│ APP +│/],
  ["server watch api requests", /stream_names_request +│ APP +│/],
  ["server graph deep", /Messages In\+Out/],
];
const SERVICE_CREDENTIALS = repoUrl("test/upgrade/release/0.1.0/service/sys.creds");
const SIDE_BY_SIDE = 4;
/** The `script` of util-linux gives a command a terminal. */
const hasScript = spawnSync("script", ["-qec", "true", "/dev/null"]).status === 0;

async function startNode(t: TestContext, kind: Program, name: string, above?: ServerUnderTest) {
  const port = await above?.leafPort();
  const remotes = (port === undefined ? [] : ["app", "sys"]).map(
    (user) => `{ url: "nats://${user}:p@127.0.0.1:${port}", account: ${user.toUpperCase()} }`,
  );
  return ServerUnderTest.start(
    t,
    kind,
    `server_name: ${name}, listen: "127.0.0.1:-1", system_account: SYS
     jetstream { store_dir: store, domain: ${name} }
     accounts {
       SYS { users: [{ user: sys, password: p }] }
       APP { users: [{ user: app, password: p }], jetstream: enabled }
     }
     leafnodes { listen: "127.0.0.1:-1", remotes: [${remotes.join(",")}] }`,
  );
}

for (const kind of [frondServer, natsServer]) {
  const skip = skipWithout(kind, natsCli);
  test(`nats reaches the servers behind leaf links of ${kind.name}`, { skip }, async (t) => {
    const hub = await startNode(t, kind, "hub");
    const deep = await startNode(t, kind, "deep", await startNode(t, kind, "edge", hub));
    const [, id = ""] = await deep.said(/ID: +(N\w{55})/);
    const dir = directory();
    copyFileSync(SERVICE_CREDENTIALS, join(dir, "sys.creds"));
    const [hubPort, deepPort] = [await hub.clientPort(), await deep.clientPort()];
    const nats = (user: string, line: string, port = hubPort) => {
      const server = ["-s", `nats://${user}:p@127.0.0.1:${port}`];
      return new Running(t, [...natsCli.command, ...server, ...line.split(" ")], dir);
    };
    // The command stops waiting 300 ms after a reply, which a busy machine can exceed.
    const succeeds = async ([user, line, patterns, wanted = 0]: Verb) => {
      for (let tries = 1; ; tries++) {
        const run = nats(user, line.replace("DEEP", id));
        const code = await run.ended();
        if (code === wanted && patterns.every((pattern) => pattern.test(run.text))) return;
        assert.ok(tries < 20, `nats ${line} ended with ${code}:\n${run.text}`);
      }
    };
    await succeeds(["sys", "server ping", ALL]);
    const events = nats("sys", "events");
    await events.said(/Listening for Client Connection events/);
    const views = (hasScript ? LIVE_VIEWS : []).map(([line, pattern]) => {
      const command = `'${natsCli.command[0]}' -s nats://sys:p@127.0.0.1:${hubPort} --timeout 1m ${line}`;
      const shell = `stty cols 200 rows 60; exec ${command}`;
      const env = { NO_COLOR: "1", TERM: "dumb" };
      return { run: new Running(t, ["script", "-qec", shell, "/dev/null"], dir, env), pattern };
    });
    const queries = QUERIES.values();
    const runQueries = async () => {
      for (const verb of queries) await succeeds(verb);
    };
    await Promise.all(Array.from({ length: SIDE_BY_SIDE }, runQueries));
    for (const { run, pattern } of views) {
      // Two of the views show only what happens while they are open.
      for (let tries = 1; !pattern.test(run.text); tries++) {
        assert.ok(tries < 300, `${pattern} is not in:\n${run.text}`);
        await nats("app", "stream ls --names").ended();
        await sleep(200);
      }
      run.child.kill("SIGKILL");
    }
    for (const verb of CHANGES) await succeeds(verb);
    await deep.said(/Reloaded server configuration/);
    assert.ok(readdirSync(dir).includes("top.txt"));
    await nats("app", "--connection-name visitor account info", deepPort).ended();
    await until(
      () => `an event from deep in:\n${events.text}`,
      () => events.text.includes("visitor"),
    );
    await succeeds(["sys", "server cluster balance -f", [/Balanced \d+ connections/]]);
  });
}
