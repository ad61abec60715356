/**
 * A device with a spool, perhaps a site, and a hub with a stream. All three are whole servers with
 * real files, which can be copied and put back. A start from a copy is also what a crash leaves.
 */
import { deepEqual, ok } from "node:assert/strict";
import { cpSync, existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import type { TestContext } from "node:test";
import type { FrondServer } from "../../../../src/server/server.ts";
import type { Spool } from "../../../../src/spool/index.ts";
import { Random } from "../../../../src/testing/simulator/random.ts";
import { type Accept, connectOver, HOUR, SECOND, startSimulated, stopAll } from "../site.ts";
import { useVirtualDisk } from "../virtual-disk.ts";
import { run, runUntil, seedMathRandom, settled } from "../virtual-time.ts";

const { loadConfigText } = await import("../../../../src/config/index.ts");
const { Client, Tally } = await import("../client.ts");
const { Line } = await import("../line.ts");

export type Name = "hub" | "site" | "device";

export interface ChainOptions {
  readonly seed?: number;
  /** `queue` is a site without a spool. */
  readonly site?: "none" | "queue" | "spool";
  /** Further settings of the spools, and of the stream T, which is missing with null. */
  readonly spool?: string;
  readonly stream?: object | null;
  /** Further lines of the hub's file and of its `jetstream` block, and the login of the link to it. */
  readonly hub?: string;
  readonly jetstream?: string;
  readonly login?: string;
  /** Further lines of the site's file, and of its remote. */
  readonly siteFile?: string;
  readonly siteRemote?: string;
  /** What the site's spool keeps, if not the device's subjects. */
  readonly siteSubjects?: readonly string[];
  /** The site has no `store_dir`. */
  readonly isSiteVolatile?: boolean;
  /** Further lines of the device's remote. */
  readonly deviceRemote?: string;
  /** The line to the hub, in kbit/s. */
  readonly up?: number;
}

export class Chain {
  /** The line to the hub, and that from the device to the site. */
  readonly wan: InstanceType<typeof Line>;
  readonly lan: InstanceType<typeof Line>;
  readonly servers = new Map<Name, FrondServer>();
  readonly log: string[] = [];
  published = 0;
  readonly #options: ChainOptions;
  readonly #root = mkdtempSync(`${tmpdir()}/frond-once-`);
  readonly #accepts = new Map<string, Accept>();
  readonly #clients = new Map<Name, InstanceType<typeof Client>>();
  #copies = 0;

  private constructor(options: ChainOptions) {
    this.#options = options;
    this.wan = new Line({ up: options.up ?? 2000, roundTrip: 600 }, new Random(1));
    this.lan = new Line({ up: 100_000, roundTrip: 20 }, new Random(2));
    seedMathRandom(options.seed ?? 1);
  }

  /** Starts the servers, and waits for their links. */
  static async start(t: TestContext, options: ChainOptions = {}): Promise<Chain> {
    useVirtualDisk(t, 0.5);
    const chain = new Chain(options);
    t.after(async () => {
      for (const line of [chain.wan, chain.lan]) line.reset();
      await stopAll([...chain.servers.values()], chain.log);
      rmSync(chain.#root, { recursive: true });
    });
    await chain.start("hub");
    if (options.stream !== null) await chain.configure("CREATE", options.stream);
    if (chain.hasSite) await chain.start("site");
    await chain.start("device");
    await run(15 * SECOND);
    return chain;
  }

  get hasSite(): boolean {
    return (this.#options.site ?? "none") !== "none";
  }

  at(name: Name): InstanceType<typeof Client> {
    return this.#clients.get(name) as InstanceType<typeof Client>;
  }

  spoolOf(name: Name): Spool | undefined {
    return this.servers.get(name)?.spools.service?.views()[0]?.spool;
  }

  async configure(verb: "CREATE" | "UPDATE", settings: object = {}): Promise<void> {
    const config = { name: "T", subjects: ["t.>"], allow_batched: true, ...settings };
    await this.at("hub").api(`STREAM.${verb}.T`, config);
  }

  async start(name: Name): Promise<void> {
    const server = await startSimulated(this.#configOf(name), {
      log: this.log,
      listen: (own, _, accept) => this.#accepts.set(own, accept),
      connect: ({ host }, { timeoutMs }) =>
        connectOver(host === "hub" ? this.wan : this.lan, timeoutMs, this.#accepts.get(host)),
    });
    this.servers.set(name, server);
    const needsLogin = name === "hub" && this.#options.login !== undefined;
    this.#clients.set(name, new Client(server, needsLogin ? { user: "app", pass: "p" } : {}));
  }

  /** Reloads a server with an edited file. */
  async reload(name: Name, edit: (text: string) => string): Promise<void> {
    const server = this.servers.get(name) as FrondServer;
    const text = edit(this.#configOf(name));
    const { options, origin } = loadConfigText(server.platform.files.config, text);
    await settled(server.reload(options, origin));
  }

  /** Returns the name of the copy. */
  copy(name: Name): string {
    const copy = `${this.#root}/copy-${++this.#copies}`;
    const filter = (path: string): boolean => !path.includes("/lock-");
    if (existsSync(`${this.#root}/${name}`))
      cpSync(`${this.#root}/${name}`, copy, { recursive: true, filter });
    return copy;
  }

  /** Stops a server for a time. With `copy`, it returns with those files. */
  async restart(name: Name, downFor: number, copy = ""): Promise<void> {
    const line = name === "hub" ? this.wan : this.lan;
    if (name !== "device") line.isHubDown = true;
    if (name !== "hub" && this.hasSite) this.lan.reset();
    if (name !== "device" || !this.hasSite) this.wan.reset();
    await stopAll([this.servers.get(name) as FrondServer], this.log);
    if (copy !== "") rmSync(`${this.#root}/${name}`, { recursive: true, force: true });
    if (existsSync(copy)) cpSync(copy, `${this.#root}/${name}`, { recursive: true });
    await run(downFor);
    await this.start(name);
    line.isHubDown = false;
  }

  crash(name: Name, downFor: number): Promise<void> {
    return this.restart(name, downFor, this.copy(name));
  }

  /** Publishes numbered messages, on the subjects in turn. */
  publish(count: number, subjects: readonly string[] = ["t.a"]): void {
    for (let i = 0; i < count; i++) {
      const subject = subjects[this.published % subjects.length] as string;
      this.at("device").publish(subject, `{"n":${++this.published}}`);
    }
  }

  /** The hub stores these messages, and the line fails before their acknowledgements have crossed. */
  async publishUnanswered(count: number, subjects?: readonly string[]): Promise<void> {
    this.publish(count, subjects);
    await run(550);
    this.cut();
  }

  cut(line = this.wan): void {
    line.isOn = false;
    line.reset();
  }

  /** Mends the lines, and waits until the spools are empty. */
  async drain(): Promise<void> {
    this.wan.isOn = this.lan.isOn = true;
    await run(10);
    const spools = [this.spoolOf("device"), this.spoolOf("site")];
    const isEmpty = await runUntil(() => spools.every((one) => !one?.queue.count), HOUR);
    const states = JSON.stringify(spools.map((one) => one?.state));
    ok(isEmpty, `the spools are not empty: ${states}\n${this.log.slice(-8).join("\n")}`);
    await run(5 * SECOND);
  }

  async stored(stream = "T"): Promise<InstanceType<typeof Tally>> {
    const deliver_subject = `read.${++this.#copies}`;
    const tally = this.at("hub").subscribe(deliver_subject, new Tally());
    const config = { deliver_subject, ack_policy: "none", mem_storage: true };
    await this.at("hub").api(`CONSUMER.CREATE.${stream}`, { stream_name: stream, config });
    await run(50);
    return tally;
  }

  /** The stream has each message once. */
  async expectAllOnce(): Promise<void> {
    await this.drain();
    const { count, repeats } = await this.stored();
    deepEqual({ count, repeats }, { count: this.published, repeats: 0 });
  }

  #configOf(name: Name): string {
    const { site, spool = "", hub = "", jetstream = "", siteRemote = "", login } = this.#options;
    const dir = `"${this.#root}/${name}"`;
    const port = "port: 7422, no_advertise: true";
    if (name === "hub")
      return `server_name: hub, jetstream { store_dir: ${dir}\n${jetstream}\n}\n${hub}\nleafnodes { ${port} }`;
    const peer = name === "device" && this.hasSite ? "site" : `${login ? `${login}@` : ""}hub`;
    const subjects = (name === "site" ? this.#options.siteSubjects : null) ?? ["t.>", "u.>"];
    const block = `spool { subjects: ${JSON.stringify(subjects)}, dir: ${dir}\n${spool}\n}`;
    const own = name === "device" ? (this.#options.deviceRemote ?? "") : "";
    const remote = `{ url: "nats://${peer}:7422"\n${name === "device" || site === "spool" ? block : siteRemote}\n${own} }`;
    const store = this.#options.isSiteVolatile === true ? "" : `store_dir: ${dir}`;
    const more = name === "site" ? `${store}\n${this.#options.siteFile ?? ""}` : "";
    return `${more}\nserver_name: ${name}, leafnodes { ${name === "site" ? port : ""}\nremotes: [${remote}] }`;
  }
}
