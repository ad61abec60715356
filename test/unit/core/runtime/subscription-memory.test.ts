/** Who subscribes without end is refused before the heap is full, and others are not. */
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  type AccountSpec,
  defineAccounts,
  emptySpec,
  type Link,
} from "../../../../src/core/index.ts";
import { Mesh } from "../links/route/mesh.ts";
import { PLACE, Rig } from "../rig.ts";

const MB = 1024 * 1024;
const USERS = { a: { account: "A" }, b: { account: "B" } };

const subs = (count: number, subject = "a"): string =>
  Array.from({ length: count }, (_, i) => `SUB ${subject} ${i}\r\n`).join("");

function client(rig: Rig, user: string, text: string): Link {
  const link = rig.engine.open("client", PLACE, rig.now);
  rig.send(link, `CONNECT {"verbose":false,"user":"${user}"}\r\n${text}`);
  rig.takeTurns();
  return link;
}

const isRefused = (rig: Rig, link: Link): boolean =>
  rig.textOf(link.id).includes("-ERR 'maximum subscriptions exceeded'");

function importing(count: number): AccountSpec {
  const imports = Array.from({ length: count }, (_, i) => {
    const subject = `s${i}`;
    return { kind: "stream", account: "B", subject, to: subject, allowTrace: false } as const;
  });
  return { ...emptySpec("A"), imports };
}

test("one client leaves room for the others of its account, and one account for other accounts", () => {
  const rig = new Rig({ maxSubscriptionMemory: MB }, {}, USERS);
  assert.ok(isRefused(rig, client(rig, "a", subs(2000))));
  assert.ok(!isRefused(rig, client(rig, "a", subs(100))));
  for (let i = 0; i < 50; i++) client(rig, "a", subs(100));
  assert.ok(!isRefused(rig, client(rig, "b", subs(100))));
  assert.deepEqual(
    rig.log.filter((line) => line.includes("subscription")),
    [
      'notice Account "A" reached max_subscription_memory: those who hold much get no more subscriptions',
    ],
  );
  const reached = [...rig.engine.limits.reached].map(({ bound, account }) => [bound, account]);
  assert.deepEqual(reached, [["max_subscription_memory", "A"]]);
});

test("without the option the bound is a third of the heap", () => {
  const rig = new Rig({}, {}, USERS);
  rig.engine.world.heapLimit = (): number => 6 * MB;
  assert.ok(isRefused(rig, client(rig, "a", subs(4000))));
  const { used } = rig.engine.limits.subscriptions;
  assert.ok(used > 1.5 * MB && used < 2 * MB, `${used} bytes`);
});

test("later imports count towards subscription memory, and all of it is released", () => {
  const rig = new Rig({ maxSubscriptionMemory: MB }, {}, USERS);
  const { engine } = rig;
  const usedWith = (imports: number): number => {
    defineAccounts(engine, [importing(imports)]);
    rig.takeTurns();
    return engine.limits.subscriptions.used;
  };
  const link = client(rig, "a", subs(500, ">"));
  const plain = usedWith(0);
  assert.ok(usedWith(1) > plain);
  assert.ok(usedWith(20) <= MB);
  assert.equal(usedWith(0), plain);
  usedWith(1);
  engine.closed(link.id, "Client Closed", rig.now);
  assert.equal(usedWith(2), 0);
});

test("a cluster member that exceeds the subscription memory keeps its routes", () => {
  const mesh = new Mesh();
  const [small, large] = [mesh.member("small"), mesh.member("large")];
  small.engine.options.maxSubscriptionMemory = MB;
  mesh.dial(small, large);
  mesh.settle();
  const routes = small.engine.links.size;
  large.client(Array.from({ length: 3000 }, (_, i) => `SUB a.${i} ${i}\r\n`).join(""));
  mesh.settle();
  const { used } = small.engine.limits.subscriptions;
  assert.ok(used > MB / 2 && used < MB, `${used} bytes`);
  assert.equal(small.engine.links.size, routes);
});

test("a reconnecting peer is not refused for memory that its old link is still releasing", () => {
  const rig = new Rig({ maxSubscriptionMemory: 10 * MB }, {}, USERS);
  for (let times = 0; times < 3; times++) {
    const link = client(rig, "a", subs(12_000));
    assert.equal(link.subs?.size, 12_000);
    rig.engine.closed(link.id, "Client Closed", rig.now);
  }
});
