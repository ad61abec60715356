/** Released and later versions of this build's Debian package, for the tests of updates. Each function resolves to a path. */
import { join } from "node:path";
import { directory } from "../../src/testing/servers/directory.ts";
import { PACKAGE } from "./debian-fleet.ts";
import type { Owner } from "./signing.ts";

/** The server takes readings, but looks for the hub on the device. */
export const NO_LINK = `echo '127.0.0.1 hub.example.com' >usr/lib/frond/hosts
  sed -i '/^User=/a BindReadOnlyPaths=/usr/lib/frond/hosts:/etc/hosts' usr/lib/systemd/system/frond.service`;

/** The file `broken` shows that dpkg has unpacked this version. */
export const BROKEN_UPDATER =
  "sed -i '2i exit 1' usr/lib/frond/updater/main.sh; touch usr/lib/frond/broken";

/** The updater loads, but its listener ends at once. */
export const BROKEN_LISTENER =
  "sed -i 's/exec_client reply/exec_client replay/' usr/lib/frond/updater/listener.sh";

/** A release's real package. The lock lets tests that run side by side share one build. */
export async function released(owner: Owner, version: string): Promise<string> {
  const out = await owner.run(
    `flock build/released.lock node scripts/package/released-package.mjs ${version}`,
  );
  return out.split("\n")[0] ?? "";
}

/** Version 99, whose files this command has changed. */
export async function changed(owner: Owner, command: string): Promise<string> {
  const dir = directory();
  await owner.run(`cd ${dir}; dpkg-deb --raw-extract '${PACKAGE}' root
    sed -i 's/^Version: .*/Version: 99/' root/DEBIAN/control
    (cd root; ${command})
    dpkg-deb -Zgzip -z1 --build root new.deb; rm -r root`);
  return join(dir, "new.deb");
}

/** The same compressed files under another version. */
export async function renumbered(owner: Owner, version: string): Promise<string> {
  const dir = directory();
  await owner.run(`cd ${dir}; cp '${PACKAGE}' new.deb; dpkg-deb --control new.deb
    sed -i 's/^Version: .*/Version: ${version}/' DEBIAN/control
    tar -czf control.tar.gz -C DEBIAN .; ar r new.deb control.tar.gz`);
  return join(dir, "new.deb");
}

/** A package from the real packager with another package's executable, so that a patch has a release's size. */
export async function withExecutableOf(
  owner: Owner,
  other: string,
  version: string,
): Promise<string> {
  const dir = directory();
  const write = `import("./scripts/package/deb.mjs").then((m) => m.writeDeb(process.arch, ...process.argv.slice(1)))`;
  await owner.run(`dpkg-deb --extract '${other}' ${dir}/root
    mv ${dir}/root/usr/{bin/frond-server,share/doc/frond/{LICENSES.txt,NOTICE}} ${dir}/root
    node -e '${write}' ${dir}/root ${dir} ${version}
    cd ${dir}; rm -r root; mv frond_*.deb new.deb`);
  return join(dir, "new.deb");
}

/** Frond's own code changes less than this between releases. Node's symbols take more. */
const SAME_SIZE = 5_000_000;

/** Only with the same Node, stripped alike, can a patch lead from that package's executable to this build's. */
export async function hasSameNode(owner: Owner, other: string): Promise<boolean> {
  const read = (file: string, path: string, filter: string) =>
    owner.run(`dpkg-deb --fsys-tarfile '${file}' | tar -xO ./usr/${path} | ${filter}`);
  const nodeOf = (file: string) =>
    read(file, "share/doc/frond/LICENSES.txt", "grep '^Node.js [0-9]'");
  const sizeOf = async (file: string) => Number(await read(file, "bin/frond-server", "wc -c"));
  return (
    (await nodeOf(other)) === (await nodeOf(PACKAGE)) &&
    Math.abs((await sizeOf(other)) - (await sizeOf(PACKAGE))) < SAME_SIZE
  );
}
