/** The dashboard's Messages tab in a browser. */
import { deepEqual, equal, ok } from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { Kvm } from "@nats-io/kv";
import { startServer } from "../../../src/server/index.ts";
import { credsFile, Operator } from "../../unit/server/operators.ts";
import { checkAccessibility, HANG_TIMEOUT, noChromium, startChromium } from "./chromium.ts";

const HOSTILE = "<img/src=x/onerror=alert(1)>";
const UI = { httpPort: -1, ui: { messages: true } };

test("the Messages tab", { skip: noChromium, timeout: HANG_TIMEOUT }, async (t) => {
  const spool = { subjects: "a.>", store: "memory" } as const;
  const server = await startServer({
    streamsInMemory: true,
    ...UI,
    jetstream: { enabled: true },
    authorization: { user: "ann", password: "pw" },
    leafnodes: { remotes: [{ url: "nats://127.0.0.1:1", disabled: true, spool }] },
  });
  t.after(() => server.stop());
  const page = await (await startChromium(t)).newPage({ viewport: { width: 360, height: 740 } });
  const errors: string[] = [];
  page.on("pageerror", (error) => errors.push(error.message));
  const click = (name: string) => page.getByRole("button", { name, exact: true }).click();
  const open = (name: string) => page.locator("main").getByRole("link", { name }).click();
  const shows = async (payloads: readonly string[]): Promise<void> => {
    await page
      .locator("pre")
      .nth(payloads.length - 1)
      .waitFor();
    deepEqual(await page.locator("pre").allTextContents(), payloads);
    equal(await page.locator("main img").count(), 0);
    equal(await page.evaluate(() => document.documentElement.scrollWidth), 360);
    await checkAccessibility(page);
  };
  const formatted = ['{\n  "id": 12345678901234567890,\n  "a,b": []\n}', "00 ff 10", HOSTILE];

  await t.test("a wrong password is refused", async () => {
    await page.goto(`${server.monitoringUrl}/ui/#/messages`);
    await page.getByLabel("User").fill("ann");
    await page.getByLabel("Password").fill("no");
    await click("Log in");
    await page.getByText("The login was refused").waitFor();
    await checkAccessibility(page);
    await page.getByLabel("Password").fill("pw");
    await click("Log in");
  });

  await t.test("a subject shows JSON formatted, binary as hex, and markup as text", async () => {
    await page.getByLabel("Subject").fill("a.>");
    await click("Watch");
    await page.getByText("Waiting for messages").waitFor();
    server.publish("a.json", '{"id":12345678901234567890,"a,b":[]}');
    server.publish(`a.${"long".repeat(50)}`, Uint8Array.of(0, 255, 16));
    server.publish("a.<img", HOSTILE, { headers: { Name: HOSTILE } });
    await shows(formatted.toReversed());
  });

  await t.test("a spool shows its oldest message first", async () => {
    await open("Spools");
    await page.getByText("The spool holds 3 messages").waitFor();
    await shows(formatted);
  });

  await t.test("a bucket shows current values, and its stream every revision", async () => {
    const client = await server.connect({ user: "ann", pass: "pw" });
    const bucket = await new Kvm(client).create("B", { history: 64, storage: "memory" });
    for (let i = 1; i <= 26; i++) await bucket.put("key", `v${i}`);
    await open("Buckets");
    await click("B");
    await shows(["v26"]);
    await open("Streams");
    await click("KV_B");
    await click("Newer");
    await page.getByText("v26").waitFor();
    await click("Older");
    await page.getByText("v25").waitFor();
    for (let i = 1; i <= 30; i++) await bucket.put("other", "x");
    await page.getByLabel("Subjects (optional)").fill("$KV.B.key");
    await click("Show");
    await page.getByText("56 messages").waitFor();
    await click("Newest");
    await page.getByText("v26").waitFor();
    await shows(Array.from({ length: 25 }, (_, i) => `v${i + 2}`));
    await click("Log out");
    await page.getByRole("heading", { name: "Log in" }).waitFor();
  });

  await t.test("a .creds file logs in, and its seed is not sent", async () => {
    const operator = new Operator();
    const { path } = credsFile(operator.account());
    const resolverPreload = Object.fromEntries(operator.preload);
    const other = await startServer({
      ...UI,
      operator: operator.jwt,
      resolver: "MEMORY",
      resolverPreload,
    });
    t.after(() => other.stop());
    let sent = "";
    page.on("request", (request) => (sent += request.postData() ?? ""));
    await page.goto(`${other.monitoringUrl}/ui/#/messages`);
    await page.getByLabel(".creds").setInputFiles(path);
    await click("Log in");
    await click("Log out");
    const [seed = ""] = /^SU\w+/m.exec(readFileSync(path, "utf8")) ?? [];
    ok(sent.includes("sig=") && !sent.includes(seed));
  });

  deepEqual(errors, []);
});
