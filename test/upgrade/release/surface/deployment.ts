/** The paths in a Debian package that this build writes, and those that its Dockerfile sets up. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { gunzipSync } from "node:zlib";
import { unpackTar } from "modern-tar";
import { directory } from "../../../../src/testing/servers/directory.ts";
import { repoPath, repoUrl } from "../../../support/root.ts";

const PATH = /(?<![\w:/.#-])\/(?:etc|var|opt|data|tmp|dev\/shm|usr\/local)\b[\w/.-]*(?<![/.])/g;

async function packageNames(): Promise<string[]> {
  const { writeDeb } = await import(repoUrl("scripts/package/deb.mjs").href);
  const dir = directory();
  for (const name of ["frond-server", "LICENSES.txt", "NOTICE"]) writeFileSync(join(dir, name), "");
  const deb = readFileSync(await writeDeb("x64", dir, dir));
  // In an `ar` archive, a member has a header of 60 bytes, with its size at offset 48.
  const at = deb.indexOf("data.tar.gz");
  const size = Number(deb.toString("latin1", at + 48, at + 58));
  const entries = await unpackTar(gunzipSync(deb.subarray(at + 60, at + 60 + size)));
  return entries.flatMap(({ header, data }) => {
    const path = header.name.replace(/^\.|\/$/g, "");
    // The manual's pages may be renamed.
    if (path === "" || (path.startsWith("/usr/share/") && !path.endsWith("frond/docs"))) return [];
    // Only its entry point is called from outside the updater.
    if (/\/updater\/(?!main\.sh$)/.test(path)) return [];
    if (!/\.(service|conf)$/.test(path)) return path;
    const text = Buffer.from(data ?? [])
      .toString()
      .replaceAll(/^#.*/gm, "");
    const settings = /^(User|Group|StateDirectory|RuntimeDirectory)=.*/gm;
    const named = [...text.matchAll(PATH), ...text.matchAll(settings)];
    return [path, ...named.map(([name]) => `${path} has ${name}`)];
  });
}

function imageNames(): string[] {
  const stage =
    readFileSync(repoPath("Dockerfile"), "utf8")
      .split(/^FROM .*/m)
      .at(-1) ?? "";
  const text = stage.replaceAll(/^#.*|\/var\/lib\/apt\S*/gm, "");
  const settings = /^(USER|WORKDIR|VOLUME|ENTRYPOINT|CMD) .*/gm;
  return [...text.matchAll(PATH), ...text.matchAll(settings)].map(([name]) => name);
}

export async function deploymentNames(): Promise<string[]> {
  return [
    ...(await packageNames()).map((name) => `package ${name}`),
    ...imageNames().map((name) => `image ${name}`),
  ];
}
