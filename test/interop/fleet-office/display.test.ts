/** How `frond fleet` prints a status's members and an answer of several lines. */
import { deepEqual, doesNotMatch, match } from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { test } from "node:test";
import { stripVTControlCharacters } from "node:util";
import {
  renderDevices,
  selectDevices,
} from "../../../src/cli/frond/commands/fleet/streams/table.ts";
import { directory } from "../../../src/testing/servers/directory.ts";
import { frondCli, frondServer, Running } from "../servers.ts";
import { Office, startHub } from "./office.ts";

const hasScript = spawnSync("script", ["-qec", "true", "/dev/null"]).status === 0;

test("the list has the age of a status, its serial, hub and unclean stops, and the date of its error", async (t) => {
  const o = await Office.open(t, await startHub(t, frondServer, 1, ["enabled"]));
  await o.status("a", {
    backlog: { msgs: 3, bytes: 90, oldest_age: 1 },
    config: 0,
    hub_url: "tls://old.example.com:7422",
    unclean_stops: 4,
    last_error: "timeout",
    last_error_age: 3600,
  });
  await o.status("b", {});
  const fleet = await o.fleet.list();
  const found = selectDevices(fleet, ["tls://old"], {});
  deepEqual(
    found.map(({ name, config, problems }) => [name, config, problems]),
    [["a", 0, []]],
  );
  deepEqual(selectDevices(fleet, ["old"], {}), []);
  const sent = Date.parse(found[0]?.status_time ?? "");
  const date = new Date(sent - 3_600_000).toISOString().slice(0, 19);
  match(
    renderDevices({ ...fleet, now: sent + 120_000 }, found),
    new RegExp(String.raw`was 1 s old\) +2 min ago +0 +tls://old\S+ +4 +timeout +${date}Z`),
  );
  doesNotMatch(renderDevices(fleet, selectDevices(fleet, ["b"], {})), /CONFIG|HUB|UNCLEAN|ERROR/);
});

test(
  "result prints one device's line breaks on a terminal, and one line into a pipe",
  { skip: !hasScript && "util-linux's script is not installed here" },
  async (t) => {
    const hub = await startHub(t, frondServer, 1, ["enabled"]);
    const o = await Office.open(t, hub);
    await o.fleet.request("a", "report", "", { id: "x" });
    await o.answer("a", "x", "one\r\ntwo\u001b[2J\n");
    const command = [
      ...frondCli.command,
      ...`--no-context -s nats://u0:p@${hub} fleet result x`.split(" "),
    ];
    const pipe = new Running(t, command, directory());
    const terminal = new Running(
      t,
      ["script", "-qec", `'${command.join("' '")}'`, "/dev/null"],
      directory(),
    );
    await Promise.all([pipe.ended(), terminal.ended()]);
    match(pipe.text, /^a +done +one\\r\\ntwo\\x1b\[2J\\n$/m);
    match(stripVTControlCharacters(terminal.text), /\n {2}one\r\n {2}two\\x1b\[2J\r\n1 done/);
  },
);
