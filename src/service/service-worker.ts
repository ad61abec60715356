/**
 * The worker thread of the account service, which leaves the main thread to the hub. It receives
 * commands as messages and answers each.
 */
import { MessageChannel, parentPort, workerData, type MessagePort } from "node:worker_threads";
import type { NatsConnection } from "@nats-io/transport-node";
import { errorOf } from "../core/index.ts";
import { peekClaims } from "../auth/index.ts";
import { NodeCrypto } from "../platform/crypto/crypto.ts";
import { portConnector } from "../platform/clients/thread-port.ts";
import { readServiceFolder } from "./setup/folder.ts";
import { connectToHub, hubConnector } from "./hub/hub-connection.ts";
import { AccountService } from "./service.ts";

export interface ServiceWork {
  readonly dir: string;
  /** Null: the hub is in this process. */
  readonly hubUrl: string | null;
}

export interface WorkerCommand {
  readonly id: number;
  readonly what: "start" | "reload" | "stop";
}

/** An account's token for the hub of this process. */
export interface SignedToken {
  readonly id: number;
  readonly account: string;
  readonly jwt: string;
  readonly expires: number;
}

/** `taken` is false if other servers need the token too, so that it must be sent as a request. */
export interface TokenTaken {
  readonly token: number;
  readonly taken: boolean;
}

export type WorkerMessage =
  | { readonly log: readonly [level: "notice" | "warn" | "error" | "debug", text: string] }
  /** Asks the hub in this process to accept a client on this port. */
  | { readonly hub: MessagePort }
  /** Hands a token to that hub, which answers with a `TokenTaken` of the same ID. */
  | { readonly token: SignedToken }
  /** The command with this id has finished. */
  | { readonly done: number; readonly error: Error | null };

/** The limit on bytes that wait for a hub in this process. */
const MAX_PENDING = 64 * 1024 * 1024;

const { dir, hubUrl } = workerData as ServiceWork;
const crypto = new NodeCrypto();
let service: AccountService | null = null;
/** The pending token handovers, by ID. */
const handed = new Map<number, (taken: boolean) => void>();
let lastToken = 0;

const post = (message: WorkerMessage, transfer: MessagePort[] = []): void =>
  parentPort?.postMessage(message, transfer);

const dial = (hub: Parameters<typeof connectToHub>[1], name?: string): Promise<NatsConnection> =>
  connectToHub(readServiceFolder(dir, crypto), hub, name);

function connectToOwnHub(): Promise<NatsConnection> {
  const { port1, port2 } = new MessageChannel();
  post({ hub: port2 }, [port2]);
  return dial(portConnector(port1, MAX_PENDING));
}

function handOver(account: string, jwt: string): Promise<boolean> {
  return new Promise((resolve) => {
    const id = ++lastToken;
    handed.set(id, resolve);
    post({ token: { id, account, jwt, expires: peekClaims(jwt).expires } });
  });
}

async function execute(what: WorkerCommand["what"]): Promise<void> {
  if (what === "stop") return service?.stop();
  const folder = readServiceFolder(dir, crypto);
  if (service !== null) return service.reload(folder);
  service = await AccountService.start(folder, {
    crypto,
    log: (level, text) => post({ log: [level, text] }),
    connect: hubUrl === null ? connectToOwnHub : hubConnector(hubUrl, dial),
    joinsHub: hubUrl !== null,
    ...(hubUrl === null && { handOver }),
  });
}

parentPort?.on("message", (order: WorkerCommand | TokenTaken) => {
  if ("token" in order) {
    handed.get(order.token)?.(order.taken);
    handed.delete(order.token);
    return;
  }
  const { id, what } = order;
  execute(what).then(
    () => post({ done: id, error: null }),
    (cause: unknown) => {
      const error = errorOf(cause);
      post({ done: id, error });
    },
  );
});
