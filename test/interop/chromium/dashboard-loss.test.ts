/** The dashboard of a device that is losing messages. */
import { equal } from "node:assert/strict";
import { test } from "node:test";
import { startServer } from "../../../src/server/index.ts";
import { checkAccessibility, HANG_TIMEOUT, noChromium, startChromium } from "./chromium.ts";

const options = { skip: noChromium, timeout: HANG_TIMEOUT };

test("expired messages get the headline, and the spool's chart comes first", options, async (t) => {
  const spool = { subjects: "t", store: "memory", maxAge: 100 } as const;
  const remotes = [{ url: "nats://127.0.0.1:1", spool }];
  const leaf = await startServer({ httpPort: -1, leafnodes: { remotes } });
  t.after(() => leaf.stop());
  for (let i = 0; i < 1200; i++) leaf.publish("t", "reading");
  const page = await (await startChromium(t)).newPage();
  await page.goto(`${leaf.monitoringUrl}/ui/`);
  const banner = page.getByRole("region", { name: "Problems" });
  await banner.getByRole("heading", { name: /^1 spool is losing messages/ }).waitFor();
  await banner.getByText("discarded 1,200 messages (older than max_age)").waitFor();
  await checkAccessibility(page);
  await banner.getByRole("link").click();
  await page.getByRole("definition").getByText("1,200 older than max_age").waitFor();
  equal(await page.locator(".charts").getByRole("heading").first().textContent(), "Spool size");
});
