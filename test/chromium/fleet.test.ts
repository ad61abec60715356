/** The pages and metrics of `frond fleet serve`, with hostile answers, on a desktop and on a phone. */
import { deepEqual, equal, match } from "node:assert/strict";
import { test } from "node:test";
import { directory } from "../../src/testing/servers/directory.ts";
import { Office, startHub } from "../interop/fleet-office/office.ts";
import { frondCli, frondServer, Running } from "../interop/servers.ts";
import { reservePorts } from "../support/ports.ts";
import { checkAccessibility, HANG_TIMEOUT, noChromium, startChromium } from "./chromium.ts";

const HOSTILE = "<img/src=x/onerror=alert(1)>";

test(
  "a fleet's pages lead from a device to its requests and their answers",
  { skip: noChromium, timeout: HANG_TIMEOUT },
  async (t) => {
    const [browser, hub, [port]] = await Promise.all([
      startChromium(t),
      startHub(t, frondServer, 1, ["enabled"]),
      reservePorts(1),
    ]);
    const o = await Office.open(t, hub);
    await o.fleet.request("*", "valve", "close", { id: "shut" });
    await o.answer("a", "shut", `${HOSTILE}${"x".repeat(2000)}\r\nsecond line`);
    await o.answer("b", "shut", "", "failed", { "Nats-Service-Error": HOSTILE });
    await o.status("b", {
      frond: "0.4.0",
      store: { id: "4f1c" },
      problems: [{ code: "queue_full", text: "has a full queue" }],
    });
    const change = JSON.stringify({ serial: 7, config: "# a long file\n".repeat(1000) });
    await o.fleet.request("b", "frond.config", change, { id: "config-7" });
    await o.publish("commands.all.stop");
    const args = [
      "--no-context",
      "-s",
      `nats://u0:p@${hub}`,
      "fleet",
      "serve",
      "--port",
      `${port}`,
    ];
    await new Running(t, [...frondCli.command, ...args], directory()).said(/metrics/);
    const page = await browser.newPage();
    const errors: string[] = [];
    page.on("pageerror", (error) => errors.push(error.message));
    await page.goto(`http://127.0.0.1:${port}/`);
    for (const [link, text] of [
      ["Devices", "commands.all.stop"],
      ["b", "4f1c"],
      ["shut", `${HOSTILE}xxx`],
      ["Requests", "1 done, 1 failed, 1 waiting"],
    ] as const) {
      await page.getByRole("link", { name: link, exact: true }).click();
      await page
        .getByRole("table")
        .getByRole("link", { name: /^(b|shut)$/ })
        .waitFor();
      await page.getByText(text).waitFor();
      if (link === "b") {
        equal(await page.getByText("# a long file").isVisible(), false);
        await page.getByText("Configuration, serial 7").click();
        equal(await page.getByText("# a long file").isVisible(), true);
      }
      if (link === "shut") {
        match(await page.getByText(text).innerText(), /x\nsecond line$/);
        equal(await page.getByText("close", { exact: true }).count(), 3);
      }
      for (const width of [360, 1280]) {
        await page.setViewportSize({ width, height: 800 });
        equal(await page.evaluate("document.documentElement.scrollWidth"), width);
      }
      await checkAccessibility(page);
      deepEqual([errors, await page.locator("main img").count()], [[], 0]);
    }
    const metrics = await (await fetch(`http://127.0.0.1:${port}/metrics`)).text();
    match(metrics, /^frond_fleet_requests\{state="failed"\} 1$/m);
    match(metrics, /^frond_fleet_problem\{code="stray_commands",remedy=".+"\} 1$/m);
    match(metrics, /^frond_device_problem\{name="b",code="queue_full",remedy=".+"\} 1$/m);
  },
);
