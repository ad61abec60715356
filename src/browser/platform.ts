/** The `LeafPlatform` of a page or a worker. */
import type { LogLevel, World } from "../core/index.ts";
import { date, now, systemClock } from "../runtime/clock.ts";
import type { Connector, LeafPlatform } from "../runtime/platform.ts";
import { turnLimiter } from "../runtime/turn-limiter.ts";
import { openWebSocket } from "./websocket-wire.ts";

/** Longer than in Node, because mobile networks are slow and a page's thread may be busy. */
export const CONNECT_TIMEOUT = 10_000;

export const randomBytes = (length: number): Uint8Array =>
  crypto.getRandomValues(new Uint8Array(length));

export class BrowserPlatform implements LeafPlatform {
  readonly clock = systemClock;
  readonly firstInfoTimeout = CONNECT_TIMEOUT;
  readonly files: LeafPlatform["files"];
  #signer: LeafPlatform["crypto"] | null = null;

  /** `credentials` holds the text of each credentials file by its name. */
  constructor(credentials: ReadonlyMap<string, string>) {
    this.files = {
      // A spool's directory is only the name of a database.
      config: { join: (directory) => directory },
      readCredentials: (name) => credentials.get(name) ?? "",
      isWorldReadable: () => false,
    };
  }

  get crypto(): LeafPlatform["crypto"] {
    const missing = (): never => {
      throw new Error("the code for signatures is not loaded yet");
    };
    return this.#signer ?? { sign: missing, publicKey: missing };
  }

  async loadSigner(): Promise<void> {
    this.#signer ??= (await import("../auth/keys/script-signer.ts")).scriptSigner;
  }

  random(): number {
    return Math.random();
  }

  world(
    log: (level: LogLevel, label: string, text: string) => void,
    wantsDebug: () => boolean,
  ): World {
    return {
      random: Math.random,
      randomBytes,
      allocate: (length) => new Uint8Array(length),
      date,
      isTurnOver: turnLimiter(now),
      log,
      wantsDebug,
    };
  }

  connector(): Connector {
    return {
      connect: async (url, options) => ({ wire: await openWebSocket(url, options), upgrade: null }),
    };
  }
}
