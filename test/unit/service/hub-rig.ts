/** A service in the process of the test, with a real hub of either kind and raw clients. */
import { equal } from "node:assert/strict";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test, type TestContext, type TestOptions } from "node:test";
import { connect, type Msg, type NatsConnection } from "@nats-io/transport-node";
import { decodeSeed, encodeJwt } from "../../../src/auth/index.ts";
import { startServer } from "../../../src/server/index.ts";
import { NodeCrypto } from "../../../src/platform/crypto/crypto.ts";
import { connectToHub } from "../../../src/service/hub/hub-connection.ts";
import { startService } from "../../../src/service/index.ts";
import { completeLimits } from "../../../src/service/plans/plan.ts";
import { AccountService } from "../../../src/service/service.ts";
import { readServiceFolder } from "../../../src/service/setup/folder.ts";
import { initService } from "../../../src/service/setup/init.ts";
import { AccountStore } from "../../../src/service/store/account-store.ts";
import { NodeDisk } from "../../../src/service/store/node-disk.ts";
import { directory } from "../../../src/testing/servers/directory.ts";
import type { JsonObject } from "../../../src/core/bytes/json.ts";
import { Connection } from "../../simulated/fuzz/signed/connection.ts";
import { type Signer, USER } from "../../simulated/fuzz/signed/keys.ts";
import { natsServer, ServerUnderTest, until } from "../../interop/servers.ts";
import { slowTest } from "../../support/slow.ts";
import { type Answer, Rig } from "./service-rig.ts";

export type HubKind = "Frond" | "nats-server" | "built-in";

const PLANS = `plans [
  { name: Large, default: true, limits { conns: 100 } }
  { name: Single, limits { conns: 1 } }
  { name: Team, limits { conns: 100, disk_storage: 10M } }
]`;
const UNLIMITED = { subs: -1, data: -1, payload: -1 };
const crypto = new NodeCrypto();

function userJwt(account: Signer, user = USER): string {
  const nats = { ...UNLIMITED, type: "user", version: 2 };
  return account.jwt({ iat: 1_700_000_000, iss: account.id, sub: user.id, nats });
}

export const seconds = (): number => Math.floor(Date.now() / 1000);

interface HubOptions {
  readonly maxPayload?: number;
  readonly hasStreams?: boolean;
  /** Whether the hub fetches the accounts from the service's URL. */
  readonly fetches?: boolean;
}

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
  readonly #options: HubOptions;

  private constructor(t: TestContext, kind: HubKind, options: HubOptions) {
    this.#options = options;
    this.#t = t;
    this.#kind = kind;
  }

  static async start(t: TestContext, kind: HubKind, hub: HubOptions = {}): Promise<HubRig> {
    const rig = new HubRig(t, kind, hub);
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
    const streams =
      hub.hasStreams === true ? 'jetstream { store_dir: "streams", max_file_store: 15M }' : "";
    writeFileSync(file, text.replace("per_address: 10", "per_address: 1000") + streams);
    const folder = readServiceFolder(rig.dir, crypto);
    rig.#port = folder.hub.options.port;
    Object.assign(rig.api, { dir: rig.dir, url: folder.publicUrl });
    // A `URL` resolver needs the service at its start.
    if (hub.fetches === true) await rig.startService();
    await rig.startHub();
    if (hub.fetches === true) await rig.published(1);
    else await rig.startService();
    return rig;
  }

  async startHub({ isEmpty = false } = {}): Promise<void> {
    if (isEmpty) this.#hubDir = directory();
    const { maxPayload = 1024 * 1024, hasStreams = false, fetches = false } = this.#options;
    const resolver = fetches
      ? `: URL("${this.api.url}/jwt/v1/accounts/")`
      : `{ type: full, dir: "${this.#hubDir}", timeout: "50ms" }`;
    const config = `listen: "127.0.0.1:${this.#port}"\noperator: "${join(this.dir, "operator.jwt")}"
      max_payload: ${maxPayload}\nresolver ${resolver}
      ${hasStreams ? `jetstream { store_dir: "${join(this.dir, "streams")}", max_file_store: 15M }` : ""}`;
    if (this.#kind === "Frond") {
      const configFile = join(this.dir, "hub.conf");
      writeFileSync(configFile, config);
      const hub = await startServer({ configFile });
      this.#stopHub = () => hub.stop();
    } else if (this.#kind === "nats-server") {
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
    const dial = () => connectToHub(folder, `nats://127.0.0.1:${this.#port}`);
    this.#service =
      this.#kind === "built-in"
        ? await startService(this.dir, { log })
        : await AccountService.start(folder, { crypto, log, connect: dial, joinsHub: true });
  }

  async stopService(): Promise<void> {
    await this.#service?.stop();
    this.#service = null;
  }

  /** A client of the system account. */
  async system(): Promise<NatsConnection> {
    const folder = readServiceFolder(this.dir, crypto);
    const connection = await connectToHub(folder, `nats://127.0.0.1:${this.#port}`);
    this.#t.after(() => connection.close());
    return connection;
  }

  /** A token that the operator has signed without the service. */
  operatorToken({ id }: Signer, iat: number, claims: JsonObject = {}, name = "own"): string {
    const { seed, key } = readServiceFolder(this.dir, crypto).signer;
    const nats = { ...claims, limits: completeLimits({}), type: "account", version: 2 };
    return encodeJwt(crypto, seed, key, { iat, name, sub: id, nats });
  }

  get port(): number {
    return this.#port;
  }

  hubFile({ id }: Signer): string {
    return join(this.#hubDir, `${id}.jwt`);
  }

  hubHolds(account: Signer): boolean {
    return existsSync(this.hubFile(account));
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

  /** An official client of the account. */
  async client(account: Signer): Promise<NatsConnection> {
    const authenticator = (nonce = "") => ({
      jwt: userJwt(account),
      nkey: "",
      sig: USER.sign(nonce),
    });
    const servers = `127.0.0.1:${this.#port}`;
    const client = await connect({ servers, authenticator, reconnect: false });
    this.#t.after(() => client.close());
    return client;
  }

  async login(account: Signer, user = USER): Promise<Connection | null> {
    const client = new Connection(this.#port);
    this.#clients.push(client);
    return (await client.login({ jwt: userJwt(account, user) }, user)) ? client : null;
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
