/** Each link and button of the dashboard acts on the item that the user chose, once. */
import { deepEqual, equal, match } from "node:assert/strict";
import { test } from "node:test";
import { start } from "../../unit/server/peers.ts";
import { PATIENT, until } from "../../support/until.ts";
import { HANG_TIMEOUT, noChromium, startChromium } from "./chromium.ts";

const account = (user: string) => ({ jetstream: true, users: [{ user, password: "pw" }] });
const spoolFor = (name: string) =>
  ({ name, account: "A", subjects: [`${name}.>`], store: "memory" }) as const;

test("the dashboard's links", { skip: noChromium, timeout: HANG_TIMEOUT }, async (t) => {
  const { server: hub, log } = await start(t, {
    httpPort: -1,
    ui: { messages: true, token: "t" },
    jetstream: true,
    accounts: { A: account("ann"), B: account("bob") },
    leafnodes: {
      port: -1,
      spools: ["small", "large"].map(spoolFor),
      remotes: [{ url: "nats://127.0.0.1:1", account: "B" }],
    },
  });
  for (const [name, count] of Object.entries({ small: 2, large: 5 }))
    for (let i = 0; i < count; i++) hub.publish(`${name}.x`, name, { account: "A" });
  for (const name of ["A", "B"]) {
    await hub.request("$JS.API.STREAM.CREATE.S", '{"name":"S"}', { ...PATIENT, account: name });
    await hub.request("S", `of ${name}`, { ...PATIENT, account: name });
  }
  const page = await (await startChromium(t)).newPage();
  const click = (name: string) => page.getByRole("button", { name, exact: true }).click();
  const go = (hash: string) => page.evaluate(`location.hash = "#/${hash}"`);
  await page.goto(`${hub.monitoringUrl}/ui/#/messages`);
  await page.getByLabel("User").fill("ann");
  await page.getByLabel("Password").fill("pw");
  await click("Log in");
  await page.getByText("ann in account A").waitFor();

  await t.test("an offline device's page leads to its own spool", async () => {
    await go("");
    await page.getByRole("table").getByRole("link", { name: "small" }).click();
    await page.getByRole("link", { name: "Oldest messages in the spool" }).click();
    await page.getByText("The spool holds").waitFor();
    deepEqual(await page.locator("pre").allTextContents(), ["small", "small"]);
  });

  await t.test("another account's stream of the same name gets a notice", async () => {
    for (const [name, text] of Object.entries({ A: "of A", B: "belongs to another account" })) {
      await go("streams");
      await page.locator(`a[href$="/S/${name}"]`).click();
      await page.getByText(text).waitFor();
    }
    equal(await page.locator("pre").count(), 0);
  });

  await t.test("a missing bucket is called a bucket", async () => {
    await go("messages/bucket/none");
    await page.getByText("Bucket not found").waitFor();
  });

  await t.test("a wrong key filter is quoted as it was typed", async () => {
    await page.getByLabel("Keys (optional)").fill("a..b");
    await click("Show");
    await page.getByText('"a..b" is not a valid filter').waitFor();
  });

  await t.test("the chosen stream is in the address, and its tab returns to the list", async () => {
    const tab = page.locator("main").getByRole("link", { name: "Streams" });
    await tab.click();
    await click("S");
    await page.getByText("of A").waitFor();
    match(page.url(), /#\/messages\/stream\/S\/A$/);
    await page.getByLabel("From sequence").fill(" 2 ");
    await click("Show");
    await page.getByText("no matching messages").waitFor();
    await tab.click();
    await page.getByRole("button", { name: "S", exact: true }).waitFor();
    equal(await page.getByLabel("Stream", { exact: true }).inputValue(), "");
    await page.goBack();
    await page.getByText("no matching messages").waitFor();
    equal(await page.getByLabel("From sequence").inputValue(), "2");
  });

  await t.test("Back restores a table's filter and a checked subject", async () => {
    await go("");
    await page.getByLabel("Filter links").pressSequentially("leaf small");
    await page.getByRole("table").getByRole("link", { name: "large" }).waitFor({ state: "hidden" });
    await page.getByRole("table").getByRole("link", { name: "small" }).click();
    await page.getByRole("link", { name: "Check a subject" }).click();
    await page.getByLabel("Subject").fill("a/b?c");
    await click("Check");
    await page.getByText("Remote · B").waitFor();
    await go("events");
    await page.goBack();
    await page.getByText("Remote · B").waitFor();
    equal(await page.getByLabel("Subject").inputValue(), "a/b?c");
    for (let i = 0; i < 3; i++) await page.goBack();
    equal(await page.getByLabel("Filter links").inputValue(), "leaf small");
  });

  await t.test("the live view marks a pause between the messages around it", async () => {
    await go("messages/live");
    await page.getByLabel("Subject").fill("paused");
    await click("Watch");
    await page.getByText("Waiting for messages").waitFor();
    hub.publish("paused", "before", { account: "A" });
    await page.locator("pre").waitFor();
    const ended = page.waitForResponse(/messages\/unwatch/);
    await click("Pause");
    await ended;
    hub.publish("paused", "unseen", { account: "A" });
    await click("Resume");
    await page.getByText("messages may be missing").waitFor();
    hub.publish("paused", "after", { account: "A" });
    await page.locator("pre").nth(1).waitFor();
    const items = await page.locator(".messages li").allTextContents();
    deepEqual(
      items.map((text) => /after|missing|before|unseen/.exec(text)?.[0]),
      ["after", "missing", "before"],
    );
  });

  await t.test("the live view tells of a gap in its subscription", async () => {
    await page.getByLabel("Subject").fill("live");
    const watching = page.waitForResponse(
      (one) => one.request().postData()?.includes("subject=live") === true,
    );
    await click("Watch");
    const body = (await watching).request().postData() ?? "";
    equal(await page.getByText("interrupted").count(), 0);
    // The server does this by itself once a hidden page has not asked for 10 s.
    await fetch(`${hub.monitoringUrl}/ui/api/messages/unwatch`, {
      method: "POST",
      body: new URLSearchParams(body),
    });
    await page.getByText("messages may be missing").waitFor();
  });

  await t.test("a double click reconnects once", async () => {
    await go("");
    await page.getByRole("table").getByRole("link", { name: "127.0.0.1:1" }).click();
    await click("Reconnect");
    await page.getByLabel("Token").fill("t");
    const form = "document.querySelector('dialog form')";
    await page.evaluate(`${form}.requestSubmit(); ${form}.requestSubmit()`);
    await page.getByRole("dialog").waitFor({ state: "hidden" });
    await click("Disable");
    await page.getByLabel("Token").press("Enter");
    await until("the second action", () => log.some((line) => line.includes("Dashboard: disable")));
    equal(log.filter((line) => line.includes("Dashboard: reconnect")).length, 1);
  });
});
