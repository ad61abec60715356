/** Host name lookups, against a name server in this process and a `getaddrinfo` that tests control. */
import assert from "node:assert/strict";
import { createSocket } from "node:dgram";
import { lookup } from "node:dns/promises";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { test, type TestContext } from "node:test";
import { HostResolver, type LookupSystem } from "../../../src/transports/node/dns/lookup.ts";

const PLAIN = "hosts: files mdns4_minimal [NOTFOUND=return] dns\n";

/** Knows `hub.corp.test` and `hub.test`; never answers for a name that starts with `stuck`. */
async function nameServer(t: TestContext) {
  const asked: string[] = [];
  const socket = createSocket("udp4").on("message", (query, from) => {
    const end = query.indexOf(0, 12) + 5;
    const name = query.toString("latin1", 13, end - 5).replaceAll(/[^\w-]/g, ".");
    const isA = query.readUInt16BE(end - 4) === 1;
    if (isA) asked.push(name);
    if (name.startsWith("stuck")) return;
    const last = { "hub.corp.test": 7, "hub.test": 8 }[name];
    const record = last && isA ? [0xc0, 12, 0, 1, 0, 1, 0, 0, 0, 0, 0, 4, 127, 0, 0, last] : [];
    const head = [0x85, last ? 0x80 : 0x83, 0, 1, 0, record.length > 0 ? 1 : 0, 0, 0, 0, 0];
    const parts = [query.subarray(0, 2), head, query.subarray(12, end), record];
    socket.send(Buffer.concat(parts.map((part) => Buffer.from(part))), from.port, from.address);
  });
  await once(socket.bind(0, "127.0.0.1"), "listening");
  t.after(() => socket.close());
  return { asked, servers: [`127.0.0.1:${socket.address().port}`] };
}

async function machine(t: TestContext, over: Partial<LookupSystem> = {}) {
  const { asked, servers } = await nameServer(t);
  const calls: string[] = [];
  const files = {
    hosts: "# a comment\n127.0.0.9 Pinned pinned.test # another\r\n::1 pinned\n",
    "resolv.conf": "nameserver 127.0.0.1\nsearch none.test corp.test\n",
    "nsswitch.conf": PLAIN,
  };
  const resolver = new HostResolver({
    platform: "linux",
    timeoutMs: 120_000,
    servers,
    read: (name) => files[name],
    threads: () => 4,
    getaddrinfo(host) {
      calls.push(host);
      if (host.startsWith("stuck")) return new Promise(() => {});
      if (host === "missing.test") {
        return Promise.reject(Object.assign(new Error("ENOTFOUND"), { code: "ENOTFOUND" }));
      }
      return Promise.resolve([{ address: "127.0.0.99", family: 4 }]);
    },
    ...over,
  });
  const stop = new AbortController();
  t.after(() => stop.abort());
  const addresses = async (host: string) =>
    (await resolver.lookUp(host, stop.signal)).map(({ address }) => address);
  return { addresses, asked, calls, stop };
}

test("on Linux, names come from the hosts file and the search list without a thread", async (t) => {
  const { addresses, asked, calls } = await machine(t);
  assert.deepEqual(await addresses("PINNED"), ["127.0.0.9", "::1"]);
  assert.deepEqual(await addresses("hub"), ["127.0.0.7"]);
  assert.deepEqual(await addresses("hub.test"), ["127.0.0.8"]);
  assert.deepEqual([...new Set(asked)], ["hub.none.test", "hub.corp.test", "hub.test"]);
  assert.deepEqual(calls, []);
});

test(
  "the machine's hosts file gives the address that the system finds",
  { skip: process.platform !== "linux" },
  async (t) => {
    const hosts = readFileSync("/etc/hosts", "utf8");
    const files = { hosts, "resolv.conf": "nameserver 127.0.0.1\n", "nsswitch.conf": PLAIN };
    const { addresses, calls } = await machine(t, { read: (name) => files[name] });
    const { address } = await lookup("localhost", { family: 4 });
    assert.ok((await addresses("localhost")).includes(address));
    assert.deepEqual(calls, []);
  },
);

test("getaddrinfo resolves what DNS does not know", async (t) => {
  const { addresses } = await machine(t);
  assert.deepEqual(await addresses("printer.local"), ["127.0.0.99"]);
  assert.deepEqual(await addresses("own-name"), ["127.0.0.99"]);
  await assert.rejects(addresses("missing.test"), { message: "lookup missing.test: no such host" });
});

for (const platform of ["linux", "darwin"]) {
  test(`on ${platform}, stuck names block no other name and at most one thread`, async (t) => {
    const { addresses, calls, stop } = await machine(t, { platform });
    const stuck = [1, 1, 2, 3, 4, 5].map((n) => addresses(`stuck${n}.test`));
    const ended = Promise.all(stuck.map((one) => assert.rejects(one, { code: "ABORT_ERR" })));
    assert.deepEqual(await addresses("hub.test"), ["127.0.0.8"]);
    assert.deepEqual(calls, platform === "linux" ? [] : ["stuck1.test"]);
    stop.abort();
    await ended;
  });
}

test("a lookup times out, and a retry starts no second getaddrinfo", async (t) => {
  const { addresses, calls } = await machine(t, { platform: "darwin", timeoutMs: 5 });
  for (let i = 0; i < 3; i++) {
    await assert.rejects(addresses("stuck.test"), { message: "lookup stuck.test: i/o timeout" });
  }
  assert.deepEqual(calls, ["stuck.test"]);
});

test("the only thread of a pool is kept free", async (t) => {
  const { addresses, calls } = await machine(t, { platform: "darwin", threads: () => 1 });
  assert.deepEqual(await addresses("hub.test"), ["127.0.0.8"]);
  assert.deepEqual(calls, []);
});
