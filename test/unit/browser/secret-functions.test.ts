/** A remote's `token`, `password` and `credentials` as functions, in Node and in `frond/browser`. */
import { deepEqual, doesNotMatch, equal, match, rejects } from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { test, type TestContext } from "node:test";
import { WebSocket } from "ws";
import {
  type LeafRemoteInput,
  type RemoteSnapshot,
  startLeaf,
} from "../../../src/browser/index.ts";
import { type StartOptions, startServer } from "../../../src/server/index.ts";
import type { LeafPlatform } from "../../../src/runtime/platform.ts";
import { fetchSecrets } from "../../../src/runtime/remotes/credentials.ts";
import { credsText } from "../../../src/auth/keys/creds-text.ts";
import { Key } from "../auth/fixtures.ts";
import { MlDsaKey } from "../auth/ml-dsa-keys.ts";
import { credsFile, Operator } from "../server/operators.ts";
import { until } from "../server/peers.ts";

Object.assign(globalThis, { WebSocket });

const TLS_HANDSHAKE = 0x16;
const LINKED = { links: true, timeout: 120_000 };
const PLATFORMS = {
  Node: (remote: LeafRemoteInput, reconnect: number | string = 5) =>
    startServer({ leafnodes: { reconnect, remotes: [remote] } }),
  browser: (remote: LeafRemoteInput, reconnect: number | string = 5) =>
    startLeaf({ reconnect, remotes: [remote] }),
};

/** An unsigned JWT that claims to expire in so many seconds. */
function jwtFor(seconds: number): string {
  const iat = Date.now() / 1000;
  return `e30.${Buffer.from(JSON.stringify({ iat, exp: iat + seconds })).toString("base64url")}.e30`;
}

async function hubUrl(t: TestContext, options: StartOptions): Promise<string> {
  const hub = await startServer({
    leafnodes: { port: -1, authorization: { timeout: 120_000 } },
    websocket: { port: -1, noTls: true },
    ...options,
  });
  t.after(() => hub.stop());
  return hub.websocketUrl;
}

for (const [platform, startOne] of Object.entries(PLATFORMS)) {
  const start = async (t: TestContext, remote: LeafRemoteInput, reconnect?: string) => {
    // With a `reconnect` of an hour, one handshake that times out would fail the test.
    const leaf = await startOne(
      { dialTimeout: "2m", firstInfoTimeout: "2m", ...remote },
      reconnect,
    );
    t.after(() => leaf.stop());
    return leaf;
  };

  test(`${platform}: a ws:// URL beside a wss:// one gets no login without TLS`, async (t) => {
    let first: unknown;
    const listener = createServer((socket) => {
      socket.on("error", () => {}).once("data", (bytes) => (first ??= bytes[0]));
    });
    await once(listener.listen(0, "127.0.0.1"), "listening");
    t.after(() => listener.close());
    const at = `127.0.0.1:${(listener.address() as AddressInfo).port}`;
    await start(t, { urls: [`ws://${at}`, `wss://${at}/other`], noRandomize: true, token: "t" });
    await until("the first byte", () => first !== undefined);
    equal(first, TLS_HANDSHAKE);
  });

  test(`${platform}: the token function is called before each attempt`, async (t) => {
    const url = await hubUrl(t, { authorization: { token: "fresh" } });
    const tokens = ["expired", "fresh", "fresh"];
    const leaf = await start(t, { url, token: async () => tokens.shift() ?? "" });
    await leaf.ready(LINKED);
    deepEqual([tokens.length, leaf.remotes.get(1)?.credentials], [1, "token"]);
    leaf.remotes.disable(1);
    leaf.remotes.enable(1);
    await leaf.ready(LINKED);
    equal(tokens.length, 0);
  });

  test(`${platform}: a function that fails is reported, and rotate replaces it`, async (t) => {
    const url = await hubUrl(t, { authorization: { user: "a", password: "p@ss" } });
    const password = () => Promise.reject(new Error("signed out"));
    const leaf = await start(t, { url, user: "a", password });
    await until("two attempts", () => (leaf.remotes.get(1)?.attempts ?? 0) > 1);
    equal(leaf.remotes.get(1)?.lastError, "The password function failed: signed out");
    leaf.remotes.rotate(1, { user: "a", password: async () => "p@ss" });
    await leaf.ready(LINKED);
    await (await start(t, { url, user: "a", password: "p@ss" })).ready(LINKED);
  });

  test(`${platform}: credentials come from a function, and a bad result is not logged`, async (t) => {
    const operator = new Operator();
    const { path } = credsFile(operator.account());
    const url = await hubUrl(t, {
      operator: operator.jwt,
      resolver: "MEMORY",
      resolverPreload: Object.fromEntries(operator.preload),
    });
    const results = ["s3cret", readFileSync(path, "utf8")];
    const leaf = await start(t, { url, credentials: async () => results.shift() ?? "" });
    await leaf.ready(LINKED);
    const { lastError = "" } = leaf.remotes.get(1) ?? {};
    match(lastError, /^The credentials function failed: .*\.creds file/);
    doesNotMatch(lastError, /s3cret/);
    if (platform === "Node") await (await start(t, { url, credentials: () => path })).ready(LINKED);
  });

  test(`${platform}: an expired login is replaced at once, and later JWTs early`, async (t) => {
    const seen: string[] = [];
    // Only the first login ends, so the third can only come from an early renewal.
    const authenticate = ({ token = "" }: { token?: string | undefined }) => ({
      name: "page",
      ...(seen.push(token) === 1 && { expires: Date.now() + 1500 }),
    });
    const urls = [await hubUrl(t, { authenticate }), "ws://127.0.0.1:1"];
    const token = () => jwtFor(seen.length === 1 ? 4 : 3600);
    const leaf = await start(t, { urls, noRandomize: true, token }, "1h");
    await until("three logins", () => seen.length === 3);
    await leaf.ready(LINKED);
    const { flaps, lastError } = leaf.remotes.get(1) ?? {};
    deepEqual([flaps, lastError], [1, "User Authentication Expired"]);
  });

  test(`${platform}: the link stays up until its credentials are renewed`, async (t) => {
    const url = await hubUrl(t, {});
    const { seed } = new Key("user");
    const creds = (seconds: number) =>
      `-----BEGIN NATS USER JWT-----\n${jwtFor(seconds)}\n------END NATS USER JWT------\n${seed}\n`;
    const states: (string | undefined)[] = [];
    let remote = (): RemoteSnapshot | null => null;
    const credentials = () => creds(states.push(remote()?.state) === 1 ? 4 : 3600);
    const leaf = await start(t, { url, credentials }, "1h");
    remote = () => leaf.remotes.get(1);
    const events = [];
    await leaf.ready(LINKED);
    for await (const { type } of leaf.events()) if (events.push(type) === 2) break;
    deepEqual(events, ["link.down", "link.up"]);
    deepEqual([states.slice(1), remote()?.flaps, remote()?.lastError], [["up"], 0, ""]);
  });

  test(`${platform}: logins that conflict are refused`, async () => {
    const [url, secret] = ["ws://127.0.0.1:1", () => ""];
    await rejects(startOne({ url, password: secret }), /user and password are needed together/);
    await rejects(startOne({ url, token: secret, user: "a" }), /both a token and a user/);
  });
}

test("a function that never returns fails its attempt at the timeout", async () => {
  const clock = {
    now: () => 0,
    at: (_: number, fire: () => void) => (queueMicrotask(fire), () => {}),
  };
  const token = () => new Promise<string>(() => {});
  const fetching = fetchSecrets(
    { token },
    { clock } as unknown as LeafPlatform,
    new AbortController().signal,
  );
  await rejects(fetching, /The token function failed: no result after 30s/);
});

test("browser: a function's credentials may have an ML-DSA key", async (t) => {
  const [operator, account] = [new MlDsaKey("operator"), new MlDsaKey("account")];
  const user = new MlDsaKey("user", 65);
  const limits = { subs: -1, data: -1, payload: -1 };
  const accountJwt = operator.issue(account, { type: "account", limits: { ...limits, leaf: -1 } });
  const url = await hubUrl(t, {
    operator: operator.issue(operator, { type: "operator" }),
    resolver: "MEMORY",
    resolverPreload: { [account.id]: accountJwt },
  });
  const credentials = () => credsText(account.issue(user, { type: "user", ...limits }), user.seed);
  const leaf = await startLeaf({ remotes: [{ url, credentials }] });
  t.after(() => leaf.stop());
  await leaf.ready(LINKED);
  equal(leaf.remotes.list()[0]?.state, "up");
});
