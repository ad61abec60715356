/** The pages and metrics of `frond fleet serve`, with hostile answers, on a desktop and on a phone. */
import { deepEqual, equal, match } from "node:assert/strict";
import { test } from "node:test";
import { directory } from "../../../src/testing/servers/directory.ts";
import { Office, startHub } from "../fleet-office/office.ts";
import { frondCli, frondServer, Running } from "../servers.ts";
import { reservePorts } from "../../support/ports.ts";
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
      ["shut", `${HOSTILE}${"x".repeat(40 - HOSTILE.length)}…`],
      ["Requests", "1 done, 1 failed, 1 waiting"],
    ] as const) {
      await page.getByRole("link", { name: link, exact: true }).click();
      await page
        .getByRole("table")
        .getByRole("link", { name: /^(b|shut)$/ })
        .waitFor();
      await page.getByText(text).waitFor();
      if (link === "b") {
        await page.getByText("Hidden, because it may hold passwords").waitFor();
        equal(await page.getByText("# a long file").count(), 0);
      }
      if (link === "shut") {
        const answer = page.getByText("second line");
        equal(await answer.isVisible(), false);
        await page.getByText(text).click();
        match(await answer.innerText(), /x\nsecond line$/);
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

test(
  "during a rollout, devices that were never seen are neutral, come last and have their own count",
  { skip: noChromium, timeout: HANG_TIMEOUT },
  async (t) => {
    const [browser, hub, [port]] = await Promise.all([
      startChromium(t),
      startHub(t, frondServer, 1, ["enabled"]),
      reservePorts(1),
    ]);
    const o = await Office.open(t, hub);
    await o.fleet.add(Array.from({ length: 47 }, (_, n) => `pump-${n + 1}`));
    for (const name of ["pump-9", "pump-30", "pump-41"]) o.nc.subscribe(`fleet.deliver.${name}`);
    await o.status("pump-47", {});
    const args = ["--no-context", "-s", `nats://u0:p@${hub}`, "fleet"];
    const serve = [...frondCli.command, ...args, "serve", "--port", `${port}`];
    await new Running(t, serve, directory()).said(/metrics/);
    const page = await browser.newPage();
    await page.goto(`http://127.0.0.1:${port}/`);
    await page.getByText("3 online, 1 offline, 46 never seen").waitFor();
    const names = await page.locator("tbody tr a").allInnerTexts();
    deepEqual(names.slice(0, 6), ["pump-47", "pump-9", "pump-30", "pump-41", "a", "b"]);
    const counts = ["down", "up", "off"].map((level) => page.locator(`tr.${level}`).count());
    deepEqual(await Promise.all(counts), [1, 3, names.length - 4]);
    await page.waitForFunction('document.title.startsWith("(1 offline)")');
    await checkAccessibility(page);

    const filter = page.getByLabel("Filter devices");
    const listed = (total: number) =>
      page.getByRole("heading", { name: `Devices ${total}`, exact: true }).waitFor();
    await filter.fill("never");
    await listed(46);
    await filter.fill("never seen pump-4");
    await listed(7);
    await page.getByRole("button", { name: "Device", exact: true }).click();
    await page.getByRole("link", { name: "pump-42" }).click();
    await page.getByRole("heading", { name: "pump-42" }).waitFor();
    await page.goBack();
    await listed(7);
    await page.reload();
    await listed(7);
    equal(await filter.inputValue(), "never seen pump-4");
    equal(await page.locator("th[aria-sort]").innerText(), "Device");
    await page.getByRole("link", { name: "Devices" }).click();
    await listed(50);

    const get = async (path: string) => (await fetch(`http://127.0.0.1:${port}${path}`)).text();
    match(await get("/ui/api/devices"), /"online":3,"offline":47,"unknown":0,/);
    deepEqual((await get("/ui/api/devices?sort=name&q=*p-3*0")).match(/(?<="name":")[^"]*/g), [
      "pump-30",
    ]);
    match(await get("/ui/api/devices?sort=name"), /"rows":\[\{"name":"a",/);
    match(await get("/ui/api/device?name=a"), /"state":"offline",.*"level":"off",/);
    equal((await get("/metrics")).match(/^frond_device_up\{.*\} 0$/gm)?.length, 47);
  },
);
