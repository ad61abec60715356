/** The image's entry point as a plain process, in a folder with the files that the Dockerfile copies. */
import { deepEqual, equal, match, rejects } from "node:assert/strict";
import { execSync, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import {
  chmodSync,
  mkdirSync,
  readFileSync,
  realpathSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { dirname } from "node:path";
import { test } from "node:test";
import { connect } from "@nats-io/transport-node";
import { directory } from "../../../src/testing/servers/directory.ts";
import { reservePorts } from "../../support/ports.ts";
import { repoPath } from "../../support/root.ts";
import { until } from "../../support/until.ts";

const DOCKERFILE = readFileSync(repoPath("Dockerfile"), "utf8");
const listAfter = (word: string): string[] =>
  JSON.parse(new RegExp(`^${word} (.*)`, "m").exec(DOCKERFILE)?.[1] ?? "");
const [[ENTRY = ""], CMD] = [listAfter("ENTRYPOINT"), listAfter("CMD")];
const [OWN, ALPINE, SCRATCH] = [
  "/etc/frond/server.conf",
  "/etc/nats/nats-server.conf",
  "/nats-server.conf",
];
const linuxOnly = { skip: process.platform !== "linux" && "the image is for Linux" };

/** `server` is the shell command that stands for `frond-server`. */
function image(mounts: Record<string, string>, server = 'printf "%s\\n" "$(pwd -P)/" "$@"') {
  const root = realpathSync(directory());
  const put = (path: string, text: string, mode = 0o755): void => {
    mkdirSync(dirname(root + path), { recursive: true });
    writeFileSync(root + path, text, { mode });
  };
  // The worst checkout has CRLF line ends, and files that only their owner can read.
  for (const [, from = "", to = ""] of DOCKERFILE.matchAll(/^COPY (examples\S+) (\S+)/gm))
    put(to, readFileSync(repoPath(from), "utf8").replaceAll(/\r?\n/g, "\r\n"), 0o600);
  const [, repair = ""] = /^RUN (.*entrypoint.*)/m.exec(DOCKERFILE) ?? [];
  execSync(repair.replaceAll(" /", " ./"), { cwd: root });
  for (const [path, text] of Object.entries(mounts)) put(path, text);
  put("/bin/frond-server", `#!/bin/bash\n${server}\n`);
  mkdirSync(`${root}/data`, { recursive: true });
  const env = { PATH: `${root}/bin:${process.env["PATH"]}`, FROND_IMAGE_ROOT: root };
  const options = { cwd: `${root}/data`, env };
  /** Returns the server's working directory and arguments. */
  const run = (args: readonly string[], more = {}): string[] => {
    const { stdout, stderr } = spawnSync(root + ENTRY, args, {
      ...options,
      ...more,
      encoding: "utf8",
    });
    equal(stderr, "");
    return stdout.replaceAll(root, "").trimEnd().split("\n");
  };
  return { root, options, run };
}

const CASES: [what: string, mounts: string[], args: string[], wanted: string[]][] = [
  ["nothing mounted", [], CMD, ["/data/", ...CMD]],
  ["Frond's file before the others", [OWN, ALPINE, SCRATCH], CMD, ["/data/", ...CMD]],
  ["the file of the Alpine image", [ALPINE, SCRATCH], CMD, ["/", "--config", ALPINE]],
  ["the file of the scratch image", [SCRATCH], CMD, ["/", "--config", SCRATCH]],
  ["flags alone", [ALPINE], ["-js", "--pass", "a b*"], ["/data/", "-js", "--pass", "a b*"]],
  ["a named file", [ALPINE], ["-c", ALPINE], ["/data/", "-c", ALPINE]],
  ["no arguments", [], [], ["/data/"]],
  ["nats-server and flags", [], ["nats-server", "--user", "a"], ["/", "--user", "a"]],
  ["nats-server by its path", [], ["/nats-server", "-js"], ["/", "-js"]],
  ["nats-server alone", [ALPINE], ["nats-server"], ["/", "--config", ALPINE]],
  ["frond-server and flags", [], ["frond-server", "-js"], ["/data/", "-js"]],
  ["a word of the server", [], ["help"], ["/data/", "help"]],
  ["a shell command", [], ["sh", "-c", 'frond-server "$1"', "-", "a b"], ["/", "a b"]],
  ["another program", [], ["env", "frond-server", "-js"], ["/", "-js"]],
  ["a relative file in /", [SCRATCH], ["-c", "nats-server.conf"], ["/", "-c", "nats-server.conf"]],
  ["a relative file in /data", ["/a", "/data/a"], ["--config=a"], ["/data/", "--config=a"]],
];

for (const [what, mounts, args, wanted] of CASES)
  test(`the entry point handles ${what}`, linuxOnly, () => {
    const { run } = image(Object.fromEntries(mounts.map((path) => [path, "port: 1"])));
    deepEqual(run(args), wanted);
  });

test(
  "a mounted file that cannot be read is still chosen, so the server does not start open",
  linuxOnly,
  () => {
    const dangling = image({});
    symlinkSync("missing", dangling.root + SCRATCH);
    deepEqual(dangling.run(CMD), ["/", "--config", SCRATCH]);

    const { root, run } = image({ [ALPINE]: "" });
    chmodSync(root, 0o755);
    chmodSync(`${root}/etc/nats`, 0);
    const seen = run(CMD, process.getuid?.() === 0 ? { uid: 1000 } : {});
    chmodSync(`${root}/etc/nats`, 0o755);
    deepEqual(seen, ["/", "--config", ALPINE]);
  },
);

test("the user's working directory and environment reach the server", linuxOnly, () => {
  const { root, run, options } = image({ [ALPINE]: "" }, "pwd -P; printenv LEAF-PASSWORD");
  const env = { ...options.env, "LEAF-PASSWORD": "p" };
  deepEqual(run(CMD, { cwd: `${root}/etc`, env }), ["/etc", "p"]);
});

test(
  "a server with a mounted file of the nats image has its logins, wget's check and its signals",
  linuxOnly,
  async (t) => {
    const [port, monitor] = await reservePorts(2);
    const config = `listen: 127.0.0.1:${port}, http: 127.0.0.1:${monitor}, authorization { token: t }`;
    const program = repoPath("dist/bin/frond-server.js");
    const { root, options } = image(
      { [ALPINE]: config },
      `exec "${process.execPath}" "${program}" "$@"`,
    );
    const child = spawn(root + ENTRY, CMD, options);
    t.after(() => child.kill("SIGKILL"));
    let log = "";
    child.stderr.on("data", (chunk) => (log += chunk));
    await until("the start", () => log.includes("Server is ready"));
    await rejects(connect({ servers: `127.0.0.1:${port}` }), /authorization/i);
    // `wget --spider` sends HEAD.
    equal((await fetch(`http://127.0.0.1:${monitor}/healthz`, { method: "HEAD" })).status, 200);
    child.kill("SIGHUP");
    await until("the reload", () => log.includes("Reloaded server configuration"));
    child.kill("SIGINT");
    deepEqual(await once(child, "exit"), [0, null]);
    match(log, /Server Exiting/);
  },
);
