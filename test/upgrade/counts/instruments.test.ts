/** The check of counts measures and judges correctly. */
import { deepEqual } from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { connect, createServer } from "node:net";
import { test } from "node:test";
import { directory } from "../../../src/testing/servers/directory.ts";
import { reservePorts } from "../../support/ports.ts";
import { judge } from "./compare.ts";
import { Line } from "./line.ts";
import { faultsOf } from "./links/verdict.ts";
import { planOf } from "./mirrors/plan.ts";
import { FIXED } from "./mirrors/scenarios.ts";
import { faultsOf as mirrorFaultsOf, idleFaultsOf } from "./mirrors/verdict.ts";
import { ENVIRONMENT, METER } from "./site.ts";

test("the meter counts each kind of write and sync once", () => {
  const program = `
    const fd = fs.openSync("a", "w");
    fs.writeSync(fd, "1");
    fs.writeSync(fd, Buffer.alloc(30), 10, 20);
    fs.writev(fd, [Buffer.alloc(100), Buffer.alloc(200)], () => fs.fdatasync(fd, () => {}));
    fs.writeFileSync("b", "x".repeat(4000));
    fs.promises.writeFile("c", Buffer.alloc(50000), { flush: true });
    fs.fsyncSync(fd);`;
  const options = { cwd: directory(), env: ENVIRONMENT, encoding: "utf8" } as const;
  const out = execFileSync(process.execPath, ["--import", METER, "-e", program], options);
  deepEqual(JSON.parse(out), { syncs: 3, "bytes written": 54_321 });
});

test("the line counts the bytes and round trips of an exchange", async (t) => {
  const [near = 0, far = 0] = await reservePorts(2);
  const echo = createServer((socket) => socket.pipe(socket)).listen(far, "127.0.0.1");
  const line = new Line();
  t.after(() => [line.close(), echo.close()]);
  await line.open(near, far);
  const client = connect(near, "127.0.0.1");
  for (const text of ["a", "b", "c"]) {
    client.write(text);
    await once(client, "data");
  }
  deepEqual([line.bytes, line.roundTrips], [6, 3]);
});

test("a median that rises by more than half fails, unless it stays within a listed rise", () => {
  const before = { half: 10, more: 10, listed: 10, beyond: 10, fresh: 0 };
  const after = { half: 15, more: 16, listed: 30, beyond: 31, fresh: 1 };
  const rises = ["listed", "beyond"].map((count) => ({ count, upTo: 30, reason: "" }));
  const lines = judge([before], [after, { ...before, half: 99 }, after], rises);
  deepEqual(
    lines.map((line) => line.split(" ")[0]),
    ["ok", "RISE", "listed", "RISE", "RISE"],
  );
});

test("a link fails if it is stuck, loses more, doubles its bytes, or is twice as late and 5 s later", () => {
  const before = { firstSeconds: { a: 2, b: 20 }, stuck: [], lost: 1, bytes: 100, dials: 1 };
  const faults = (change: object, old = {}) =>
    faultsOf({ ...before, ...old }, { ...before, ...change }).length;
  deepEqual(faults({ firstSeconds: { a: 7, b: 40 }, bytes: 200, dials: 3 }), 0);
  deepEqual(faults({ firstSeconds: { a: 7.1, b: 40.1 }, lost: 2, bytes: 201 }), 4);
  const stuck = { firstSeconds: { a: null, b: 20 }, stuck: ["a"] };
  deepEqual([faults(stuck), faults(stuck, stuck), faults({ bytes: 900 }, stuck)], [1, 1, 0]);
});

test("a mirror fails on a gap, a repeat, a warning, fewer copies or doubled bytes, and if it must finish and does not", () => {
  const before = {
    copied: 9,
    seconds: 5,
    goesOn: true,
    gaps: 0,
    repeats: 0,
    warnings: [],
    bytes: 100,
  };
  const faults = (change: object, mustFinish = true) =>
    mirrorFaultsOf(before, { ...before, ...change }, mustFinish).length;
  deepEqual(faults({ seconds: 50, bytes: 200 }), 0);
  deepEqual(faults({ gaps: 1, repeats: 1, warnings: ["stalled"], copied: 8, bytes: 201 }), 5);
  const unfinished = { seconds: null, goesOn: false };
  deepEqual([faults(unfinished), faults(unfinished, false), faults({ goesOn: false })], [1, 0, 1]);
});

test("a mirror must finish if its data fits into half of its time, unless the manual states a limit", () => {
  const mustFinish = (change: object) =>
    FIXED.slice(0, 1).every((one) => planOf({ ...one, ...change }).mustFinish);
  const contacts = { outage: "short contacts" };
  deepEqual([{}, contacts].map(mustFinish), [true, true]);
  const excused = [
    { load: 1.2 },
    { ...contacts, size: 1_000_000 },
    { ...contacts, retention: "workqueue" },
  ];
  deepEqual(excused.map(mustFinish), [false, false, false]);
});

test("idle sites fail on one more request or byte, an API error, or a missing message", () => {
  const before = { requests: 3, errors: 0, bytes: 100, missing: 0 };
  deepEqual(idleFaultsOf(before, before), []);
  deepEqual(idleFaultsOf({ ...before, bytes: 10_000 }, { ...before, bytes: 10_002 }), []);
  deepEqual(idleFaultsOf(before, { requests: 4, errors: 1, bytes: 101, missing: 1 }).length, 4);
});
