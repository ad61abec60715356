/** JetStream's `Host` on a core engine. It uses no platform API, so any driver can run it. */
import {
  type Account,
  type Engine,
  FeaturePort,
  type LogLevel,
  type HashKey,
  type Millis,
  Sender,
  type WallTime,
} from "../../core/index.ts";
import type { Bus, Host, Timer } from "../../jetstream/index.ts";
import type { StorageHost } from "../../storage/index.ts";
import { AccountBus, type BusContext } from "./bus.ts";
import { Congestion } from "./congestion.ts";
import { HandlerScheduler } from "./scheduler.ts";
import { StreamPongs } from "./stream-pongs.ts";

export class EngineHost implements Host, StorageHost, BusContext {
  readonly engine: Engine;
  readonly port: FeaturePort;
  readonly scheduler: HandlerScheduler;
  readonly sender: Sender;
  readonly congestion: Congestion;
  readonly pongs: StreamPongs;
  readonly #buses = new Map<Account, AccountBus>();

  constructor(engine: Engine, clock: () => Millis) {
    this.engine = engine;
    this.port = new FeaturePort(engine, "JetStream");
    this.scheduler = new HandlerScheduler(engine, this.port, clock);
    this.sender = new Sender(engine, this.port);
    this.congestion = new Congestion(this.port, this.scheduler, () => engine.options.maxPending);
    this.pongs = new StreamPongs(engine, this.port, this.scheduler);
    engine.hooks.holdsLeafPong = (link, send) => this.pongs.hold(link, send);
  }

  get hashKey(): HashKey {
    return this.engine.accounts.hashKey;
  }

  get systemBus(): Bus | null {
    const name = this.engine.options.systemAccount;
    return name === "" ? null : this.busOf(this.engine.account(name));
  }

  busOf(account: Account): AccountBus {
    let bus = this.#buses.get(account);
    if (bus === undefined) this.#buses.set(account, (bus = new AccountBus(this, account)));
    return bus;
  }

  now(): Millis {
    return this.scheduler.now();
  }

  date(): WallTime {
    return this.scheduler.date();
  }

  random(): number {
    return this.engine.world.random();
  }

  randomBytes(length: number): Uint8Array {
    return this.engine.world.randomBytes(length);
  }

  log(level: LogLevel, text: string): void {
    this.engine.log(level, null, text);
  }

  timer(callback: () => void): Timer {
    return this.scheduler.timer(callback);
  }

  defer(task: () => void): void {
    this.port.defer(task);
  }

  after(delay: Millis, task: () => void): () => void {
    const timer = this.scheduler.timer(task);
    timer.set(delay);
    return () => timer.clear();
  }
}
