/** The `nats` command's server, account, top and events verbs, at a hub with two levels of leaf nodes. */
import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { type TestContext, test } from "node:test";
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

const ALL = [/\bhub\b/, /\bedge\b/, /\bdeep\b/];

/** The user, the command line, and what its output must contain. `DEEP` is that server's ID. */
const VERBS: readonly (readonly [string, string, readonly RegExp[]])[] = [
  ["sys", "server list 3", ALL],
  ["sys", "server ping", ALL],
  ["sys", "server info deep", [/Server information for deep/]],
  ["sys", "server report connections", [/Top \d+ Connections/, /│ deep +│ deep +│ +\d+ │/]],
  ["sys", "server report accounts", [/APP/, /SYS/]],
  ["sys", "server report leafnodes", ALL],
  ["sys", "server report health", ALL],
  ["sys", "server report jetstream", [/\bhub\b/, /\bedge\b/]],
  ["sys", "server report cpu", ALL],
  ["sys", "server request variables --name deep 1", [/"server_name":"deep"/]],
  ["sys", "server request subscriptions --name deep 1", [/"num_subscriptions"/]],
  ["sys", "server request profile cpu --name deep --timeout 1s", [/"deep" profile written/]],
  ["sys", "server account info APP --host edge", [/JetStream: true/, /\$JS\.API\.> from/]],
  ["sys", "server check server --name deep", [/OK/]],
  ["sys", "top deep -o top.txt", []],
  ["app", "account info", [/Account: APP/, /JetStream Account Information/]],
  ["app", "account report statistics", [/Server Statistics/, /\bdeep\b/]],
  ["app", "account report connections", [/NATS CLI/]],
  ["app", "kv add K", []],
  ["app", "kv put K key value", []],
  ["app", "server check kv --bucket K --key key", [/OK/]],
  ["app", "--js-domain deep stream add S --subjects s --defaults", []],
  ["app", "request s hello", [/"domain":"deep"/]],
  ["app", "--js-domain deep server check message --stream S --subject s --content hello", [/OK/]],
  ["app", "--js-domain deep account backup saved -f", []],
  ["app", "--js-domain deep stream rm S -f", []],
  ["app", "--js-domain deep account restore saved", []],
  ["app", "--js-domain deep stream get S 1", [/hello/]],
  ["sys", "server request connections --name deep 1", [/"kind":"Leafnode"/]],
  ["sys", "server account purge APP -f", [/initiated/]],
  ["sys", "server config reload DEEP -f", [/Server information for deep/]],
];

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
    const [hubPort, deepPort] = [await hub.clientPort(), await deep.clientPort()];
    const nats = (user: string, line: string, port = hubPort) => {
      const server = ["-s", `nats://${user}:p@127.0.0.1:${port}`];
      return new Running(t, [...natsCli.command, ...server, ...line.split(" ")], dir);
    };
    // The command stops waiting 300 ms after a reply, which a busy machine can exceed.
    const succeeds = async (user: string, line: string, patterns: readonly RegExp[]) => {
      for (let tries = 1; ; tries++) {
        const run = nats(user, line);
        const code = await run.ended();
        if (code === 0 && patterns.every((pattern) => pattern.test(run.text))) return;
        assert.ok(tries < 20, `nats ${line} ended with ${code}:\n${run.text}`);
      }
    };
    await succeeds("sys", "server ping", ALL);
    const events = nats("sys", "events");
    await events.said(/Listening for Client Connection events/);
    for (const [user, line, patterns] of VERBS) {
      await succeeds(user, line.replace("DEEP", id), patterns);
    }
    await deep.said(/Reloaded server configuration/);
    assert.ok(readdirSync(dir).includes("top.txt"));
    await nats("app", "--connection-name visitor account info", deepPort).ended();
    await until(
      () => `an event from deep in:\n${events.text}`,
      () => events.text.includes("visitor"),
    );
  });
}
