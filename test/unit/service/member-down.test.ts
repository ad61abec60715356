/** The service reaches a cluster while the member in `--hub` is down. */
import { deepEqual, equal, match, rejects } from "node:assert/strict";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { connect } from "@nats-io/transport-node";
import { connectToHub, hubConnector } from "../../../src/service/hub/hub-connection.ts";
import { initService } from "../../../src/service/index.ts";
import { readServiceFolder } from "../../../src/service/setup/folder.ts";
import { directory } from "../../../src/testing/servers/directory.ts";
import { frondCli, frondServer, ServerUnderTest } from "../../interop/servers.ts";
import { start } from "../server/peers.ts";
import { isMesh, member } from "../server/routes/members.ts";
import { reservePorts } from "../../support/ports.ts";
import { slowTest } from "../../support/slow.ts";
import { accountJwt, crypto, userOf } from "./registry.ts";
import { Person, TestService } from "./rig.ts";
import { newKey } from "../../../src/auth/index.ts";

/** Two members, and a service with the account `shop` that knows only the first. */
async function cluster(t: TestContext) {
  const { dir } = await initService(join(directory(), "ngs"));
  const ports = await reservePorts(4);
  const routes = ports.slice(2).map((port) => `"nats://127.0.0.1:${port}"`);
  const run = (i: number): Promise<ServerUnderTest> =>
    ServerUnderTest.start(
      t,
      frondServer,
      `listen: "127.0.0.1:${ports[i]}"\noperator: "${dir}/operator.jwt"
      resolver { type: full, dir: "${dir}/jwt${i}" }
      cluster { name: C, listen: "127.0.0.1:${ports[i + 2]}", routes: [${routes.join()}] }`,
    );
  const [first, second] = [await run(0), await run(1)];
  const service = await TestService.start(t, dir, ["--hub", `nats://127.0.0.1:${ports[0]}`]);
  const account = newKey(crypto, "account");
  const body = accountJwt(account, { name: "shop", iat: Math.floor(Date.now() / 1000) });
  await fetch(`${await service.url()}/jwt/v1/accounts/${account.key}`, { method: "POST", body });
  const options = {
    servers: `127.0.0.1:${ports[1]}`,
    authenticator: userOf(account),
    reconnect: false,
  };
  const secondAnswers = async (answer: RegExp): Promise<void> => {
    const deadline = performance.now() + 120_000;
    const login = () =>
      connect(options).then((client) => client.close().then(() => "admitted"), String);
    for (let last = ""; !answer.test(last); last = await login())
      equal(performance.now() < deadline, true, `${last}\n${service.text}`);
  };
  await secondAnswers(/admitted/);
  const accounts = (verb: string) =>
    new Person().attempt(frondCli, "service", "accounts", verb, dir, "shop");
  return { first, second, run, service, secondAnswers, accounts };
}

for (const signal of ["SIGKILL", "SIGSTOP"] as const) {
  slowTest(`a suspension reaches the other member after ${signal} of the first`, async (t) => {
    const { first, secondAnswers, accounts } = await cluster(t);
    first.child.kill(signal);
    equal((await accounts("suspend")).code, 0);
    await secondAnswers(/maximum account active connections/i);
    deepEqual(await accounts("resume"), { code: 0, out: "resumed shop\n", err: "" });
    await secondAnswers(/admitted/);
  });
}

slowTest("a suspension while all are down says so, and reaches the first to return", async (t) => {
  const { first, second, run, service, secondAnswers, accounts } = await cluster(t);
  for (const server of [second, first]) {
    server.child.kill("SIGTERM");
    await server.ended();
  }
  await service.said(/has lost the hub/);
  const { code, out, err } = await accounts("suspend");
  deepEqual([code, out], [0, "suspended shop\n"]);
  match(err, /stored, but no server has answered/);
  await run(1);
  await secondAnswers(/maximum account active connections/i);
});

test("an announced member must be of the same cluster, and TLS checks the configured host", async (t) => {
  const folder = readServiceFolder((await initService(join(directory(), "ngs"))).dir, crypto);
  const one = await member(t, "n1", []);
  const [port = 0] = await reservePorts(1);
  const two = await member(t, "n2", [one], { port });
  await isMesh(one, two);
  const names = new Set<string | undefined>();
  const dial = hubConnector(one.server.clientUrl.replace("127.0.0.1", "localhost"), (url, name) => {
    names.add(name);
    return connectToHub(folder, url, name);
  });
  await (await dial()).close();
  await one.server.stop();
  const other = await dial();
  deepEqual([other.info?.server_name, [...names]], ["n2", [undefined, "localhost"]]);
  await other.close();
  await two.server.stop();
  await start(t, { host: "127.0.0.1", port });
  await rejects(dial(), /refused/i);
});

test("an announced member needs TLS if any configured URL asks for it", async (t) => {
  const folder = readServiceFolder((await initService(join(directory(), "ngs"))).dir, crypto);
  const one = await member(t, "n1", []);
  await isMesh(one, await member(t, "n2", [one]));
  for (const urls of ["nats+tls://hub:4222", "nats://hub:4222,tls://other:4222"]) {
    const dials: string[] = [];
    const dial = hubConnector(urls, (url, name) => {
      const isFirst = dials.push(`${url.split(":")[0]} ${name}`) === 1;
      return isFirst
        ? connectToHub(folder, one.server.clientUrl)
        : Promise.reject(new Error("down"));
    });
    await (await dial()).close();
    await rejects(dial(), /down/);
    deepEqual([...new Set(dials.slice(2))], ["tls hub"]);
  }
});

test("`--hub` takes several URLs", async (t) => {
  const folder = readServiceFolder((await initService(join(directory(), "ngs"))).dir, crypto);
  const [[down], { server }] = [await reservePorts(1), await start(t, { serverName: "up" })];
  const hub = await connectToHub(folder, `nats://127.0.0.1:${down}, ${server.clientUrl}`);
  equal(hub.info?.server_name, "up");
  await hub.close();
});
