/** Node ends the process if its pool of threads finds no room, so whatever uses the pool looks first. */
import assert from "node:assert/strict";
import { readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { connect } from "@nats-io/transport-node";
import { encodeAccount, encodeOperator, encodeUser } from "@nats-io/jwt";
import { createAccount, createOperator, createUser } from "@nats-io/nkeys";
import { directory } from "../../../src/testing/servers/directory.ts";
import { ServerProcess } from "./server-process.ts";
import { slowTest } from "../../support/slow.ts";

const LINUX = { skip: process.platform !== "linux" && "only Linux lists a process' threads" };
const LISTEN = 'listen: "127.0.0.1:-1"';
const LEAF = `${LISTEN}, leafnodes { reconnect: 1, remotes: [{ url: "nats://localhost:1" }] }`;

/** Files of the system, by name; the server reads them from `system.json`. */
type System = Readonly<Record<string, string>>;

const PRETEND = `const fs = require("node:fs"), read = fs.readFileSync, list = fs.readdirSync;
  const system = () => JSON.parse(read("system.json", "utf8"));
  process.getuid = () => 1000;
  require("node:child_process").spawnSync = (_, more) => ({ status: more.length >= system().room ? 1 : 0 });
  fs.readFileSync = (file, how) => /^.(proc|sys)\\b/.test(file) ? system()[file] ?? "" : read(file, how);
  fs.readdirSync = (dir, how) => (dir === "/proc" ? ["1", "2", "3"] : list(dir, how));`;

const container = (left: number): System => ({
  "/sys/fs/cgroup/pids.max": String(7 + left),
  "/sys/fs/cgroup/pids.current": "7",
});

const service = (left: number): System => ({
  "/proc/self/cgroup": "0::/system.slice/frond.service\n",
  "/sys/fs/cgroup/system.slice/frond.service/pids.max": String(7 + left),
  "/sys/fs/cgroup/system.slice/frond.service/pids.current": "7",
});

/** Two processes of the user have 30 threads between them; the third is somebody else's. */
const user = (left: number): System => ({
  "/proc/self/limits": `Max processes   ${30 + left}   ${30 + left}   processes`,
  "/proc/loadavg": "0.1 0.1 0.1 1/130 5",
  "/proc/1/status": "Uid:\t0\t0\nThreads:\t100\n",
  "/proc/2/status": "Uid:\t1000\t1000\nThreads:\t20\n",
  "/proc/3/status": "Uid:\t1000\t1000\nThreads:\t10\n",
});

/** The user's threads in another container have taken what seems to be left. */
const neighbour = (left: number): System => ({ ...user(50), room: String(left) });

function start(t: TestContext, system: System, config: string): ServerProcess {
  const dir = directory();
  writeFileSync(join(dir, "pretend.cjs"), PRETEND);
  writeFileSync(join(dir, "system.json"), JSON.stringify(system));
  return ServerProcess.start(t, [], config, dir, ["-r", join(dir, "pretend.cjs")]);
}

const threadsOf = ({ pid }: ServerProcess): number => readdirSync(`/proc/${pid}/task`).length;

for (const limit of [container, service, user, neighbour])
  test(
    `the pool has as many threads as the limit of the ${limit.name} leaves`,
    LINUX,
    async (t) => {
      const servers = [0, 2, 9].map((left) => start(t, limit(left), LISTEN));
      for (const server of servers) await server.ready();
      const [none = 0, ...more] = servers.map(threadsOf);
      assert.deepEqual(more, [none + 2, none + 4]);
    },
  );

test("only a server with streams and room for many threads gets a large pool", LINUX, async (t) => {
  const streams = 'jetstream { store_dir: "store" }';
  const cases: [System, string][] = [
    [container(100), `${LISTEN}, ${streams}`],
    [container(1000), `${LISTEN}, ${streams}`],
    [{ ...container(1000), room: "20" }, `${LISTEN}, ${streams}`],
    [container(1000), `${LEAF.replace("localhost", "127.0.0.1")}, ${streams}`],
  ];
  const servers = cases.map(([system, config]) => start(t, system, config));
  for (const server of servers) await server.ready();
  const [usual = 0, ...others] = servers.map(threadsOf);
  assert.deepEqual(others, [usual + 60, usual, usual]);
});

slowTest("without a thread a leaf still resolves its hub's name", LINUX, async (t) => {
  const server = start(t, container(0), LEAF);
  await server.logged(/dial tcp .*: connect: /);
  assert.match(server.text, /\[WRN\] No more threads can be started/);
});

slowTest("without a thread a resolver's host name is still resolved", LINUX, async (t) => {
  const operator = await encodeOperator("O", createOperator());
  const server = start(
    t,
    container(0),
    `${LISTEN}, operator: ${operator}, resolver: URL("http://localhost:1/")`,
  );
  await server.logged(/connection refused|ECONNREFUSED/);
});

slowTest("without a thread the main one checks the signature of a JWT's user", LINUX, async (t) => {
  const [operator, account] = [createOperator(), createAccount()];
  const [known, other] = [createUser(), createUser()];
  const limits = { conn: -1, subs: -1, payload: -1 };
  const accountJwt = await encodeAccount("A", account, { limits }, { signer: operator });
  const jwt = await encodeUser("u", known, account, { subs: -1, payload: -1 });
  const config = `${LISTEN}, operator: ${await encodeOperator("O", operator)}, authorization { timeout: 180 }
    resolver: MEMORY, resolver_preload { ${account.getPublicKey()}: ${accountJwt} }`;
  const server = start(t, container(0), config);
  const [, servers = ""] = await server.logged(/client connections on (\S+)/);
  await server.ready();
  const before = threadsOf(server);
  const signed =
    (key: typeof known) =>
    (nonce = "") => ({
      jwt,
      sig: Buffer.from(key.sign(Buffer.from(nonce))).toString("base64url"),
    });
  await (await connect({ servers, timeout: 180_000, authenticator: signed(known) })).close();
  await assert.rejects(
    connect({ servers, timeout: 180_000, authenticator: signed(other) }),
    /Authorization/,
  );
  assert.equal(threadsOf(server), before);
});
