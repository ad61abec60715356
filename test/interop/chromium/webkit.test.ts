/** The browser leaf and the dashboard in WebKit. */
import { deepEqual } from "node:assert/strict";
import { test } from "node:test";
import { FaultProxy } from "../../../src/testing/servers/fault-proxy.ts";
import { frondServer, natsServer, skipWithout } from "../servers.ts";
import { until } from "../../support/until.ts";
import { HANG_TIMEOUT } from "./chromium.ts";
import { startSite } from "./dashboard-site.ts";
import { arrived, buildExample, serve, startHub } from "./leaf-rig.ts";
import { ENTER, noWebKit, startWebKit } from "./webkit.ts";

const options = { skip: noWebKit, timeout: HANG_TIMEOUT };

for (const kind of [frondServer, natsServer])
  test(
    `${kind.name}: in WebKit, the example's notes outlast a cut line and a reload`,
    { ...options, skip: noWebKit || skipWithout(kind) },
    async (t) => {
      const page = await startWebKit(t);
      const config = "authorization { token: t0 }";
      const hub = await startHub(t, kind, { config }, { token: "t0" });
      const line = await FaultProxy.start({ port: hub.port });
      t.after(() => line.close());
      const remote = { url: `ws://127.0.0.1:${line.port}`, ignoreDiscoveredServers: true };
      const files = { "/hub.json": JSON.stringify(remote), "/token": "t0" };
      await page.goto(await serve(t, await buildExample(), files));
      await page.shows("#state", /^Connected$/);
      await page.type("#text", `0${ENTER}`);
      await arrived(hub, 1);
      await page.click("#ask");
      await page.shows("#answer", /^open$/);
      await page.shows("#count", /^0$/);

      line.refuse(true);
      line.cut();
      await page.shows("#state", /^Connecting$/);
      for (const text of ["1", "2", "3"]) await page.type("#text", text + ENTER);
      await page.shows("#count", /^3$/);
      await page.reload();
      await page.shows("#count", /^3$/);
      await page.click("#offline");
      await page.shows("#state", /^Offline$/);
      line.refuse(false);
      await page.type("#text", `4${ENTER}`);
      await page.shows("#count", /^4$/);
      deepEqual(hub.notes, ["0"]);
      await page.click("#offline");
      await arrived(hub, 5);
      await page.shows("#count", /^0$/);
      deepEqual(hub.notes, ["0", "1", "2", "3", "4"]);
    },
  );

test("the dashboard in WebKit shows a link that breaks, and draws a chart", options, async (t) => {
  const page = await startWebKit(t);
  const site = await startSite();
  t.after(site.stop);
  await page.goto(site.url);
  await page.shows("tr", /billing[^]*Up for/);
  await site.expire("billing");
  for (let i = 0; i < 3; i++) site.leaf.publish("billing.invoice", "x");
  await page.shows("tr", /billing[^]*the hub's certificate expired[^]*3\smsgs/);
  await page.shows("h1, h2", /^1 of 5 links is down$/);
  await page.click("tbody tr:not(.down) a");
  await page.shows("button", /^Disable$/);
  await page.shows("[role=img]:has(canvas)", /^/);
  const pixels = "document.querySelector('canvas').getContext('2d').getImageData(0, 0, 300, 100)";
  await until("a drawn chart", () => page.evaluate<boolean>(`${pixels}.data.some(Boolean)`));
});
