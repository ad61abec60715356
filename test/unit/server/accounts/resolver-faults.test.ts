/**
 * Fails each operation on each file of a resolver's folder. A healthy run lists the operations, so a
 * new one is covered without a change here.
 */
import assert from "node:assert/strict";
import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { basename, join } from "node:path";
import { test, type TestContext } from "node:test";
import type { Server } from "../../../../src/server/index.ts";
import { directory } from "../../../../src/testing/servers/directory.ts";
import { Key } from "../../auth/fixtures.ts";
import { token, UNLIMITED, userToken } from "../../auth/tokens.ts";
import { slowTest } from "../../../support/slow.ts";
import { PATIENT } from "../../../support/until.ts";
import { Operator, outcome, present, request, seconds, user } from "../operators.ts";
import { logged, until } from "../peers.ts";

const operator = new Operator();
const NOW = seconds();
const REVOKED = new Key("user");
const inSystem = { account: operator.system.public };
const issue = (key: Key, age: number, nats = {}) => operator.token(key, nats, { iat: NOW - age });
const deletion = (key: Key, age: number) =>
  token(operator.key, operator.key.public, { accounts: [key.public] }, { iat: NOW - age });

function account(name: string, key = new Key("account")) {
  const revoking = { revocations: { [REVOKED.public]: seconds() + 3600 } };
  const [older, stored, newer] = [
    issue(key, 300),
    issue(key, 200, revoking),
    issue(key, 100, revoking),
  ];
  return { name, key, older, stored, newer, file: `${key.public}.jwt` };
}

const [SYS, A, B] = [account("SYS", operator.system), account("A"), account("B")];
const [SET_ASIDE, REMOVED] = [account("SET_ASIDE"), account("REMOVED")];
const LIVE = [SYS, A, B];
const ALL = [...LIVE, SET_ASIDE, REMOVED];
const FILES = {
  ...Object.fromEntries(LIVE.map(({ file, stored }) => [file, stored])),
  [`${SET_ASIDE.file}.deleted`]: deletion(SET_ASIDE.key, 150),
  "deletions.json": `{"version":1,"accounts":{"${REMOVED.key.public}":${NOW - 150}}}`,
};

/** The only faults that may stop a start. docs/operating/operations.md lists them. */
const STOPS = ["stat .", "readdir .", "stat deletions.json", "readFile deletions.json"];

function folder(): string {
  const dir = directory();
  for (const [name, text] of Object.entries(FILES)) fs.writeFileSync(join(dir, name), text);
  return dir;
}

async function admits(t: TestContext, server: Server, owner: Key, key = new Key("user")) {
  const peer = await present(t, server.inner.clientPort, userToken(owner, key.public), key);
  return (await peer.until(/PONG|-ERR/)).includes("PONG");
}

async function push(server: Server, jwt: string): Promise<string> {
  const reply = await server.request("$SYS.REQ.CLAIMS.UPDATE", jwt, { ...inSystem, ...PATIENT });
  return outcome(reply.string());
}

/** Calls `before` with a step such as `stat deletions.json` for each use of the folder, until the result is called. */
function intercept(dir: string, before: (step: string) => void): () => void {
  const calls = "exists stat lstat readdir readFile open mkdir rename rm unlink".split(" ");
  const real = { ...fs };
  for (const call of calls) {
    const name = `${call}Sync` as "statSync";
    const operation = call === "exists" || call === "lstat" ? "stat" : call;
    const intercepted = (path: fs.PathLike, ...rest: []) => {
      try {
        if (typeof path === "string" && path.startsWith(dir))
          before(`${operation} ${path === dir ? "." : basename(path)}`);
      } catch (error) {
        if (call === "exists") return false;
        throw error;
      }
      return real[name](path, ...rest);
    };
    Object.assign(fs, { [name]: intercepted });
  }
  syncBuiltinESMExports();
  return () => {
    for (const call of calls)
      Object.assign(fs, { [`${call}Sync`]: real[`${call}Sync` as "statSync"] });
    syncBuiltinESMExports();
  };
}

/** Sends a peer's pack, and waits until the server has merged it. */
async function sendPack(server: Server, dir: string, lines: string[]): Promise<void> {
  const marker = new Key("account");
  const pack = [...lines, `${marker.public}|${issue(marker, 0)}`].join("\n");
  let isSent = false;
  const answer = (message: { respond(text: string): unknown }) => {
    if (!isSent) message.respond(pack);
    isSent = true;
  };
  server.subscribe("$SYS.REQ.CLAIMS.PACK", answer, inSystem);
  await until("the pack", () => fs.existsSync(join(dir, `${marker.public}.jwt`)));
}

/** Starts with older JWTs in the preload, and offers them by lookup, pack and push too. */
async function offerOlder(t: TestContext, type: "full" | "cache", dir: string, hasPack: boolean) {
  const own = type === "full" ? { type, allowDelete: true, interval: 5 } : { type };
  const options = {
    resolver: { ...own, dir, ...PATIENT },
    resolverPreload: Object.fromEntries(ALL.map(({ key, older }) => [key.public, older])),
    authorization: { timeout: 50_000 },
  };
  const { server, log } = await operator.start(t, options);
  for (const { key, older } of ALL)
    server.subscribe(
      `$SYS.REQ.ACCOUNT.${key.public}.CLAIMS.LOOKUP`,
      (one) => one.respond(older),
      inSystem,
    );
  const lines = ALL.flatMap(({ key, older }) => [
    `${key.public}|${older}`,
    `-${key.public}|${deletion(key, 250)}`,
  ]);
  if (type === "full" && hasPack) await sendPack(server, dir, lines);
  // A push of the old JWT is the way to undo an entry of deletions.json.
  for (const { older } of [...LIVE, SET_ASIDE]) await push(server, older);
  return { server, log, options };
}

async function run(t: TestContext, type: "full" | "cache", step: string, error: Error) {
  const [dir, steps] = [folder(), new Set<string>()];
  const repair = intercept(dir, (each) => {
    steps.add(each);
    if (each === step) throw error;
  });
  try {
    const starting = offerOlder(t, type, dir, step !== "open .");
    if (STOPS.includes(step)) {
      await assert.rejects(starting, new RegExp(error.message));
      return steps;
    }
    const { server, log } = await starting;
    for (const { name, key, file, newer } of LIVE) {
      const isAdmitted = await admits(t, server, key);
      assert.ok(isAdmitted || step.endsWith(file), `${name} is refused`);
      if (!isAdmitted)
        await logged(log, new RegExp(`^error .*cannot read .*${file}: ${error.message}`));
      assert.ok(!(await admits(t, server, key, REVOKED)), `${name} is rolled back`);
      const answer = await push(server, newer);
      const mayFail = step.includes(file) || step.endsWith(" .");
      assert.match(answer, mayFail ? new RegExp(`updated|${error.message}`) : /updated/);
    }
    for (const { name, key } of [SET_ASIDE, REMOVED])
      assert.ok(!(await admits(t, server, key)), `${name} is back`);
    repair();
    for (const { key, name, file, stored, newer } of LIVE) {
      assert.ok([stored, newer].includes(fs.readFileSync(join(dir, file), "utf8")), name);
      if (key !== operator.system) assert.ok(await admits(t, server, key), `${name} stays refused`);
    }
    for (const [name, text] of Object.entries(FILES).slice(LIVE.length))
      assert.equal(fs.readFileSync(join(dir, name), "utf8"), text);
    return steps;
  } finally {
    repair();
  }
}

const IO_ERROR = Object.assign(new Error("i/o error"), { code: "EIO" });

async function failEach(t: TestContext, type: "full" | "cache", errors: Error[], only = /./) {
  const steps = [...(await run(t, type, "", IO_ERROR))];
  for (const step of [...STOPS, `readFile ${A.file}`, `rename ${B.file}.part`])
    assert.ok(steps.includes(step), `the healthy run lacks ${step}`);
  for (const step of steps) {
    const label = ALL.reduce((text, { key, name }) => text.replace(key.public, name), step);
    // The marker of a pack has another key in each run.
    if (!only.test(label) || /A[A-Z2-7]{55}/.test(label)) continue;
    for (const error of errors)
      await t.test(
        `${label}: ${error.message}`,
        async (each) => void (await run(each, type, step, error)),
      );
  }
}

test("an unreadable file in a resolver's folder costs only its account", (t) =>
  failEach(
    t,
    "full",
    [IO_ERROR],
    /^(stat|readFile) (SYS.jwt|A.jwt|SET_ASIDE.jwt.deleted|deletions.json)$/,
  ));

for (const type of ["full", "cache"] as const)
  slowTest(
    `any failing operation in the folder of a ${type} resolver costs only its account`,
    (t) => failEach(t, type, [IO_ERROR, new Error("a bug")]),
  );

const DAMAGES: Record<string, (path: string) => void> = {
  "a folder": (path) => fs.mkdirSync(path),
  "a loop of links": (path) => fs.symlinkSync(path, path),
  "no JWT": (path) => fs.writeFileSync(path, "\0\0\0"),
};

for (const [damage, make] of Object.entries(DAMAGES))
  test(`a system account whose file is ${damage} admits nobody until it is repaired`, async (t) => {
    const dir = folder();
    const path = join(dir, SYS.file);
    fs.rmSync(path);
    make(path);
    const { server, log } = await operator.start(t, {
      resolver: { type: "full", dir },
      resolverPreload: {},
    });
    await logged(log, /^error The system account admits nobody until its JWT is repaired: ./);
    assert.deepEqual(
      [await admits(t, server, SYS.key), await admits(t, server, A.key)],
      [false, true],
    );
    fs.rmSync(path, { recursive: true });
    fs.writeFileSync(path, SYS.stored);
    await until("the system account", () => admits(t, server, SYS.key));
    assert.ok(!(await admits(t, server, SYS.key, REVOKED)));
  });

test("a repaired JWT gives way to a newer preload, and a removed one to any", async (t) => {
  const dir = folder();
  const repair = intercept(dir, (step) =>
    assert.doesNotMatch(step, new RegExp(`readFile (${A.file}|${B.file})`)),
  );
  const resolverPreload = { [A.key.public]: A.newer, [B.key.public]: B.older };
  const starting = operator.start(t, { resolver: { type: "full", dir }, resolverPreload });
  const { server } = await starting.finally(repair);
  fs.rmSync(join(dir, B.file));
  for (const { key } of [A, B]) assert.ok(await admits(t, server, key));
  const stored = [A, B].map(({ file }) => fs.readFileSync(join(dir, file), "utf8"));
  assert.deepEqual(stored, [A.newer, B.older]);
});

test("an account with an unreadable JWT keeps its streams, and is not denied to other servers", async (t) => {
  const [dir, storeDir] = [folder(), directory()];
  const limits = { ...UNLIMITED, disk_storage: -1, streams: -1, consumer: -1 };
  fs.writeFileSync(join(dir, A.file), issue(A.key, 0, { limits }));
  const options = { resolver: { type: "full", dir }, jetstream: { storeDir } } as const;
  const { server: first } = await operator.start(t, options);
  const writer = await user(t, first, A.key);
  await request(writer, "$JS.API.STREAM.CREATE.S", '{"name":"S"}');
  assert.match(await request(writer, "S", "kept"), /"seq": ?1/);
  await first.stop();

  const repair = intercept(dir, (step) => assert.notEqual(step, `readFile ${A.file}`));
  t.after(repair);
  const { server } = await operator.start(t, options);
  const admin = await user(t, server, operator.system);
  admin.send(`SUB denied 9\r\nPUB $SYS.REQ.ACCOUNT.${A.key.public}.CLAIMS.LOOKUP denied 0\r\n\r\n`);
  assert.equal(await request(admin, `$SYS.REQ.ACCOUNT.${B.key.public}.CLAIMS.LOOKUP`), B.stored);
  assert.doesNotMatch(admin.received, /MSG denied/);
  repair();
  const reader = await user(t, server, A.key);
  assert.match(await request(reader, "$JS.API.STREAM.INFO.S"), /"messages": ?1,/);
});
