/** The list's warning about a duplicate window that will need too much memory. */
import { deepEqual, match } from "node:assert/strict";
import { test } from "node:test";
import { connect } from "@nats-io/transport-node";
import { FleetManager } from "../../../src/office/manager/index.ts";
import { windowProblems } from "../../../src/office/manager/health/duplicate-windows.ts";
import {
  frondServer,
  natsServer,
  natsServer210,
  ServerUnderTest,
  skipWithout,
} from "../servers.ts";
import { Office } from "./office.ts";

const [MINUTE, DAY] = [60e9, 86_400e9];
const HUB = `listen: "127.0.0.1:-1", jetstream { store_dir: js }
  accounts { A { jetstream: enabled, users: [
    { user: u0, password: p }
    { user: reader, password: p, permissions { publish { deny: ["$JS.API.STREAM.LIST"] } } }
    { user: sender, password: p, permissions { publish { deny: ["$JS.API.STREAM.LIST", "$JS.API.STREAM.INFO.READINGS"] } } }
  ] } }`;

for (const kind of [frondServer, natsServer, natsServer210]) {
  test(
    `each login is warned of the costly windows that it can see (${kind.name})`,
    { skip: skipWithout(kind) },
    async (t) => {
      const servers = `127.0.0.1:${await (await ServerUnderTest.start(t, kind, HUB)).clientPort()}`;
      const office = await Office.open(t, servers);
      for (const [name, window, retention, count] of [
        ["CONSUMED", 1000 * DAY, "interest", 100],
        ["EMPTY", 1000 * DAY, "limits", 0],
        ["QUIET", 7 * DAY, "limits", 10],
        ["READINGS", 1000 * DAY, "limits", 100],
        ["SHORT", 2 * MINUTE, "limits", 100],
      ] as const) {
        await office.fleet.api.call(`STREAM.CREATE.${name}`, {
          name,
          retention,
          duplicate_window: window,
        });
        for (let n = 0; n < count; n++) await office.publish(name, "1", { "Nats-Msg-Id": `${n}` });
      }
      for (const [user, names] of Object.entries({
        u0: ["CONSUMED", "READINGS"],
        reader: ["READINGS"],
        sender: [],
      })) {
        const nc = await connect({ servers, user, pass: "p" });
        t.after(() => nc.close());
        const { problems, gaps } = await new FleetManager(nc, { timeout: 60_000 }).list();
        deepEqual(
          [problems.map(({ text }) => /window of (\w+)/.exec(text)?.[1]), gaps],
          [names, []],
        );
      }
    },
  );
}

test("a week's window needs 7 GB at 100 readings a second, and a day's stays below the warning", () => {
  const streams = [DAY, 7 * DAY].map((window) => ({
    config: { name: "R", retention: "limits", duplicate_window: window },
    state: { first_seq: 1_000_000, last_seq: 1_360_000, first_ts: "2026-01-01T00:00:00Z" },
    ts: "2026-01-01T01:00:00Z",
  }));
  const problems = windowProblems(streams as never);
  match(problems.map(({ text }) => text).join("\n"), /^.*\(168h.*need 7\.0 GB.*$/);
});
