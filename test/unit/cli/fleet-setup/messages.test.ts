/** The messages of `create` and `install` name the file, line or machine that the user must change. */
import { doesNotMatch, equal, match, ok, rejects } from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:net";
import { join } from "node:path";
import { test } from "node:test";
import { messageOf } from "../../../../src/core/index.ts";
import { type Archive, readArchive } from "../../../../src/office/setup/archive.ts";
import type { Service } from "../../../../src/office/setup/install/install.ts";
import { installedIn } from "../../../../src/office/setup/install/plan.ts";
import { directory } from "../../../../src/testing/servers/directory.ts";
import { install, PORTS, TestOffice } from "./office.ts";

const FLEET = { hub: ["a.invalid", "b.invalid", "c.invalid"], front: ["x.invalid"] };

/** Each text goes into line 2, with the end of the position that its message must have. */
const MISTAKES = [
  ["nonsense: 1", ":2:1: unknown field"],
  ["debug: $NOPE", ":2 can not be found"],
  ["server_tags: [a,,]", ":2: 'Unexpected"],
  ["max_payload: 10,000", ":2:14: "],
  ["ping_interval: 5", ":2:1: invalid use"],
  ["debug: true\ndebug: false", ":2, which has no effect"],
  ['include "nope.conf"', ""],
  ['lame_duck_grace_period: "1h"', ""],
] as const;

for (const file of ["front.conf", "hub.conf", "device.conf", "device-ports.conf"]) {
  test(`a mistake in ${file} is reported with that file and its own line`, async () => {
    const office = new TestOffice();
    await office.create(FLEET);
    const text = office.read(file);
    const use = async () => (file.startsWith("device") ? office.device() : office.create(FLEET));
    for (const [mistake, position] of MISTAKES) {
      office.write(file, `# Line 1\n${mistake}\n${text}`);
      const message = await use().then(() => office.warnings, messageOf);
      ok(message.includes(join(office.dir, file) + position), `${mistake}: ${message}`);
      doesNotMatch(message, /server\.conf|config\/device\.conf|on line/);
    }
  });
}

test("an archive of another machine of the fleet is refused without the advice to change ports", async (t) => {
  const [office, stranger] = [new TestOffice(), new TestOffice()];
  const member = await office.create(FLEET);
  const front = await readArchive(join(office.dir, "hubs/x.invalid.tar"));
  const otherHub = await stranger.create();
  const beside = async (present: Archive, wanted: Archive): Promise<string> => {
    const dir = directory();
    await install(dir, present);
    const service: Service = {
      state: "stopped",
      neighbour: installedIn(dir),
      start: async () => "Started",
      enable() {},
      async undo() {},
    };
    return install(directory(), wanted, { service });
  };
  equal(await beside(member, front), "", "free ports prove no mistake");
  const running = createServer().listen(PORTS.port, "127.0.0.1");
  t.after(() => running.close());
  await once(running, "listening");
  for (const [present, wanted] of [
    [member, front],
    [front, member],
  ] as const) {
    const message = await beside(present, wanted).catch(messageOf);
    match(message, new RegExp(`has the \\w+ ${present.manifest.name} .* ${wanted.manifest.name} `));
    doesNotMatch(message, /another port|--port/);
  }
  await rejects(beside(member, otherHub), /choose another port/);
  equal(installedIn(directory()), null);
});
