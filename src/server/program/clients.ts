/** Holds the program's own clients, one for each account that it uses. */
import { nuidOf, anonymousUser } from "../../core/index.ts";
import { hasAccount } from "../login/callout.ts";
import type { FrondServer } from "../server.ts";
import { type ClientHost, ProgramClient } from "./client.ts";
import { MessageError } from "./errors.ts";

export class ProgramClients {
  readonly #server: FrondServer;
  readonly #clients = new Map<string, ProgramClient>();

  constructor(server: FrondServer) {
    this.#server = server;
  }

  /** Returns the account's client, creating it on first use. */
  of(account = "$G"): ProgramClient {
    const server = this.#server;
    let client = this.#clients.get(account);
    if (client !== undefined && !client.isClosed) return client;
    if (server.isStopping) throw new MessageError("STOPPED", "the server was stopped");
    const { engine } = server;
    const isKnown = hasAccount(server.options, engine.options.systemAccount, account);
    if (!isKnown && !engine.accounts.has(account)) {
      throw new MessageError("NO_ACCOUNT", `there is no account "${account}"`);
    }
    const host: ClientHost = {
      open: (wire) => server.openInProcess(wire, { ...anonymousUser(null), account }),
      newInbox: () => `_INBOX.${nuidOf(engine.world.randomBytes(22))}`,
      get isBusy() {
        return engine.isGuarded;
      },
      get isStopping() {
        return server.isStopping;
      },
      get maxControlLine() {
        return engine.options.maxControlLine;
      },
      get maxPending() {
        return engine.options.maxPending;
      },
    };
    client = new ProgramClient(host);
    this.#clients.set(account, client);
    return client;
  }
}
