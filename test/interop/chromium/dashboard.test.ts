/** The dashboard in a browser, against hubs, leaf nodes and a broken remote. */
import { deepEqual, equal, match, ok } from "node:assert/strict";
import { once } from "node:events";
import { createServer, request } from "node:http";
import type { AddressInfo } from "node:net";
import { test } from "node:test";
import { startServer } from "../../../src/server/index.ts";
import { logIn, startHub, visit } from "../../unit/server/roster/devices.ts";
import { checkAccessibility, HANG_TIMEOUT, noChromium, startChromium } from "./chromium.ts";
import { startSite, TOKEN } from "./dashboard-site.ts";

const HOSTILE = "<img/src=x/onerror=alert(1)>";

test("the dashboard in Chromium", { skip: noChromium, timeout: HANG_TIMEOUT }, async (t) => {
  const [browser, site] = await Promise.all([startChromium(t), startSite()]);
  t.after(site.stop);
  const page = await browser.newPage();
  const errors: string[] = [];
  page.on("pageerror", (error) => errors.push(error.message));
  page.on(
    "console",
    (line) => /Content Security|Trusted/.test(line.text()) && errors.push(line.text()),
  );
  const open = (name: string) => page.getByRole("navigation").getByRole("link", { name }).click();
  const row = (text: string) => page.getByRole("row").filter({ hasText: text });
  await page.goto(site.url);

  await t.test("a link that breaks appears live, with its cause and its spool", async () => {
    await row("billing").getByText("Up for").waitFor();
    await site.expire("billing");
    for (let i = 0; i < 3; i++) site.leaf.publish("billing.invoice", "x");
    await row("billing")
      .getByText(/the hub's certificate expired\. Next attempt in \d+\ss/)
      .waitFor();
    await row("billing").getByText("3 msgs").waitFor();
    await row("billing")
      .getByText(/B of \d+\s[MG]iB/)
      .waitFor();
    await page.getByRole("heading", { name: "1 of 5 links is down" }).waitFor();
    await page.locator(".node.down").getByText("billing").waitFor();
    await checkAccessibility(page);
  });

  await t.test("the banner and the table show the same times for a link", async () => {
    // A late answer for the page's header must not reach the banner.
    const stale = await (await fetch(`${site.url}api/status`)).text();
    await page.route("**/api/status?*", (route) => route.fulfill({ body: stale }));
    for (let round = 0; round < 3; round++) {
      await page.waitForResponse(/api\/overview/);
      const texts = await page.locator(".banner p, tr.down .state").allTextContents();
      const [banner, table = "no row"] = texts.map((text) => text.replaceAll("\u00a0", " "));
      ok(banner?.includes(table), texts.join(" / "));
    }
    await page.unrouteAll({ behavior: "wait" });
  });

  await t.test("the overview fits a phone, and is accessible in the dark", async () => {
    await page.setViewportSize({ width: 360, height: 740 });
    await page.getByRole("button", { name: "Switch between light and dark" }).click();
    await page.waitForFunction(() => document.documentElement.scrollWidth <= 360);
    equal(
      await page.evaluate(() => getComputedStyle(document.documentElement).colorScheme),
      "dark",
    );
    await checkAccessibility(page);
    await page.setViewportSize({ width: 1280, height: 720 });
  });

  await t.test(
    "the keyboard disables and enables a remote, with the right token only",
    async () => {
      await row("analytics").getByRole("link").press("Enter");
      await page.getByRole("img", { name: /^RTT/ }).locator("canvas").waitFor();
      await checkAccessibility(page);
      await page.getByRole("button", { name: "Disable" }).press("Enter");
      await page.keyboard.type("wrong\n");
      await page.getByText("The token is wrong.").waitFor();
      equal(site.leaf.remotes.get(1)?.state, "up");
      await page.getByLabel("Token").fill(TOKEN);
      await page.keyboard.press("Enter");
      await page.getByRole("button", { name: "Enable" }).press("Enter");
      equal(site.leaf.remotes.get(1)?.state, "disabled");
      await page.getByLabel("Token").press("Enter");
      await page.getByText("Up for").waitFor();
    },
  );

  await t.test("the form names the rule that stops a subject", async () => {
    await open("Check a subject");
    await page.getByLabel("Subject").fill("secret.plans");
    await page.keyboard.press("Enter");
    await row("firmware")
      .getByText(/deny_exports/)
      .first()
      .waitFor();
  });

  await t.test("names of clients, subjects, streams and servers stay text", async () => {
    const client = await site.leaf.connect({ name: HOSTILE });
    t.after(() => client.close());
    client.subscribe(`${HOSTILE}.a`.replace(">", ">x"));
    await client.request("$JS.API.STREAM.CREATE.<img", JSON.stringify({ name: "<img" }), {
      timeout: 120_000,
    });
    await open("Clients");
    await page.getByRole("searchbox").fill("onerror");
    await row(HOSTILE).getByRole("button").click();
    await page.getByText(`${HOSTILE}x.a`).waitFor();
    await checkAccessibility(page);
    equal(await page.locator("main img").count(), 0);
    for (const [tab, text] of [
      ["Streams", "<img"],
      ["Events", HOSTILE],
      ["Accounts", "$SYS"],
      ["Servers", "billing"],
    ] as const) {
      await open(tab);
      await page.getByRole("table", { name: tab }).getByText(text).first().waitFor();
      equal(await page.locator("main img").count(), 0);
    }
  });

  await t.test("a stopped server is reported, and the last data stays", async () => {
    await site.leaf.stop();
    await page.getByRole("alert").getByText("The server is unreachable").waitFor();
    ok(await row("factory-lyon").isVisible());
    await page.waitForFunction(() => document.title.startsWith("(offline)"));
  });

  await t.test("a hub's page works through attach(), below a proxy's sub-path", async (t) => {
    const hub = await startServer({ serverName: "hub", leafnodes: { port: -1 } });
    const leaf = await startServer({
      serverName: HOSTILE,
      leafnodes: { remotes: [{ url: hub.leafUrl }] },
    });
    const app = createServer().listen(0, "127.0.0.1");
    hub.attach(app, { ui: true });
    const proxy = createServer((incoming, outgoing) => {
      const [, path] = /^\/ops\/site(\/.*)/.exec(incoming.url ?? "") ?? [];
      if (path === undefined) return void outgoing.writeHead(404).end();
      const { port } = app.address() as AddressInfo;
      request({ host: "127.0.0.1", port, path: `/nats${path}`, agent: false }, (answer) =>
        answer.pipe(outgoing.writeHead(answer.statusCode ?? 502, answer.headers)),
      )
        .on("error", () => outgoing.destroy())
        .end();
    }).listen(0, "127.0.0.1");
    t.after(async () => {
      for (const http of [proxy, app]) http.close().closeAllConnections();
      await Promise.all([leaf.stop(), hub.stop()]);
    });
    await Promise.all([once(proxy, "listening"), leaf.ready({ links: true })]);
    await page.goto(`http://127.0.0.1:${(proxy.address() as AddressInfo).port}/ops/site/ui`);
    await page.locator(".node").getByRole("link", { name: HOSTILE }).click();
    match(await page.getByRole("heading", { level: 2, name: HOSTILE }).innerText(), /^<img/);
    equal(await page.locator("main img").count(), 0);
  });

  await t.test("a hub lists its offline devices first, and finds one by name", async (t) => {
    const { server: hub } = await startHub(t);
    await logIn(hub, { name: "a-pump" });
    for (const name of [HOSTILE, "valve-7"]) await visit(hub, { name });
    await page.goto(`${hub.monitoringUrl}/ui/`);
    await page.getByRole("heading", { name: "2 of 3 links are down" }).waitFor();
    await open("Devices");
    await page.getByText("1 online, 2 offline").waitFor();
    match(await page.getByRole("row").last().innerText(), /a-pump[^]*Online for/);
    await row(HOSTILE).getByText("Offline for").waitFor();
    equal(await page.locator("main img").count(), 0);
    await checkAccessibility(page);
    await page.getByRole("searchbox").fill("VALVE");
    await row("a-pump").waitFor({ state: "detached" });
    await row("valve-7").waitFor();
  });

  deepEqual(errors, []);
});
