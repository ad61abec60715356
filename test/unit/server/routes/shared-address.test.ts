/** A configured route may stand for several members. Each of them must still get a whole pool. */
import { once } from "node:events";
import { type AddressInfo, connect, createServer } from "node:net";
import { test, type TestContext } from "node:test";
import { isMesh, member, type Member } from "./members.ts";

const ONLY_POOLS = { noSystemAccount: true };

/** Leads its connections to the members in this order, and all later ones to the last. */
async function balancer(t: TestContext, order: readonly Member[]) {
  let taken = 0;
  const server = createServer((socket) => {
    const to = order[Math.min(taken++, order.length - 1)];
    const upstream = connect(Number(to?.route.split(":").at(-1)), "127.0.0.1");
    for (const [one, other] of [
      [socket, upstream],
      [upstream, socket],
    ] as const)
      one.on("error", () => other.destroy()).pipe(other);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close());
  return `nats-route://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

test("a pool fills although a balancer leads its next dials to another member", async (t) => {
  const a = await member(t, "a", [], ONLY_POOLS);
  const b = await member(t, "b", [a], ONLY_POOLS);
  await isMesh(a, b);
  const route = await balancer(t, [a, b, b, b, b, a]);
  const c = await member(t, "c", [{ ...a, route }], ONLY_POOLS);
  await isMesh(a, b, c);
});
