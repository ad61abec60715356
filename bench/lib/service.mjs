/** An account service as a process of its own, and people who push to it. */
import { spawn, spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { Agent, request } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { performance } from "node:perf_hooks";
import { fromSeed } from "@nats-io/nkeys";
import { operatorSigner } from "./tokens.mjs";

const START_TIMEOUT = 120_000;

export class BenchService {
  #dir = mkdtempSync(join(tmpdir(), "frond-bench-service-"));
  #node;
  #frond;
  /** @type {import("node:child_process").ChildProcess | null} */
  #child = null;
  #agent = new Agent({ keepAlive: true, maxSockets: 64 });
  url = "";

  /** @param {import("./servers.mjs").Side} side the build to run, and its Node */
  constructor({ root, command }) {
    this.#node = command;
    this.#frond = join(root, "dist/bin/frond.js");
    const ports = ["--nats", "-1", "--leafnodes", "-1", "--http", "-1"];
    const init = [this.#frond, "service", "init", this.folder, ...ports];
    const { status, stderr } = spawnSync(this.#node, init, { encoding: "utf8" });
    if (status !== 0) throw new Error(stderr);
    const conf = join(this.folder, "service.conf");
    const text = readFileSync(conf, "utf8").replace("per_address: 10", "per_address: 1000000");
    writeFileSync(conf, text);
    this.url = /public_url: "(.*)"/.exec(text)?.[1] ?? "";
  }

  get folder() {
    return join(this.#dir, "ngs");
  }

  get hubPort() {
    const conf = readFileSync(join(this.folder, "service.conf"), "utf8");
    return Number(/^listen: ".*:(\d+)"/m.exec(conf)?.[1]);
  }

  get pid() {
    return this.#child?.pid ?? 0;
  }

  /** Puts tokens into the store as a FULL resolver has them. @param {number} count */
  fill(count) {
    const seed = readFileSync(join(this.folder, "keys/signing.nk"), "latin1").trim();
    const make = operatorSigner(fromSeed(Buffer.from(seed)).getPublicKey(), seed);
    const accounts = join(this.folder, "store/accounts");
    mkdirSync(accounts, { recursive: true });
    const ids = [];
    for (let i = 0; i < count; i++) {
      const { id, jwt } = make();
      writeFileSync(join(accounts, `${id}.jwt`), jwt);
      ids.push(id);
    }
    return ids;
  }

  /** Resolves with the milliseconds until requests are answered. */
  async start() {
    const began = performance.now();
    const args = [this.#frond, "service", "start", this.folder];
    this.#child = spawn(this.#node, args, { stdio: "ignore" });
    while (performance.now() - began < START_TIMEOUT) {
      const status = await this.ask("GET", "/jwt/v1/operator").catch(() => 0);
      if (status === 200) return performance.now() - began;
      await new Promise((resolve) => setTimeout(resolve, 5));
    }
    throw new Error("the service does not start");
  }

  /**
   * @param {string} method
   * @param {string} path
   * @param {string} [body]
   * @returns {Promise<number>} the status
   */
  ask(method, path, body) {
    return new Promise((resolve, reject) => {
      const sent = request(this.url + path, { method, agent: this.#agent }, (response) => {
        response.resume();
        response.once("end", () => resolve(response.statusCode ?? 0));
      });
      sent.once("error", reject);
      sent.end(body);
    });
  }

  async stop() {
    const child = this.#child;
    if (child !== null && child.exitCode === null) {
      const ended = new Promise((resolve) => child.once("exit", resolve));
      child.kill("SIGTERM");
      await ended;
    }
    this.#agent.destroy();
    rmSync(this.#dir, { recursive: true, force: true });
  }
}
