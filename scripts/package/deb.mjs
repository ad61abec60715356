/** Writes a Debian package: an `ar` archive of a version, a control archive and a data archive. */
import { spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { join, posix } from "node:path";
import { gzipSync } from "node:zlib";
import { packTar } from "modern-tar";
import { manualFiles } from "./manual-files.mjs";
import { updaterFiles } from "./updater-files.mjs";

/** @typedef {{ path: string, body?: Buffer, mode?: number, linkname?: string }} Entry */

/** @type {Record<string, string>} */
export const DEBIAN_ARCHITECTURES = { x64: "amd64", arm64: "arm64" };
/** Debian requires an address. Whoever distributes the package sets these two variables. */
const { DEBFULLNAME, DEBEMAIL } = process.env;
const MAINTAINER = `${DEBFULLNAME || "The Frond project"} <${DEBEMAIL || "noreply@frond.invalid"}>`;
const CONFIG = "etc/frond/server.conf";
const NEEDRESTART_CONFIG = "etc/needrestart/conf.d/frond.conf";
const NAME_SCRIPT = "usr/lib/frond/name-device";
const PASS_SCRIPT = "usr/lib/frond/pass-name";
/**
 * The name is not in the configuration file, because dpkg would ask about that at an upgrade. Even
 * an empty variable marks a packaged device, which keeps its backlog when it is renamed.
 */
const NAMING = `ExecStartPre=-/${NAME_SCRIPT}
ExecStartPre=-+/${PASS_SCRIPT}
Environment=FROND_DEFAULT_NAME=
EnvironmentFile=-/run/frond-name
`;

const read = (/** @type {string} */ path) => readFileSync(new URL(path, import.meta.url));

/** @type {{ version: string, description: string }} */
const MANIFEST = JSON.parse(String(read("../../package.json")));

const compressed = (/** @type {string | Buffer} */ text) => gzipSync(text, { level: 9 });

/** The pages stay uncompressed, so that their links and the paths in messages work. */
const manual = () =>
  manualFiles().map((path) => ({
    path: `usr/share/doc/frond/${path}`,
    body: read(`../../${path}`),
  }));

const maintenance = () => [
  ...updaterFiles().map(({ name, body }) => ({
    path: `usr/lib/frond/updater/${name}`,
    body,
    mode: name === "main.sh" ? 0o755 : 0o644,
  })),
  { path: NEEDRESTART_CONFIG, body: read("debian/needrestart.conf") },
];

const changelog = (/** @type {string} */ version) => `frond (${version}) unstable; urgency=medium

  * Release ${version}. NEWS.gz lists the changes.

 -- ${MAINTAINER}  ${new Date().toUTCString().replace("GMT", "+0000")}
`;

/**
 * Returns the path of the package.
 * @param {string} arch
 * @param {string} from the folder of the executables
 * @param {string} into
 * @param {string} version
 */
export async function writeDeb(arch, from, into, version = MANIFEST.version) {
  const unit = String(read("../../examples/deploy/frond.service"));
  const files = [
    { path: "usr/bin/frond-server", body: readFileSync(join(from, "frond-server")), mode: 0o755 },
    { path: "usr/share/doc/frond/copyright", body: read("debian/copyright") },
    { path: "usr/share/doc/frond/LICENSES.txt", body: readFileSync(join(from, "LICENSES.txt")) },
    { path: "usr/share/doc/frond/changelog.gz", body: compressed(changelog(version)) },
    { path: "usr/share/doc/frond/NEWS.gz", body: compressed(read("../../CHANGELOG.md")) },
    { path: "usr/share/lintian/overrides/frond", body: read("debian/lintian-overrides") },
    { path: "usr/share/doc/frond/NOTICE", body: readFileSync(join(from, "NOTICE")) },
    {
      path: "usr/lib/systemd/system/frond.service",
      body: Buffer.from(
        unit.replace(/# `env`.*\n/, NAMING).replaceAll("/usr/bin/env ", "/usr/bin/"),
      ),
    },
    ...manual(),
    ...maintenance(),
    { path: NAME_SCRIPT, body: read("debian/name-device"), mode: 0o755 },
    { path: PASS_SCRIPT, body: read("debian/pass-name"), mode: 0o755 },
    { path: "usr/lib/frond/restart-server", body: read("debian/restart-server"), mode: 0o755 },
    { path: CONFIG, body: read("debian/server.conf"), mode: 0o640 },
  ];
  const control = `Package: frond
Version: ${version}
Architecture: ${DEBIAN_ARCHITECTURES[arch]}
Maintainer: ${MAINTAINER}
Installed-Size: ${Math.ceil(files.reduce((sum, { body }) => sum + body.length, 0) / 1024)}
Depends: libc6 (>= 2.28), libstdc++6, libatomic1, passwd, procps
Recommends: ca-certificates
Suggests: zstd
Section: net
Priority: optional
Description: ${MANIFEST.description.replace(/^An? /, "")}
 This package has the server, its systemd unit and the command line client.
 The manual is in /usr/share/doc/frond/docs.
`;
  const sums = files.map(
    ({ path, body }) => `${createHash("md5").update(body).digest("hex")}  ${path}\n`,
  );
  const scripts = ["preinst", "postinst", "prerm", "postrm"].map((path) => ({
    path,
    body: read(`debian/${path}`),
    mode: 0o755,
  }));
  const members = {
    "debian-binary": Buffer.from("2.0\n"),
    "control.tar.gz": await tarGz([
      { path: "control", body: Buffer.from(control) },
      { path: "conffiles", body: Buffer.from(`/${CONFIG}\n/${NEEDRESTART_CONFIG}\n`) },
      { path: "md5sums", body: Buffer.from(sums.join("")) },
      ...scripts,
    ]),
    "data.tar.gz": await tarGz([
      ...files,
      { path: "usr/bin/frond", linkname: "frond-server", mode: 0o777 },
    ]),
  };
  const path = join(into, `frond_${version}_${DEBIAN_ARCHITECTURES[arch]}.deb`);
  writeFileSync(path, ar(members));
  return path;
}

/** dpkg needs an entry for each folder before its files. @param {Entry[]} entries */
async function tarGz(entries) {
  /** @type {Set<string>} */
  const folders = new Set();
  for (const { path } of entries) {
    for (let at = posix.dirname(path); at !== "."; at = posix.dirname(at)) folders.add(at);
  }
  const owner = { uname: "root", gname: "root" };
  /** @type {import("modern-tar").TarEntry[]} */
  const all = [...folders].toSorted().map((path) => ({
    header: { ...owner, name: `./${path}/`, type: "directory", size: 0, mode: 0o755 },
  }));
  for (const { path, body, linkname, mode = 0o644 } of entries) {
    const header = { ...owner, name: `./${path}`, size: body?.length ?? 0, mode };
    all.push(linkname ? { header: { ...header, type: "symlink", linkname } } : { header, body });
  }
  return gzipForPatches(await packTar(all));
}

/** With `--rsyncable`, unchanged input gives unchanged output, so patches stay small. @param {Uint8Array} tar */
function gzipForPatches(tar) {
  const done = spawnSync("gzip", ["--rsyncable", "--no-name"], { input: tar, maxBuffer: Infinity });
  if (done.status === 0) return done.stdout;
  console.error("warning: without GNU gzip, devices cannot get this package as a small patch");
  return gzipSync(tar);
}

/** @param {Record<string, Buffer>} members */
function ar(members) {
  const parts = Object.entries(members).flatMap(([name, body]) => {
    // Name, time, user, group, mode and size, in columns of fixed width.
    const columns = [
      name.padEnd(16),
      "0".padEnd(12),
      "0     ",
      "0     ",
      "100644  ",
      `${body.length}`.padEnd(10),
    ];
    return [
      Buffer.from(`${columns.join("")}\`\n`),
      body,
      Buffer.from("\n".repeat(body.length % 2)),
    ];
  });
  return Buffer.concat([Buffer.from("!<arch>\n"), ...parts]);
}
