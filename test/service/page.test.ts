/** The page for people, in a browser: plans, an account that proves itself, and the address that is confirmed. */
import { deepEqual, doesNotMatch, equal } from "node:assert/strict";
import { loadConfigText } from "../../src/config/index.ts";
import { nodeHost } from "../../src/server/node/host.ts";
import { noBrowser, Page } from "./browser.ts";
import { mailOf } from "./rig.ts";
import { Rig } from "./service-rig.ts";
import { slowTest } from "../support/slow.ts";

slowTest(
  "the page shows how to join, the plans, and an account that signed for it",
  { skip: noBrowser },
  async (t) => {
    const rig = await Rig.start(t);
    const account = await rig.account("shop");
    await rig.admin("POST", `/${account.key}/suspend`, { reason: "<b>unpaid</b>" });
    const page = await Page.open(t, rig.url);
    await page.shows(new RegExp(`nsc add operator -u ${rig.url}/jwt/v1/operator`));
    await page.shows(/Clients connect[^:]*nats:\/\/127\.0\.0\.1:\d+/);
    await page.shows(/credentials: ".*\/O\/my-account\/my-user\.creds"/);
    const conf = await page.value(`document.querySelector("#leaf-conf span").textContent`);
    const { remotes } = loadConfigText(nodeHost(), conf).options.leafnodes;
    equal(remotes[0]?.urls[0]?.text, (await rig.ask("GET", "/api/v1/service")).body["leaf_url"]);
    await page.shows(/Developer[\s\S]*50[\s\S]*5 GB/);
    await page.value(`(document.getElementById("id").value = "${account.key}")`);
    await page.value(`document.querySelector("#ask button").click()`);
    await page.shows(/frond plan sign --account \S+ \S+ \S+/);
    const line = await page.value(`document.querySelector("#sign span").textContent`);
    const proofs = line
      .split(" ")
      .slice(-2)
      .map((challenge) => rig.sign(account, challenge));
    await page.value(
      `(document.getElementById("proof").value = ${JSON.stringify(proofs.join("\n"))})`,
    );
    await page.value(`document.querySelector("#prove button:not([type=button])").click()`);
    await page.shows(/shop[\s\S]+Plan\s+Free[\s\S]*0 B of 1 GB/);
    await page.shows(/suspended by the operator of this service: <b>unpaid<\/b>\./);
    equal(await page.value("document.activeElement.id"), "account");
    doesNotMatch(await page.value("document.body.innerText"), /npx|npm/);
    deepEqual(page.faults, []);
  },
);

slowTest(
  "the link of a mail asks before it changes anything, and hides its secret",
  { skip: noBrowser },
  async (t) => {
    const rig = await Rig.start(t);
    const account = await rig.account("shop");
    equal((await rig.edit(account, "Developer", "ann@example.com")).status, 202);
    const [url = ""] = /http:\S+/.exec(await mailOf(rig.dir)) ?? [];
    const page = await Page.open(t, url);
    await page.shows(/Confirm your address/);
    equal(await rig.planOf(account), "Free");
    equal(await page.value("location.search"), "");
    await page.value(`document.getElementById("confirm").click()`);
    await page.shows(/The plan of shop is now Developer/);
    equal(await rig.planOf(account), "Developer");
    deepEqual(page.faults, []);
  },
);
