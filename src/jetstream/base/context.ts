/** What all parts of JetStream share of their server and of their account. */
import { accountHash, type JsonObject, type Millis, omitEmpty } from "../../core/index.ts";
import { advise } from "./advisories.ts";
import { type Decode, decode } from "./codec.ts";
import { DiskLimit } from "./disk-limit.ts";
import { apiError } from "./errors.ts";
import type { Bus, Host } from "./host.ts";
import { jsonSizeFault } from "./json-size.ts";
import { type AccountMemory, accountMemory } from "./memory.ts";
import type { AccountLimits, JetStreamOptions, TieredLimits } from "./options.ts";
import { Totals } from "./usage.ts";
import { AccountWorker } from "./worker.ts";

const WARNING_INTERVAL: Millis = 10_000;
/** Different warnings in one interval. */
const MAX_WARNINGS = 100;

export class ServerContext extends Totals {
  readonly host: Host;
  /** A reload replaces it. */
  options: JetStreamOptions;
  readonly diskLimit: DiskLimit = new DiskLimit(this);
  readonly startedAt: Millis;
  readonly #recentWarnings = new Set<string>();
  #warningsSince: Millis = 0;

  constructor(host: Host, options: JetStreamOptions) {
    super();
    this.host = host;
    this.options = options;
    this.startedAt = host.now();
  }

  /** HOT PATH. Whether this many bytes are within the server's limit for a kind of storage. */
  admits(kind: "memory" | "file", bytes: number): boolean {
    return kind === "file" ? this.diskLimit.admits(bytes) : bytes <= this.options.maxMemory;
  }

  /** Logs a warning that many messages may cause, once in ten seconds. */
  warnRarely(text: string): void {
    const now = this.host.now();
    if (now - this.#warningsSince >= WARNING_INTERVAL) {
      this.#recentWarnings.clear();
      this.#warningsSince = now;
    }
    if (this.#recentWarnings.has(text) || this.#recentWarnings.size >= MAX_WARNINGS) return;
    this.#recentWarnings.add(text);
    this.host.log("warn", text);
  }
}

export class AccountContext<Server extends ServerContext = ServerContext> extends Totals {
  readonly server: Server;
  readonly host: Host;
  readonly bus: Bus;
  readonly name: string;
  /** The account in the subjects of acknowledgements and flow control. */
  readonly hash: string;
  readonly memory: AccountMemory;
  readonly worker: AccountWorker;
  #tiers: TieredLimits = new Map();
  #limits: AccountLimits | null = null;

  constructor(server: Server, bus: Bus, limits: TieredLimits) {
    super();
    this.server = server;
    this.host = server.host;
    this.bus = bus;
    this.name = bus.accountName;
    this.hash = accountHash(this.name);
    this.memory = accountMemory(bus);
    this.worker = new AccountWorker(server.host, bus);
    this.setLimits(limits);
  }

  get options(): JetStreamOptions {
    return this.server.options;
  }

  get tiers(): TieredLimits {
    return this.#tiers;
  }

  /** The limits for streams with one replica; null if the account has only other tiers. */
  get limits(): AccountLimits | null {
    return this.#limits;
  }

  setLimits(tiers: TieredLimits): void {
    this.#tiers = tiers;
    this.#limits = tiers.get("") ?? tiers.get("R1") ?? null;
  }

  requireLimits(): AccountLimits {
    if (this.#limits === null) throw apiError("noLimits");
    return this.#limits;
  }

  /** Decodes JSON from a client leniently, within `bounds.request_values`. */
  readonly decode: Decode = (source, codec) => {
    const fault = jsonSizeFault(source, this.options.bounds.requestValues, this.bus);
    if (fault !== null) throw apiError("invalidJSON", fault);
    return decode(source, codec);
  };

  /** Publishes an advisory in this account, with the domain as its last member. */
  advise(subject: string, type: string, members: () => JsonObject): void {
    advise(this.host, this.bus, subject, type, () => ({
      ...members(),
      domain: omitEmpty(this.options.domain),
    }));
  }
}
