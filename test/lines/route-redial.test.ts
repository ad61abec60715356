/** A configured route is dialled again, whichever end has opened its connections. */
import { equal } from "node:assert/strict";
import { test } from "node:test";
import { FrontSite } from "./front-site.ts";
import { SECOND } from "./site.ts";
import { run } from "./virtual-time.ts";

const { Client } = await import("./client.ts");

test("a configured route is redialled after its member had filled the pool first", async (t) => {
  const site = await FrontSite.start(t);
  const restart = async (name: string): Promise<void> => {
    await site.stop(name);
    await site.startMember(name);
    await run(10 * SECOND);
  };
  const assertDelivers = async (): Promise<void> => {
    const seen = new Client(site.server("a")).subscribe("readings");
    await run(SECOND);
    new Client(site.server("x")).publish("readings", "1");
    await run(SECOND);
    equal(seen.count, 1);
  };

  // The member a learns of x from b. The dial of x comes later, and finds no free slot.
  site.refuses = (from, to) => from === "x" && to === "a";
  await restart("a");
  await restart("b");
  await assertDelivers();
  site.refuses = () => false;
  await run(10 * SECOND);

  // Nobody tells a of x now.
  await restart("a");
  await assertDelivers();
});
