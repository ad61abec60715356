/** The hashes of what a build's `frond fleet create` writes, without its keys and dates. */
import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { unverifiedClaims } from "../../../src/auth/index.ts";
import { readArchive } from "../../../src/office/setup/archive.ts";
import { directory } from "../../../src/testing/servers/directory.ts";

const hashOf = (text: string): string =>
  createHash("sha256")
    .update(text.replaceAll(/\b[AOU][A-Z2-7]{55}\b|\b[\da-f]{64}\b|\b\d{10,13}\b/g, "X"))
    .digest("hex")
    .slice(0, 16);

export async function generatedBy(build: string, hosts: string): Promise<Record<string, string>> {
  const home = directory();
  const words = ["fleet", "create", "acme", "--hub", ...hosts.split(" ")];
  execFileSync(process.execPath, [join(build, "dist/bin/frond.js"), ...words], {
    cwd: home,
    env: { HOME: home, USERPROFILE: home },
  });
  const dir = join(home, "acme");
  const names = readdirSync(dir).toSorted();
  const texts: Record<string, string> = { names: names.join() };
  for (const name of names.filter((one) => /\.(conf|json|gitignore)$/.test(one)))
    texts[name] = readFileSync(join(dir, name), "utf8");
  for (const name of readdirSync(join(dir, "hubs")).toSorted()) {
    const { manifest, files } = await readArchive(join(dir, "hubs", name));
    const jwt = new RegExp(`${manifest.account}: "(.*)"`).exec(files["accounts.conf"] ?? "")?.[1];
    texts[`${name}: manifest`] = JSON.stringify([manifest, Object.keys(files)]);
    texts[`${name}: account`] = JSON.stringify(unverifiedClaims(jwt ?? "")?.["nats"]);
    for (const file of ["server.conf", "nats-server.service"])
      texts[`${name}: ${file}`] = files[file] ?? "";
  }
  return Object.fromEntries(Object.entries(texts).map(([name, text]) => [name, hashOf(text)]));
}
