/**
 * Starts a server from the assets in a folder, greets one client, and saves the code that V8 has
 * compiled by then beside each loaded file: `node code-cache.mjs FOLDER`, in that folder.
 */
import { once } from "node:events";
import { existsSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { connect } from "node:net";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import v8 from "node:v8";

const folder = process.argv[2] ?? ".";
const { EmbeddedModules } = createRequire(import.meta.url)(join(folder, "loader.js"));
const modules = new EmbeddedModules((/** @type {string} */ name) =>
  existsSync(name) ? readFileSync(name) : null,
);

// The cache records V8's flags, and must match those of a process that has just started.
v8.setFlagsFromString = () => {};
writeFileSync("server.conf", 'listen: "127.0.0.1:-1"\nports_file_dir: "."\n');
process.argv.splice(2, Infinity, "-c", "server.conf");
modules.load("bin/frond-server.js");

let portsFile;
while (!(portsFile = readdirSync(".").find((name) => name.endsWith(".ports")))) await sleep(20);
const { hostname, port } = new URL(JSON.parse(readFileSync(portsFile, "utf8")).nats[0]);
await once(connect(Number(port), hostname), "data");

for (const [name, script] of modules.scripts)
  writeFileSync(`${name}.cache`, script.createCachedData());
process.exit(0);
