/** A service in the process of the test, asked over HTTP. */
import { equal } from "node:assert/strict";
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { signNonce, newKey, type KeyPair } from "../../../src/auth/index.ts";
import { readServiceFolder } from "../../../src/service/setup/folder.ts";
import { initService } from "../../../src/service/setup/init.ts";
import { AccountService } from "../../../src/service/service.ts";
import { accountJwt, TestCrypto } from "./registry.ts";
import { directory } from "../../../src/testing/servers/directory.ts";
import type { KeyAlgorithm } from "../../../src/core/bytes/ml-dsa-nkey.ts";
import type { AccountKey } from "../../../src/cli/frond/client/account-service-client.ts";

export interface Answer {
  readonly status: number;
  readonly text: string;
  readonly body: Record<string, unknown>;
}

/** A service without a hub in this process, on a clock of the test's. */
export class Rig {
  readonly crypto = new TestCrypto();
  readonly lines: string[] = [];
  dir = "";
  #service: AccountService | null = null;
  url = "";

  static async start(t: TestContext, algorithm: KeyAlgorithm = "ed25519"): Promise<Rig> {
    const rig = new Rig();
    // Before the folder goes.
    t.after(() => rig.stop());
    rig.dir = join(directory(), "ngs");
    const ports = { nats: -1, leafnodes: -1, http: -1 };
    const options = { name: "O", host: "127.0.0.1", publicUrl: null, tls: null, plans: null };
    await initService(rig.dir, { ...options, ...ports, algorithm }, rig.crypto);
    // Only the signing key is needed from now on.
    rmSync(join(rig.dir, "keys/operator.nk"));
    await rig.startService();
    return rig;
  }

  async startService(): Promise<void> {
    const folder = readServiceFolder(this.dir, this.crypto);
    this.url = folder.publicUrl;
    this.#service = await AccountService.start(folder, {
      crypto: this.crypto,
      log: (_level, text) => void this.lines.push(text),
      connect: () => Promise.reject(new Error("no hub here")),
      joinsHub: false,
    });
  }

  /** Reads the folder again after `edit` changed the text of its configuration. */
  async reload(edit: (text: string) => string): Promise<void> {
    const file = join(this.dir, "service.conf");
    writeFileSync(file, edit(readFileSync(file, "utf8")));
    await this.#service?.reload(readServiceFolder(this.dir, this.crypto));
  }

  async stop(): Promise<void> {
    await this.#service?.stop();
    this.#service = null;
  }

  async ask(method: string, path: string, body?: unknown, proof?: string): Promise<Answer> {
    const answer = await fetch(this.url + path, {
      method,
      body: body === undefined ? null : typeof body === "string" ? body : JSON.stringify(body),
      headers: proof === undefined ? {} : { authorization: `Nkey ${proof}` },
    });
    const text = await answer.text();
    const isJson = answer.headers.get("content-type") === "application/json";
    return { status: answer.status, text, body: isJson ? JSON.parse(text) : {} };
  }

  async account(name = "A"): Promise<KeyPair> {
    const key = newKey(this.crypto, "account");
    const jwt = accountJwt(key, { name, iat: this.crypto.seconds });
    equal((await this.ask("POST", `/jwt/v1/accounts/${key.key}`, jwt)).status, 200);
    return key;
  }

  async proof(key: AccountKey, action: string, by = key): Promise<string> {
    const asked = { account: key.key, action };
    const { challenge } = (await this.ask("POST", "/api/v1/challenges", asked)).body;
    return this.sign(by, String(challenge));
  }

  sign({ seed }: AccountKey, challenge: string): string {
    return `${challenge}.${signNonce(this.crypto, seed, challenge) ?? ""}`;
  }

  /** A request of the operator, below `/api/v1/admin/accounts`. */
  async admin(method: string, path: string, body?: unknown): Promise<Answer> {
    const key = readServiceFolder(this.dir, this.crypto).operator.systemAccount;
    const seed = readFileSync(join(this.dir, "keys/system.nk"), "utf8").trim();
    const proof = await this.proof({ key, seed }, "admin");
    return this.ask(method, `/api/v1/admin/accounts${path}`, body, proof);
  }

  async edit(key: AccountKey, plan: string, email = ""): Promise<Answer> {
    const path = `/api/v1/accounts/${key.key}/plan`;
    return this.ask("PUT", path, { plan, email }, await this.proof(key, "edit"));
  }

  async planOf(key: AccountKey): Promise<unknown> {
    const path = `/api/v1/accounts/${key.key}`;
    return (await this.ask("GET", path, undefined, await this.proof(key, "show"))).body["plan"];
  }

  async verify(mail: string): Promise<Answer> {
    const token = /verify\?token=([\w-]+)/.exec(mail)?.[1];
    return this.ask("POST", "/api/v1/verify", { token });
  }
}
