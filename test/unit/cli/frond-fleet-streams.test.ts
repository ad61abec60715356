/** `frond fleet` and `frond doctor` with a fleet that lives in the streams of a Frond hub. */
import { deepEqual, doesNotMatch, equal, match, throws } from "node:assert/strict";
import { execFile } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { promisify } from "node:util";
import { connectAsync } from "mqtt";
import { namesInFile } from "../../../src/office/setup/groups/name-list.ts";
import { devicePermissions } from "../../../src/fleet/contract/names.ts";
import { FleetManager } from "../../../src/office/manager/index.ts";
import { directory } from "../../../src/testing/servers/directory.ts";
import { Client } from "../server/jetstream/client.ts";
import { start, until } from "../server/peers.ts";
import { reservePorts } from "../../support/ports.ts";
import { slowTest } from "../../support/slow.ts";
import { Desk, FROND } from "./frond-helpers.ts";
import { PATIENT } from "../../support/until.ts";

async function office(t: TestContext, limits: object = {}) {
  const users = [
    { user: "office", password: "p" },
    {
      user: "viewer",
      password: "p",
      permissions: { publish: ["$JS.API.STREAM.INFO.*", "$JS.API.CONSUMER.NAMES.*"] },
    },
    {
      user: "mute",
      password: "p",
      permissions: { ...devicePermissions("mute"), publish: ["telemetry.>"] },
    },
    ...["a", "b"].map((user) => ({ user, password: "p", permissions: devicePermissions(user) })),
  ];
  const accounts = {
    APP: { jetstream: limits, users },
    PLAIN: { users: [{ user: "plain", password: "p" }] },
  };
  const leafnodes = { host: "127.0.0.1", port: -1 };
  const { server: hub } = await start(t, {
    port: -1,
    jetstream: true,
    storeDir: directory(),
    accounts,
    leafnodes,
  });
  const desk = new Desk(t);
  const login = (user: string) => ["-s", hub.clientUrl, "--user", user, "--password", "p", "fleet"];
  const fleet = (...args: string[]) => desk.run([...login("office"), ...args]);
  const js = await Client.of(t, hub, { user: "office", pass: "p" });
  let devices = 0;
  const device = async (user: string, options: object = {}) => {
    const remotes = [
      { url: hub.leafUrl, user, password: "p", fleet: { store: "memory" as const } },
    ];
    const { server } = await start(t, { port: -1, leafnodes: { remotes }, ...options });
    await js.holds("FLEET_STATUS", ++devices);
    return server;
  };
  return { hub, desk, login, fleet, js, device };
}

slowTest(
  "init and add can be repeated, and the list shows each device until it is forgotten",
  async (t) => {
    const { fleet, js, device, desk, login } = await office(t);
    match((await fleet()).err, /run "frond fleet init"/);
    match(
      (await fleet("init", "--max-age", "2d", "a")).out,
      /Created FLEET_COMMANDS: commands.>, 1 replica, kept for 2 d\n.*\nAdded 1 device\n/,
    );
    match((await fleet("init")).out, /^Kept FLEET_COMMANDS.*2 d\nKept FLEET_STATUS/);
    equal((await fleet("add", "a", "b", "b")).out, "Added 1 device; 1 had been added before\n");
    match((await fleet("add", "c", "d.*")).err, /"d\.\*" cannot name a device/);
    await device("a");
    for (const name of ["a", "b", "b"])
      await js.nc.request(`commands.${name}.valve`, "close", PATIENT);
    const hostile = {
      version: 2,
      frond: "\u001b[2J",
      jwt_expires: 9e18,
      discards: { max_age: 7, "\u0007": 1 },
      other: [],
    };
    await js.nc.request("fleet.status.b", JSON.stringify(hostile), PATIENT);

    const all = await fleet();
    equal(all.code, 1);
    match(
      all.out,
      /^1 online, 1 offline\n.*\nb +\\x1b\[2J .* 2 .*Offline, last seen .* discarded 8 messages \(7 max_age\)\na +\d.* now .*Online\n$/,
    );
    const online = await fleet("--online", "--json");
    deepEqual(
      [online.code, JSON.parse(online.out).map((one: { name: string }) => one.name)],
      [0, ["a"]],
    );
    await js.nc.request("fleet.status.b", "[[[", PATIENT);
    match((await fleet("b")).out, /Its status cannot be read/);

    const blind = await desk.run([...login("viewer"), "--json"]);
    deepEqual(
      [blind.code, JSON.parse(blind.out).map((one: { state: string }) => one.state)],
      [1, ["unknown", "unknown"]],
    );
    match(
      blind.err,
      /^[^\n]*lacks the permission to publish to \$JS\.API\.CONSUMER\.LIST[^\n]*\n$/,
    );

    const { out, err } = await fleet("forget", "b");
    equal(out, "Forgot b and discarded 2 waiting commands\n");
    match(err, /login stays valid until you revoke it/);
    deepEqual(
      [(await js.state("FLEET_COMMANDS")).messages, (await js.state("FLEET_STATUS")).messages],
      [1, 1],
    );
    match((await fleet("forget", "b")).err, /no device is named "b"/);
    equal((await fleet()).code, 0);
  },
);

slowTest("init and add say which limit or permission stops them", async (t) => {
  const { fleet, desk, login } = await office(t, {
    maxConsumers: 2,
    maxBytesRequired: true,
    maxFile: 10_000_000,
  });
  match((await desk.run([...login("plain"), "init"])).err, /account needs JetStream/);
  match(
    (await desk.run([...login("viewer"), "init"])).err,
    /cannot create FLEET_COMMANDS: .* publish to \$JS\.API\.STREAM\.CREATE/,
  );
  match(
    (await fleet("init", "--subjects", "c.{{name()}}", "all.>")).out,
    /Created FLEET_COMMANDS: c.>, all.>, .* up to 4.0 MiB\n.* up to 1.0 MiB/,
  );
  const added = await fleet("add", "a", "b", "c");
  deepEqual([added.code, added.out], [1, "Added 2 devices\n"]);
  match(added.err, /cannot add c: .*raise max_consumers/);
});

slowTest(
  "a repeated init reaches consumers and devices, and other consumers are no devices",
  async (t) => {
    const { fleet, js, device } = await office(t);
    await fleet("init", "a");
    const running = await device("a");
    await js.consumer("FLEET_COMMANDS", "audit");
    await js.nc.request("commands.a.valve", "close", PATIENT);
    await fleet("init", "--max-age", "1s", "--subjects", "commands.{{name()}}.>", "all.>");
    await until("a discard", () =>
      JSON.stringify(running.inner.fleet.devices?.view(1)).includes('"max_age":1'),
    );
    match((await fleet()).out, /^1 online, 0 offline\n[^]*other settings/);
    match((await fleet("add", "a")).out, /Updated the consumers of 1 device/);
    doesNotMatch((await fleet()).out, /other settings/);
  },
);

slowTest("--no-answer is suggested only for a device that reports the need", async (t) => {
  const { fleet, device, desk, login } = await office(t);
  await fleet("init", "a", "b");
  (await device("a")).subscribe("commands.a.>", () => {});
  const site = await device("b", { mqtt: true });
  const lamp = await connectAsync(site.mqttUrl, { protocolVersion: 4, reconnectPeriod: 0 });
  t.after(() => lamp.endAsync(true));
  await lamp.subscribeAsync("commands/b/lamp", { qos: 0 });

  const slow = desk.start([...login("office"), "request", "*", "update", "", "--id", "slow"]);
  await slow.says("waits for a program");
  doesNotMatch(slow.err + (await fleet("result", "slow")).err, /--no-answer/);
  const mixed = desk.start([...login("office"), "request", "*", "lamp", "ON"]);
  await mixed.says("with --no-answer, but only to b\n");
});

slowTest("serve gives the device list and metrics on 127.0.0.1", async (t) => {
  const { hub, fleet, device, desk, login } = await office(t);
  await fleet("init", "a", "b");
  await device("a");
  const serving = desk.start([...login("office"), "serve", "--port", "0", "--timeout", "10s"]);
  await serving.says("/metrics");
  const url = /http:\/\/127\.0\.0\.1:\d+/.exec(serving.out)?.[0];
  const get = async (path: string) => (await fetch(url + path)).text();
  const metrics = await get("/metrics");
  match(metrics, /^frond_fleet_complete 1$/m);
  match(metrics, /^frond_device_up\{name="a"\} 1\nfrond_device_up\{name="b"\} 0$/m);
  match(await get("/"), /<body data-fleet/);
  const { rows, online } = JSON.parse(await get("/ui/api/devices?q=offline"));
  deepEqual([online, rows.length, rows[0].status], [1, 1, "Offline, never seen"]);
  await hub.stop();
  await until("the hub to be missed", async () =>
    /^frond_fleet_complete 0$/m.test(await get("/metrics")),
  );
  doesNotMatch(await get("/metrics"), /frond_device_up/);
  serving.signal("SIGTERM");
  equal((await serving.ended).code, 0);
});

slowTest(
  "the list, the page and the metrics warn about the hub, and the exit code stays",
  async (t) => {
    const { hub, fleet, device, desk, login, js } = await office(t);
    await fleet("init", "a");
    await device("a");
    await js.ok("STREAM.CREATE.READINGS", { name: "READINGS", subjects: ["telemetry.>"] });
    await js.nc.request("telemetry.a.level", "1");
    hub.inner.runs.possibleLoss = "Messages may be missing";
    const { code, out, err } = await fleet();
    equal(code, 0);
    match(err, /warning: The hub has stopped uncleanly\. Messages may be missing/);
    match(err, /^READINGS holds (less than a minute|\d+ minutes?) of readings/m);
    match(out, /\na .*\n$/);
    const serving = desk.start([...login("office"), "serve", "--port", "0", "--timeout", "10s"]);
    await serving.says("/metrics");
    const url = /http:\/\/127\.0\.0\.1:\d+/.exec(serving.out)?.[0];
    const get = async (path: string) => (await fetch(url + path)).text();
    match(
      await get("/metrics"),
      /frond_fleet_problem\{code="hub_unclean_stop"[^]*^frond_fleet_readings_span_seconds \d/m,
    );
    match(await get("/ui/api/devices"), /hub_unclean_stop.*"retention":\{"span"/);
  },
);

slowTest(
  "the doctor names a missing consumer or permission, and leaves the device alone",
  async (t) => {
    const { hub, fleet, device, desk } = await office(t);
    await fleet("init", "a", "mute");
    const running = await device("a");
    const doctor = (user: string) => {
      const url = hub.leafUrl.replace("//", `//${user}:p@`);
      writeFileSync(
        join(desk.home, "d.conf"),
        `server_name: ${user}\nleafnodes { remotes: [{ url: "${url}", fleet: true }] }`,
      );
      return desk.run(["doctor", "-q", "-c", "d.conf"]);
    };
    const healthy = await doctor("a");
    equal(healthy.code, 0);
    doesNotMatch(healthy.out, /fleet\.result/);
    deepEqual([running.remotes.list()[0]?.flaps, (await hub.fleet.list()).length], [0, 1]);
    const unknown = await doctor("b");
    match(unknown.out, /error: the hub shows no consumer b [^]*frond fleet add b/);
    doesNotMatch(unknown.out, /electing/);
    match(
      (await doctor("mute")).out,
      /error: .* permission to publish to \$JS\.ACK\.FLEET_COMMANDS\.mute\.>[^]*publish to fleet\.status\.mute[^]*publish to fleet\.result\.mute/,
    );
    match((await doctor("nobody")).out, /warning: the hub could not be asked/);
  },
);

slowTest("the doctor fails for a missing results stream only with requests_only", async (t) => {
  const { hub, fleet, desk } = await office(t, { maxStreams: 2 });
  await fleet("init", "a");
  const url = hub.leafUrl.replace("//", "//a:p@");
  for (const isStrict of [false, true]) {
    writeFileSync(
      join(desk.home, "d.conf"),
      `leafnodes { remotes: [{ url: "${url}", fleet { requests_only: ${isStrict} } }] }`,
    );
    const { code, out } = await desk.run(["doctor", "-q", "-c", "d.conf"]);
    match(out, /no stream that stores fleet\.result\.a\.>[^]*creates FLEET_RESULTS/);
    equal(code, isStrict ? 1 : 0);
  }
});

slowTest(
  "request prints the answer, and an interrupted one stays in place until it is cancelled",
  async (t) => {
    const { fleet, device, desk, login } = await office(t);
    await fleet("init", "a", "b");
    (await device("a")).subscribe("commands.a.valve", (m) =>
      m.respond(`${m.string()}d\n\u001b[2J`),
    );
    const single = await fleet("request", "a", "valve", "close");
    deepEqual([single.code, single.out], [0, "closed\n\\x1b[2J\n"]);
    const waiting = desk.start([
      ...login("office"),
      "request",
      "*",
      "valve",
      "close",
      "--id",
      "shut",
    ]);
    await waiting.says("1 done, 1 waiting");
    waiting.signal("SIGINT");
    const { code, err } = await waiting.ended;
    equal(code, 130);
    match(err, /frond fleet result shut/);
    const read = await fleet("result", "shut", "--json");
    deepEqual(
      [
        read.code,
        ...JSON.parse(read.out).map(({ name, state, answer, error }: Record<string, unknown>) => [
          name,
          state,
          answer,
          error,
        ]),
      ],
      [1, ["a", "done", "closed\n\u001b[2J", null], ["b", "waiting", null, null]],
    );
    match(
      (await fleet("cancel", "shut")).out,
      /\na +done +closed.*\\x1b\[2J\nb +cancelled .*\n1 done, 1 cancelled\n$/,
    );
    match((await fleet("prune")).out, /^Deleted 2 commands/);
  },
);

slowTest("problems come with their remedies, and leave the exit code at 0", async (t) => {
  const { fleet, js, device } = await office(t);
  await fleet("init");
  await device("a");
  await js.nc.request("fleet.status.planted", '{"stream":"S","seq":1}', PATIENT);
  await js.nc.request("commands.all.stop", "", PATIENT);
  const [table, json] = await Promise.all([fleet(), fleet("--json")]);
  match(table.out, /\na .*has not been added.*\n$/);
  match(table.err, /frond fleet add NAME.*\n.*commands\.all\.stop.*frond fleet forget/);
  deepEqual(
    [
      table.code,
      json.code,
      JSON.parse(json.out)[0].problems.map(({ code }: { code: string }) => code),
    ],
    [0, 0, ["not_added", "stray_commands"]],
  );
});

slowTest("the list prints a problem that a device reports, with its remedy", async (t) => {
  const { fleet, js } = await office(t);
  const manager = new FleetManager(js.nc, PATIENT);
  await manager.init();
  await manager.add("a");
  const problems = [{ code: "readings_waiting", text: "keeps 5 messages on telemetry.level" }];
  await js.nc.request("fleet.status.a", JSON.stringify({ version: 1, problems }), PATIENT);
  const { out, err } = await fleet("--timeout", "60s");
  match(out, /\na .*keeps 5 messages on telemetry\.level/);
  match(err, /login may publish the subject/);
});

slowTest("a request fails with its script, and is not begun after its deadline", async (t) => {
  const { js, device, desk } = await office(t);
  const manager = new FleetManager(js.nc, PATIENT);
  await manager.init();
  await manager.add("a");
  const server = await device("a");
  const scripts = {
    works: "echo ok",
    fails: "echo bad >&2; exit 3",
    killed: "kill -9 $$",
    large: "yes | head -c 2000000",
    slow: "sleep 2",
  };
  for (const [name, text] of Object.entries(scripts))
    writeFileSync(join(desk.home, name), `#!/bin/sh\n${text}\n`, { mode: 0o755 });
  await desk
    .start(["-s", server.clientUrl, "reply", "commands.a.*", "--command", "./{{2}}"])
    .says("Listening");
  const ask = async (subject: string, options = {}) => {
    const [row] = await manager.results((await manager.request("a", subject, "", options)).id, {
      wait: true,
    });
    return [row?.state, row?.error_code, row?.truncated ?? row?.answer];
  };
  deepEqual(
    await Promise.all(["works", "fails", "killed", "missing", "large"].map((name) => ask(name))),
    [
      ["done", undefined, "ok\n"],
      ["failed", "3", "bad\n"],
      ["failed", "137", ""],
      ["failed", "127", ""],
      ["done", undefined, 2_000_000],
    ],
  );
  await manager.request("a", "slow");
  match(String((await ask("works", { ttl: 1000 }))[0]), /expired/);
  const ordinary = await (await server.connect()).request("commands.a.fails", "", PATIENT);
  deepEqual([ordinary.string(), ordinary.headers], ["bad\n", undefined]);
});

for (const when of ["while the device is down", "after its request was repeated"])
  slowTest(`a script that ends ${when} runs once`, async (t) => {
    const { js, hub, desk } = await office(t);
    const manager = new FleetManager(js.nc, PATIENT);
    await manager.init();
    await manager.add("a");
    const [port = 0] = await reservePorts(1);
    const remotes = [{ url: hub.leafUrl, user: "a", password: "p", fleet: {} }];
    const options = { port, storeDir: directory(), leafnodes: { remotes } };
    const { server } = await start(t, options);
    const script = "echo run >> runs; until [ -e go ]; do sleep 0.1; done; cat runs; exit 3";
    const reply = desk.start([
      "-s",
      server.clientUrl,
      "reply",
      "commands.a.*",
      "--command",
      `sh -c '${script}'`,
    ]);
    const endScript = (): void => writeFileSync(join(desk.home, "go"), "");
    t.after(endScript);
    const isDown = when.endsWith("down");
    const first = await manager.request("a", "upgrade", "", { attempts: isDown ? 1 : 3 });
    await reply.says("Received");
    await server.stop();
    await reply.says("Disconnected");
    if (isDown) {
      endScript();
      await reply.says("exit status 3");
    }
    const restarted = (await start(t, options)).server;
    if (!isDown) {
      const observer = await restarted.connect();
      await new Promise((callback) => void observer.subscribe("commands.a.*", { callback }));
    }
    endScript();
    const next = await manager.request("a", "upgrade");
    const rows = await Promise.all(
      [first, next].map(({ id }) => manager.results(id, { wait: true })),
    );
    deepEqual(
      rows.flat().map(({ answer }) => answer),
      ["run\n", "run\nrun\n"],
    );
  });

slowTest("names and payloads come from files and from standard input", async (t) => {
  const { fleet, js, desk, login } = await office(t);
  await fleet("init");
  writeFileSync(join(desk.home, "names.txt"), "\uFEFFa\r\nb\r\n\r\n");
  equal((await fleet("add", "--names", "names.txt", "c\r")).out, "Added 3 devices\n");
  const comma = await fleet("add", "d,e");
  match(comma.err + comma.out, /"d,e" is one name.*\nAdded 1 device\n/);
  const send = [...login("office"), "request", "--no-wait"];
  equal(
    (await desk.run([...send, "--names", "names.txt", "plan", "--file", "-"], {}, "1\n2\n")).code,
    0,
  );
  const { message } = await js.ok("STREAM.MSG.GET.FLEET_COMMANDS", {
    last_by_subj: "commands.b.plan",
  });
  equal(atob((message as { data: string }).data), "1\n2\n");
  match(
    (await desk.run([...send, "a", "plan", "body", "--file", "names.txt"])).err,
    /either a body or --file/,
  );
  const loop = [
    "-c",
    'while read -r name; do "$@" "$name" plan; done < names.txt',
    "sh",
    process.execPath,
    FROND,
    "--no-context",
    ...send,
  ];
  writeFileSync(join(desk.home, "names.txt"), "a\nb\n");
  const { stdout, stderr } = await promisify(execFile)("sh", loop, { cwd: desk.home });
  match(stdout + stderr, /^\w+\n\w+\n.*empty payload.*--file -/);
});

slowTest("an empty name is an error, and a column header causes a warning", async (t) => {
  const { fleet, desk } = await office(t);
  await fleet("init");
  for (const args of [
    ["add", ""],
    ["add", " \r"],
    ["init", ""],
    ["request", "", "valve"],
  ]) {
    const { code, err } = await fleet(...args);
    equal(code, 1);
    match(err, /"" cannot name a device/);
  }
  const mixed = await fleet("add", "a", "");
  match(mixed.err + mixed.out, /skipped an empty name\nAdded 1 device/);
  writeFileSync(join(desk.home, "names.csv"), '\uFEFF"Name";\r\nb;\r\n');
  const headed = await fleet("add", "--names", "names.csv");
  match(headed.err + headed.out, /"Name", looks like a column header.*\nAdded 2 devices/);
  writeFileSync(join(desk.home, "names.csv"), "# name\ndevice-1\nname\n");
  equal((await fleet("add", "--names", "names.csv")).err, "");
});

test("spare devices cause no output on standard error", async (t) => {
  const { fleet, js } = await office(t);
  await fleet("init", "--max-age", "1s", "drawer", "unused");
  await js.nc.request("fleet.status.drawer", '{"version":1}', PATIENT);
  const listed = await until("the device to be away for too long", async () => {
    const ended = await fleet();
    return ended.out.includes("may have removed commands") && ended;
  });
  deepEqual([listed.code, listed.err], [1, ""]);
});

test("a file of names is read as editors and spreadsheets save it", () => {
  const wide = Buffer.from("\uFEFFa\r\nö\r\n", "utf16le");
  for (const file of [
    "a\rö",
    "# site 1\n a \n\nö\n",
    '"a";;\n;;\nö,\n',
    wide,
    Buffer.from(wide).swap16(),
  ])
    deepEqual(namesInFile(Buffer.from(file), "f"), ["a", "ö"]);
  throws(() => namesInFile(Buffer.from("a\nb,north\n"), "f"), /f:2: .*several columns/);
  throws(() => namesInFile(Buffer.from("ö", "latin1"), "f"), /UTF-8/);
});
