/** Which syncs a configuration selects, and the line that lets one device.conf serve two releases. */
import { deepEqual, equal } from "node:assert/strict";
import { test } from "node:test";
import { streamSync } from "../../../src/config/frond-settings.ts";
import { loadConfig } from "../../../src/config/index.ts";
import { load, memoryHost } from "./host.ts";

const LINE = "# frond: default sync\n";
const device = (interval: string): string => `jetstream { sync_interval: ${interval}, domain: d }
  leafnodes { remotes: [{ url: "nats://hub", spool { subjects: a, sync: ${interval} } }] }\n`;

function intervalsOf(text: string): unknown[] {
  const { jetstream, leafnodes } = load(text).options;
  return [jetstream.syncInterval, leafnodes.remotes[0]?.spool?.sync];
}

test("a written interval turns the default off, and either spelling of always overrides it", () => {
  const modes = ["", "sync_interval: 2m", "sync_interval: always"].map((block) =>
    [null, "auto", "interval", "always"].map((key) => {
      const metadata = key === null ? "" : `server_metadata { "frond.sync": "${key}" }`;
      return streamSync(load(`jetstream { ${block} }\n${metadata}`).options);
    }),
  );
  deepEqual(modes, [
    ["auto", "auto", "interval", "always"],
    ["interval", "interval", "interval", "always"],
    ["always", "always", "always", "always"],
  ]);
});

test("only a hub's spools have a default max_age", () => {
  const hub = 'leafnodes { port: 7422, spools: [{ user: "*", subjects: "c.{{name()}}" }] }';
  equal(load(hub).options.leafnodes.spools[0]?.maxAge, 86_400_000);
  equal(load(device("5s")).options.leafnodes.remotes[0]?.spool?.maxAge, 0);
});

test("the line turns off the intervals of 5s, and no others", () => {
  deepEqual(intervalsOf(device("5s")), [5000, 5000]);
  deepEqual(intervalsOf(LINE + device("5s")), [null, "auto"]);
  deepEqual(intervalsOf((device("5s") + LINE).replaceAll("\n", "\r\n")), [null, "auto"]);
  deepEqual(intervalsOf(LINE + device("6s")), [6000, 6000]);
  deepEqual(intervalsOf(LINE + device("always")), ["always", "always"]);
  deepEqual(intervalsOf(`${LINE}MINE: 5s\n${device("$MINE")}`), [5000, 5000]);
  deepEqual(intervalsOf(`# ${LINE}${device("5s")}`), [5000, 5000]);
});

test("the line applies only to its own file", () => {
  const host = memoryHost({ "a.conf": `${LINE}include b.conf`, "b.conf": device("5s") });
  equal(loadConfig(host, "a.conf").options.jetstream.syncInterval, 5000);
});

test("the line leaves a variable and metadata with the name sync alone", () => {
  deepEqual(intervalsOf(`${LINE}sync: 5s\n${device("$sync")}`), [5000, 5000]);
  const { serverMetadata } = load(`${LINE}server_metadata { sync: "5s" }`).options;
  deepEqual({ ...serverMetadata }, { sync: "5s" });
});
