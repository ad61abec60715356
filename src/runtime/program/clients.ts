/** Holds the program's own clients, one for each account that it uses. */
import {
  type AcceptedUser,
  anonymousUser,
  type BaseEngine,
  type Link,
  nuidOf,
} from "../../core/index.ts";
import type { Wire } from "../../transports/wire.ts";
import { type ClientHost, ProgramClient } from "./client.ts";
import { MessageError } from "./errors.ts";

export interface InAccount {
  /** The account to use; `$G` by default. */
  readonly account?: string | undefined;
}

interface ClientsServer {
  readonly engine: BaseEngine;
  readonly isStopping: boolean;
  openInProcess(wire: Wire, user: AcceptedUser): Link;
}

export class ProgramClients {
  readonly #server: ClientsServer;
  readonly #isConfigured: (account: string) => boolean;
  readonly #clients = new Map<string, ProgramClient>();

  constructor(server: ClientsServer, isConfigured: (account: string) => boolean) {
    this.#server = server;
    this.#isConfigured = isConfigured;
  }

  /** Call this before a stop, which would drop the messages that were published in this turn. */
  sendNow(): void {
    for (const client of this.#clients.values()) client.sendNow();
  }

  /** Resolves when the server has processed everything that was published so far. */
  async flush(): Promise<void> {
    const open = [...this.#clients.values()].filter((client) => !client.isClosed);
    await Promise.all(open.map((client) => client.flush()));
  }

  /** Returns the account's client, creating it on first use. */
  of(account = "$G"): ProgramClient {
    const server = this.#server;
    let client = this.#clients.get(account);
    if (client !== undefined && !client.isClosed) return client;
    if (server.isStopping) throw new MessageError("STOPPED", "the server was stopped");
    const { engine } = server;
    if (!this.#isConfigured(account) && !engine.accounts.isKnown(account)) {
      throw new MessageError("NO_ACCOUNT", `there is no account "${account}"`);
    }
    const user = { ...anonymousUser(null), account };
    client = new ProgramClient(clientHost(server, (wire) => server.openInProcess(wire, user)));
    client.connect({ name: "program" });
    this.#clients.set(account, client);
    return client;
  }
}

export function clientHost(
  server: Pick<ClientsServer, "engine" | "isStopping">,
  open: (wire: Wire) => Link,
  inboxPrefix = (): string => "_INBOX",
): ClientHost {
  const { engine } = server;
  return {
    open,
    newInbox: () => `${inboxPrefix()}.${nuidOf(engine.world.randomBytes(22))}`,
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
}
