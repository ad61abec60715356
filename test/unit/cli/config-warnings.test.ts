/** The commands report likely mistakes in a configuration, and refuse only a protection that cannot work. */
import assert from "node:assert/strict";
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { examine } from "../../../src/cli/frond/commands/doctor/run-checks.ts";
import { directory } from "../../../src/testing/servers/directory.ts";
import { run, ServerProcess } from "./server-process.ts";
import { repoUrl } from "../../support/root.ts";

const LISTEN = 'listen: "127.0.0.1:-1"\n';
const urgent = (subject: string) => `${LISTEN}leafnodes { urgent: "${subject}" }\n`;

function fileWith(text: string): string {
  const file = join(directory(), "a.conf");
  writeFileSync(file, text);
  return file;
}

test("the start and a reload log a likely mistake with its file and line", async (t) => {
  const server = ServerProcess.start(t, [], urgent("alarm/#"));
  await server.ready();
  assert.match(server.text, /\[WRN\] server\.conf:2:\d+: "alarm\/#" .* write "alarm\.>"/);
  server.configure(urgent("fire*"));
  server.signal("SIGHUP");
  await server.logged(/Reloaded server configuration/);
  assert.match(server.text, /\[WRN\] server\.conf:2:\d+: "fire\*" .* write "fire\.>"/);
});

test("-t prints a likely mistake and keeps its exit code", () => {
  const subject = run(["-t", "-c", fileWith(urgent("alarm/#"))]);
  assert.equal(subject.code, 0);
  assert.match(subject.err, /warning: .*a\.conf:2:\d+: "alarm\/#"[^]*is valid/);
  // nats-server has its own warning for this one, which fails the check.
  const duration = run(["-t", "-c", fileWith("jetstream { sync_interval: 2m }")]);
  assert.equal(duration.code, 1);
  assert.match(duration.err, /23 days/);
});

test("-t and the doctor fail on an empty login, and name its line and the remedy", () => {
  const file = fileWith(`${LISTEN}authorization {\ntoken: "" }`);
  const { code, err } = run(["-t", "-c", file]);
  assert.equal(code, 1);
  assert.match(err, /a\.conf:3:\d+: token is unset or empty.*; give it a value, or leave it out/);
  const finding = examine([file]).find(({ problem }) => problem.startsWith("token is unset"));
  assert.deepEqual([finding?.severity, finding?.place?.line], ["error", 3]);
});

test("the doctor finds a second leafnodes block", () => {
  const first = 'leafnodes { remotes: [ { url: "tls://hub.example" } ] }\n';
  const findings = examine([fileWith(`${first}leafnodes { listen: "127.0.0.1:7422" }`)]);
  const finding = findings.find(({ problem }) => problem.includes("drops its remotes"));
  assert.deepEqual([finding?.severity, finding?.place?.line], ["warning", 2]);
  assert.match(finding?.fix ?? "", /one leafnodes block/);
});

test("a store whose folder name ends in a no-break space stays in use", async (t) => {
  const dir = directory();
  mkdirSync(join(dir, "data\u00A0"));
  const server = ServerProcess.start(t, [], `${LISTEN}jetstream { store_dir: data\u00A0\n}`, dir);
  await server.ready();
  assert.match(server.text, /\[WRN\] .*no-break space/);
  assert.deepEqual(readdirSync(join(dir, "data\u00A0")), ["jetstream"]);
  assert.ok(!readdirSync(dir).includes("data"));
});

const textOf = (path: string) => readFileSync(repoUrl(path), "utf8");

/** The Debian package's file plus `lines`, on free ports and in the working directory. */
const debianWith = (lines: string) =>
  (textOf("scripts/package/debian/server.conf") + lines)
    .replaceAll("/var/lib/frond", "data")
    .replace(/:[48]222/g, ":-1")
    .replace("port: 1883", "port: -1");

test("the Debian file serves MQTT with the lines of the manual, or those that the log advises", async (t) => {
  const off = ServerProcess.start(t, [], debianWith("mqtt {}\n"));
  const [, needs = ""] = await off.logged(/MQTT is off: it needs (.*), or --mqtt/);
  const [, manual = ""] =
    /```\w*\n([^`]*^mqtt \{[^`]*)```/m.exec(textOf("docs/server/mqtt.md")) ?? [];
  for (const lines of [manual, needs.replace(" and ", "\n")]) {
    const server = ServerProcess.start(t, [], debianWith(lines));
    await server.ready();
    assert.match(server.text, /Listening for MQTT clients/);
    assert.doesNotMatch(server.text, /server\.conf:\d/);
    assert.equal(run(["-t", "-c", "server.conf"], server.dir).code, 0);
  }
});

test("the doctor knows that nats-server does not get a URL's token as a user name", () => {
  const hub = fileWith("leafnodes { port: 7422 }\nauthorization { users: [{ user: pump }] }");
  const isRefused = (login: string, ofNats: string[]): boolean => {
    const leaf = fileWith(
      `port: 4223, leafnodes { remotes: [{ url: "nats://${login}@localhost" }] }`,
    );
    return examine([hub, leaf], ofNats).some(({ problem }) => problem.includes("does not accept"));
  };
  assert.deepEqual(
    [isRefused("pump", []), isRefused("pump", [hub]), isRefused("pump:", [hub])],
    [false, true, false],
  );
});
