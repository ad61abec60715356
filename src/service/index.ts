/** `frond/service`: runs a hub with an account service inside your program. */
import { mistakeWarnings, validateOptions } from "../config/index.ts";
import type { LogLevel } from "../core/index.ts";
import { Server, StartError } from "../server/index.ts";
import { NodeCrypto } from "../platform/crypto/crypto.ts";
import { FrondServer } from "../server/server.ts";
import { readServiceFolder } from "./setup/folder.ts";
import { type Initialised, initService as initFolder } from "./setup/init.ts";
import { accountsFolder } from "./store/node-disk.ts";
import { ServiceThread } from "./service-thread.ts";

export interface InitServiceOptions {
  /** Name of the operator; "Frond" by default. */
  readonly name?: string;
  /** The address on which the hub and the account service listen; 127.0.0.1 by default. */
  readonly host?: string;
  /** The ports. The default, -1, picks a free port and writes it into the configuration. */
  readonly nats?: number;
  readonly leafnodes?: number;
  readonly http?: number;
  /** The URL at which users reach the account service, if it differs from the listen address. */
  readonly publicUrl?: string;
  readonly tls?: { readonly cert: string; readonly key: string };
  /** The algorithm of its keys; Ed25519 by default. Only an ML-DSA service takes ML-DSA accounts. */
  readonly algorithm?: "ed25519" | "ML-DSA-44" | "ML-DSA-65" | "ML-DSA-87";
}

/** Creates the folder of a new service, as `frond service init` does. */
export function initService(dir: string, options: InitServiceOptions = {}): Promise<Initialised> {
  const { publicUrl = null, tls = null, ...rest } = options;
  const usual = { name: "Frond", host: "127.0.0.1", nats: -1, leafnodes: -1, http: -1 };
  return initFolder(dir, { ...usual, ...rest, publicUrl, tls, plans: null }, new NodeCrypto());
}

export interface StartServiceOptions {
  /** Receives the log lines. Without it nothing is logged. */
  readonly log?: (level: LogLevel, text: string) => void;
}

/** A hub and its account service in this program. */
export class Service {
  readonly hub: Server;
  /** The URL to pass to `nsc add operator -u`. */
  readonly operatorUrl: string;
  readonly #accounts: ServiceThread;

  /** @internal */
  constructor(hub: Server, operatorUrl: string, accounts: ServiceThread) {
    this.hub = hub;
    this.operatorUrl = operatorUrl;
    this.#accounts = accounts;
  }

  async stop(): Promise<void> {
    await this.#accounts.stop();
    await this.hub.stop();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }
}

/** Starts the service in a folder. Rejects with a `StartError` or a `ConfigError`. */
export async function startService(
  dir: string,
  { log = () => undefined }: StartServiceOptions = {},
): Promise<Service> {
  const crypto = new NodeCrypto();
  const folder = readServiceFolder(dir, crypto);
  const { options, origin } = folder.hub;
  const faults = validateOptions(options);
  if (faults.length > 0) throw new StartError("BAD_OPTIONS", faults.join("\n"));
  const logger = {
    debugEnabled: options.debug,
    traceEnabled: false,
    log: (level: LogLevel, label: string, text: string) =>
      log(level, label === "" ? text : `${label} - ${text}`),
  };
  for (const text of mistakeWarnings(origin.places)) log("warn", text);
  const sharedTokens = accountsFolder(folder.service.store);
  const hub = new FrondServer(options, { logger, origin, sharedTokens });
  await hub.start();
  try {
    const crashed = (error: Error): void => log("error", `The service has ended: ${error.message}`);
    const accounts = await ServiceThread.start({
      dir: folder.dir,
      hub: Promise.resolve(hub),
      log,
      crashed,
    });
    return new Service(new Server(hub), `${folder.publicUrl}/jwt/v1/operator`, accounts);
  } catch (error) {
    await hub.stop();
    throw error;
  }
}
