/** The check `origins` is worth only as much as its verdict and its faulty line. */
import { deepEqual, equal } from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { test, type TestContext } from "node:test";
import type { Outcome } from "./copy.ts";
import { Line } from "./line.ts";
import { regressionsOf } from "./verdict.ts";

const ALL = Array.from({ length: 20 }, (_, i) => i + 1);
const without = (number: number) => ALL.filter((other) => other !== number);

function outcome(stored: number[], delays: Record<number, number> = {}): Outcome {
  return {
    due: ALL,
    stored,
    delays: new Map(stored.map((n) => [n, delays[n] ?? 1])),
    hadStarted: true,
    error: "",
  };
}

test("after a restore any loss counts, and only a mirror with a cause may diverge", () => {
  const lossy = outcome(without(5));
  deepEqual(regressionsOf(lossy, { ...lossy, mustBeExact: true }), ["loses"]);
  const stopped = { ...outcome(without(20)), error: "the mirror has diverged" };
  deepEqual(regressionsOf(outcome(ALL), { ...stopped, hasDiverged: true }), []);
  deepEqual(regressionsOf(outcome(without(20)), stopped), ["stops"]);
});

test("a loss, a repeat and a stop count only if the previous release lacks them", () => {
  const flawed = { loses: without(5), repeats: [...ALL, 20], stops: without(20) };
  for (const [defect, stored] of Object.entries(flawed)) {
    deepEqual(regressionsOf(outcome(ALL), outcome(stored)), [defect]);
    deepEqual(regressionsOf(outcome(stored), outcome(stored)), []);
    deepEqual(regressionsOf(outcome(stored), outcome(ALL)), []);
  }
  deepEqual(regressionsOf(outcome(flawed.loses), outcome(flawed.stops)), ["stops"]);
});

test("a small loss of the previous release hides no large one", () => {
  deepEqual(regressionsOf(outcome(without(5)), outcome(ALL.slice(3))), []);
  deepEqual(regressionsOf(outcome(without(5)), outcome(ALL.slice(10))), ["loses"]);
});

test("a delay counts from 15 s more than that of the neighbouring messages", () => {
  const before = outcome(ALL, { 3: 40 });
  deepEqual(regressionsOf(before, outcome(ALL, { 2: 50, 15: 16 })), []);
  deepEqual(regressionsOf(before, outcome(ALL, { 3: 40, 15: 17 })), ["resumes later"]);
});

async function connection(t: TestContext) {
  const [line, server] = [new Line(), createServer()];
  await once(server.listen(0, "127.0.0.1"), "listening");
  const address = await line.to((server.address() as AddressInfo).port);
  const dial = () => connect(Number(address.split(":")[1]), "127.0.0.1").on("error", () => {});
  const dialler = dial();
  const [listener] = (await once(server, "connection")) as [Socket];
  t.after(() => [line, server].forEach((one) => one.close()));
  dialler.write("hello");
  await once(
    listener.on("error", () => {}),
    "data",
  );
  return { line, dial, dialler, listener };
}

const closed = (socket: Socket) => new Promise((resolve) => socket.resume().on("close", resolve));

test("a held line keeps the data, and delivers it in order afterwards", async (t) => {
  const { line, dialler, listener } = await connection(t);
  let isHeld = true;
  void line.hold(0.1).then(() => (isHeld = false));
  dialler.write("a");
  dialler.end("b");
  let text = "";
  listener.on("data", (chunk) => (text += isHeld ? "too early" : String(chunk)));
  await closed(listener);
  equal(text, "ab");
});

test("a reset of one end passes nothing more, and reaches the other end when it is over", async (t) => {
  const { line, dialler, listener } = await connection(t);
  let text = "";
  dialler.on("data", (chunk) => (text += String(chunk)));
  const reset = line.reset("listener", 0.1);
  listener.write("lost");
  await Promise.all([reset, closed(listener), closed(dialler)]);
  equal(text, "");
});
