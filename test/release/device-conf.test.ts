/** `create` leaves the `device.conf` of a 0.11.0 fleet alone, although the template has another comment. */
import { equal } from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { FleetFolder } from "../../src/office/setup/folder.ts";
import { copyOf } from "./releases.ts";
import { fleetIn } from "./sample-office.ts";

test("an update neither rewrites the file, nor offers an edited one a new text", () => {
  const folder = FleetFolder.open(join(copyOf("0.11.0", "office"), "acme"));
  const released = folder.read("device.conf");
  for (const text of [released, `${released}debug: true\n`]) {
    folder.write("device.conf", text);
    fleetIn(folder.path(".."), "create", "acme", "--update");
    equal(folder.read("device.conf"), text);
    equal(folder.has("device.conf.new"), false);
  }
});
