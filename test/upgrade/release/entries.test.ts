/** `frond/config` and `frond/core` work with `import` and `require`. */
import { deepEqual, doesNotMatch, equal, ok, throws } from "node:assert/strict";
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join, posix } from "node:path";
import { test } from "node:test";
import { ROOT } from "./releases.ts";

const LOADERS = {
  import: (name: string) => import(name),
  require: async (name: string) => createRequire(import.meta.url)(name),
};

for (const [way, load] of Object.entries(LOADERS)) {
  test(`${way}: frond/config reads a file through the program's own host`, async () => {
    const config: typeof import("../../../src/entries/config.ts") = await load("frond/config");
    class Host {
      readonly #files: Record<string, string> = {
        "a.conf": 'port: $PORT\ninclude "b.conf"',
        "b.conf": 'leafnodes { remotes: [{ url: "nats://ann:s3cret@hub" }] }',
        "tls.conf": 'tls { cert_file: "c.pem", key_file: "k.pem" }',
      };
      readFile(path: string) {
        return this.#files[path] ?? "";
      }
      env = (name: string) => (name === "PORT" ? "4111" : undefined);
      join = (a: string, b: string) => posix.join(a, b);
      dirname = (path: string) => posix.dirname(path);
      sha256 = () => "";
      checkTls = () => "the key is missing";
    }
    const { options } = config.loadConfig(new Host(), "a.conf");
    equal(options.port, 4111);
    const urls = options.leafnodes.remotes.flatMap((remote) => remote.urls);
    deepEqual(urls.map(config.redactedUrl), ["nats://ann:xxxxx@hub:7422"]);
    deepEqual(["90s", "1h"].map(config.parseDuration), [90_000, 3_600_000]);
    const { ConfigError } = await load("frond");
    throws(() => config.loadConfig(new Host(), "tls.conf"), ConfigError);
    throws(() => config.loadConfig(new Host(), "tls.conf"), /tls\.conf:1:\d+: the key is missing/);
  });

  test(`${way}: frond/core maps subjects and compresses`, async () => {
    const core: typeof import("../../../src/entries/core.ts") = await load("frond/core");
    deepEqual([core.isSubset("ü.b", "ü.*"), core.collide("a.*", "b.>")], [true, false]);
    const transform = core.compileTransform("a.*.*", "b.$2.$1", true);
    ok(transform instanceof core.SubjectTransform);
    equal(transform.apply("a.x.y", Math.random), "b.y.x");
    equal(transform.reverse("b.y.*"), "a.*.y");
    equal(core.crc32c(Buffer.from("123456789"), 0, 9, 0) >>> 0, 0xe3069283);
    const text = "hello ".repeat(1000);
    const pieces: Uint8Array[] = [];
    new core.S2Encoder("s2_fast").encode([Buffer.from(text)], pieces);
    let decoded = "";
    const sink = { data: (bytes: Uint8Array) => (decoded += Buffer.from(bytes).toString()) };
    equal(new core.S2Decoder().read(Buffer.concat(pieces), sink), null);
    equal(decoded, text);
  });
}

test("the engine's classes are not public", async () => {
  for (const entry of ["frond/config", "frond/core", "frond/testing"]) {
    const module = await LOADERS.import(entry);
    deepEqual([module.Engine, module.Link, module.Account], [undefined, undefined, undefined]);
    const declarations = readFileSync(join(ROOT, `api/${entry.slice(6)}.d.ts`), "utf8");
    doesNotMatch(declarations, /class (Engine|Link|Account)\b/);
  }
});
