/** A service in the process of the test, with a real hub of either kind and raw clients. */
import { equal } from "node:assert/strict";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test, type TestContext, type TestOptions } from "node:test";
import type { Msg, NatsConnection } from "@nats-io/transport-node";
import { decodeSeed } from "../../src/auth/index.ts";
import { startServer } from "../../src/server/index.ts";
import { NodeCrypto } from "../../src/server/node/crypto.ts";
import { connectToHub } from "../../src/service/hub/hub-connection.ts";
import { startService } from "../../src/service/index.ts";
import { AccountService } from "../../src/service/service.ts";
import { readServiceFolder } from "../../src/service/setup/folder.ts";
import { initService } from "../../src/service/setup/init.ts";
import { AccountStore } from "../../src/service/store/account-store.ts";
import { NodeDisk } from "../../src/service/store/node-disk.ts";
import { directory } from "../../src/testing/servers/directory.ts";
import type { JsonObject } from "../../src/core/bytes/json.ts";
import { Connection } from "../fuzz/signed/connection.ts";
import { type Signer, USER } from "../fuzz/signed/keys.ts";
import { natsServer, ServerUnderTest, until } from "../interop/servers.ts";
import { slowTest } from "../support/slow.ts";
import { type Answer, Rig } from "./service-rig.ts";

export type HubKind = "Frond" | "nats-server" | "built-in";

const PLANS = `plans [
  { name: Large, default: true, limits { conns: 100 } }
  { name: Single, limits { conns: 1 } }
]`;
const UNLIMITED = { subs: -1, data: -1, payload: -1 };
const crypto = new NodeCrypto();

export const seconds = (): number => Math.floor(Date.now() / 1000);

type Declarer = (
  name: string,
  options: TestOptions,
  body: (t: TestContext) => Promise<void>,
) => unknown;

/** Only the tests with a Frond hub in this thread are quick. */
export const declarerFor = (kind: HubKind): Declarer => (kind === "Frond" ? test : slowTest);

export class HubRig {
  readonly api = new Rig();
  readonly dir = join(directory(), "ngs");
  readonly lines: string[] = [];
  readonly #t: TestContext;
  readonly #kind: HubKind;
  readonly #clients: Connection[] = [];
  #service: { stop(): Promise<void> } | null = null;
  #stopHub: (() => Promise<unknown>) | null = null;
  #hubDir = directory();
  #port = 0;

  private constructor(t: TestContext, kind: HubKind) {
    this.#t = t;
    this.#kind = kind;
  }

  static async start(t: TestContext, kind: HubKind, maxPayload?: number): Promise<HubRig> {
    const rig = new HubRig(t, kind);
    t.after(async () => {
      for (const client of rig.#clients) client.close();
      await rig.stopService();
      await rig.stopHub();
    });
    const ports = { nats: -1, leafnodes: -1, http: -1 };
    const options = { name: "O", host: "127.0.0.1", publicUrl: null, tls: null, plans: null };
    await initService(rig.dir, { ...options, ...ports }, crypto);
    const file = join(rig.dir, "service.conf");
    const text = readFileSync(file, "utf8").replace(/plans \[[^]*\]/, PLANS);
    writeFileSync(file, text.replace("per_address: 10", "per_address: 1000"));
    const folder = readServiceFolder(rig.dir, crypto);
    rig.#port = folder.hub.options.port;
    Object.assign(rig.api, { dir: rig.dir, url: folder.publicUrl });
    await rig.startHub({ maxPayload });
    await rig.startService();
    return rig;
  }

  async startHub({ isEmpty = false, maxPayload = 1024 * 1024 } = {}): Promise<void> {
    if (isEmpty) this.#hubDir = directory();
    const [operator, dir, port] = [join(this.dir, "operator.jwt"), this.#hubDir, this.#port];
    if (this.#kind === "Frond") {
      const options = { host: "127.0.0.1", port, operator: [operator], maxPayload };
      const hub = await startServer({
        ...options,
        resolver: { type: "full", dir, timeout: "50ms" },
      });
      this.#stopHub = () => hub.stop();
    } else if (this.#kind === "nats-server") {
      const config = `listen: "127.0.0.1:${port}"\noperator: "${operator}"\nmax_payload: ${maxPayload}
        resolver { type: full, dir: "${dir}", timeout: "50ms" }`;
      const hub = await ServerUnderTest.start(this.#t, natsServer, config);
      this.#stopHub = () => (hub.child.kill("SIGKILL"), hub.ended());
    }
  }

  /** Restarts the service with a cluster member without an operator, where only `answer` responds. */
  async replaceHub(subject: string, answer: (message: Msg) => void): Promise<void> {
    await this.stopService();
    await this.stopHub();
    const cluster = { name: "hub", host: "127.0.0.1", port: -1 };
    const hub = await startServer({ host: "127.0.0.1", port: this.#port, cluster });
    this.#stopHub = () => hub.stop();
    const client = await hub.connect();
    client.subscribe(subject, { callback: (_, message) => answer(message) });
    await client.flush();
    await this.startService();
  }

  async stopHub(): Promise<void> {
    await this.#stopHub?.();
    this.#stopHub = null;
  }

  async startService(): Promise<void> {
    const log = (_level: string, text: string): void => void this.lines.push(text);
    const folder = readServiceFolder(this.dir, crypto);
    const connect = () => connectToHub(folder, `nats://127.0.0.1:${this.#port}`, crypto);
    this.#service =
      this.#kind === "built-in"
        ? await startService(this.dir, { log })
        : await AccountService.start(folder, { crypto, log, connect, joinsHub: true });
  }

  async stopService(): Promise<void> {
    await this.#service?.stop();
    this.#service = null;
  }

  /** A client of the system account. */
  async system(): Promise<NatsConnection> {
    const folder = readServiceFolder(this.dir, crypto);
    const connection = await connectToHub(folder, `nats://127.0.0.1:${this.#port}`, crypto);
    this.#t.after(() => connection.close());
    return connection;
  }

  hubHolds({ id }: Signer): boolean {
    return existsSync(join(this.#hubDir, `${id}.jwt`));
  }

  tokenFile({ id }: Signer): string {
    return join(this.dir, "store/accounts", `${id}.jwt`);
  }

  /** Replaces members of an account's stored token and row, as an earlier release could store them. */
  async plant(account: Signer, edit: (claims: string) => string, row = {}): Promise<void> {
    await this.stopService();
    const [header, payload = ""] = readFileSync(this.tokenFile(account), "utf8").split(".");
    const claims = edit(Buffer.from(payload, "base64url").toString());
    const data = `${header}.${Buffer.from(claims).toString("base64url")}`;
    const key = decodeSeed(readServiceFolder(this.dir, crypto).signer.seed)?.key;
    const signature = Buffer.from(crypto.sign(key ?? Buffer.of(), Buffer.from(data)));
    const disk = await NodeDisk.open(join(this.dir, "store"));
    const store = await AccountStore.open({ disk, log: () => undefined });
    const before = store.row(account.id);
    if (before === null) throw new Error("the account is not stored");
    const jwt = `${data}.${signature.toString("base64url")}`;
    await store.commit({ at: 0, by: "test", what: "push", row: { ...before, ...row }, jwt });
    await store.close();
    await this.startService();
  }

  post({ id }: Signer, jwt: string): Promise<Answer> {
    return this.api.ask("POST", `/jwt/v1/accounts/${id}`, jwt);
  }

  push(account: Signer, outer: JsonObject = {}, nats: JsonObject = {}): Promise<Answer> {
    const { id } = account;
    const claims = { iat: seconds(), iss: id, sub: id, name: "tenant", ...outer };
    return this.post(
      account,
      account.jwt({ ...claims, nats: { ...nats, type: "account", version: 2 } }),
    );
  }

  /** Pushes a plain account, and returns a client of it. */
  async open(account: Signer): Promise<Connection> {
    equal((await this.push(account)).status, 200);
    const client = await this.login(account);
    if (client === null) throw new Error(`the login failed:\n${this.lines.join("\n")}`);
    return client;
  }

  admin({ id }: Signer, verb: string): Promise<Answer> {
    return this.api.admin("POST", `/${id}/${verb}`, {});
  }

  async choose(account: Signer, plan: string): Promise<Answer> {
    const asked = { account: account.id, action: "edit" };
    const challenge = String(
      (await this.api.ask("POST", "/api/v1/challenges", asked)).body["challenge"],
    );
    const proof = `${challenge}.${account.sign(challenge)}`;
    return this.api.ask("PUT", `/api/v1/accounts/${account.id}/plan`, { plan }, proof);
  }

  async login(account: Signer): Promise<Connection | null> {
    const nats = { ...UNLIMITED, type: "user", version: 2 };
    const jwt = account.jwt({ iat: 1_700_000_000, iss: account.id, sub: USER.id, nats });
    const client = new Connection(this.#port);
    this.#clients.push(client);
    return (await client.login({ jwt }, USER)) ? client : null;
  }

  async admits(account: Signer): Promise<boolean> {
    const client = await this.login(account);
    client?.close();
    return client !== null;
  }

  /** Waits for what a server does in the background, or after the service has reconnected. */
  async eventually(what: string, holds: () => Promise<boolean>): Promise<void> {
    const deadline = performance.now() + 60_000;
    while (!(await holds())) {
      equal(performance.now() < deadline, true, `${what}:\n${this.lines.join("\n")}`);
      await new Promise((resolve) => setTimeout(resolve, 20));
    }
  }

  closes(client: Connection): Promise<void> {
    return this.eventually("the client stays connected", async () => !(await client.sync()));
  }

  /** Waits until the service has published all accounts for the `count`th time. */
  async published(count: number): Promise<void> {
    const rounds = (): number => this.lines.filter((line) => line.includes("were told of")).length;
    await until(
      () => this.lines.join("\n"),
      () => rounds() >= count,
    );
  }
}
