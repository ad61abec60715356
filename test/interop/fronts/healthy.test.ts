/** A healthy fleet shows no problem, even if it differs from a newly generated one. */
import { fail, ok } from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { pathToFileURL } from "node:url";
import { repoPath } from "../../support/root.ts";
import { promtool } from "../fleet-office/alert-rules.ts";
import { natsServer, type Program, skipWithout } from "../servers.ts";
import { FrontedFleet } from "./site.ts";
import { Watch } from "./watch.ts";

const skip = skipWithout(natsServer, promtool);

/** Builds the previous release from the git history, unless that build exists. */
function previousRelease(): Program {
  const releases: Record<string, { commit: string }> = JSON.parse(
    readFileSync(repoPath("test/upgrade/release/releases.json"), "utf8"),
  );
  const [version, { commit }] = Object.entries(releases).at(-1) ?? fail("no release is recorded");
  const id = execFileSync("git", ["rev-parse", commit], { cwd: repoPath("."), encoding: "utf8" });
  const script = `import { commitSide } from "${pathToFileURL(repoPath("bench/lib/servers.mjs")).href}";
    commitSide("${commit}", process.execPath, []);`;
  execFileSync(process.execPath, ["--input-type=module", "-e", script]);
  const server = repoPath(`.reference/builds/${id.trim()}/dist/bin/frond-server.js`);
  return { name: `frond ${version}`, command: [process.execPath, server], missing: "" };
}

test(
  "with a front of the previous release, an edited hub.conf and a revocation",
  { skip },
  async (t) => {
    const former = previousRelease();
    const prepare = ({ site, members, fronts: [old] }: FrontedFleet): void => {
      ok(old);
      old.program = former;
      // The members then tell the office neither their number nor that they have fronts.
      site.edit("acme/hub.conf", /^(client_advertise|server_tags):.*\n/gm, "");
      site.edit("acme/hub.conf", "cluster {", "cluster {\n  no_advertise: true");
      site.run("frond fleet create acme");
      for (const member of members) member.install();
    };
    const fleet = await FrontedFleet.start(t, { devices: ["pump-1"], prepare });
    await fleet.run(`frond fleet issue acme pump-2
    frond fleet revoke acme pump-2
    frond --context acme fleet forget pump-2`);
    const watch = await Watch.start(fleet);
    // Longer than a replica may be silent. The streams are idle meanwhile.
    await sleep(12_000);
    await watch.staysClear();

    const [old] = fleet.fronts;
    ok(old);
    await old.stop();
    await watch.shows("front_missing", old);
  },
);
