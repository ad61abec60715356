// Takes the README's screenshot of the dashboard, in Chromium: `node scripts/generate/screenshot.mjs [FILE]`.
// It needs `npm run build`, and runs for a minute so that the charts have data.
import { setTimeout as sleep } from "node:timers/promises";
import { chromium } from "playwright-core";
import { startSite } from "../../dist/test/interop/chromium/dashboard-site.js";

const [path = "docs/operating/dashboard.png"] = process.argv.slice(2);
const RATES = { analytics: 90, billing: 2, "eu-central": 24, firmware: 0.4, "us-east": 11 };

const site = await startSite();
site.leaf.subscribe("orders.>", () => {});
const client = await site.leaf.connect({ name: "line-controller" });
let ticks = 0;
const traffic = setInterval(() => {
  ticks++;
  for (const [i, [name, rate]] of Object.entries(RATES).entries()) {
    const wave = 1 + 0.5 * Math.sin(ticks / (20 + 9 * i) + i);
    for (let n = Math.random(); n < rate * wave; n++)
      client.publish(`${name}.data`, "x".repeat(180));
    for (let n = Math.random(); n < (rate * wave) / 8; n++)
      site.hubs[i]?.publish("orders.new", "x".repeat(400));
  }
}, 100);
await sleep(25_000);
await site.expire("billing");
await sleep(27_000);
const browser = await chromium.launch({
  executablePath: process.env["CHROMIUM"] ?? "/usr/bin/chromium",
  args: ["--disable-background-networking", "--disable-component-update"],
});
const page = await browser.newPage({ viewport: { width: 1200, height: 600 } });
await page.goto(site.url);
await page.locator(".node.down").waitFor();
await page.locator("tr.down").waitFor();
await page.screenshot({ path, fullPage: true });
clearInterval(traffic);
await Promise.all([browser.close(), client.close()]);
await site.stop();
