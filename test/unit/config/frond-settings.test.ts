/** The `frond.` keys of `server_metadata`. */
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  FROND_SETTING_DOCS,
  frondSettings,
  mistakeWarnings,
  optionsFromObject,
} from "../../../src/config/index.ts";
import { load } from "./host.ts";

const DEFAULTS = frondSettings({ serverMetadata: {} });

test("a file and a program set them in any letter case", () => {
  const serverMetadata = { "Frond.Sync": " ALWAYS", "frond.expiry_delay": "1m", rack: "7" };
  for (const { options, origin } of [
    load(`server_metadata ${JSON.stringify(serverMetadata)}`),
    optionsFromObject({ serverMetadata }),
  ]) {
    assert.deepEqual(frondSettings(options), { ...DEFAULTS, sync: "always", expiryDelay: 60_000 });
    assert.deepEqual(options.serverMetadata, serverMetadata);
    assert.deepEqual(mistakeWarnings(origin.places), []);
  }
  assert.deepEqual([DEFAULTS.sync, DEFAULTS.expiryDelay], ["auto", 600_000]);
});

test("each documented example is valid, and differs from the default", () => {
  for (const row of FROND_SETTING_DOCS) {
    const settingsWith = (text: string) => frondSettings({ serverMetadata: { [row.key]: text } });
    assert.notDeepEqual(settingsWith(row.example), DEFAULTS, row.key);
  }
  assert.ok(Object.values(DEFAULTS).every((value) => value !== undefined));
});

for (const [entry, warning] of [
  ['"frond.sync": "yes"', /^t\.conf:2:.*"yes" is not a value of frond\.sync.*"always"/],
  ['"frond.expiry_delay": "10"', /not a value of frond\.expiry_delay.*"10m"/],
  ['"frond.expiry_delay": "-1m"', /not a value of frond\.expiry_delay/],
  ['"frond.sync_delay": "5s"', /not a value of frond\.sync_delay.*at most "1s"/],
  ['"frond.snyc": "always"', /"frond\.snyc" is not a setting.*write "frond\.sync"/],
  ['"frond.location": "cellar"', /not a setting.*use one of frond\.sync, /],
] as const) {
  test(`${entry} is ignored with a warning, and passes the configuration check`, () => {
    const { options, origin, warnings } = load(`server_metadata {\n${entry}\n}`);
    assert.deepEqual(frondSettings(options), DEFAULTS);
    assert.deepEqual(warnings, []);
    assert.match(mistakeWarnings(origin.places).join("\n"), warning);
  });
}
