/** The table and the chart on a device's page of `frond fleet serve --readings`. */
import { deepEqual, equal, match } from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { directory } from "../../../src/testing/servers/directory.ts";
import { Office, startHub } from "../fleet-office/office.ts";
import { addReadingsStream, ago, plant, stamped } from "../fleet-office/readings.ts";
import { frondCli, frondServer, Running } from "../servers.ts";
import { checkAccessibility, HANG_TIMEOUT, noChromium, startChromium } from "./chromium.ts";

const HOSTILE = "<img/src=x/onerror=alert(1)>\u202e";
/** Whether the canvas has a pixel in the line's colour. */
const IS_DRAWN = `[...document.querySelectorAll("canvas")].some((canvas) =>
  new Uint32Array(canvas.getContext("2d").getImageData(0, 0, canvas.width, canvas.height).data.buffer).includes(0xffeb862f))`;

test(
  "a device's page charts its first reading, each number of an object, and marks a dead sensor",
  { skip: noChromium, timeout: HANG_TIMEOUT },
  async (t) => {
    const [browser, hub] = await Promise.all([
      startChromium(t),
      startHub(t, frondServer, 1, ["enabled"]),
    ]);
    const o = await Office.open(t, hub);
    await addReadingsStream(o);
    const args = `--no-context -s nats://u0:p@${hub} fleet serve --readings --port 0`.split(" ");
    const serve = new Running(t, [...frondCli.command, ...args], directory());
    await serve.said(/metrics/);
    const page = await browser.newPage();
    const errors: string[] = [];
    page.on("pageerror", (error) => errors.push(error.message));
    const charted = (name: string): Promise<void> =>
      page.getByRole("img", { name }).locator("canvas").waitFor();
    await page.goto(`${/http:\S+\/ui\//.exec(serve.text)?.[0]}#/device/a`);
    await page.getByText("no readings on telemetry.a.>").waitFor();

    const first = stamped(ago(0), 4.2);
    await o.publish("telemetry.a.level", first);
    await charted("1 reading of 4.2");
    equal(await page.evaluate(IS_DRAWN), true);
    // The device has sent no status, so only its reading tells when it was online.
    await page.getByText(/Offline, last seen/).waitFor();

    const uncertain = `{"published":"${ago(1e9)}","time_uncertain":true,"value":99}`;
    for (const payload of [first, uncertain, stamped(ago(0), '"off"'), stamped(ago(0), '"-3,0"')])
      await o.publish("telemetry.a.level", payload);
    await plant(o, 9, (i) => [
      `a.${HOSTILE}`,
      JSON.stringify({ published: ago(7500 - 10 * i), volts: 230, [HOSTILE]: { watts: i } }),
    ]);
    await charted("2 readings from -3 to 4.2");
    match(
      await page.getByRole("region", { name: "Chart" }).innerText(),
      /1 reading without this number.*1 reading with an uncertain time/,
    );

    await page.getByText("Silent, was every 10 s").waitFor();
    await page.getByRole("button", { name: "onerror" }).click();
    await charted("9 readings of 230");
    await page.getByLabel("Number to chart").selectOption({ index: 1 });
    await charted("9 readings from 0 to 8");
    await page.getByRole("button", { name: "Hour" }).click();
    await page.getByText("No reading of this period").waitFor();
    await page.getByRole("button", { name: "Day" }).click();
    await charted("9 readings from 0 to 8");
    await page.reload();
    await charted("9 readings from 0 to 8");
    equal(await page.getByRole("button", { name: "Day" }).getAttribute("aria-pressed"), "true");
    const download = page.waitForEvent("download");
    await page.getByRole("link", { name: "Download CSV" }).click();
    equal(readFileSync(await (await download).path(), "utf8").match(/,device\n/g)?.length, 18);
    await page.getByText("It has 1 silent sensor").waitFor();
    for (const [width, colorScheme] of [
      [360, "dark"],
      [1280, "light"],
    ] as const) {
      await page.setViewportSize({ width, height: 800 });
      await page.emulateMedia({ colorScheme });
      equal(await page.evaluate("document.documentElement.scrollWidth"), width);
      await checkAccessibility(page);
    }
    deepEqual([errors, await page.locator("main img").count()], [[], 0]);
  },
);
