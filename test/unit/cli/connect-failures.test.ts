/** A command names the error of each server, when it connects and when it reconnects. */
import { doesNotMatch, equal, match } from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { test } from "node:test";
import { defaultOptions, optionsFromObject } from "../../../src/config/index.ts";
import { TrialLogin } from "../../../src/server/fleet/trial-login.ts";
import { start } from "../server/peers.ts";
import { reservePorts } from "../../support/ports.ts";
import { until } from "../../support/until.ts";
import { Desk } from "./frond-helpers.ts";

test("a failed login names each server's error, unless they are the same", async (t) => {
  const [closed, alsoClosed] = await reservePorts(2);
  const { server } = await start(t, { authorization: { token: "secret" } });
  const [desk, port] = [new Desk(t), server.inner.clientPort];
  const errorAt = async (...ports: unknown[]): Promise<string> => {
    const urls = ports.map((one) => `127.0.0.1:${String(one)}`).join();
    return (await desk.run(["--timeout", "60s", "-s", urls, "pub", "a", "b"])).err;
  };
  match(
    await errorAt(port, closed),
    new RegExp(
      `nats: no servers available for connection \\(127.0.0.1:${port}: Authorization Violation; 127.0.0.1:${closed}: .*ECONNREFUSED`,
    ),
  );
  match(await errorAt(closed, alsoClosed), /nats: no servers available for connection\n$/);
});

test("the list advises starting the members only if none has answered", async (t) => {
  const [closed] = await reservePorts(1);
  const silent = createServer((socket) => socket.on("error", () => {}).unref());
  await once(silent.listen(0, "127.0.0.1"), "listening");
  t.after(() => silent.close());
  const { server } = await start(t, { authorization: { token: "secret" } });
  const errorAt = async (timeout: string, ...ports: unknown[]): Promise<string> => {
    const urls = ports.map((one) => `127.0.0.1:${String(one)}`).join();
    return (await new Desk(t).run(["--timeout", timeout, "-s", urls, "fleet", "ls"])).err;
  };
  const advice = /Start the hub's members at 127/;
  match(await errorAt("1s", closed, (silent.address() as AddressInfo).port), advice);
  doesNotMatch(await errorAt("60s", server.inner.clientPort, closed), advice);
});

test("a device's trial login names the error at each address", async (t) => {
  const [closed, leafPort = 0] = await reservePorts(2);
  await start(t, { leafnodes: { port: leafPort, authorization: { user: "a", password: "b" } } });
  const urls = [leafPort, closed].map((port) => `nats://127.0.0.1:${port}`);
  const [remote] = optionsFromObject({ leafnodes: { remotes: [{ urls }] } }).options.leafnodes
    .remotes;
  const login = remote && (await new TrialLogin(defaultOptions()).run(remote));
  equal(login?.address, `127.0.0.1:${leafPort}`);
  match(login.reason, new RegExp(`^[^;]+; at 127.0.0.1:${closed}: .*refused`));
});

test("serve logs each cause that keeps it from reconnecting, once for each outage", async (t) => {
  const [port = 0, http] = await reservePorts(2);
  let { server } = await start(t, { port, authorization: { token: "right" } });
  const serve = new Desk(t).start([
    "-s",
    `right@127.0.0.1:${port}`,
    "fleet",
    "serve",
    "--readings",
    "--port",
    `${http}`,
  ]);
  await serve.says("Serving the devices");
  const count = (text: string): number => serve.err.split(text).length - 1;
  const refused = `Cannot reconnect to 127.0.0.1:${port}: connect ECONNREFUSED`;
  const denied = `Cannot reconnect to 127.0.0.1:${port}: Authorization Violation`;
  await server.stop();
  await serve.says(refused);
  for (const path of ["devices", "readings.csv?name=a"]) {
    const page = await fetch(`http://127.0.0.1:${http}/ui/api/${path}`);
    equal((await page.text()).trim(), `cannot connect to the hub at 127.0.0.1:${port}`);
  }
  const wrong = await start(t, { port, authorization: { token: "wrong" } });
  server = wrong.server;
  await until(
    "three refused logins",
    () => wrong.log.filter((line) => /authentication error/.test(line)).length >= 3,
  );
  await serve.says(denied);
  await server.update({ authorization: { token: "right" } });
  await serve.says("Reconnected to");
  equal(count(refused), 1);
  equal(count(denied), 1);
  await server.stop();
  await until("the second outage", () => count(refused) === 2);
});
