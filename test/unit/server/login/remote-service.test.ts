/** A leaf node whose login service runs at its hub, and what that service is told. */
import { deepEqual, doesNotMatch, equal, match } from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { utf8ToLatin1 } from "../../../../src/core/index.ts";
import type { StartOptions } from "../../../../src/server/index.ts";
import { Key } from "../../auth/fixtures.ts";
import { token, userToken } from "../../auth/tokens.ts";
import { dialPlain, start, until } from "../peers.ts";
import { ALL_WAYS, startSite } from "./admission-site.ts";

const ISSUER = new Key("account");

/** The service admits the password `right` to APP. `requests` has the `connect_opts` that it got. */
async function leafBelowService(t: TestContext, more: StartOptions = {}) {
  const { server: hub } = await start(t, { leafnodes: { port: -1 } });
  const requests: Record<string, unknown>[] = [];
  hub.subscribe("$SYS.REQ.USER.AUTH", (message) => {
    const body = message.string().split(".")[1] ?? "";
    const { nats, iss } = JSON.parse(Buffer.from(body, "base64url").toString());
    requests.push(nats.connect_opts);
    const verdict =
      nats.connect_opts.pass === "right"
        ? { jwt: userToken(ISSUER, nats.user_nkey, {}, { aud: "APP" }) }
        : { error: "unknown" };
    const answer = { type: "authorization_response", version: 2, ...verdict };
    message.respond(token(ISSUER, nats.user_nkey, answer, { aud: iss }));
  });
  const site = await startSite(t, {
    accounts: { AUTH: {}, APP: { jetstream: true } },
    authorization: {
      timeout: 50_000,
      authCallout: { issuer: ISSUER.public, account: "AUTH", authUsers: ["auth"] },
    },
    leafnodes: { remotes: [{ url: hub.leafUrl, account: "AUTH" }] },
    ...more,
  });
  await site.server.ready({ links: true, timeout: 120_000 });
  await until(
    "the service's subscription",
    () =>
      site.server.inner.engine.account("AUTH").sublist.match(utf8ToLatin1("$SYS.REQ.USER.AUTH"), [])
        .length > 0,
  );
  return { site, requests };
}

test("a leaf without users admits only those that its hub's service accepts", async (t) => {
  const { site, requests } = await leafBelowService(t);
  for (const way of ALL_WAYS) {
    const accounts = [];
    for (const login of [{}, { user: "auth", pass: "wrong" }, { user: "till", pass: "right" }])
      accounts.push((await site.logIn(way, login)).account);
    deepEqual([way, ...accounts], [way, "refused", "refused", "APP"]);
  }
  equal(requests.length, 3 * ALL_WAYS.length);
});

test("the service gets an MQTT client's password as its JWT only if it is a user JWT", async (t) => {
  const { site, requests } = await leafBelowService(t);
  const jwt = userToken(new Key("account"), new Key("user").public);
  await site.logIn("mqtt", { pass: jwt });
  await site.logIn("wsMqtt", { pass: jwt });
  await site.logIn("mqtt", { pass: "eyJ.only.similar" });
  await site.logIn("client", { user: "till", pass: jwt });
  deepEqual(
    requests.map((one) => one["jwt"]),
    [jwt, jwt, undefined, undefined],
  );
});

for (const password of ["right", "wrong"])
  test(`input before any CONNECT waits for the verdict on a no_auth_user with the ${password} password`, async (t) => {
    const accounts = { AUTH: {}, APP: { jetstream: true, users: [{ user: "guest", password }] } };
    const { site } = await leafBelowService(t, { accounts, noAuthUser: "guest" });
    const peer = dialPlain(t, site.server.inner.clientPort);
    peer.send("SUB a 1\r\nPUB a 2\r\nhi\r\n");
    const received = await peer.until(/MSG a 1 2\r\nhi|-ERR '.*'/);
    match(received, password === "right" ? /MSG a 1 2/ : /Authorization Violation/);
    doesNotMatch(received, password === "right" ? /-ERR/ : /MSG/);
  });
