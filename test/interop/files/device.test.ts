/** Gives examples/fleet/files-device.sh its requests directly, with the real curl and gpgv. */
import { deepEqual, equal, match } from "node:assert/strict";
import { execFile, execFileSync } from "node:child_process";
import { createHash, randomBytes } from "node:crypto";
import { mkdirSync, readdirSync, readFileSync, utimesSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { gunzipSync } from "node:zlib";
import { directory } from "../../../src/testing/servers/directory.ts";
import { projectFile } from "../generated/manual.ts";
import { BadWebServer, makeKey, standIn, WITH_TOOLS } from "./equipment.ts";

const DATA = randomBytes(100_000);
const sumOf = (data: Buffer): string => createHash("sha256").update(data).digest("hex");

function signed(home: string, line: string): string {
  const env = { HOME: home, PATH: process.env["PATH"] };
  return execFileSync("gpg", ["--clearsign"], { env, input: `${line}\n`, encoding: "utf8" });
}

class Device {
  readonly dir = directory();
  readonly web: BadWebServer;

  /** Each of its pauses takes no time, and counts as an hour. */
  static async create(t: TestContext): Promise<Device> {
    const device = new Device(await BadWebServer.start(t));
    makeKey(t, device.dir);
    mkdirSync(join(device.web.folder, "files"));
    mkdirSync(device.path("logs"));
    const script = projectFile("examples/fleet/files-device.sh");
    writeFileSync(device.path("script"), script.replace("/proc/uptime", "uptime"));
    writeFileSync(device.path("uptime"), "0");
    standIn(device.path("bin"), "sleep", "echo $(($(cat uptime) + 3600)) >uptime");
    return device;
  }

  private constructor(web: BadWebServer) {
    this.web = web;
  }

  path(name: string): string {
    return join(this.dir, name);
  }

  /** The files in `inbox` and in `work`, without those of the signature's check. */
  get files(): string[][] {
    const list = (name: string) => readdirSync(this.path(name));
    return [list("inbox"), list("work").filter((name) => !/^(order|errors)$/.test(name))];
  }

  /** Returns the signed order, while the web server has `served` under the data's checksum. */
  offer(name: string, data = DATA, served = data): string {
    writeFileSync(join(this.web.folder, "files", sumOf(data)), served);
    return signed(this.dir, `put ${name} ${sumOf(data)} ${data.length}`);
  }

  async done(job: string, body: string): Promise<Buffer> {
    const [isDone, answer] = await this.#request(job, body);
    equal(isDone, true, String(answer));
    return answer;
  }

  async fails(job: string, body: string, cause: RegExp): Promise<void> {
    const [isDone, answer] = await this.#request(job, body);
    match(String(answer), cause);
    equal(isDone, false);
  }

  #request(job: string, body: string): Promise<[boolean, Buffer]> {
    const env = {
      PATH: `${this.path("bin")}:${process.env["PATH"]}`,
      FILES_URL: this.web.url,
      FILES_KEY: this.path("files.gpg"),
      FILES_FROM: this.path("logs"),
      NATS_REQUEST_SUBJECT: `files.${job}`,
      NATS_REQUEST_BODY: body,
    };
    return new Promise((resolve) => {
      execFile("sh", ["script"], { cwd: this.dir, env, encoding: "buffer" }, (error, out, errors) =>
        resolve([error === null, Buffer.concat([out, errors])]),
      );
    });
  }
}

test("only a signed order with a plain name is followed", WITH_TOOLS, async (t) => {
  const [device, stranger] = [await Device.create(t), directory()];
  makeKey(t, stranger);
  const order = device.offer("model");
  const line = `put model ${sumOf(DATA)} ${DATA.length}`;
  for (const body of ["", line, signed(stranger, line), order.replace("model", "other")])
    await device.fails("put", body, /signature was not accepted/);
  await device.fails("get", signed(stranger, "get app.log"), /signature was not accepted/);
  await device.fails("get", order, /does not begin with get/);
  for (const name of ["../script", "/etc", "a/b", ".profile", "..", "$(id)"]) {
    await device.fails("put", device.offer(name), /not a plain file name/);
    await device.fails("get", signed(device.dir, `get ${name}`), /not a plain file name/);
  }
  await device.fails("put", signed(device.dir, "put model ../script 1"), /no checksum and size/);
  deepEqual([device.files, device.web.bytes], [[[], []], 0]);
  await device.done("put", `put unsigned ${sumOf(DATA)} ${DATA.length}\n\n${order}`);
  deepEqual(device.files, [["model"], []]);
});

test("a repeat downloads nothing, and other content overwrites nothing", WITH_TOOLS, async (t) => {
  const device = await Device.create(t);
  const order = device.offer("model");
  for (const body of [order, order, device.offer("model")]) await device.done("put", body);
  await device.fails("put", device.offer("model", randomBytes(9)), /exists with other content/);
  deepEqual([readFileSync(device.path("inbox/model")), device.web.bytes], [DATA, DATA.length]);
  await device.done("put", device.offer("empty", Buffer.alloc(0)));
  deepEqual(device.files, [["empty", "model"], []]);
});

test("a wrong download or an HTTP error fails, and a later try works", WITH_TOOLS, async (t) => {
  const device = await Device.create(t);
  await device.fails("put", signed(device.dir, `put model ${"0".repeat(64)} 5`), /404/);
  for (const size of [DATA.length, 10])
    await device.fails("put", device.offer("model", DATA, randomBytes(size)), /wrong checksum/);
  await device.fails("put", device.offer("model", DATA, randomBytes(10 ** 6)), /curl: \(23\)/);
  Object.assign(device.web, { hasRanges: false, breaksAfter: 1000 });
  await device.fails("put", device.offer("model"), /curl: \(33\)/);
  deepEqual(device.files, [[], ["0".repeat(64)]]);
  device.web.breaksAfter = Infinity;
  await device.done("put", device.offer("model"));
  deepEqual(readFileSync(device.path("inbox/model")), DATA);
});

test("a broken line fails only after a day without progress", WITH_TOOLS, async (t) => {
  const device = await Device.create(t);
  device.web.breaksAfter = 0;
  await device.fails("put", device.offer("model"), /no progress for a day/);
  equal(Number(readFileSync(device.path("uptime"), "utf8")), 86_400);
  deepEqual(device.files[0], []);
  // These 40 pieces take more than a day.
  device.web.breaksAfter = DATA.length / 40;
  await device.done("put", device.offer("model"));
  deepEqual([readFileSync(device.path("inbox/model")), device.web.bytes], [DATA, DATA.length]);
});

test("the parts come from a copy that the device keeps for 14 days", WITH_TOOLS, async (t) => {
  const device = await Device.create(t);
  const order = signed(device.dir, "get app.log");
  await device.fails("get", order, /app\.log is not a readable file/);
  writeFileSync(device.path("logs/app.log"), DATA);
  const [sum = ""] = String(await device.done("get", order)).split(" ");
  writeFileSync(device.path("logs/app.log"), "rotated");
  const age = (days: number): void => {
    const time = Date.now() / 1000 - days * 86_400;
    utimesSync(device.path(`work/${sum}.gz`), time, time);
  };
  age(13.9);
  const parts: Buffer[] = [];
  for (const n of [0, 1, 2, 3]) parts.push(await device.done("part", `${sum} ${n}`));
  deepEqual(gunzipSync(Buffer.concat(parts)), DATA);
  for (const body of ["", sum, `${sum} 0\n1`, `${sum} 0 of=script`, `../${sum.slice(3)} 0`])
    await device.fails("part", body, /not a checksum and a number/);
  await device.fails("part", "x".repeat(100_000), /too long/);
  age(14.1);
  await device.fails("part", `${sum} 0`, /no longer has this copy/);
});
