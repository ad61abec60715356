/** The image that the Dockerfile builds, with the settings of Compose files. `bash .ci/run image` builds it first. */
import { deepEqual, doesNotMatch, equal, match, ok, rejects } from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdirSync } from "node:fs";
import { test, type TestContext } from "node:test";
import { jetstreamManager, StorageType } from "@nats-io/jetstream";
import {
  createAccount,
  createOperator,
  createUser,
  encodeOperator,
  encodeUser,
  fmtCreds,
} from "@nats-io/jwt";
import { connect } from "@nats-io/transport-node";
import { startServer } from "../../src/server/index.ts";
import { FaultProxy } from "../../src/testing/index.ts";
import { directory } from "../../src/testing/servers/directory.ts";
import { reservePorts } from "../support/ports.ts";
import { referencePath } from "../support/reference.ts";
import { PATIENT, until } from "../support/until.ts";
import {
  becomesHealthy,
  Container,
  file,
  folderOf,
  noImage,
  type Service,
  volume,
} from "./container.ts";

const options = { skip: noImage };
const [port = 0, hubPort = 0, closedPort = 0] = await reservePorts(3);
const servers = `127.0.0.1:${port}`;
const PORT_FLAGS = ["-a", "127.0.0.1", "-p", String(port)];
const [NAMED, ALPINE] = [["-c", "/leaf.conf"], "/etc/nats/nats-server.conf"] as const;
const OWN = "/etc/frond/server.conf";
const CHECK_OFTEN = "--health-interval=1s";
const READINGS = ["1", "2", "3"];
const user = createUser();
const CREDS = file(
  Buffer.from(fmtCreds(await encodeUser("site", user, createAccount()), user)).toString(),
);

const config = (...lines: string[]) => file([`listen: "${servers}"`, ...lines].join("\n"));
const store = (path: string) => `jetstream { store_dir: "${path}" }`;
const remote = (more = "", to = hubPort) =>
  `leafnodes { remotes [{ url: "nats://127.0.0.1:${to}", spool { subjects: ["readings"] }, ${more} }] }`;
const start = (t: TestContext, service: Service) =>
  new Container(t, service).logs("Server is ready");

/** Runs a container for one action, and returns its log. */
async function during(
  t: TestContext,
  service: Service,
  ...actions: (() => Promise<void>)[]
): Promise<string> {
  const container = await start(t, service);
  for (const action of actions) await action();
  equal(await container.stop(), 0);
  return container.log;
}

/** Stores a message, which must get this sequence number. The first one creates the stream. */
const stores = (sequence: number) => async (): Promise<void> => {
  const client = await connect({ servers, reconnect: false });
  const manager = await jetstreamManager(client, PATIENT);
  if (sequence === 1) await manager.streams.add({ name: "METERS", subjects: ["meters"] });
  equal((await manager.jetstream().publish("meters")).seq, sequence);
  await client.close();
};

async function spools(readings = READINGS): Promise<void> {
  const sensor = await connect({ servers, reconnect: false });
  for (const reading of readings) sensor.publish("readings", reading);
  await sensor.drain();
}

/** Starts the hub, and returns the action that waits for the spooled readings there. */
async function hubReceives(t: TestContext): Promise<() => Promise<void>> {
  const hub = await startServer({ port: -1, leafnodes: { host: "127.0.0.1", port: hubPort } });
  t.after(() => hub.stop());
  const [office, received] = [await hub.connect(), [] as string[]];
  office.subscribe("readings", { callback: (_, message) => void received.push(message.string()) });
  await office.flush();
  return async () => {
    await until("the readings", () => received.length >= READINGS.length);
    deepEqual(received, READINGS);
  };
}

function ownedBy(uid: number, folder = directory()): string {
  execFileSync("chown", ["-R", String(uid), folder]);
  return folder;
}

async function storeOfNatsServer(t: TestContext): Promise<string> {
  const [program, folder] = [referencePath("nats-server 2.15.4"), directory()];
  ok(program, "nats-server is missing");
  const server = spawn(program, [...PORT_FLAGS, "-js", "-sd", folder]);
  t.after(() => server.kill("SIGKILL"));
  let log = "";
  server.stderr.on("data", (chunk) => (log += chunk));
  await until("nats-server", () => log.includes("Server is ready"));
  await stores(1)();
  server.kill("SIGINT");
  await once(server, "exit");
  return folder;
}

test(
  "the default container passes the usual health checks, reloads and stops",
  options,
  async (t) => {
    const container = await start(t, { hasOwnNetwork: true, flags: [CHECK_OFTEN] });
    equal(await container.exec("stat", "-c", "%u", "/proc/1"), "1000\n");
    await becomesHealthy(container.name);
    await container.exec("wget", "-q", "--spider", "http://localhost:8222/healthz");
    await container.exec("nc", "-z", "localhost", "4222");
    await rejects(container.exec("nc", "-z", "localhost", "4223"), { code: 1 });
    match(
      await container.exec("sh", "-c", "printf 'PING\\r\\n' | nc localhost 4222"),
      /^INFO .*PONG/s,
    );
    const get = "printf 'GET /healthz HTTP/1.0\\r\\n\\r\\n' | nc localhost 8222";
    match(await container.exec("sh", "-c", get), /200 OK/);
    await container.exec("nats-server", "--signal", "reload");
    await container.logs("Reloaded server configuration");
    equal(await container.stop(), 0);
  },
);

test("a command sh -c writes a file, and its server receives the signals", options, async (t) => {
  const script = `echo 'listen: "${servers}"' >${ALPINE} && nats-server -c ${ALPINE}`;
  const container = await start(t, { command: ["sh", "-c", script], flags: [CHECK_OFTEN] });
  await becomesHealthy(container.name);
  await container.exec("/nats-server", "--signal", "reload");
  await container.logs("Reloaded server configuration");
  equal(await container.stop(), 0);
});

const NEW_VOLUMES: [at: string, flags: string[], user?: string][] = [
  ["/data", []],
  ["/data/jetstream", ["-sd", "/data"]],
  ["/data/jetstream", ["-sd", "/data/jetstream"]],
  ["/data/jetstream", ["-sd", "data"]],
  ["/tmp/nats/jetstream", []],
  ["/tmp/nats/jetstream", [], "4321"],
  ["/store", ["-sd", "store"], "0"],
];

for (const [at, flags, uid = "1000"] of NEW_VOLUMES)
  test(
    `a new volume at ${at} keeps the streams of user ${[uid, ...flags].join(" ")}`,
    options,
    async (t) => {
      const service = {
        command: [...PORT_FLAGS, "-js", ...flags],
        user: uid,
        mounts: { [at]: volume() },
      };
      await during(t, service, stores(1));
      await during(t, service, stores(2));
    },
  );

test("a leaf of the nats image finds its store and its credentials", options, async (t) => {
  const mounts = {
    "/leaf.conf": config(store("data"), remote('credentials: "site.creds"')),
    "/site.creds": CREDS,
    "/data": ownedBy(1000, await storeOfNatsServer(t)),
  };
  const receives = await hubReceives(t);
  const log = await during(t, { command: NAMED, mounts }, stores(2), spools, receives);
  match(log, /"data" means "\/data"/);
});

test(
  "certificates and an operator's file are found in /, also by the tools",
  options,
  async (t) => {
    const keys = directory();
    const request =
      "req -x509 -newkey ed25519 -nodes -subj /CN=localhost -keyout key.pem -out cert.pem";
    execFileSync("openssl", request.split(" "), { cwd: keys, stdio: "ignore" });
    const tls = 'tls { cert_file: "./keys/cert.pem", key_file: "keys/key.pem" }';
    const mounts = {
      "/leaf.conf": config(tls, 'operator: "operator.jwt"', "resolver: MEMORY"),
      "/operator.jwt": file(await encodeOperator("operator", createOperator())),
      "/keys": ownedBy(1000, keys),
    };
    const container = await start(t, { command: NAMED, mounts });
    await container.exec("nats-server", "-t", ...NAMED);
    await container.exec("frond", "doctor", ...NAMED);
  },
);

for (const [path, creds] of [
  ["data", "/data/site.creds"],
  ["./store", "/site.creds"],
] as const)
  test(
    `store_dir ${path} stays where the previous release had it, with ${creds}`,
    options,
    async (t) => {
      const files = {
        "/leaf.conf": config(store(path), remote('credentials: "site.creds"')),
        [creds]: CREDS,
      };
      const on = (data: string) => ({ command: NAMED, mounts: { "/data": data, ...files } });
      const [old, fresh] = [volume(), volume()];
      await during(t, { ...on(old), isOld: true }, stores(1), spools);
      await during(t, on(old), stores(2), await hubReceives(t));

      await during(t, on(fresh), stores(1));
      ok(existsSync(`${folderOf(fresh)}/${path}/jetstream`));
      await during(t, { ...on(fresh), isOld: true }, stores(2));
    },
  );

test("a store in /data stays beside one of nats-server, with a warning", options, async (t) => {
  const data = ownedBy(1000, await storeOfNatsServer(t));
  const at = (path: string) => ({
    command: NAMED,
    mounts: { "/leaf.conf": config(store(path)), "/data": data },
  });
  await during(t, at("/data/data"), stores(1), stores(2));
  match(await during(t, at("data"), stores(3)), /WRN.*"\/data\/data", not "\/data"/);
});

test("an empty store in /data stays beside a store of root, with a warning", options, async (t) => {
  const volumes = { "/data": volume(), "/store": await storeOfNatsServer(t) };
  const at = (path: string) => ({
    command: NAMED,
    mounts: { "/leaf.conf": config(store(path)), ...volumes },
  });
  await during(t, at("/data/store"));
  match(await during(t, at("store"), stores(1)), /WRN.*"\/data\/store", not "\/store"/);
});

for (const uid of ["1000", "0"])
  test(`with ${ALPINE}, the spool of user ${uid} outlives the container`, options, async (t) => {
    const service = { user: uid, mounts: { [ALPINE]: config(remote()), "/data": volume() } };
    await during(t, service, spools);
    await during(t, service, await hubReceives(t));
  });

test("a volume of root stops the start, with advice for user 1000", options, async (t) => {
  const data = `${directory()}/data`;
  mkdirSync(data);
  const ofNatsServer = {
    "/leaf.conf": config(store("store")),
    "/store": await storeOfNatsServer(t),
  };
  for (const [service, advice] of [
    [{ mounts: { [ALPINE]: config(remote()), "/data": data } }, /"chown -R 1000 \/data"/],
    [{ command: NAMED, mounts: ofNatsServer }, /"chown -R 1000 \/store"/],
    [{ command: [...PORT_FLAGS, "-js", "-sd", "/"] }, /"chown -R 1000 \/jetstream"/],
  ] as const) {
    const container = new Container(t, service);
    equal(await container.exited, 1);
    match(container.log, advice);
    doesNotMatch(container.log, /chown -R \S+ \/"/);
  }
});

test("frond service init accepts a new volume", options, async (t) => {
  const container = new Container(t, { command: ["frond", "service", "init", "."] });
  equal(await container.exited, 0, container.log);
});

test("a container works with a read-only root and without capabilities", options, async (t) => {
  const service = {
    mounts: { [OWN]: config(store("/data"), remote()), "/data": volume() },
    flags: ["--read-only", "--cap-drop=ALL", "--security-opt=no-new-privileges", CHECK_OFTEN],
  };
  const container = await start(t, service);
  match(await container.exec("cat", "/proc/1/status"), /^CapBnd:\s+0+$/m);
  await rejects(container.exec("touch", "/tmp/file"), /Read-only file system/);
  await becomesHealthy(container.name);
  await container.exec("nats-server", "--signal", "reload");
  await container.logs("Reloaded server configuration");
  await stores(1)();
  await spools();
  equal(await container.stop(), 0);
  await during(t, service, stores(2), await hubReceives(t));
});

for (const mebibytes of [128, 256])
  test(`a full memory stream leaves a container of ${mebibytes} MiB alive`, options, async (t) => {
    const flags = [`--memory=${mebibytes}m`, `--memory-swap=${mebibytes}m`];
    await during(t, { command: [...PORT_FLAGS, "-js"], flags }, async () => {
      const client = await connect({ servers, reconnect: false });
      const manager = await jetstreamManager(client, PATIENT);
      await manager.streams.add({ name: "CACHE", storage: StorageType.Memory });
      const payload = new Uint8Array(2 ** 16);
      let accepted = 0;
      await rejects(async () => {
        for (; ; accepted++) await manager.jetstream().publish("CACHE", payload);
      }, /insufficient resources/);
      equal((await manager.streams.info("CACHE")).state.messages, accepted);
      const share = (accepted * payload.length) / (mebibytes * 2 ** 20);
      ok(share > 1 / 8 && share <= 3 / 4, `the stream holds ${share} of the limit`);
      await client.close();
      await stores(1)();
    });
  });

test("a stop does not wait for a backlog, and loses none of it", options, async (t) => {
  const hub = await startServer({ port: -1, leafnodes: { host: "127.0.0.1", port: hubPort } });
  t.after(() => hub.stop());
  const line = await FaultProxy.start({ port: hubPort });
  t.after(() => line.close());
  const [office, received] = [await hub.connect(), new Set<string>()];
  office.subscribe("readings", {
    callback(_, message) {
      if (received.size === 0) line.stall();
      received.add(message.string());
    },
  });
  await office.flush();
  const [data, flags] = [volume(), ["--memory=128m"]];
  const dials = (to: number) => ({
    mounts: { [OWN]: config(remote("", to)), "/data": data },
    flags,
  });
  const backlog = Array.from({ length: 100_000 }, (_, n) => String(n).padEnd(120));
  await during(t, dials(closedPort), () => spools(backlog));
  await during(t, dials(line.port), async () => {
    await until("the first reading", () => received.size > 0);
  });
  ok(received.size < backlog.length, "the backlog had ended before the stop");
  await during(t, dials(hubPort), async () => {
    await spools(["next"]);
    await until("the next reading", () => received.has("next"));
  });
  deepEqual([...received], [...backlog, "next"]);
});

test("with the host's network, only root can open a port below 1024", options, async (t) => {
  const command = ["-p", "443"];
  for (const flags of [[], ["--cap-add=NET_BIND_SERVICE"]]) {
    const container = new Container(t, { command, flags });
    equal(await container.exited, 1);
    match(container.log, /permission denied/);
  }
  await during(t, { command, user: "root" });
  await during(t, { command, hasOwnNetwork: true });
});
