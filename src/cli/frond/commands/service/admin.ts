/** The operator's commands for a running service: accounts, backup, restore and key rotation. */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import type { Command } from "commander";
import { counted } from "../../../../core/index.ts";
import { isUnused } from "../../../../service/setup/unused-folder.ts";
import { CliError, errorText } from "../../errors.ts";
import { outLine, quote, renderTable, toJson, warn } from "../../text/output.ts";
import type { AccountKey, ServiceClient } from "../../client/account-service-client.ts";

interface AdminAccount {
  readonly account: string;
  readonly name: string;
  readonly plan: string;
  readonly email: string;
  readonly state: string;
  readonly blocked: string;
  readonly usage: {
    readonly connections: number;
    readonly leafnodes: number;
    readonly bytes: number;
  };
}

const ADMIN = "/api/v1/admin/accounts";
const UNANSWERED =
  "the change is stored, but no server has answered; the servers get it when they are back";

/** A client for a running service's admin API. */
class Admin {
  readonly #client: ServiceClient;
  readonly #key: AccountKey;

  constructor(client: ServiceClient, key: AccountKey) {
    this.#client = client;
    this.#key = key;
  }

  static async of(dir: string): Promise<Admin> {
    if (!existsSync(join(dir, "service.conf")))
      throw new CliError(`${dir} is not a service folder`);
    const { hostInUrl, readServiceFolder } = await import("../../../../service/setup/folder.ts");
    const { ServiceClient } = await import("../../client/account-service-client.ts");
    const { crypto } = await import("../../client/nsc-store.ts");
    const folder = readServiceFolder(dir, crypto);
    const { host, port } = folder.service.listen;
    const reached = ["0.0.0.0", "::"].includes(host) ? "127.0.0.1" : hostInUrl(host);
    const own = folder.certificate?.cert;
    const url = `${own === undefined ? "http" : "https"}://${reached}:${port}`;
    const seed = readFileSync(join(dir, "keys", "system.nk"), "utf8").trim();
    const key = { key: folder.operator.systemAccount, seed };
    return new Admin(new ServiceClient(url, own, true), key);
  }

  async ask(
    method: string,
    path: string,
    body?: object,
  ): Promise<Readonly<Record<string, unknown>>> {
    return (await this.#client.prove(this.#key, "admin", method, ADMIN + path, body)).body;
  }

  async ping(): Promise<void> {
    await this.#client.ask("GET", "/healthz");
  }

  async accounts(): Promise<readonly AdminAccount[]> {
    return (await this.ask("GET", ""))["accounts"] as readonly AdminAccount[];
  }

  /** Resolves an account's name or public key to its public key. */
  async find(account: string): Promise<string> {
    const all = await this.accounts();
    // Match keys first, because anybody can use another account's key as a name.
    if (all.some((each) => each.account === account)) return account;
    const found = all.filter((each) => each.name === account && each.state !== "deleted");
    const [first, ...others] = found;
    if (first === undefined) throw new CliError(`the service knows no account ${quote(account)}`);
    if (others.length === 0) return first.account;
    const keys = found.map((each) => each.account).join(", ");
    throw new CliError(`several accounts have this name: ${keys}`);
  }
}

export function addServiceAdmin(service: Command): void {
  addAccounts(service);
  service
    .command("backup")
    .description("Copy a service into a new folder; it may be running")
    .argument("<dir>", "The service's folder")
    .argument("<to>", "A new folder")
    .action(async (dir: string, to: string) => {
      const { copyService } = await import("../../../../service/store/backup.ts");
      const { crypto } = await import("../../client/nsc-store.ts");
      const skipped = copyService(dir, to, crypto);
      outLine(`copied ${dir} to ${to}; it holds the service's keys`);
      failFor(skipped, "copied");
    });
  service
    .command("restore")
    .description(
      "Restore a backup's accounts into a running service, or the whole service into a new folder",
    )
    .argument("<dir>", "A running service's folder, or a new one")
    .argument("<from>", "The backup")
    .action(restore);
  const rotate = service
    .command("rotate")
    .description("Create a new signing key; all accounts are signed again at the next start")
    .argument("<dir>", "The service's folder")
    .option("--operator-key <file>", "The operator's own seed (default: keys/operator.nk)")
    .option("--retire", "Trust only the newest signing key, instead of adding one");
  rotate.action(async (dir: string) => {
    const { operatorKey, retire = false } = rotate.opts<{
      operatorKey?: string;
      retire?: boolean;
    }>();
    const { rotateSigningKey } = await import("../../../../service/setup/key-rotation.ts");
    const { crypto } = await import("../../client/nsc-store.ts");
    const file = operatorKey ?? join(dir, "keys", "operator.nk");
    if (!existsSync(file)) {
      throw new CliError(
        `the operator's own key is not at ${file}: give its path with --operator-key`,
      );
    }
    const key = rotateSigningKey(dir, { operatorKey: file, retire }, crypto);
    outLine(`${dir}/operator.jwt ${retire ? "trusts no signing key but" : "now trusts"} ${key}`);
    outLine("copy it to your other servers and restart them, then restart the service");
  });
}

async function restore(dir: string, from: string): Promise<void> {
  const { copyService, savedAccounts } = await import("../../../../service/store/backup.ts");
  const { crypto } = await import("../../client/nsc-store.ts");
  if (isUnused(dir)) {
    const skipped = copyService(from, dir, crypto);
    outLine(`restored the service in ${dir}`);
    failFor(skipped, "copied");
    return;
  }
  const admin = await Admin.of(dir);
  let count = 0;
  let isUnanswered = false;
  const faults: string[] = [];
  for await (const { row, token } of savedAccounts(from, crypto)) {
    try {
      if ("fault" in token) throw new CliError(token.fault);
      const answer = await admin.ask("POST", `/${row.account}/restore`, { row, jwt: token.jwt });
      isUnanswered ||= answer["published"] === false;
      count++;
    } catch (error) {
      faults.push(`${row.account}: ${errorText(error)}`);
      // This rejects if the service itself is unreachable, which ends the command.
      await admin.ping();
    }
  }
  outLine(`restored ${counted(count, "account", String)}`);
  if (isUnanswered) warn(UNANSWERED);
  failFor(faults, "restored");
}

function failFor(faults: readonly string[], done: string): void {
  if (faults.length === 0) return;
  const head = `${counted(faults.length, "account", String)} could not be ${done}:`;
  throw new CliError([head, ...faults].join("\n"));
}

function addAccounts(service: Command): void {
  const accounts = service
    .command("accounts")
    .description("List, suspend and delete the accounts of a running service");
  const list = accounts
    .command("ls")
    .description("List accounts")
    .argument("<dir>", "The service's folder")
    .option("-j, --json", "Print the result as JSON");
  list.action(async (dir: string, { json }: { json?: boolean }) => {
    const found = await (await Admin.of(dir)).accounts();
    outLine(json === true ? toJson(found) : accountsTable(found));
  });
  accounts
    .command("show")
    .description("Show an account's details and usage")
    .argument("<dir>", "The service's folder")
    .argument("<account>", "Name or public key")
    .action(async (dir: string, account: string) => {
      const admin = await Admin.of(dir);
      outLine(toJson(await admin.ask("GET", `/${await admin.find(account)}`)));
    });
  const verbs = {
    suspend: ["Suspend an account until it is resumed", "suspended"],
    resume: ["Resume a suspended account", "resumed"],
    delete: ["Delete an account permanently", "deleted"],
  } as const;
  for (const [verb, [description, done]] of Object.entries(verbs)) {
    const command = accounts
      .command(verb)
      .description(description)
      .argument("<dir>", "The service's folder")
      .argument("<account>", "Name or public key")
      .action(async (dir: string, account: string, { reason }: { reason?: string }) => {
        const admin = await Admin.of(dir);
        const body = reason === undefined ? undefined : { reason };
        const answer = await admin.ask("POST", `/${await admin.find(account)}/${verb}`, body);
        outLine(`${done} ${account}`);
        if (answer["published"] === false) warn(UNANSWERED);
      });
    if (verb === "suspend") command.option("--reason <text>", "Shown to the account's owner");
  }
}

function accountsTable(accounts: readonly AdminAccount[]): string {
  const rows = accounts.map(({ name, account, plan, state, blocked, usage }) => [
    name,
    account,
    plan,
    state === "active" && blocked !== "" ? "blocked" : state,
    String(usage.connections),
    String(usage.leafnodes),
    String(usage.bytes),
  ]);
  const headings = ["Name", "Account", "Plan", "State", "Connections", "Leaf nodes", "Bytes"];
  return renderTable({ title: counted(accounts.length, "account", String), headings, rows });
}
