/** A front takes the cluster's newest account JWTs before it admits leaf nodes. */
import { deepEqual, equal, match, ok } from "node:assert/strict";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import type { Server, StartOptions } from "../../../../src/server/index.ts";
import { directory } from "../../../../src/testing/servers/directory.ts";
import { slowTest } from "../../../support/slow.ts";
import { Key } from "../../auth/fixtures.ts";
import { SECONDS, userToken } from "../../auth/tokens.ts";
import { Operator, user } from "../operators.ts";
import { dialPlain, logged, until } from "../peers.ts";

const STOLEN = new Key("user");
const FRONT = { "frond.front": "true", "frond.save_revocations": "true" };
const CLUSTER = { name: "C", port: -1 };

/** Makes a server's routes say that it has JetStream, as those of nats-server do. */
function claimJetStream({ inner: { hub, engine } }: Server): void {
  const write = hub.write.bind(hub);
  hub.write = (id, bytes, ...rest) => {
    if (engine.links.get(id)?.route == null) return write(id, bytes, ...rest);
    const text = Buffer.from(bytes).toString("latin1");
    const claimed = text.replace(/^INFO \{/gm, 'INFO {"jetstream":true,');
    return write(id, Buffer.from(claimed, "latin1"), ...rest);
  };
}

async function sceneOf(t: TestContext) {
  const [operator, storeDir] = [new Operator(), directory()];
  const account = operator.account();
  const revoking = operator.token(account, { revocations: { [STOLEN.public]: SECONDS } });
  const undone = operator.token(account);
  const preload = (jwt: string): StartOptions => ({
    resolverPreload: { ...Object.fromEntries(operator.preload), [account.public]: jwt },
  });
  const options = (routes: readonly Server[], more: StartOptions = {}): StartOptions => ({
    storeDir,
    serverMetadata: FRONT,
    leafnodes: { port: -1, compression: "off", authorization: { timeout: 120 } },
    cluster: { ...CLUSTER, routes },
    ...more,
  });
  return {
    operator,
    revoking,
    undone,
    preload,
    file: join(storeDir, "saved-revocations.json"),
    front: (routes: readonly Server[], more?: StartOptions) =>
      operator.start(t, options(routes, more)),
    reload: (front: Server, routes: readonly Server[], more?: StartOptions) =>
      front.reload(operator.options(options(routes, more))),
    async member(jwt: string, routes: readonly Server[] = []): Promise<Server> {
      const { server } = await operator.start(t, { cluster: CLUSTER, ...preload(jwt) });
      claimJetStream(server);
      await user(t, server, account);
      await server.update({ cluster: { routes } });
      return server;
    },
    /** Resolves once the front has the login. `outcome` then resolves with whether it was admitted. */
    async logIn(front: Server, key = STOLEN) {
      const peer = dialPlain(t, front.inner.listeners.port("leaves"));
      await peer.until(/INFO .*\r\n/);
      const jwt = userToken(account, key.public, { bearer_token: true });
      peer.send(`CONNECT ${JSON.stringify({ name: key.public, jwt })}\r\nPING\r\n`);
      // A client is not held, and its round trips take longer than that of the CONNECT.
      await user(t, front, operator.system);
      const isDecided = () => /PONG|-ERR/.test(peer.received);
      const outcome = async () => !(await peer.until(/PONG|-ERR/)).includes("-ERR");
      return { peer, isDecided, outcome };
    },
  };
}

test("logins wait for a route, and the front saves the revocation that only one member has", async (t) => {
  const scene = await sceneOf(t);
  const stale = await scene.member([...scene.operator.preload.values()][1] ?? "");
  const informed = await scene.member(scene.revoking, [stale]);
  const { server } = await scene.front([]);
  const logins = [await scene.logIn(server), await scene.logIn(server, new Key("user"))];
  ok(!logins.some(({ isDecided }) => isDecided()));
  await scene.reload(server, [stale, informed]);
  deepEqual(await Promise.all(logins.map(({ outcome }) => outcome())), [false, true]);
  match(readFileSync(scene.file, "utf8"), new RegExp(STOLEN.public));
});

test("a revocation that the front's own JWT has undone does not return", async (t) => {
  const scene = await sceneOf(t);
  const member = await scene.member(scene.revoking);
  const { server } = await scene.front([member], scene.preload(scene.undone));
  equal(await (await scene.logIn(server)).outcome(), true);
  equal(existsSync(scene.file), false);
});

slowTest("a revocation that another member's JWT has undone does not return", async (t) => {
  const scene = await sceneOf(t);
  const stale = await scene.member(scene.revoking);
  const { server } = await scene.front([stale, await scene.member(scene.undone, [stale])]);
  equal(await (await scene.logIn(server)).outcome(), true);
  equal(existsSync(scene.file), false);
});

test("a later route brings a revocation that closes an open link", async (t) => {
  const scene = await sceneOf(t);
  const stale = await scene.member([...scene.operator.preload.values()][1] ?? "");
  const { server } = await scene.front([stale]);
  const { peer, outcome } = await scene.logIn(server);
  equal(await outcome(), true);
  await scene.member(scene.revoking, [server]);
  await peer.until(/-ERR.*Revoked/i);
});

test("a reload that turns the front off ends the wait", async (t) => {
  const scene = await sceneOf(t);
  const { server } = await scene.front([]);
  const { outcome } = await scene.logIn(server);
  await scene.reload(server, [], { serverMetadata: {} });
  equal(await outcome(), true);
});

slowTest("a silent member only delays the logins, and its late answer counts", async (t) => {
  const scene = await sceneOf(t);
  const member = await scene.member(scene.revoking);
  const { slices } = member.inner;
  const [ask, waiting] = [slices.ask.bind(slices), [] as (() => unknown)[]];
  slices.ask = (job) => waiting.push(() => ask(job)) > 0;
  const { server, log } = await scene.front([member]);
  const { peer, outcome } = await scene.logIn(server);
  equal(await outcome(), true);
  await logged(log, /^warn This front may lack revocations/);
  await until("a question", () => waiting.length > 0);
  member.inner.drive(() => waiting.forEach((answer) => answer()));
  await peer.until(/-ERR.*Revoked/i);
});
