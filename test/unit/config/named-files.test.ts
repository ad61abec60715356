/** The option tables know each path of a configuration, in its options and in its text. */
import { deepEqual, equal } from "node:assert/strict";
import { test } from "node:test";
import { type ConfigHost, loadConfig } from "../../../src/config/index.ts";
import { namedFiles, rewritePaths } from "../../../src/config/named-files.ts";
import { mapPaths } from "../../../src/config/path-options.ts";
import { OPTIONS } from "../../../src/config/tables/schema.ts";

const TLS = "tls { cert_file: IN, key_file: IN, ca_file: IN }";
let count = 0;
const TEXT = `logfile: OUT, pid_file: OUT, ports_file_dir: OUT, jetstream { store: OUT }
tls { certs [{ cert_file: IN, key_file: IN }] }
resolver { type: full, dir: OUT }, resolver_${TLS}
server_metadata { dir: a, ca_file: b }
mqtt { ${TLS} }, websocket { ${TLS} }, cluster { ${TLS} }
gateway { name: a, ${TLS}, gateways [{ name: b, url: "nats://b", ${TLS} }] }
leaf { ${TLS}, spools [{ name: a, subjects: [a], dir: OUT }], remotes [{
  url: "wss://a", creds: IN, ${TLS}, proxy { url: "https://a:1", ${TLS} }
  spool { subjects: [a], store: file, dir: OUT }, fleet { dir: OUT }
}] }`.replaceAll(/IN|OUT/g, (use) => `"${use}-${count++}"`);

const host: ConfigHost = {
  readFile: () => TEXT,
  env: () => undefined,
  join: (_, b) => b,
  dirname: () => "",
  sha256: () => "",
};
const moved = (text: string) => text.replaceAll(/IN-|OUT-/g, "/$&");

test("each path is listed and can be changed, and no other value", () => {
  const { options } = loadConfig(host, "a");
  deepEqual(new Set(namedFiles(options).map(({ path }) => path)), new Set(TEXT.match(/IN-\d+/g)));
  equal(
    JSON.stringify(mapPaths({ schema: OPTIONS }, options, ({ path }) => `/${path}`)),
    moved(JSON.stringify(options)),
  );
  equal(
    rewritePaths(host, "a", ({ path }) => `/${path}`),
    moved(TEXT),
  );
});
