/** `frond doctor` and `frond explain`: what they find, where, and how they end. */
import assert from "node:assert/strict";
import { chmodSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { examine } from "../../../src/cli/frond/commands/doctor/run-checks.ts";
import { startServer } from "../../../src/server/index.ts";
import { Desk } from "./frond-helpers.ts";
import { createAccount, createUser } from "@nats-io/nkeys";
import { directory } from "../../../src/testing/servers/directory.ts";
import { Operator } from "../server/operators.ts";
import { slowTest } from "../../support/slow.ts";

/** What is found in a text: severity, line, problem. */
function found(text: string): (readonly [string, number, string])[] {
  const file = join(directory(), "a.conf");
  writeFileSync(file, text);
  return examine([file]).map(
    ({ severity, place, problem }) => [severity, place?.line ?? 0, problem] as const,
  );
}

/** The severity and line of the finding whose problem matches; undefined if there is none. */
function one(text: string, problem: RegExp): readonly [string, number] | undefined {
  const finding = found(text).find((entry) => problem.test(entry[2]));
  return finding && [finding[0], finding[1]];
}

const remote = (body: string, rest = ""): string =>
  `server_name: edge-7
listen: "127.0.0.1:4222"
${rest}
leafnodes {
  remotes: [
    { ${body} }
  ]
}
`;

/** A remote nothing can be said against. */
const SOUND = remote('url: "tls://hub.example:7422", tls { }', 'default_js_domain { "$G": "hub" }');

test("a sound configuration has no findings", () => {
  assert.deepEqual(found(SOUND), []);
});

test("a misspelt block is explained", () => {
  const file = join(directory(), "a.conf");
  writeFileSync(file, "leafnode { port: 7422 }\n");
  const [finding] = examine([file]);
  assert.deepEqual([finding?.severity, finding?.fix], ["error", "write leafnodes"]);
});

slowTest("the doctor reports invalid remote addresses", () => {
  const cases: readonly (readonly [string, RegExp, string])[] = [
    ['url: "ws://hub.example"', /without a port means port 7422/, "error"],
    ['url: "ws://hub.example/leafnode"', /without a port means port 7422/, "error"],
    ['url: "nats://hub.example:4222"', /4222 is a client port/, "warning"],
    ['url: "nats://127.0.0.1:4222"', /4222 is a client port/, "error"],
    [
      'url: "nats-laef://hub.example"',
      /scheme nats-laef:\/\/ is unknown, so this remote requires TLS/,
      "warning",
    ],
    ['urls: ["ws://h:80", "nats://h:7422"]', /WebSocket and TCP URLs/, "warning"],
    ['url: "tls://alice@hub.example"', /name without a password/, "note"],
    ['url: "nats://a:b@hub.example"', /may cross the network unencrypted/, "warning"],
    ['url: "tls://a:p^b@hub.example", tls { }', /characters that nats-server refuses/, "warning"],
    ['url: "tls://hub.example"', /trusts only the system's certificate authorities/, "note"],
    ['url: "tls://hub.example", tls { insecure: true }', /are not verified/, "warning"],
    ['url: "wss://h:443", tls { }, ws_compression: true', /compressed twice/, "warning"],
    ["urls: []", /has no URL/, "error"],
  ];
  for (const [body, problem, severity] of cases) {
    assert.equal(one(remote(body), problem)?.[0], severity, body);
    assert.equal(one(SOUND, problem), undefined, body);
  }
});

test("the doctor reports a remote that points to the server's own leaf listener", () => {
  const text = `leafnodes { listen: "127.0.0.1:7422", remotes: [ { url: "nats://localhost:7422" } ] }`;
  assert.equal(one(text, /own leaf listener/)?.[0], "error");
});

test("the doctor checks a remote's account, and finds two remotes to one hub", () => {
  const accounts = "accounts { A { users: [ {user: a, password: b} ] } }";
  const url = 'url: "tls://h:7422"';
  assert.deepEqual(one(remote(url, accounts), /joins \$G/), ["error", 6]);
  const shared = `${accounts}\nauthorization { users: [ {user: g, password: g} ] }`;
  assert.equal(one(remote(url, shared), /joins \$G/)?.[0], "warning");
  assert.equal(one(remote(`${url}, account: A`, accounts), /joins \$G/), undefined);
  const twice = remote(`${url}, required: true }, { url: "tls://u:p@h:7422"`);
  assert.equal(one(twice, /joins h:7422 twice/)?.[0], "error");
  assert.deepEqual(one(remote(url, accounts), /password in plain text/), ["note", 3]);
});

test("the doctor reports permission lists that block more than they name", () => {
  const url = 'url: "tls://h:7422"';
  assert.equal(
    one(remote(`${url}, deny_imports: "$JS.>"`), /overlaps JetStream's \$JS.API.>/)?.[0],
    "warning",
  );
  assert.equal(one(remote(`${url}, deny_exports: ">"`), /overlaps replies/)?.[0], "warning");
  assert.equal(one(remote(`${url}, deny_exports: "secret.>"`), /overlaps/), undefined);
  assert.equal(one(remote(`${url}, allow_imports: "a.>"`), /no entry for replies/)?.[0], "warning");
  const both = '["a.>", "_INBOX.>"]';
  assert.equal(one(remote(`${url}, allow_imports: ${both}`), /no entry for replies/), undefined);
  assert.equal(one(remote(url), /default_js_domain has no entry for account \$G/)?.[0], "note");
});

test("the doctor reports leaf listeners that are open or advertise a wrong address", () => {
  const open = 'leafnodes { listen: "0.0.0.0:7422" }';
  assert.equal(one(open, /anyone may join as a leaf/)?.[0], "warning");
  assert.equal(
    one('leafnodes { listen: "127.0.0.1:7422" }', /anyone may join as a leaf/),
    undefined,
  );
  const guarded = 'leafnodes { listen: "0.0.0.0:7422", authorization { user: a, password: b } }';
  assert.equal(one(guarded, /anyone may join as a leaf/), undefined);
  assert.equal(one(open, /this machine's own address/)?.[0], "note");
  assert.equal(
    one("leafnodes { port: 7422, no_advertise: true }", /nats-server 2\.9/)?.[0],
    "warning",
  );
  const named = "accounts { A { users: [ {user: a, password: b} ] } }\nleafnodes { port: 7422 }";
  assert.equal(one(named, /users are defined only inside accounts/)?.[0], "note");
});

test("the doctor prints a row for each port, and an open port does not fail it", async (t) => {
  const desk = new Desk(t);
  writeFileSync(
    join(desk.home, "a.conf"),
    `listen: "127.0.0.1:4222", http: "[::1]:8222"
leafnodes { port: 7422, authorization { user: a, password: b } }
websocket { port: 8080, no_tls: true }
cluster { name: c, port: 6222 }, server_metadata { "frond.open_ports": cluster }`,
  );
  const { code, out } = await desk.run(["doctor", "-c", "a.conf"]);
  const rows = out.split("\n").filter((line) => /^ {2}[a-z]/.test(line));
  assert.deepEqual(
    rows.map((row) => row.trim().split(/ {2,}/)),
    [
      ["clients", "127.0.0.1:4222", "off", "all rights in $G"],
      ["leafnodes", "0.0.0.0:7422", "off", "nothing (needs a login)"],
      [
        "websocket",
        "0.0.0.0:8080",
        "off",
        "as a client: all rights in $G; as a leaf: nothing (needs a login)",
      ],
      ["cluster", "0.0.0.0:6222", "off", "all rights in every account"],
      ["monitoring", "[::1]:8222", "off", "the monitoring pages"],
    ],
  );
  assert.equal(code, 0);
  const json = async (...flags: string[]): Promise<unknown> =>
    JSON.parse((await desk.run(["doctor", "--json", ...flags, "-c", "a.conf"])).out);
  const ports = rows.map((row) => {
    const [name, address, tls, stranger] = row.trim().split(/ {2,}/);
    return { file: "a.conf", name, address, tls, stranger };
  });
  assert.deepEqual(await json("--ports"), { findings: await json(), ports });
});

test("credentials files: missing, open to all, malformed, expired", () => {
  const file = join(directory(), "x.creds");
  const text = remote(`url: "tls://h:7422", credentials: "${file}"`);
  assert.equal(one(text, /cannot be read/)?.[0], "error");
  writeFileSync(file, "hello\n", { mode: 0o644 });
  assert.equal(one(text, /not a credentials file: it has no JWT/)?.[0], "error");
  assert.equal(one(text, /read by other users/)?.[0], "warning");
  chmodSync(file, 0o600);
  assert.equal(one(text, /read by other users/), undefined);
  const part = (value: object): string => Buffer.from(JSON.stringify(value)).toString("base64url");
  const seed = Buffer.from(createUser().getSeed()).toString();
  const creds = (exp: number, type: string): string =>
    `-----BEGIN NATS USER JWT-----\n${part({})}.${part({ exp, nats: { type } })}.sig\n------END NATS USER JWT------\n\n` +
    `-----BEGIN USER NKEY SEED-----\n${seed}\n------END USER NKEY SEED------\n`;
  writeFileSync(file, creds(1, "user"));
  assert.equal(one(text, /expired at 1970/)?.[0], "error");
  writeFileSync(file, creds(Date.now() / 1000 + 86_400, "user"));
  assert.equal(one(text, /expires at/)?.[0], "warning");
  writeFileSync(file, creds(0, "account"));
  assert.equal(one(text, /not a user JWT/)?.[0], "error");
  writeFileSync(file, creds(0, "user"));
  assert.equal(one(text, /creds/), undefined);
});

test("the doctor compares the configurations of a hub and its leaf", () => {
  const path = directory();
  const [hub, leaf] = [join(path, "hub.conf"), join(path, "leaf.conf")];
  writeFileSync(
    hub,
    'host: localhost\nserver_name: same\nmax_payload: 100\ncluster { name: c }\nleafnodes { listen: "127.0.0.1:1" }',
  );
  writeFileSync(leaf, "host: localhost\nserver_name: same\ncluster { name: c }\n");
  const problems = examine([hub, leaf]).map(({ severity, problem }) => `${severity} ${problem}`);
  assert.deepEqual(
    problems.map((text) => text.replaceAll(path, "")),
    [
      'error /hub.conf has the same server_name "same"',
      'error /hub.conf has the same cluster name "c"',
      "warning max_payload is 1048576 here and 100 in /hub.conf",
    ],
  );
});

test("the doctor compares the files of all cluster members", () => {
  const path = directory();
  const file = (n: number, members: string, more = ""): string => {
    const name = join(path, `${n}.conf`);
    const listen = `name: c, host: n${n}, port: ${6000 + n}`;
    writeFileSync(
      name,
      `host: localhost, server_name: n${n}\n${more}\ncluster { ${listen}, ${members} }\n`,
    );
    return name;
  };
  const auth = "authorization { user: u, password: p }";
  const toFirst = 'routes: ["nats-route://u:p@n1:6001"]';
  const problems = (...files: readonly string[]): string[] =>
    examine(files)
      .filter(({ severity }) => severity !== "note")
      .map(({ severity, problem }) => `${severity} ${problem.replaceAll(path, "")}`);
  assert.deepEqual(problems(file(1, auth), file(2, `${auth}, ${toFirst}`)), []);
  assert.deepEqual(
    problems(
      file(1, auth),
      file(2, `${auth}, routes: ["nats-route://n1:6001"]`, "accounts { A {} }"),
      file(3, `${auth}, accounts: [A]`),
    ),
    [
      'error no route here names the user "u" that /1.conf asks for',
      "error no route connects this server with /1.conf",
      "warning only one of this file and /1.conf has: A",
      "warning only one of this file and /1.conf has a dedicated route for: A",
    ],
  );
});

slowTest("the command prints where, why and what to do, and fails for errors alone", async (t) => {
  const desk = new Desk(t);
  writeFileSync(
    join(desk.home, "bad.conf"),
    remote('url: "ws://h", tls { }', 'default_js_domain { "$G": d }'),
  );
  writeFileSync(join(desk.home, "note.conf"), remote('url: "tls://h", tls { }'));
  const [bad, note, quiet, json, missing] = await Promise.all([
    desk.run(["doctor", "-c", "bad.conf"]),
    desk.run(["doctor", "-c", "note.conf"]),
    desk.run(["doctor", "-q", "-c", "note.conf"]),
    desk.run(["doctor", "-j", "-c", "note.conf"]),
    desk.run(["doctor", "-c", "none.conf"]),
  ]);
  assert.equal(bad.code, 1);
  assert.match(bad.out, /^bad\.conf:6:7: error: ws:\/\/ without a port/);
  assert.match(bad.out, /\n {4}why: .*\n {4}do: {2}write the port: ws:\/\/h:80\n/);
  assert.match(bad.out, /bad\.conf: 1 error, 0 warnings, 0 notes\n$/);
  assert.equal(note.code, 0);
  assert.equal(quiet.out, "note.conf: nothing found\n");
  assert.match(json.out, /"severity": "note"/);
  assert.equal(missing.err, "frond: error: open none.conf: no such file or directory\n");
});

slowTest("explain asks a server over HTTP and names the rule with its line", async (t) => {
  const hub = await startServer({ serverName: "hub", leafnodes: { host: "127.0.0.1", port: -1 } });
  t.after(() => hub.stop());
  const desk = new Desk(t);
  const file = join(desk.home, "leaf.conf");
  writeFileSync(
    file,
    `server_name: leaf
listen: "127.0.0.1:-1"
http: "127.0.0.1:-1"
leafnodes { remotes: [
  { url: "${hub.leafUrl}"
    required: true
    deny_exports: ["secret.>"] }
] }
`,
  );
  const leaf = await startServer({ configFile: file });
  t.after(() => leaf.stop());
  await leaf.ready({ links: true, timeout: 120_000 });
  const client = await hub.connect();
  client.subscribe("a.>");
  await client.flush();
  const [monitor = ""] = leaf.inner.ports().monitoring;
  const explain = (...args: string[]) => desk.run(["--server", monitor, "explain", ...args]);
  const secret = await explain("secret.key", "--account", "$G");
  assert.equal(secret.code, 1);
  assert.match(
    secret.out,
    /^"secret\.key" in account \$G at leaf\n\nhub \(nats:.*: remote 1, up\n/,
  );
  assert.match(
    secret.out,
    /published here {3}stopped\n {4}deny_exports: deny_exports of the remote holds "secret\.>" {2}\S+leaf\.conf:7:21\n/,
  );
  const fine = await explain("a.b");
  assert.deepEqual([fine.code, /published here {3}crosses/.test(fine.out)], [0, true]);
  const json = await explain("-j", "a.b");
  assert.equal((JSON.parse(json.out) as { subject: string }).subject, "a.b");
  const [wild, nobody] = await Promise.all([explain("a.*"), explain("a", "-A", "NONE")]);
  assert.match(wild.err, /"a\.\*" is not a valid publish subject/);
  assert.match(nobody.out, /There is no account NONE/);
  await client.close();
});

slowTest("explain asks a server over its system account", async (t) => {
  const server = await startServer({
    accounts: {
      SYS: { users: [{ user: "admin", password: "s3cret" }] },
      APP: { users: [{ user: "app", password: "app" }] },
    },
    systemAccount: "SYS",
  });
  t.after(() => server.stop());
  const desk = new Desk(t);
  const explain = (user: string, password: string, timeout: string) =>
    desk.run(
      ["--server", server.clientUrl, "explain", "orders.new", "-A", "APP", "--timeout", timeout],
      { NATS_USER: user, NATS_PASSWORD: password },
    );
  const admin = await explain("admin", "s3cret", "3m");
  assert.match(admin.out, /^"orders\.new" in account APP at /, admin.err);
  // The timeout also limits the login, which takes longer on a busy machine.
  let other = await explain("app", "app", "1s");
  for (let seconds = 4; other.err.includes("nats: timeout") && seconds <= 64; seconds *= 4) {
    other = await explain("app", "app", `${seconds}s`);
  }
  assert.match(other.err, /no server answers: the user must belong to the system account/);
});

test("JetStream without a folder, a domain or an account", () => {
  const url = 'url: "tls://hub.example:7422", tls { }';
  assert.deepEqual(found(remote(url, "jetstream { store_dir: data, domain: edge }")), []);
  assert.deepEqual(one(remote(url, "jetstream {}"), /has no domain/), ["warning", 3]);
  assert.equal(one("jetstream {}", /has no domain/), undefined);
  assert.equal(one("jetstream {}\naccounts { A {} }", /no account has it/)?.[0], "warning");
  const open = 'jetstream {}\ndefault_js_domain { "$G": "" }';
  assert.equal(one(open, /cross leaf links/)?.[0], "warning");
});

test("JetStream domains of a hub and its leaf that do not fit", () => {
  const problems = (leaf: string): string => {
    const [hubFile, leafFile] = [join(directory(), "hub.conf"), join(directory(), "leaf.conf")];
    writeFileSync(hubFile, "jetstream { domain: hub }\nleafnodes { port: 7422 }");
    writeFileSync(leafFile, remote('url: "tls://hub.example:7422"', leaf));
    return examine([hubFile, leafFile])
      .map(({ problem }) => problem)
      .join("\n");
  };
  assert.match(problems("jetstream { domain: hub }"), /the same JetStream domain "hub"/);
  assert.match(problems('default_js_domain { "$G": cloud }'), /names "cloud".*the domain "hub"/);
  assert.doesNotMatch(problems('default_js_domain { "$G": hub }'), /default_js_domain/);
});

test("the files of a super-cluster are checked against each other", () => {
  const problems = (west: string): string[] => {
    const files = Object.entries({ east: "authorization { user: u, password: p }", west }).map(
      ([name, more]) => {
        const file = join(directory(), `${name}.conf`);
        const cluster = `cluster { name: ${name}, listen: "127.0.0.1:6222" }`;
        const gateway = `gateway { name: ${name}, listen: "127.0.0.1:7222"\n${more} }`;
        writeFileSync(file, `server_name: ${name}\n${cluster}\n${gateway}`);
        return file;
      },
    );
    return examine(files).flatMap(({ severity, problem }) => (severity === "error" ? problem : []));
  };
  const east = (login: string): string =>
    `gateways: [{ name: east, url: "nats://${login}@e:7222" }]`;
  assert.deepEqual(problems(east("u:p")), []);
  assert.match(
    problems(east("u:wrong")).join(),
    /does not accept this server's gateway credentials/,
  );
  const strict = "reject_unknown: true, authorization { user: u, password: p }";
  assert.match(problems(strict).join(), /cluster "east" .* is not in the list/);
});

test("a spool whose link may not subscribe to an inbox is reported with the permission to add", () => {
  const dir = directory();
  const jwt = (claims: object): string =>
    `e30.${Buffer.from(JSON.stringify(claims)).toString("base64url")}.c2ln`;
  const signer = createAccount().getPublicKey();
  const user = jwt({ iss: signer, name: "pump-1", nats: { type: "user" } });
  writeFileSync(
    join(dir, "u.creds"),
    `-----BEGIN NATS USER JWT-----\n${user}\n------END NATS USER JWT------\n`,
  );
  const fixes = (hub: string, login: string): string[] => {
    writeFileSync(join(dir, "hub.conf"), `leafnodes { port: 7422 }\n${hub}`);
    writeFileSync(join(dir, "leaf.conf"), remote(`${login}, spool { subjects: ["t.>"] }`));
    const findings = examine([join(dir, "hub.conf"), join(dir, "leaf.conf")]);
    return findings.filter(({ problem }) => problem.includes("no inbox")).map(({ fix }) => fix);
  };
  const users = (allow: string): string =>
    `authorization { users: [{ user: pump-1, password: p, permissions { subscribe: [${allow}] } }] }`;
  const url = 'url: "nats://pump-1:p@hub:7422"';
  assert.match(fixes(users('"commands.>"'), url).join(), /"_INBOX_pump-1\.>"/);
  assert.deepEqual(fixes(users('"commands.>", "_INBOX_pump-1.>"'), url), []);
  const scoped = (...allow: string[]): string => {
    const operator = new Operator();
    const scope = { kind: "user_scope", key: signer, role: "device", template: { sub: { allow } } };
    const account = operator.account({ signing_keys: [scope] }).public;
    return `operator: "${operator.jwt}", resolver: MEMORY
      resolver_preload { ${account}: "${operator.preload.get(account)}" }`;
  };
  const creds = `url: "nats://hub:7422", credentials: ${JSON.stringify(join(dir, "u.creds"))}`;
  assert.match(
    fixes(scoped("commands.{{name()}}.>"), creds).join(),
    /"_INBOX_\{\{name\(\)\}\}\.>"/,
  );
  assert.deepEqual(fixes(scoped("_INBOX_{{name()}}.>"), creds), []);
});

test("confirm: stream without an inbox is an error at a nats-server hub", () => {
  const dir = directory();
  const [hub, leaf] = [join(dir, "hub.conf"), join(dir, "leaf.conf")];
  const user = '{ user: u, password: p, permissions { subscribe: "commands.>" } }';
  writeFileSync(hub, `leafnodes { port: 7422 }, authorization { users: [${user}] }`);
  const severity = (confirm: string, ofNats: string[], ...more: string[]): string | undefined => {
    const spool = `spool { subjects: ["t.>"], confirm: ${confirm} }`;
    writeFileSync(leaf, remote(`url: "nats://u:p@hub:7422", ${spool}`));
    const findings = examine([hub, leaf, ...more], ofNats);
    return findings.find(({ problem }) => problem.includes("no inbox"))?.severity;
  };
  assert.deepEqual(
    [severity("stream", [hub]), severity("stream", []), severity("auto", [hub])],
    ["error", "warning", "warning"],
  );
  const neighbour = join(dir, "neighbour.conf");
  writeFileSync(neighbour, remote('url: "nats://u:p@hub:7422"'));
  assert.equal(severity("stream", [hub], neighbour), "error", "another device is no hub");
});
