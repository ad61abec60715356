/** Signals on Windows, simulated by a Node that reports that platform. */
import { deepEqual, equal, match } from "node:assert/strict";
import { test } from "node:test";
import { run, ServerProcess } from "./server-process.ts";

const LOCAL = ["-a", "127.0.0.1", "-p", "-1"];
const WINDOWS = [
  "--import",
  'data:text/javascript,Object.defineProperty(process, "platform", { value: "win32" })',
];

test("--signal refuses what Windows cannot deliver, and warns before it ends a server", async (t) => {
  const server = ServerProcess.start(t, LOCAL);
  await server.ready();
  const signal = (name: string) => run(["--signal", `${name}=${server.pid}`], server.dir, WINDOWS);
  for (const name of ["reload", "reopen", "ldm"]) {
    const { code, err } = signal(name);
    equal(code, 1);
    match(err, new RegExp(`signal "${name}" is not available on Windows: \\w+`));
  }
  const { code, err } = signal("quit");
  equal(code, 0);
  match(err, /without a shutdown.*Ctrl\+C/);
  await server.logged(/Trapped "interrupt"/);
  deepEqual(server.text.match(/Trapped "[^"]*"/g), ['Trapped "interrupt"']);
});

test("a server shuts down when its console window closes", async (t) => {
  const server = ServerProcess.start(t, LOCAL, null, undefined, WINDOWS);
  await server.ready();
  server.signal("SIGHUP");
  equal(await server.exited(), 0);
});
