/** What a link may cost that has not been let in: its time, and what it sends while a verdict is awaited. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { TableAuthenticator } from "../../../../src/testing/fixtures.ts";
import { PLACE, Rig } from "../rig.ts";
import { slowTest } from "../../../support/slow.ts";

const USERS = { u: { account: "$G" } };

test("a client that does not authenticate in time gets an error and is closed", () => {
  const rig = new Rig({ authTimeout: 2000 }, {}, USERS);
  const link = rig.engine.open("client", PLACE, rig.now);
  rig.engine.advance(rig.now + 1999);
  assert.equal(link.state, "awaitingConnect");
  rig.engine.advance(rig.now + 2000);
  assert.match(rig.textOf(link.id), /-ERR 'Authentication Timeout'/);
  assert.equal(link.state, "closed");
});

test("at most 1 MiB of input is buffered while authentication is pending", () => {
  const rig = new Rig({}, {}, USERS);
  rig.engine.authenticator = Object.assign(new TableAuthenticator(USERS, false), {
    authenticate: () => null,
  });
  const link = rig.engine.open("client", PLACE, rig.now);
  rig.send(link, 'CONNECT {"user":"u"}\r\n');
  const half = "x".repeat(512 * 1024);
  rig.send(link, half);
  rig.send(link, half);
  assert.equal(link.state, "authenticating");
  rig.send(link, "x");
  assert.equal(link.state, "closed");
});

slowTest("at most 64 MiB of input is buffered for all pending logins", () => {
  const rig = new Rig({}, {}, USERS);
  rig.engine.authenticator = Object.assign(new TableAuthenticator(USERS, false), {
    authenticate: () => null,
  });
  const text = "x".repeat(1024 * 1024);
  const links = Array.from({ length: 66 }, () => {
    const link = rig.engine.open("client", PLACE, rig.now);
    rig.send(link, 'CONNECT {"user":"u"}\r\n');
    rig.send(link, text);
    return link;
  });
  assert.equal(links[0]?.state, "authenticating");
  assert.equal(links.at(-1)?.state, "closed");
});

slowTest(
  "long pending CONNECTs count towards the limit, and do not lock out ordinary logins",
  () => {
    const rig = new Rig({ maxUnauthenticatedPending: 4_000_000 }, {}, USERS);
    rig.engine.authenticator = Object.assign(new TableAuthenticator(USERS, false), {
      authenticate: () => null,
    });
    const login = (length: number): string => {
      const link = rig.engine.open("leaf", PLACE, rig.now);
      rig.send(link, `CONNECT {"user":"u","name":"${"n".repeat(length)}"}\r\nPING\r\n`);
      return link.state;
    };
    for (let round = 0; round < 2; round++) {
      const states = Array.from({ length: 100 }, () => login(60_000));
      assert.equal(states.filter((state) => state === "authenticating").length, 4);
      for (const length of [10, 20_000, 20_000, 5000])
        assert.equal(login(length), "authenticating");
      assert.deepEqual(
        [...rig.engine.limits.reached].map(({ bound }) => bound),
        ["max_unauthenticated_pending"],
      );
      for (const { id } of rig.engine.links.values()) rig.engine.closed(id, "Read Error", rig.now);
    }
  },
);

test("long certificate chains count as pending input until the login succeeds", () => {
  const rig = new Rig({ maxUnauthenticatedPending: 1_000_000 }, {}, USERS);
  const names = { subject: "", emails: [], dnsNames: [], uris: [], spkiSha256: "", certSha256: "" };
  const tls = {
    version: "1.3",
    cipher: "",
    peerCertificates: [{ ...names, pem: "x".repeat(100_000) }],
  };
  const open = (): number => {
    const link = rig.engine.open("client", PLACE, rig.now);
    rig.engine.tlsEstablished(link.id, tls, rig.now);
    return link.id;
  };
  for (let i = 0; i < 20; i++)
    rig.engine.receive(open(), Buffer.from('CONNECT {"user":"u"}\r\n'), rig.now);
  for (let i = 0; i < 20; i++) open();
  assert.equal(rig.engine.links.size, 25);
});

test("cookies count again while a second CONNECT waits", () => {
  const rig = new Rig({ maxUnauthenticatedPending: 1_000_000 }, {}, USERS);
  const place = { ...PLACE, cookies: { authToken: "t".repeat(60_000) } };
  const links = Array.from({ length: 20 }, () => {
    const link = rig.engine.open("client", place, rig.now);
    rig.send(link, 'CONNECT {"user":"u"}\r\n');
    return link;
  });
  assert.equal(rig.engine.links.size, 20);
  rig.engine.authenticator.authenticate = (): null => null;
  for (const link of links) rig.send(link, 'CONNECT {"user":"u"}\r\n');
  assert.equal(rig.engine.links.size, 8);
});

test("input of a client that half-closes during authentication is processed and answered", () => {
  const users = { "": { account: "$G" }, ...USERS };
  const rig = new Rig({}, {}, users);
  const listener = rig.client("SUB a 1\r\n");
  const slow = new TableAuthenticator(users);
  let decide = (): void => assert.fail("nobody was asked");
  slow.delay = (verdict) => (decide = verdict);
  rig.engine.authenticator = slow;
  const link = rig.engine.open("client", PLACE, rig.now);
  rig.send(link, 'CONNECT {"user":"u"}\r\nPUB a 2\r\nhi\r\nPING\r\n');
  rig.engine.ended(link.id, rig.now);
  assert.equal(link.state, "authenticating");
  decide();
  assert.match(rig.textOf(listener.id), /MSG a 1 2\r\nhi/);
  assert.match(rig.textOf(link.id), /PONG/);
  assert.equal(link.state, "closed");
});

test("a client that leaves after sending only PING is not authenticated", () => {
  const slow = new TableAuthenticator(USERS);
  slow.delay = () => {};
  const rig = new Rig({}, {}, USERS);
  rig.engine.authenticator = slow;
  const link = rig.engine.open("client", PLACE, rig.now);
  rig.send(link, 'CONNECT {"user":"u"}\r\nPING\r\n');
  rig.engine.ended(link.id, rig.now);
  assert.equal(link.state, "closed");
});
