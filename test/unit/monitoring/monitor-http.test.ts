import assert from "node:assert/strict";
import dns from "node:dns/promises";
import { request } from "node:http";
import { request as secureRequest } from "node:https";
import { syncBuiltinESMExports } from "node:module";
import { connect } from "node:net";
import { test, type TestContext } from "node:test";
import type { LogLevel } from "../../../src/core/index.ts";
import type { MonitorState } from "../../../src/monitoring/index.ts";
import {
  type Monitor,
  type MonitorOptions,
  startMonitor,
} from "../../../src/server/monitor/monitor-server.ts";
import { buildServerTls } from "../../../src/transports/node/index.ts";
import { Slices } from "../../../src/server/sliced-tasks.ts";
import { StartError } from "../../../src/runtime/start-error.ts";
import { Fixture } from "./fixtures.ts";
import { issue, saved } from "../transports/x509.ts";
import { reservePorts } from "../../support/ports.ts";
import { slowTest } from "../../support/slow.ts";

interface Started extends Monitor {
  readonly lines: string[];
  readonly state: MonitorState;
}

async function start(t: TestContext, changes: Partial<MonitorOptions> = {}): Promise<Started> {
  const lines: string[] = [];
  const { state } = new Fixture();
  const monitor = await startMonitor({
    host: "127.0.0.1",
    port: -1,
    tls: null,
    basePath: "",
    slices: new Slices(
      () => 1024 * 1024,
      (error) => lines.push(`error ${String(error)}`),
    ),
    requests: state.requests,
    maxConnections: () => 0,
    limits: () => state.engine.options.bounds,
    hosts: () => [],
    state: () => state,
    log: (level: LogLevel, text: string) => {
      lines.push(`${level} ${text}`);
    },
    ...changes,
  });
  t.after(() => monitor.close());
  return { ...monitor, lines, state };
}

interface Answer {
  readonly status: number;
  readonly headers: Readonly<Record<string, string | string[] | undefined>>;
  readonly body: string;
}

function ask(port: number, path: string, method = "GET", headers = {}): Promise<Answer> {
  return new Promise((resolve, reject) => {
    request({ host: "127.0.0.1", port, path, method, headers, agent: false }, (response) => {
      let body = "";
      response.setEncoding("utf8");
      response.on("data", (chunk: string) => (body += chunk));
      response.on("end", () => {
        resolve({ status: response.statusCode ?? 0, headers: response.headers, body });
      });
    })
      .on("error", reject)
      .end();
  });
}

test("the monitor says where it listens and answers JSON with its headers", async (t) => {
  const monitor = await start(t);
  assert.deepEqual(monitor.lines, [`notice Starting http monitor on 127.0.0.1:${monitor.port}`]);
  const reply = await ask(monitor.port, "/varz");
  assert.equal(reply.status, 200);
  assert.equal(reply.headers["content-type"], "application/json");
  assert.equal(reply.headers["access-control-allow-origin"], "*");
  assert.equal(Number(reply.headers["content-length"]), Buffer.byteLength(reply.body));
  assert.ok(reply.body.startsWith('{\n  "server_id": "NSERVER",\n'));
  assert.deepEqual([...monitor.state.requests], [["/varz", 1]]);
});

const OWN_PATHS = ["/fleetz", "/linkz", "/explainz?subject=a"];

test("a page of another origin cannot read Frond's own endpoints", async (t) => {
  const { port } = await start(t);
  for (const path of OWN_PATHS) {
    const { status, headers } = await ask(port, path, "GET", { Origin: "https://other.example" });
    assert.deepEqual(
      [path, status, headers["access-control-allow-origin"]],
      [path, 200, undefined],
    );
  }
});

test("a loopback port serves its own endpoints and the dashboard only under known names", async (t) => {
  const options: Partial<MonitorOptions> = {
    hosts: () => ["ops.test"],
    dashboard: (path, _, response) => path.startsWith("/ui") && Boolean(response.end()),
  };
  const own = [...OWN_PATHS, "/%66leetz", "/ui/", "/ui/api/events"];
  const statuses = async (port: number, paths: string[], headers: object) => {
    const answers = await Promise.all(paths.map((path) => ask(port, path, "GET", headers)));
    return [...new Set(answers.map(({ status }) => status))];
  };
  const foreign = { Host: "other.example:8222", "X-Forwarded-Host": "localhost" };
  const { port } = await start(t, options);
  assert.deepEqual(await statuses(port, own, foreign), [403]);
  assert.deepEqual(await statuses(port, ["/healthz", "/metrics", "/varz", "/"], foreign), [200]);
  for (const headers of [
    { Host: "localhost:1" },
    { Host: "[::1]:1" },
    { Host: "ops.test" },
    { ...foreign, "Sec-Fetch-Site": "same-origin" },
    { ...foreign, "Sec-Fetch-Site": "none", "Sec-Fetch-Mode": "navigate" },
  ])
    assert.deepEqual(await statuses(port, own, headers), [200], JSON.stringify(headers));
  const open = await start(t, { ...options, host: "0.0.0.0" });
  assert.deepEqual(await statuses(open.port, own, foreign), [200]);
});

test("a loopback port knows the name that it is bound to", async (t) => {
  const { mock } = t.mock.method(dns, "lookup", () =>
    Promise.resolve([{ address: "127.0.0.1", family: 4 }]),
  );
  syncBuiltinESMExports();
  t.after(() => {
    mock.restore();
    syncBuiltinESMExports();
  });
  const { port } = await start(t, { host: "pump.test" });
  assert.equal((await ask(port, "/linkz", "GET", { Host: `pump.test:${port}` })).status, 200);
  assert.equal((await ask(port, "/linkz", "GET", { Host: "other.test" })).status, 403);
});

test("all methods get the same response, and HEAD has no body", async (t) => {
  const { port } = await start(t);
  assert.equal((await ask(port, "/healthz", "POST")).body, '{"status":"ok"}');
  const head = await ask(port, "/healthz", "HEAD");
  assert.deepEqual([head.status, head.body, head.headers["content-length"]], [200, "", "15"]);
});

test("what is unknown is a plain 404, what does not parse a plain 400", async (t) => {
  const { port } = await start(t);
  const missing = await ask(port, "/varz/");
  assert.deepEqual([missing.status, missing.body], [404, "404 page not found\n"]);
  assert.equal(missing.headers["x-content-type-options"], "nosniff");
  const bad = await ask(port, "/connz?subs=%22");
  assert.equal(bad.status, 400);
  assert.equal(
    bad.body,
    String.raw`Error decoding boolean for 'subs': strconv.ParseBool: parsing "\"": invalid syntax`,
  );
  assert.equal((await ask(port, "/%zz")).status, 404);
});

test("a host in the request line and malformed parameters are ignored", async (t) => {
  const { port } = await start(t);
  assert.equal((await ask(port, "http://h:1/healthz")).body, '{"status":"ok"}');
  for (const query of ["limit=1;offset=x", "subs=%zz", "subs=%2", "a;b&limit=%"]) {
    assert.equal((await ask(port, `/connz?${query}`)).status, 200, query);
  }
  assert.equal((await ask(port, "/connz?a;b&subs=x")).status, 400);
});

test("headers that are too long are refused", async (t) => {
  const { port, state } = await start(t);
  const answer = (length: number): Promise<string> =>
    new Promise((resolve, reject) => {
      const socket = connect(port, "127.0.0.1");
      socket.once("data", (data: Buffer) => {
        resolve(data.toString("latin1", 0, 12));
        socket.destroy();
      });
      socket.once("error", reject);
      socket.write(`GET / HTTP/1.1\r\nHost: x\r\nX: ${"x".repeat(length)}\r\n\r\n`);
    });
  assert.equal(await answer(60 * 1024), "HTTP/1.1 200");
  assert.equal(await answer(64 * 1024), "HTTP/1.1 431");
  assert.deepEqual(
    [...state.engine.limits.reached].map(({ bound }) => bound),
    ["http_headers"],
  );
});

test("errors that Node answers by itself say nosniff too", async (t) => {
  const { port } = await start(t);
  for (const headers of ["", "Host: x\r\nExpect: more\r\n"]) {
    const socket = connect(port, "127.0.0.1").end(`GET / HTTP/1.1\r\n${headers}\r\n`);
    assert.match((await socket.toArray()).join(""), /^HTTP\/1.1 4.*nosniff/s);
  }
});

test("with a base path, endpoints are served only below it", async (t) => {
  const { port } = await start(t, { basePath: "/a//b/" });
  assert.equal((await ask(port, "/a/b/varz")).status, 200);
  assert.equal((await ask(port, "/a/b")).headers["content-type"], "text/html; charset=utf-8");
  for (const path of ["/varz", "/", "/a/b/", "/a/bvarz", "/a/b/b/varz"]) {
    assert.equal((await ask(port, path)).status, 404, path);
  }
});

test("a port in use is a start error with the reference's text", async (t) => {
  const { port } = await start(t);
  await assert.rejects(start(t, { port }), (error) => {
    assert.ok(error instanceof StartError);
    assert.equal(error.code, "PORT_IN_USE");
    assert.equal(
      error.message,
      `Can't start monitoring: can't listen to the monitor port: listen tcp 127.0.0.1:${port}: bind: address already in use`,
    );
    return true;
  });
});

test("a failing healthz is logged", async (t) => {
  const monitor = await start(t);
  const reply = await ask(monitor.port, "/healthz?stream=s");
  assert.equal(reply.status, 400);
  assert.equal(
    monitor.lines[1],
    'warn Healthcheck failed: ""account" must not be empty when checking stream health"',
  );
});

test("closing ends idle connections and frees the port", async (t) => {
  const [port = 0] = await reservePorts(1);
  const monitor = await start(t, { port });
  const socket = connect(monitor.port, "127.0.0.1");
  await new Promise((resolve) => socket.once("connect", resolve));
  const ended = new Promise((resolve) => socket.once("close", resolve));
  socket.on("error", () => {});
  await monitor.close();
  await ended;
  const again = await start(t, { port: monitor.port });
  assert.equal(again.port, monitor.port);
});

test("a path that is not clean is redirected to the one that is", async (t) => {
  const { port } = await start(t);
  for (const [path, to] of [
    ["//varz?x=1", "/varz?x=1"],
    ["/a/../connz", "/connz"],
    ["/./", "/"],
  ] as const) {
    const reply = await ask(port, path);
    assert.deepEqual([reply.status, reply.headers["location"]], [307, to]);
  }
});

slowTest("over TLS it answers without a client certificate, and logs what is no TLS", async (t) => {
  const files = saved(issue({ subject: "/CN=localhost" }));
  const tls = buildServerTls({
    ...files,
    caFile: null,
    certs: [],
    verify: true,
    verifyAndMap: false,
    insecure: false,
    cipherSuites: [],
    curvePreferences: [],
    minVersion: null,
    pinnedCerts: [],
  });
  const monitor = await start(t, { tls: () => tls });
  assert.deepEqual(monitor.lines, [`notice Starting https monitor on 127.0.0.1:${monitor.port}`]);
  const status = await new Promise((resolve, reject) => {
    const to = { host: "127.0.0.1", port: monitor.port, path: "/linkz", agent: false };
    // DNS rebinding cannot pass TLS, so any name reaches Frond's own endpoints.
    secureRequest(
      { ...to, headers: { Host: "ops.test" }, rejectUnauthorized: false },
      (response) => {
        response.resume();
        resolve(response.statusCode);
      },
    )
      .on("error", reject)
      .end();
  });
  assert.equal(status, 200);
  await assert.rejects(ask(monitor.port, "/varz"));
  assert.match(
    monitor.lines[1] ?? "",
    /^error monitoring: http: TLS handshake error from 127\.0\.0\.1:\d+: /,
  );
  const silent = connect(monitor.port, "127.0.0.1")
    .on("error", () => {})
    .resume();
  await new Promise((resolve) => silent.once("close", resolve));
  const reached = [...monitor.state.engine.limits.reached].map(({ bound }) => bound);
  assert.deepEqual(reached, ["http_header_timeout"]);
});

const AHEAD = "GET /varz HTTP/1.1\r\nHost: x\r\n\r\n";

test("pipelined requests share a response that was built after the last one arrived", async (t) => {
  let looks = 0;
  const { state: shared } = new Fixture();
  const monitor = await start(t, {
    requests: shared.requests,
    state: () => (looks++, shared),
  });
  const socket = connect(monitor.port, "127.0.0.1");
  t.after(() => socket.destroy());
  socket.write(AHEAD.repeat(50));
  let text = "";
  for await (const chunk of socket) {
    text += String(chunk);
    if (text.split('"server_id"').length === 51 && text.endsWith("}")) break;
  }
  assert.ok(looks < 10, `${looks} looks at the server`);
  assert.equal(shared.requests.get("/varz"), 50);
});

test("a connection with too many pipelined requests is closed", async (t) => {
  const monitor = await start(t);
  const socket = connect(monitor.port, "127.0.0.1");
  socket.on("error", () => {});
  const closed = new Promise((resolve) => socket.once("close", resolve));
  socket.resume();
  socket.write(AHEAD.repeat(5000));
  await closed;
  assert.ok((monitor.state.requests.get("/varz") ?? 0) < 1000);
});

test("the response to a malformed request has the nosniff header", async (t) => {
  const socket = connect((await start(t)).port, "127.0.0.1");
  socket.write("NONSENSE\r\n\r\n");
  assert.match((await socket.toArray()).join(""), /^HTTP\/1.1 400 .*nosniff/s);
});
