/** A configured route is dialled again, whichever end has opened its connections. */
import { equal } from "node:assert/strict";
import { test } from "node:test";
import { frontConfig, FrontSite } from "./front-site.ts";
import { SECOND } from "./site.ts";
import { run } from "./virtual-time.ts";

const { Client } = await import("./client.ts");

async function restart(site: FrontSite, name: string): Promise<void> {
  await site.stop(name);
  await site.startMember(name);
  await run(10 * SECOND);
}

/** Sends a message from the front x to the member a. */
async function assertDelivers(site: FrontSite): Promise<void> {
  const seen = new Client(site.server("a")).subscribe("readings");
  await run(SECOND);
  new Client(site.server("x")).publish("readings", "1");
  await run(SECOND);
  equal(seen.count, 1);
}

/** The member a learns of x from b. The dial of x comes later, and finds no free slot. */
async function letMemberDialFirst(site: FrontSite): Promise<void> {
  site.refuses = (from, to) => from === "x" && to === "a";
  await restart(site, "a");
  await restart(site, "b");
  await assertDelivers(site);
  site.refuses = () => false;
  await run(10 * SECOND);
}

test("a configured route is redialled after its member had filled the pool first", async (t) => {
  const site = await FrontSite.start(t);
  await letMemberDialFirst(site);

  // Nobody tells a of x now.
  await restart(site, "a");
  await assertDelivers(site);
});

test("a reload that removes a route keeps the pool that its member has dialled", async (t) => {
  const site = await FrontSite.start(t);
  await letMemberDialFirst(site);

  // A new connection would hide the loss of the pool.
  site.refuses = () => true;
  await site.reload("x", frontConfig("x", undefined, ["b", "c"]));
  await assertDelivers(site);
});

test("a configured route is redialled after a dial by gossip had filled the pool first", async (t) => {
  const site = await FrontSite.start(t);
  await site.reload("x", frontConfig("x", undefined, ["b", "c"]));
  await restart(site, "a");
  await site.reload("x", frontConfig("x"));
  await run(10 * SECOND);
  await assertDelivers(site);

  // The outage outlasts the retries of an address from gossip, and nobody announces a again.
  site.refuses = (from, to) => [from, to].includes("x") && [from, to].includes("a");
  site.line("x", "a").reset();
  await run(10 * SECOND);
  site.refuses = () => false;
  await run(10 * SECOND);
  await assertDelivers(site);
});

test("a pool that was dialled by gossip outlasts a configured route to its member", async (t) => {
  const site = await FrontSite.start(t);
  const withoutA = frontConfig("x", undefined, ["b", "c"]);
  await site.reload("x", withoutA);

  // The front x learns of a from b, and dials it.
  await restart(site, "a");
  await assertDelivers(site);

  for (const config of [frontConfig("x"), withoutA]) {
    await site.reload("x", config);
    await run(10 * SECOND);
    await assertDelivers(site);
  }
});
