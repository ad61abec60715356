/** The forms in which readings fit each size limit, as the hub's stream has stored them. */
import { deepEqual, equal, ok } from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { HOUR, MINUTE, SECOND, Site, type SiteOptions, users } from "./site.ts";
import { run } from "./virtual-time.ts";

const LIMIT = 4000;
const SIZES = { whole: LIMIT - 200, untimed: LIMIT - 50, bare: LIMIT - 5 };
const OF_STREAM = { stream: { max_msg_size: LIMIT } };

const start = (t: TestContext, options: Partial<SiteOptions>) =>
  Site.start(t, {
    up: 1000,
    roundTrip: 100,
    hub: users(),
    login: "edge:p",
    spool: "timestamp: header",
    ...options,
  });

function formOf(site: Site, size: number): Promise<string> {
  site.publish(1, "t.a", size);
  return storedForm(site);
}

async function storedForm(site: Site): Promise<string> {
  await site.drain(10 * MINUTE);
  const answer = await site.atHub.api("STREAM.MSG.GET.T", { seq: site.published });
  const header = atob(/"hdrs":"(.*?)"/.exec(JSON.stringify(answer))?.[1] ?? "");
  if (header === "") return "bare";
  ok(header.includes("Nats-Msg-Id"), header);
  return header.includes("Frond-Time") ? "whole" : "untimed";
}

const LIMITS: Record<string, [Partial<SiteOptions>, raise: (site: Site) => Promise<void>]> = {
  "the hub's max_payload": [
    { hub: `max_payload: ${LIMIT}\n${users()}` },
    (site) => site.reload("hub", { hub: users() }).then(() => site.line.reset()),
  ],
  "an account's max_payload": [
    { hub: users(`limits { max_payload: ${LIMIT} }`) },
    (site) => site.reload("hub", { hub: users() }),
  ],
  "a stream's max_msg_size": [OF_STREAM, (site) => site.updateStream({})],
};

for (const [name, [options, raise]] of Object.entries(LIMITS))
  for (const [form, size] of Object.entries(SIZES))
    test(`a reading of ${size} bytes fits ${name} ${form}, and is whole once that is raised`, async (t) => {
      const site = await start(t, options);
      deepEqual([await formOf(site, size), await formOf(site, size)], [form, form]);
      await raise(site);
      await run(5 * MINUTE);
      deepEqual([await formOf(site, size), await formOf(site, LIMIT + 1)], ["whole", "whole"]);
    });

for (const event of ["a new link", "a reload"])
  test(`an unchanged stream limit causes few requests and no refusal, and ${event} checks it`, async (t) => {
    const site = await start(t, { ...OF_STREAM, spool: "timestamp: header, confirm: stream" });
    await formOf(site, SIZES.untimed);
    const { refused } = site.spool;
    const requests = site.atHub.subscribe("$JS.API.STREAM.INFO.T");
    await run(MINUTE);
    await formOf(site, SIZES.whole);
    equal(requests.messages.length, 0, "a reading that fits causes no request");
    for (let i = 0; i < 30; i++) {
      equal(await formOf(site, SIZES.untimed), "untimed");
      await run(20 * SECOND);
    }
    equal(site.spool.refused, refused);
    ok(requests.messages.length <= 7, `${requests.messages.length} requests`);
    await run(10 * MINUTE);
    await formOf(site, SIZES.untimed);
    await site.updateStream({});
    if (event === "a new link") site.line.reset();
    else await site.reload("leaf", { spool: "timestamp: header, confirm: stream, max_msgs: 9" });
    await run(SECOND);
    equal(await formOf(site, SIZES.untimed), "whole");
  });

test("an unchanged limit of an account closes a link without live traffic at growing intervals", async (t) => {
  const site = await start(t, { hub: users(`limits { max_payload: ${LIMIT} }`) });
  for (let time = 0; time < HOUR; time += MINUTE) {
    equal(await formOf(site, SIZES.untimed), "untimed");
    await run(MINUTE);
  }
  const closed = site.log.filter((line) => / leaf .*maximum payload/i.test(line)).length;
  ok(site.remote.flaps <= 6 && closed > 0, site.describe());
});

test("an account's limit costs no live message, and the next link tests it again", async (t) => {
  const site = await start(t, { hub: users(`limits { max_payload: ${LIMIT} }`) });
  const live = site.atHub.subscribe("live");
  await formOf(site, SIZES.untimed);
  for (let n = 1; n <= 600; n++) {
    if (n % 60 === 0) site.publish(1, "t.a", SIZES.untimed);
    site.atLeaf.publish("live", site.body(n));
    await run(SECOND);
  }
  equal(live.count, 600);
  await site.reload("hub", { hub: users() });
  site.line.reset();
  await run(SECOND);
  equal(await formOf(site, SIZES.untimed), "whole");
});

test("without the API, a reading that fits in no form is whole once the limit is raised", async (t) => {
  const hub = users().replace("edge,", 'edge, permissions { publish: "t.>" },');
  const site = await start(t, { ...OF_STREAM, hub });
  for (const [form, size] of Object.entries(SIZES)) equal(await formOf(site, size), form);
  site.publish(1, "t.a", 2 * LIMIT);
  await run(MINUTE);
  await site.updateStream({});
  equal(await storedForm(site), "whole");
});
