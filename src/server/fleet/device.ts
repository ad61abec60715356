/** One remote with `fleet`: gives its device the server's engine, clocks and options. */
import { type FleetOptions, hasConfigKeys } from "../../config/fleet-options.ts";
import {
  type ClosedState,
  IntakePort,
  isSubset,
  isTextSubset,
  type Latin1,
  latin1ToUtf8,
  type Link,
  type Millis,
  nuidOf,
  type Subscription,
  utf8ToLatin1,
  withName,
} from "../../core/index.ts";
import { inboxPrefix } from "../../fleet/contract/names.ts";
import { Device, type ServerRequests } from "../../fleet/device/device.ts";
import type { DeviceHost } from "../../fleet/device/host.ts";
import type { Handover } from "../../fleet/device/other-stores.ts";
import { commandPrefixes, localSubject } from "../../fleet/contract/local-subject.ts";
import { commandLosses } from "../../fleet/device/queue-status.ts";
import type { CommandRow } from "../../monitoring/dashboard/views.ts";
import { type JsonObject, omit } from "../../monitoring/index.ts";
import { PayloadLimit } from "../../spool/hub/payload-limit.ts";
import type { Disk } from "../../storage/index.ts";
import type { Remote } from "../../runtime/remotes/remote.ts";
import { isOwnAddress } from "./files.ts";
import { HandlerScope } from "./handler-scope.ts";
import { commandRows } from "./command-rows.ts";
import { readingsOf } from "./readings.ts";
import type { FleetServer } from "./slot.ts";
import { deviceStatus, type Expiries } from "./summary.ts";
import { MirrorRequests } from "./mirrors.ts";

/** The configuration of a device with `config_keys`. */
export interface ManagedConfig {
  readonly serial: number;
  readonly hash: string;
  readonly requests: ServerRequests;
  reloaded(): void;
}

export type ManageConfig = (owner: FleetDevice, device: Device) => ManagedConfig;

export class FleetDevice {
  readonly port: IntakePort;
  readonly name: string;
  /** With `config_keys`, a reload may replace it. */
  remote: Remote;
  options: FleetOptions;
  readonly #server: FleetServer;
  readonly #path: string;
  readonly #device: Device;
  readonly #handlers = new HandlerScope();
  /** For a remote without a spool. */
  readonly #payloadLimit = new PayloadLimit();
  #config: ManagedConfig | null = null;
  #isServing = false;
  #expiries: Expiries = { jwt: 0, cert: 0 };
  /** In a cluster, this subscription shows the device to the other members. */
  #marker: Subscription | null = null;

  /** Throws if the queue cannot be opened. Call `configure` next. */
  constructor(
    server: FleetServer,
    remote: Remote,
    name: string,
    options: FleetOptions,
    disk: Disk,
  ) {
    this.port = new IntakePort(server.engine, "the fleet's commands");
    this.port.runHandler = (handler, confirm) => this.#handlers.run(handler, confirm);
    this.#server = server;
    this.remote = remote;
    this.name = name;
    this.options = options;
    this.#path = disk.isVolatile ? "" : disk.describe("");
    try {
      this.#device = new Device(this.#host(), disk);
    } catch (error) {
      this.port.stop();
      throw error;
    }
  }

  /** The commands and results in the queue. */
  get waiting(): number {
    const { commands, results } = this.#device.queue;
    return commands.size + results.size;
  }

  get isStandIn(): boolean {
    return this.#device.queue.isStandIn;
  }

  /** No program is working on a command. */
  get isIdle(): boolean {
    return this.#device.isIdle;
  }

  /** Null unless the queue is a stand-in. */
  get handover(): Handover | null {
    return this.#device.handover;
  }

  /** Call it between `configure` and `connect`. */
  takeOver(handover: Handover): void {
    this.#device.takeOver(handover);
  }

  get link(): Link | null {
    return this.#device.hub?.link ?? null;
  }

  get isClosing(): boolean {
    return this.#device.isClosing;
  }

  /** Call `connect` afterwards if the link is up. */
  configure(options: FleetOptions, manage: ManageConfig | null): void {
    this.options = options;
    this.#config?.reloaded();
    const config =
      manage && hasConfigKeys(options) ? (this.#config ?? manage(this, this.#device)) : null;
    if (config !== this.#config || !this.#isServing)
      this.#device.serve(
        new MirrorRequests(
          this.#server,
          this.#device,
          this.remote.account,
          config?.requests ?? null,
        ),
      );
    this.#isServing = true;
    this.#config = config;
    const { maxBytes, requestsOnly } = options;
    const subjects = options.subjects
      .flatMap((one) => withName(one, this.name) ?? [])
      .map(utf8ToLatin1);
    const prefixes = options.stripPrefix ? commandPrefixes(options.subjects, this.name) : [];
    this.#device.configure({ subjects, prefixes, maxBytes, requestsOnly });
  }

  connect(link: Link, expiries: Expiries): void {
    this.#expiries = expiries;
    this.#device.connect(link);
    if (this.#server.options.cluster === null) return;
    const subject = utf8ToLatin1(`${inboxPrefix(this.name)}member`);
    this.#marker ??= this.port.subscribe(link.account, subject, { receive: () => 0 });
  }

  disconnect(reason?: ClosedState): void {
    this.#device.disconnect(reason);
  }

  clockSet(slept: Millis): void {
    this.#device.clockSet(slept);
  }

  commandRows(): CommandRow[] {
    return commandRows(this.#device);
  }

  /** Its member of `/linkz`. */
  view(): JsonObject {
    const { queue, problems } = this.#device;
    const times = this.#server.spools.service?.ofRemote(this.remote.identity)?.spool.times;
    return {
      name: this.name,
      msgs: queue.commands.size,
      bytes: queue.bytes,
      results: omit(queue.results.size),
      delivered: queue.state.delivered,
      discarded: commandLosses(queue),
      problem: problems[0]?.text,
      error: omit(queue.error),
      wait: times?.wait.holds(false) ? "Readings wait for the hub's time" : undefined,
      path: omit(this.#path),
    };
  }

  /** The link may stay up. Resolves with the error of the last write, if any. */
  async close(): Promise<Error | null> {
    const server = this.#server;
    this.#handlers.confirmCaller();
    const error = await new Promise<Error | null>((resolve) =>
      server.drive(() => this.#device.close(resolve)),
    );
    server.drive(() => {
      if (this.#marker !== null) this.port.unsubscribe(this.#marker);
    });
    this.port.stop();
    return error;
  }

  #host(): DeviceHost {
    const [{ port, name }, server] = [this, this.#server];
    const { engine, platform } = server;
    const linked = () => server.spools.service?.ofRemote(this.remote.identity);
    return {
      port,
      name,
      now: () => platform.clock.now(),
      date: () => engine.world.date(platform.clock.now()),
      random: () => platform.random(),
      newToken: (length) => nuidOf(engine.world.randomBytes(length)),
      log: (level, text) => server.log(level, "", text),
      defer: (task) => port.defer(task),
      after(delay, task) {
        const timer = port.timer(task);
        timer.set(platform.clock.now() + delay);
        port.requestFlush();
        return () => timer.cancel();
      },
      account: () => engine.accounts.get(this.remote.account),
      isLocal: ({ host }) => isOwnAddress(host),
      payloadLimit: () => linked()?.spool.payload ?? this.#payloadLimit,
      mayDeliver: (subject) => this.#mayDeliver(subject),
      localSubject: (subject) => localSubject(subject, this.#device.queue.settings.prefixes),
      maxPayload: () => engine.options.maxPayload,
      isIsolated: () => this.remote.options.requestIsolation,
      twin: () => this.#twin(),
      needsHubTime: () => linked()?.spool.times?.needsHubTime === true,
      expectHubTime(isExpected) {
        linked()?.spool.times?.wait.expect(isExpected);
        linked()?.wake();
      },
      isTimeWaitExtended: () => linked()?.spool.times?.wait.isExtended === true,
      hubTimeMeasured({ time, roundTrip }) {
        linked()?.spool.times?.clock.told(time, roundTrip);
        linked()?.wake();
      },
      readings() {
        const spool = linked();
        return spool === undefined ? null : readingsOf(spool);
      },
      status: () => ({
        ...deviceStatus(server, this.remote, this.#device, this.#expiries),
        ...(this.#config && { config: this.#config.serial, config_hash: this.#config.hash }),
      }),
    };
  }

  #twin(): string {
    if (this.#marker === null) return "";
    const { account, subject } = this.#marker;
    const isTwin = (sub: Subscription): boolean =>
      sub.link.route !== null && sub.subject === subject;
    return account.sublist.match(subject, []).find(isTwin)?.link.name ?? "";
  }

  /** A command outside these subjects waits, so that a corrected configuration still gets it. */
  #mayDeliver(subject: Latin1): boolean {
    const { denyImports, allowImports } = this.remote.options;
    const text = latin1ToUtf8(subject);
    const local = latin1ToUtf8(localSubject(subject, this.#device.queue.settings.prefixes));
    return (
      this.#device.queue.settings.subjects.some((pattern) => isSubset(subject, pattern)) &&
      !denyImports.some((rule) => isTextSubset(text, rule) || isTextSubset(local, rule)) &&
      allowImports?.some((rule) => isTextSubset(text, rule)) !== false
    );
  }
}
