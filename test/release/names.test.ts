/** Every name, option, flag and route of a release still exists. */
import { deepEqual } from "node:assert/strict";
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { test } from "node:test";
import { startServer } from "../../src/server/index.ts";
import { Rig } from "../service/service-rig.ts";
import { filesIn, recorded, RELEASES, ROOT } from "./releases.ts";
import { SURFACE } from "./surface.ts";

for (const [list, names] of Object.entries(SURFACE)) {
  test(`every released name exists: ${list}`, () => {
    const now = new Set(names());
    const released = RELEASES.flatMap((release) => recorded(release, list));
    deepEqual(
      released.filter((name) => !now.has(name)),
      [],
    );
  });
}

test("recorded paths are short enough for Git for Windows", () => {
  const paths = filesIn(join(ROOT, "test")).map((path) => `test/${path}`);
  deepEqual(
    paths.filter((path) => path.length >= 180),
    [],
  );
});

for (const release of RELEASES) {
  test(`${release}: functions and classes can be imported and required`, async () => {
    const missing: string[] = [];
    for (const line of recorded(release, "exports")) {
      const [entry = "", name = ""] = line.split(" ");
      const ways = { import: await import(entry), require: createRequire(import.meta.url)(entry) };
      for (const [way, module] of Object.entries(ways)) {
        if (module[name] === undefined) missing.push(`${way} ${line}`);
      }
    }
    deepEqual(missing, []);
  });

  test(`${release}: monitoring routes answer`, async (t) => {
    const server = await startServer({ http: "127.0.0.1:-1" });
    t.after(() => server.stop());
    const missing: string[] = [];
    for (const path of recorded(release, "monitoring-routes")) {
      const answer = await fetch(server.monitoringUrl + path);
      // `/raftz` has status 404 too, with a text of its own.
      if ((await answer.text()).includes("404 page not found")) missing.push(path);
    }
    deepEqual(missing, []);
  });

  test(`${release}: system requests have a responder`, async (t) => {
    // Only a hub serves the roster.
    const server = await startServer({
      port: null,
      leafnodes: { port: -1 },
      systemAccount: "SYS",
      accounts: { SYS: {} },
    });
    t.after(() => server.stop());
    const missing: string[] = [];
    for (const pattern of recorded(release, "system-subjects")) {
      const subject = pattern.replace("{id}", server.serverId).replace("*", "SYS");
      // Some requests are ignored on purpose when their body is wrong: a timeout is no fault.
      await server.request(subject, "?", { account: "SYS", timeout: 20 }).catch((error) => {
        if (error.code !== "TIMEOUT") missing.push(`${pattern}: ${error.message}`);
      });
    }
    deepEqual(missing, []);
  });

  test(`${release}: routes of the account service answer`, async (t) => {
    const rig = await Rig.start(t);
    const account = await rig.account();
    const [, key = ""] =
      /system_account: (\w+)/.exec(readFileSync(join(rig.dir, "service.conf"), "utf8")) ?? [];
    const system = { key, seed: readFileSync(join(rig.dir, "keys/system.nk"), "utf8").trim() };
    const missing: string[] = [];
    for (const route of recorded(release, "service-routes")) {
      const [method = "", path = ""] = route.replace("{account}", account.key).split(" ");
      const proof = path.includes("/admin/") ? await rig.proof(system, "admin") : undefined;
      const { status } = await rig.ask(method, path, method === "GET" ? undefined : {}, proof);
      if (status === 404 || status === 405 || status >= 500) missing.push(`${route}: ${status}`);
    }
    deepEqual(missing, []);
  });
}
