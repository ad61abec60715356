/** The account service's page in a browser: plans, the login with a signature, and the confirmation of an address. */
import { deepEqual, doesNotMatch, equal } from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { loadConfigText } from "../../../src/config/index.ts";
import { nodeHost } from "../../../src/platform/host.ts";
import { mailOf } from "../../unit/service/rig.ts";
import { Rig } from "../../unit/service/service-rig.ts";
import { noChromium, startChromium } from "./chromium.ts";

/** `faults` collects the page's errors, and what its content security policy forbade. */
async function open(t: TestContext, url: string) {
  const page = await (await startChromium(t)).newPage();
  const faults: string[] = [];
  page.on("pageerror", (error) => faults.push(error.message));
  page.on("console", (message) => faults.push(message.text()));
  await page.goto(url);
  const shows = (text: RegExp) =>
    page.waitForFunction((source) => new RegExp(source).test(document.body.innerText), text.source);
  return { page, faults, shows };
}

test(
  "the page shows how to join, the plans, and an account that signed for it",
  { skip: noChromium },
  async (t) => {
    const rig = await Rig.start(t);
    const account = await rig.account("shop");
    await rig.admin("POST", `/${account.key}/suspend`, { reason: "<b>unpaid</b>" });
    const team = "{ name: Team, limits { conns: 200, disk_storage: 10G } }";
    await rig.reload((text) => text.replace(/plans:? *\[/, `$& ${team}\n`));
    const { page, faults, shows } = await open(t, rig.url);
    await shows(/Team[^$]*Largest message\s+1 MB\s+Disk for streams\s+10 GB/);
    await shows(/Developer[\s\S]*Largest message\s+4 kB\s+Disk for streams\s+none/);
    await shows(new RegExp(`nsc add operator -u ${rig.url}/jwt/v1/operator`));
    await shows(/Clients connect[^:]*nats:\/\/127\.0\.0\.1:\d+/);
    await shows(/credentials: ".*\/O\/my-account\/my-user\.creds"/);
    const conf = await page.innerText("#leaf-conf span");
    const { remotes } = loadConfigText(nodeHost(), conf).options.leafnodes;
    equal(remotes[0]?.urls[0]?.text, (await rig.ask("GET", "/api/v1/service")).body["leaf_url"]);
    await shows(/Developer[\s\S]*Subscriptions\s+50[\s\S]*5 GB/);
    await page.fill("#id", `  ${account.key} `);
    await page.click("text=Continue");
    await shows(/frond plan sign --account \S+ \S+ \S+/);
    const challenges = (await page.innerText("#sign span")).split(" ").slice(-2);
    const signatures = challenges.map((one) => rig.sign(account, one));
    for (const [pasted, error] of [
      [signatures[0], /the second is missing/],
      [signatures[1], /the first is missing/],
      [signatures.join(" ").slice(0, -5), /not signed/],
    ] as const) {
      await page.fill("#proof", pasted ?? "");
      await page.click("text=Show my account");
      await shows(error);
    }
    // The browser logs the refused request.
    faults.length = 0;
    await page.fill("#proof", signatures.join("\n"));
    await page.click("text=Show my account");
    await shows(/shop[\s\S]+Plan\s+Free[\s\S]*0 B of 1 GB/);
    await shows(/suspended by the operator of this service: <b>unpaid<\/b>\./);
    equal(await page.evaluate("document.activeElement.id"), "account");
    doesNotMatch(await page.innerText("body"), /npx|npm/);
    deepEqual(faults, []);

    // A refusal is shown, and the button gets the focus back.
    await page.click("text=Continue");
    await page.fill("#proof", "not-a-signature");
    await page.click("text=Show my account");
    await page.waitForSelector("#message.bad");
    equal(await page.innerText(":focus"), "Show my account");
    const bottom = "document.getElementById('message').getBoundingClientRect().bottom";
    equal(await page.evaluate(`${bottom} <= innerHeight + 1`), true);
    await page.route("**/api/**", (route) => route.abort());
    await page.click("text=Continue");
    await shows(/The service does not answer/);
  },
);

test(
  "the link of a mail asks before it changes anything, and hides its secret",
  { skip: noChromium },
  async (t) => {
    const rig = await Rig.start(t);
    const account = await rig.account("shop");
    equal((await rig.edit(account, "Developer", "ann@example.com")).status, 202);
    const [url = ""] = /http:\S+/.exec(await mailOf(rig.dir)) ?? [];
    const { page, faults, shows } = await open(t, url);
    await shows(/Confirm your address/);
    equal(await rig.planOf(account), "Free");
    equal(await page.evaluate("location.search"), "");
    await page.reload();
    await page.click("#confirm");
    await shows(/The plan of shop is now Developer/);
    equal(await rig.planOf(account), "Developer");
    deepEqual(faults, []);

    await page.reload();
    await page.click("#confirm");
    await shows(/Already confirmed/);
    equal(await page.locator("#message.bad").count(), 0);
    await page.getByRole("link", { name: "plans" }).click();
    await shows(/Join with three commands/);
  },
);
