/** A name is resolved again at each attempt: what it leads to may have moved. */
import assert from "node:assert/strict";
import dns from "node:dns/promises";
import { syncBuiltinESMExports } from "node:module";
import { test, type TestContext } from "node:test";
import { start, until } from "../peers.ts";
import { isMesh, member } from "./members.ts";
import { slowTest } from "../../../support/slow.ts";

const NAME = "moving.test";

/** By default, nobody listens at the first address that it leads to. */
function moveName(t: TestContext, first = "127.0.0.9", later = "127.0.0.1"): string[] {
  const { lookup } = dns;
  const answers: string[] = [];
  const moving = (host: string, options: object): Promise<unknown> => {
    if (host !== NAME) return (lookup as (...args: unknown[]) => Promise<unknown>)(host, options);
    answers.push(answers.length === 0 ? first : later);
    return Promise.resolve([{ address: answers.at(-1), family: 4 }]);
  };
  Object.assign(dns, { lookup: moving });
  syncBuiltinESMExports();
  t.after(() => {
    Object.assign(dns, { lookup });
    syncBuiltinESMExports();
  });
  return answers;
}

slowTest("a member is found again after its name has moved", async (t) => {
  const a = await member(t, "a", []);
  const answers = moveName(t);
  const b = await member(t, "b", [{ ...a, route: a.route.replace("127.0.0.1", NAME) }]);
  await isMesh(a, b);
  assert.deepEqual(answers.slice(0, 2), ["127.0.0.9", "127.0.0.1"]);
});

test("a pool fills at the address of its first connection, wherever the name leads next", async (t) => {
  const a = await member(t, "a", [], { noSystemAccount: true });
  moveName(t, "127.0.0.1", "127.0.0.9");
  const seed = { ...a, route: a.route.replace("127.0.0.1", NAME) };
  await isMesh(a, await member(t, "b", [seed], { noSystemAccount: true }));
});

test("a hub is found again after its name has moved", async (t) => {
  const { server } = await start(t, { leafnodes: { host: "127.0.0.1", port: -1 } });
  const answers = moveName(t);
  const url = server.leafUrl?.replace("127.0.0.1", NAME) ?? "";
  const leaf = await start(t, { leafnodes: { reconnect: 20, remotes: [{ url }] } });
  await until("the link", () => [...leaf.server.remotes].some(({ state }) => state === "up"));
  assert.deepEqual(answers.slice(0, 2), ["127.0.0.9", "127.0.0.1"]);
});
