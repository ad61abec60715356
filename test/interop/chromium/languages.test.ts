/** The pages in a browser whose language is no valid tag. WebKitGTK reports the system's locale as it is. */
import { deepEqual, throws } from "node:assert/strict";
import { test } from "node:test";
import { Rig } from "../../unit/service/service-rig.ts";
import { HANG_TIMEOUT, noChromium, startChromium } from "./chromium.ts";
import { startSite } from "./dashboard-site.ts";

const options = { skip: noChromium, timeout: HANG_TIMEOUT };

test("the pages work in a language that Intl refuses", options, async (t) => {
  const [browser, site, service] = await Promise.all([startChromium(t), startSite(), Rig.start(t)]);
  t.after(site.stop);
  for (const language of ["C", "en_US.UTF-8", "en-US@posix", ""])
    await t.test(JSON.stringify(language), async () => {
      throws(() => new Intl.NumberFormat(language), RangeError);
      const page = await browser.newPage();
      const errors: string[] = [];
      page.on("pageerror", ({ message }) => errors.push(message));
      await page.addInitScript((tag) => {
        const values = { language: { get: () => tag }, languages: { get: () => [tag] } };
        Object.defineProperties(Navigator.prototype, values);
      }, language);
      await page.goto(site.url);
      deepEqual(errors, []);
      await page.getByRole("row").filter({ hasText: "analytics" }).getByRole("link").click();
      await page.getByRole("img", { name: /^RTT/ }).locator("canvas").waitFor();
      await page.goto(service.url);
      await page.getByText("5 GB").first().waitFor();
      deepEqual(errors, []);
      await page.close();
    });
});
