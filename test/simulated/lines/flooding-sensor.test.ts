/** The manual's remedy for a sensor that floods the spool during an outage. */
import { equal } from "node:assert/strict";
import { readFileSync } from "node:fs";
import { repoUrl } from "../../support/root.ts";
import { slowTest } from "../../support/slow.ts";
import { MINUTE, SECOND, Site } from "./site.ts";
import { run } from "./virtual-time.ts";

const PAGE = readFileSync(repoUrl("docs/links/spool-reference.md"), "utf8");
const REMEDY = /^latest: .*vibration.*/m.exec(PAGE)?.[0] ?? "";

for (const [remedy, survivors] of [
  ["", 2],
  [REMEDY, 20],
] as const)
  slowTest(`${survivors} of a calm sensor's 20 readings outlast a flood`, async (t) => {
    const spool = `subjects: ["t.>", "vibration.>"], max_msgs: 100\n${remedy}`;
    const site = await Site.start(t, { up: 1000, roundTrip: 100, spool });
    site.atHub.subscribe("vibration.>");
    await site.connect();
    site.line.isOn = false;
    site.line.reset();
    await run(SECOND);
    for (let i = 0; i < 20; i++) {
      site.publish(1, "t.calm");
      site.publish(49, "vibration.x");
      await run(SECOND);
    }
    site.line.isOn = true;
    await site.drain(5 * MINUTE);
    equal(await site.stored(), survivors);
  });
