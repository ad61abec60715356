/** A program's file streams are on disk, unless it asks for memory. */
import assert from "node:assert/strict";
import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { beforeEach, test } from "node:test";
import { type Server, type StartOptions, startServer } from "../../../../src/server/index.ts";
import { testServer } from "../../../../src/testing/index.ts";
import { directory } from "../../../../src/testing/servers/directory.ts";

const REFUSAL = { code: "BAD_OPTIONS", message: /storeDir: .* or streamsInMemory: true/ };
let state = "";

beforeEach(() => {
  state = directory();
  const temporary = directory();
  Object.assign(process.env, { STATE_DIRECTORY: state, TMPDIR: temporary, TEMP: temporary });
});

function file(text: string): string {
  const path = join(directory(), "server.conf");
  writeFileSync(path, `listen: "127.0.0.1:-1"\n${text}`);
  return path;
}

async function ask(server: Server, route: string, body = ""): Promise<{ streams?: string[] }> {
  const answer = await server.request(`$JS.API.${route}`, body, { timeout: 120_000 });
  return JSON.parse(answer.string()) as { streams?: string[] };
}

async function streamsAfterRestart(options: StartOptions): Promise<string[]> {
  {
    await using first = await startServer(options);
    await ask(first, "STREAM.CREATE.S", '{"name":"S","storage":"file"}');
    assert.deepEqual((await ask(first, "STREAM.NAMES")).streams, ["S"]);
  }
  await using second = await startServer(options);
  return (await ask(second, "STREAM.NAMES")).streams ?? [];
}

test("JetStream without a folder is refused, and the error shows both ways to start", async () => {
  await assert.rejects(startServer({ jetstream: true }), REFUSAL);
  await assert.rejects(startServer({ jetstream: {}, streamsInMemory: false }), REFUSAL);
  await assert.rejects(startServer({ mqtt: true }), REFUSAL);
  await assert.rejects(startServer({ configFile: file("mqtt { port: -1 }"), mqtt: true }), REFUSAL);
  assert.deepEqual(await streamsAfterRestart({ jetstream: true, streamsInMemory: true }), []);
  assert.deepEqual(await streamsAfterRestart({ jetstream: true, storeDir: directory() }), ["S"]);
});

test("a folder takes precedence over streamsInMemory", async () => {
  const options = { jetstream: true, storeDir: directory(), streamsInMemory: true };
  assert.deepEqual(await streamsAfterRestart(options), ["S"]);
});

test("with a configFile, the streams are in the folder of frond-server", async () => {
  const configFile = file("jetstream: enabled");
  assert.deepEqual(await streamsAfterRestart({ configFile, streamsInMemory: true }), []);
  assert.ok(!existsSync(join(state, "jetstream")));
  assert.deepEqual(await streamsAfterRestart({ configFile }), ["S"]);
  assert.ok(existsSync(join(state, "jetstream")));
});

test("a reload or an update cannot turn JetStream on without a folder either", async () => {
  await using server = await startServer();
  await assert.rejects(server.update({ jetstream: true }), REFUSAL);
  await assert.rejects(server.reload({ mqtt: true }), REFUSAL);
  await server.update({ jetstream: true, streamsInMemory: true });
  assert.deepEqual((await ask(server, "STREAM.NAMES")).streams ?? [], []);
});

test("a test server needs no option, and writes no files", async (t) => {
  const configFile = file("jetstream: enabled");
  for (const options of [{ jetstream: true }, { mqtt: true }, { configFile }]) {
    const server = await testServer((done) => t.after(done), options);
    await ask(server, "STREAM.CREATE.S", '{"name":"S"}');
    assert.deepEqual((await ask(server, "STREAM.NAMES")).streams, ["S"]);
  }
  assert.ok(!existsSync(join(state, "jetstream")));
});
