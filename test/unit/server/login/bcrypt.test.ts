/** Logins with bcrypt passwords: fair among addresses, and possible without worker threads. */
import assert from "node:assert/strict";
import { connect } from "node:net";
import { after, test } from "node:test";
import { Worker } from "node:worker_threads";
import { hashSync } from "bcryptjs";
import { BcryptPool } from "../../../../src/platform/crypto/bcrypt-pool.ts";
import { start, until } from "../peers.ts";
import { slowTest } from "../../../support/slow.ts";

const HASH = hashSync("right", 4);
const OTHER = hashSync("also right", 4);

// Workers do not keep a process alive.
const awake = setInterval(() => {}, 1000);
after(() => clearInterval(awake));

function login(pool: BcryptPool, plain: string, from: string, hash = HASH): Promise<boolean> {
  return new Promise((resolve) => pool.compare(plain, hash, from, resolve));
}

/** A worker that does nothing but die. */
function dying(): Worker {
  return new Worker("throw new Error('no threads here')", { eval: true });
}

slowTest("an honest login does not wait behind the wrong ones of another address", async (t) => {
  const pool = new BcryptPool({ workersMax: 1, waitingMax: 4096 });
  t.after(() => pool.close());
  assert.equal(await login(pool, "right", "honest"), true);
  let failed = 0;
  const wrong = Array.from({ length: 200 }, () =>
    login(pool, "wrong", "attacker").then((ok) => {
      failed++;
      assert.equal(ok, false);
    }),
  );
  const stranger = login(pool, "right", "stranger").then(() => failed);
  assert.equal(await login(pool, "also right", "honest", OTHER), true);
  assert.ok(failed <= 3, `${failed} wrong logins went before a known address`);
  const before = await stranger;
  assert.ok(before <= 5, `${before} wrong logins went before an unknown address`);
  await Promise.all(wrong);
});

test("a valid login from a new address does not wait behind a flood from many addresses", async (t) => {
  const pool = new BcryptPool({ workersMax: 1, waitingMax: 4096 });
  t.after(() => pool.close());
  let failed = 0;
  const wrong = (): Promise<unknown>[] =>
    Array.from({ length: 60 }, (_, i) =>
      [1, 2].map(() => login(pool, "wrong", `attacker ${i}`).then(() => failed++)),
    ).flat();
  const crowd = wrong();
  assert.equal(await login(pool, "right", "honest"), true);
  assert.ok(failed <= 3, `${failed} wrong logins went first`);
  await Promise.all(crowd);
  failed = 0;
  const again = wrong();
  assert.equal(await login(pool, "also right", "another", OTHER), true);
  assert.ok(failed <= 3, `${failed} wrong logins went first when they came again`);
  await Promise.all(again);
  assert.equal(failed, 120);
});

test("a repeated correct password skips the queue, even from a flooding address", async (t) => {
  const pool = new BcryptPool({ workersMax: 1, waitingMax: 4096 });
  t.after(() => pool.close());
  assert.equal(await login(pool, "right", "proxy"), true);
  let failed = 0;
  const wrong = Array.from({ length: 20 }, () =>
    login(pool, "wrong", "proxy").then(() => failed++),
  );
  assert.equal(await login(pool, "right", "proxy"), true);
  assert.equal(failed, 0);
  assert.equal(await login(pool, "right", "proxy", OTHER), false);
  await Promise.all(wrong);
});

test("route logins queue by address like clients, and leave the queue when they close", async (t) => {
  const authorization = { user: "route", password: HASH };
  const { server } = await start(t, {
    port: -1,
    cluster: { name: "C", host: "127.0.0.1", port: -1, authorization },
  });
  const compare = t.mock.method(server.inner.crypto.passwords, "compare", () => {});
  const peer = connect(server.inner.listeners.port("routes"), "127.0.0.1").resume();
  t.after(() => peer.destroy());
  peer.write('CONNECT {"user":"route","pass":"wrong","name":"X","cluster":"C"}\r\n');
  await until("a question", () => compare.mock.callCount() === 1);
  const asked = compare.mock.calls[0]?.arguments as unknown as Parameters<BcryptPool["compare"]>;
  assert.equal(asked[2], "127.0.0.1");
  assert.equal(asked[4]?.(), true);
  peer.destroy();
  await until("the end of it", () => asked[4]?.() === false);
});

test("all addresses of one IPv6 network have one share", async (t) => {
  const pool = new BcryptPool({ workersMax: 1, waitingMax: 4096 });
  t.after(() => pool.close());
  let failed = 0;
  const wrong = Array.from({ length: 200 }, (_, i) =>
    login(pool, "wrong", `2001:db8::${i % 2 === 0 ? "" : "a:b:c:"}${i + 1}`).then(() => failed++),
  );
  assert.equal(await login(pool, "right", "2001:db8:0:1::1"), true);
  assert.ok(failed <= 3, `${failed} wrong logins went before another network`);
  await Promise.all(wrong);
});

test("no password is hashed for a closed connection", async (t) => {
  const pool = new BcryptPool({ workersMax: 1, waitingMax: 4096 });
  t.after(() => pool.close());
  const first = login(pool, "wrong", "a");
  const gone = new Promise((done) => pool.compare("right", HASH, "a", done, () => false));
  assert.deepEqual(await Promise.all([first, gone]), [false, false]);
});

for (const [how, spawn] of [
  [
    "cannot be made",
    () => {
      throw new Error("no threads here");
    },
  ],
  ["die at once", dying],
] as const) {
  test(`where worker threads ${how}, the right password is let in and the log says why`, async (t) => {
    const pool = new BcryptPool({ workersMax: 2, waitingMax: 4096, spawn });
    t.after(() => pool.close());
    const told: string[] = [];
    pool.warn = (text) => told.push(text);
    const answers = ["right", "wrong", "right"].map((plain) => login(pool, plain, "a"));
    assert.deepEqual(await Promise.all(answers), [true, false, true]);
    assert.match(told[0] ?? "", /main thread.*no threads here/);
  });
}

test("a worker thread that ends without an error loses no login, and is logged", async (t) => {
  const spawn = (): Worker => new Worker("", { eval: true });
  const pool = new BcryptPool({ workersMax: 1, waitingMax: 4096, spawn });
  t.after(() => pool.close());
  const told: string[] = [];
  pool.warn = (text) => told.push(text);
  assert.equal(await login(pool, "right", "a"), true);
  assert.equal(await login(pool, "wrong", "a"), false);
  // No other one is started for a while.
  assert.match(told.join("\n"), /^[^\n]*main thread.*it has ended$/);
});

test("no kind of address is kept waiting for ever by another kind", async (t) => {
  const pool = new BcryptPool({ workersMax: 1, waitingMax: 4096 });
  t.after(() => pool.close());
  await login(pool, "right", "insider");
  await login(pool, "typo", "tried before");
  let failed = 0;
  const flood = (from: (i: number) => string): Promise<unknown>[] =>
    Array.from({ length: 30 }, (_, i) => login(pool, "wrong", from(i)).then(() => failed++));
  const wrong = [...flood(() => "insider"), ...flood((i) => `stranger ${i}`)];
  await Promise.all(["tried before", "new"].map((from) => login(pool, "also right", from, OTHER)));
  assert.ok(failed <= 4, `${failed} wrong logins went first`);
  await Promise.all(wrong);
});

test("logins whose connections are gone give up their places in the queue", async (t) => {
  const pool = new BcryptPool({ workersMax: 1, waitingMax: 400 });
  t.after(() => pool.close());
  let refused = 0;
  pool.full = (): void => void refused++;
  // All in one turn: no hash is finished meanwhile, and one address has room for 100.
  for (let i = 0; i < 1000; i++) {
    let isThere = true;
    pool.compare(
      "wrong",
      HASH,
      "proxy",
      () => {},
      () => isThere,
    );
    isThere = false;
  }
  assert.equal(await login(pool, "right", "proxy"), true);
  assert.equal(refused, 0);
});

for (const addresses of [5, 50])
  test(`${addresses} addresses that fill the queue lock out neither a known address nor a new one`, async (t) => {
    const pool = new BcryptPool({ workersMax: 1, waitingMax: 40 });
    t.after(() => pool.close());
    assert.equal(await login(pool, "right", "known"), true);
    const wrong = Array.from({ length: 50 }, (_, i) => login(pool, "wrong", `${i % addresses}`));
    const honest = ["known", "new"].map((from) => login(pool, "also right", from, OTHER));
    assert.deepEqual(await Promise.all(honest), [true, true]);
    assert.ok(!(await Promise.all(wrong)).includes(true));
  });

test("a valid login from a new address is not overtaken by a later flood", async (t) => {
  const pool = new BcryptPool({ workersMax: 1, waitingMax: 4096 });
  t.after(() => pool.close());
  let failed = 0;
  const wrong = (from: string): Promise<number> => login(pool, "wrong", from).then(() => failed++);
  const [first, honest] = [wrong("early"), login(pool, "right", "honest")];
  const crowd = Array.from({ length: 60 }, (_, i) => wrong(`late ${i}`));
  assert.equal(await honest, true);
  assert.ok(failed <= 3, `${failed} wrong logins went first`);
  await Promise.all([first, ...crowd]);
});

test("a reload closes no client for want of room in the queue, and hashes each password once", async (t) => {
  const authorization = (password: string): object => ({ users: [{ user: "u", password }] });
  const options = { port: -1, maxWaitingLogins: 8 };
  const { server } = await start(t, { ...options, authorization: authorization(HASH) });
  const { engine, listeners } = server.inner;
  const clients = (): number =>
    [...engine.links.values()].filter(({ user }) => user !== null).length;
  const before = clients();
  for (let i = 1; i <= 20; i++) {
    const peer = connect(listeners.port("clients"), "127.0.0.1").resume();
    t.after(() => peer.destroy());
    peer.write('CONNECT {"user":"u","pass":"right"}\r\n');
    await until("a login", () => clients() === before + i);
  }
  const hashed = t.mock.method(Worker.prototype, "postMessage");
  const changed = t.mock.method(engine.limits.logins, "changed");
  await server.reload({ ...options, authorization: authorization(hashSync("right", 4)) });
  await until("all verdicts", () => changed.mock.callCount() + before + 20 - clients() >= 20);
  assert.deepEqual([clients(), hashed.mock.callCount()], [before + 20, 1]);
  await server.reload({ ...options, authorization: authorization(OTHER) });
  await until("the end of all", () => clients() === before);
  assert.equal(hashed.mock.callCount(), 2);
});

test("hashing on the main thread yields to the event loop between passwords", async () => {
  let wake = (): void => assert.fail("it does not rest");
  const later = (work: () => void): unknown => (wake = work);
  const spawn = (): never => assert.fail("no threads here");
  const pool = new BcryptPool({ workersMax: 1, waitingMax: 4096, spawn, later });
  const answers: boolean[] = [];
  const [first, second] = ["wrong", "right"].map(async (plain) =>
    answers.push(await login(pool, plain, "a")),
  );
  await first;
  for (let i = 0; i < 200; i++) await new Promise((go) => setImmediate(go));
  assert.deepEqual(answers, [false]);
  wake();
  await second;
  assert.deepEqual(answers, [false, true]);
});
