/** Programs that use `frond/config`, `frond/core` and the simulator keep working. */
import { deepEqual, doesNotMatch, equal, ok, throws } from "node:assert/strict";
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join, posix } from "node:path";
import { test } from "node:test";
import { slowTest } from "../support/slow.ts";
import { ROOT } from "./releases.ts";

const VALUES = {
  "frond/config": `ConfigError ConfigPlaces allNkeys allUsers applyOverrides defaultOptions
    describeOptions diffOptions formatDuration formatProblem isBcryptHash loadConfig loadConfigText
    needsNewLink optionsFromObject parseDuration parseServerUrl placeText redactedUrl
    remoteIdentity remoteName validateOptions`,
  "frond/core": `S2Decoder S2Encoder S2Workspace SubjectTransform collide compileTransform crc32c
    destinationPattern goQuote hasWildcard isSubset isValidLiteral isValidSubject latin1
    latin1Bytes latin1ToUtf8 maskedCrc numberWildcards utf8Bytes utf8ToLatin1`,
  "frond/testing": `FAST_LINE FaultProxy Random SimConnection Simulation SimulationError
    VirtualClock linkPair runSwarm startServer`,
};

const TYPES = {
  config: `AccountLimits AccountOptions AuthCalloutOptions AuthorizationOptions CertificateFiles
    ClusterOptions CompressionChoice CompressionOptions ConfigHost ConfigProblem ExportOptions
    GatewayOptions HandshakeFirst HttpProxyOptions ImportOptions InputValue LatencyOptions
    LeafAuthorizationOptions LeafNodesOptions LeafRemoteOptions LeafUserOptions LoadedOptions
    MappingOptions NkeyUserOptions OptionChange Options OptionsDiff OptionsInput OptionsOrigin
    PendingPolicy Place PlaceStep ProxiesOptions ResolverOptions ServerUrl ServiceExport
    ServiceImport SimpleAuthorizationOptions StreamExport StreamImport TlsOptions UserOptions
    WebSocketOptions WriteTimeoutPolicy`,
  testing: `Alarm ClientInput FaultProxyOptions LineOptions LinkPair LinkPairInput Received
    RemoteInput Server ServerInput SimClient SimRemote SimServer SimSubscription SimulationInput
    StartOptions SwarmInput SwarmReport`,
};

test("every older type is exported", () => {
  for (const [entry, names] of Object.entries(TYPES)) {
    const declarations = readFileSync(join(ROOT, `dist/cjs/${entry}.d.ts`), "utf8");
    const exported = declarations
      .match(/^export (type )?\{[^}]*\}/gm)
      ?.join()
      .split(/\W+/);
    deepEqual(
      names.split(/\s+/).filter((name) => !exported?.includes(name)),
      [],
    );
  }
});

const LOADERS = {
  import: (name: string) => import(name),
  require: async (name: string) => createRequire(import.meta.url)(name),
};

for (const [way, load] of Object.entries(LOADERS)) {
  test(`${way}: every older name is exported`, async () => {
    for (const [entry, names] of Object.entries(VALUES)) {
      const module = await load(entry);
      deepEqual(
        names.split(/\s+/).filter((name) => module[name] === undefined),
        [],
      );
    }
  });

  test(`${way}: frond/config reads a file through the program's own host`, async () => {
    const config: typeof import("../../src/compat/config.ts") = await load("frond/config");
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
    const core: typeof import("../../src/compat/core.ts") = await load("frond/core");
    deepEqual([core.isSubset("ü.b", "ü.*"), core.collide("a.*", "b.>")], [true, false]);
    const transform = core.compileTransform("a.*.*", "b.$2.$1", true);
    ok(transform instanceof core.SubjectTransform);
    equal(transform.apply("a.x.y", Math.random), "b.y.x");
    equal(transform.reverse("b.y.*"), "a.*.y");
    equal(core.crc32c(Buffer.from("123456789"), 0, 9, 0) >>> 0, 0xe3069283);
    const text = "hello ".repeat(1000);
    const pieces: Uint8Array[] = [];
    new core.S2Encoder("s2_fast", new core.S2Workspace()).encode([Buffer.from(text)], pieces);
    let decoded = "";
    const sink = { data: (bytes: Uint8Array) => (decoded += Buffer.from(bytes).toString()) };
    equal(new core.S2Decoder().read(Buffer.concat(pieces), sink), null);
    equal(decoded, text);
  });
}

slowTest("the simulator delivers across a link, and a canary run fails", async () => {
  const testing: typeof import("../../src/compat/testing.ts") =
    await LOADERS.import("frond/testing");
  const sim = new testing.Simulation({ seed: 1 });
  const [hub, leaf] = [sim.server("hub"), sim.server("leaf")];
  sim.remote(leaf, hub);
  const subscription = sim.client(hub).subscribe("a");
  const publisher = sim.client(leaf);
  sim.settle();
  publisher.publish("a", "hello");
  sim.settle();
  equal(subscription.received.length, 1);
  const input = { seed: 1, shape: "star", unrest: 2000 } as const;
  ok(testing.runSwarm(input).delivered > 0);
  throws(() => testing.runSwarm({ ...input, canary: true }), testing.SimulationError);
});

test("the engine's classes are not public", async () => {
  for (const entry of Object.keys(VALUES)) {
    const module = await LOADERS.import(entry);
    deepEqual([module.Engine, module.Link, module.Account], [undefined, undefined, undefined]);
    const declarations = readFileSync(join(ROOT, `api/${entry.slice(6)}.d.ts`), "utf8");
    doesNotMatch(declarations, /class (Engine|Link|Account)\b/);
  }
});
