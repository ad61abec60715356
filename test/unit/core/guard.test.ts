/** Nothing that a peer sends, and no defect of ours, ends more than one link. */
import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { DRIVER_CALLS } from "../../../src/core/exception-guard.ts";
import { BaseEngine, defineAccounts, emptySpec, type Link } from "../../../src/core/index.ts";
import { PLACE, Rig } from "./rig.ts";

/** What may be asked of an engine from outside its guard: it changes nothing, or is called before the start. */
const QUESTIONS = new Set(["nextDeadline", "account", "log", "subscribeInternal"]);
const LAYERS = ["service", "server", "platform", "auth", "monitoring", "testing"];

function sources(folder: string): string[] {
  const entries = readdirSync(folder, { recursive: true, encoding: "utf8" });
  return entries.filter((name) => name.endsWith(".ts")).map((name) => join(folder, name));
}

test("every engine method that upper layers call is guarded or read-only", () => {
  const methods = new Set(Object.getOwnPropertyNames(BaseEngine.prototype));
  const known = new Set<string>([...DRIVER_CALLS, ...QUESTIONS]);
  const open: string[] = [];
  for (const file of LAYERS.flatMap((layer) => sources(`src/${layer}`))) {
    for (const [, name = ""] of readFileSync(file, "utf8").matchAll(/\bengine\.(\w+)\(/g)) {
      if (methods.has(name) && !known.has(name)) open.push(`${file}: engine.${name}()`);
    }
  }
  assert.deepEqual(open, []);
  for (const name of DRIVER_CALLS) assert.ok(methods.has(name), name);
});

test("a second exception during recovery does not reach the driver", () => {
  const rig = new Rig();
  const link = rig.client();
  rig.engine.output.announcer.announceSoon = (): never => {
    throw new Error("broken for good");
  };
  rig.send(link, "SUB a 1\r\n");
  assert.equal(link.state, "closed");
  assert.match(rig.log.join("\n"), /Internal error in flush: Error: broken for good/);
});

const DEEP = Array.from({ length: 12_000 }, () => "a").join(".");
const DEEP_WILD = Array.from({ length: 12_000 }, () => "*").join(".");

/** A leaf link past its handshake, on a server that takes long control lines from everyone. */
function joined(): { rig: Rig; leaf: Link } {
  const rig = new Rig({ maxControlLine: 1024 * 1024, trace: true });
  const leaf = rig.engine.open("leaf", { ...PLACE, connectionType: "LEAFNODE" }, rig.now);
  rig.send(leaf, `CONNECT {"server_id":"L","name":"l","headers":true}\r\nPING\r\n`);
  return { rig, leaf };
}

test("subjects with thousands of tokens crash nothing, for any link kind and operation", () => {
  const { rig, leaf } = joined();
  const { engine } = rig;
  defineAccounts(engine, [
    emptySpec("S"),
    {
      ...emptySpec("$G"),
      imports: [{ kind: "stream", account: "S", subject: ">", to: ">", allowTrace: false }],
    },
  ]);
  const before = engine.global.sublist.count;
  const client = rig.client();
  for (const subject of [DEEP, DEEP_WILD, `${DEEP}.>`]) {
    rig.send(leaf, `LS+ ${subject}\r\nLS+ ${subject} q 3\r\nLS- ${subject}\r\n`);
    rig.send(leaf, `LMSG ${subject} 1\r\nx\r\nLMSG a ${subject} 1\r\nx\r\n`);
    rig.send(client, `SUB ${subject} 1\r\nSUB ${subject} q 2\r\nUNSUB 1\r\n`);
    rig.send(client, `PUB ${subject} 1\r\nx\r\nPUB a ${subject} 1\r\nx\r\n`);
  }
  assert.equal(leaf.state, "active");
  assert.equal(client.state, "active");
  assert.equal(engine.global.sublist.count, before);
  for (const link of [leaf, client]) engine.closed(link.id, "Client Closed", rig.now);
  assert.deepEqual(
    rig.log.filter((line) => line.includes("Internal error")),
    [],
  );
});

test("the longest allowed subjects can be subscribed and unsubscribed", () => {
  const { rig, leaf } = joined();
  const longest = DEEP.slice(0, 2 * 2048 - 1);
  const before = rig.engine.global.sublist.count;
  rig.send(leaf, `LS+ ${longest}\r\nLS+ ${longest}.a\r\n`);
  assert.equal(rig.engine.global.sublist.count, before + 1);
  assert.equal([...rig.engine.global.sublist].length, before + 1);
  rig.engine.closed(leaf.id, "Client Closed", rig.now);
  assert.equal(rig.engine.global.sublist.count, 0);
});

test("a link is fully released even if closing it throws", () => {
  const { rig, leaf } = joined();
  const { engine } = rig;
  const { global } = engine;
  const other = rig.client("SUB kept 1\r\n");
  rig.send(leaf, "LS+ lost\r\nLS+ lost.too q 2\r\n");
  const remove = global.sublist.remove.bind(global.sublist);
  global.sublist.remove = () => {
    throw new RangeError("broken for good");
  };
  rig.send(leaf, "LS- lost\r\n");
  global.sublist.remove = remove;
  assert.equal(leaf.state, "closed");
  assert.deepEqual(
    [...global.sublist].map((sub) => sub.subject),
    ["kept"],
  );
  assert.deepEqual([...global.interest.entries()].map((entry) => entry.key).sort(), [
    global.lds,
    "kept",
  ]);
  assert.ok(rig.log.some((line) => /Internal error in receive: RangeError/.test(line)));
  rig.send(other, "PUB kept 1\r\nx\r\n");
  assert.match(rig.textOf(other.id), /MSG kept 1 1/);
});
