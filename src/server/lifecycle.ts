/** The order in which a server's parts start, learn of a clock change, and stop. */
import { timeWindowFault } from "../auth/index.ts";
import { prepareThreads } from "../transports/node/index.ts";
import { date, now, watchClock } from "../runtime/clock.ts";
import type { EngineTimer } from "../runtime/engine-timer.ts";
import { lastConfirmations } from "../runtime/spool/last-confirmations.ts";
import { finishInput, processWaitingInput } from "./finish-input.ts";
import type { Monitoring } from "./monitor/monitoring.ts";
import { machineUptime } from "../platform/world.ts";
import type { Options } from "../config/index.ts";
import type { Engine, LogLevel } from "../core/index.ts";
import type { Events } from "../runtime/program/events.ts";
import type { LeafRemotes } from "../runtime/remotes/leaf-remotes.ts";
import type { ConnectionHub } from "../runtime/connection.ts";
import type { FeatureSlot } from "../runtime/feature-slot.ts";
import type { SpoolSlot } from "../runtime/spool/slot.ts";
import type { FleetSlot } from "./fleet/slot.ts";
import type { Gateways } from "./gateways/gateways.ts";
import type { JetStreamSlot } from "./jetstream/slot.ts";
import type { Listeners } from "./listen/listeners.ts";
import type { Unauthenticated } from "./listen/unauthenticated.ts";
import type { Authentication } from "./login/authentication.ts";
import type { MqttSlot } from "./mqtt/slot.ts";
import type { NodeCrypto } from "../platform/crypto/crypto.ts";
import type { DashboardSlot } from "./dashboard/slot.ts";
import type { FolderRetries } from "./spool/folder-retries.ts";
import type { RunRecord } from "./program/run-record.ts";
import type { MovesHost } from "./spool/folder-moves.ts";
import type { RosterSlot } from "./roster/slot.ts";
import type { Front } from "./routes/front.ts";
import type { Routes } from "./routes/routes.ts";
import type { Slices } from "./sliced-tasks.ts";
import type { System } from "./system/system.ts";

/** The parts that start and stop. */
interface LifecycleHost extends MovesHost {
  readonly options: Options;
  readonly engine: Engine;
  readonly crypto: NodeCrypto;
  readonly hub: ConnectionHub;
  readonly slices: Slices;
  readonly authentication: Authentication;
  readonly unauthenticated: Unauthenticated;
  readonly listeners: Listeners;
  readonly remotes: LeafRemotes;
  readonly routes: Routes;
  readonly front: Front;
  readonly gateways: Gateways;
  readonly system: System;
  readonly events: Events;
  readonly dashboard: DashboardSlot;
  readonly features: readonly FeatureSlot[];
  readonly jetstream: JetStreamSlot;
  readonly spools: SpoolSlot;
  readonly mqtt: MqttSlot;
  readonly roster: RosterSlot;
  readonly fleet: FleetSlot;
  readonly folderRetries: FolderRetries;
  readonly runs: RunRecord;
  readonly isStopping: boolean;
  log(level: LogLevel, label: string, text: string): void;
  drive(work: () => void): void;
  checkRunning(): void;
  prepare(): Promise<void>;
  applyOptions(): void;
  cancelLameDuck(): void;
}

export class Lifecycle {
  readonly #server: LifecycleHost;
  readonly #monitoring: Monitoring;
  readonly #timer: EngineTimer;
  #unwatchClock = (): void => {};

  constructor(server: LifecycleHost, monitoring: Monitoring, timer: EngineTimer) {
    this.#server = server;
    this.#monitoring = monitoring;
    this.#timer = timer;
  }

  async start(): Promise<void> {
    const server = this.#server;
    if (!prepareThreads())
      server.log(
        "warn",
        "",
        "No more threads can be started: all work is done in one until there is room",
      );
    try {
      await server.prepare();
      server.runs.read();
      server.authentication.operator?.start();
      server.listeners.loadTls(server.options);
      server.gateways.loadTls(server.options.gateway);
      server.system.serve();
      for (const remote of server.options.leafnodes.remotes)
        server.remotes.create(remote).awaitStart();
      await server.roster.start();
      await this.#monitoring.start();
      // MQTT comes first: spools take its copies, and it watches the streams that are recovered.
      await server.mqtt.start();
      await server.spools.start();
      await server.roster.serveRequests();
      await server.jetstream.start();
      await server.fleet.start();
      await server.folderRetries.atStart();
      server.checkRunning();
      await server.listeners.open();
    } catch (error) {
      server.folderRetries.stop();
      await server.jetstream.stop();
      await Promise.all([server.spools.stop(), server.roster.stop(), server.fleet.stop()]);
      for (const undo of server.folderMoves.splice(0)) await undo();
      await server.listeners.close();
      await this.#monitoring.close();
      throw error;
    }
    server.jetstream.serverStarted();
    this.#unwatchClock = watchClock((slept) => this.#clockSet(slept), machineUptime);
    server.applyOptions();
    if (!server.isStopping) server.runs.write();
    server.gateways.start();
    server.listeners.announce();
    server.listeners.warnOfOpenPorts(server.authentication.admissions);
    server.system.start();
    for (const remote of server.remotes.all) remote.start();
    server.log("notice", "", "Server is ready");
    server.routes.start();
  }

  /** Re-evaluates everything that expires at a date, after the system clock has changed. */
  #clockSet(slept: number): void {
    const server = this.#server;
    server.engine.clockSet(now());
    for (const link of server.engine.links.values()) {
      const fault = link.user && timeWindowFault(link.user, date());
      if (fault === "outside") server.engine.refuse(link, "userExpired");
      // This user can log in again, and some clients would not after an error.
      else if (fault === "shorter") server.engine.close(link, "Authentication Expired");
    }
    server.authentication.operator?.clockSet();
    for (const { service } of server.features) service?.clockSet?.(slept);
    this.#timer.update();
  }

  async stop(): Promise<void> {
    const server = this.#server;
    this.#unwatchClock();
    server.folderRetries.stop();
    server.log("notice", "", "Initiating Shutdown...");
    // Subscribers confirm their last commands while their links still run.
    const fleetStopped = server.fleet.stop();
    if (server.fleet.devices !== null) await fleetStopped;
    // Wills and sessions are stored while JetStream and the links still run.
    if (server.mqtt.service !== null) await server.mqtt.stop();
    // A front releases the input of its paused links.
    server.front.stop();
    processWaitingInput(server.engine, now);
    const confirmed = lastConfirmations(server.spools.service?.active ?? []);
    if (confirmed !== null) {
      this.#timer.update();
      // Connected clients are still served, but MQTT's clients must not return to the stopped broker.
      await Promise.all([confirmed, server.listeners.close()]);
      processWaitingInput(server.engine, now);
    }
    finishInput(server.engine);
    this.#timer.update();
    server.system.stop();
    server.dashboard.stop();
    server.slices.stop();
    server.cancelLameDuck();
    server.routes.stop();
    server.gateways.stop();
    for (const remote of server.remotes.all) remote.stop("Server Shutdown", true);
    await server.listeners.close();
    server.unauthenticated.close();
    // The links are still open, so that publishers get their last acknowledgements.
    await server.jetstream.stop();
    server.authentication.stop();
    await this.#monitoring.close();
    server.drive(() => {
      for (const link of server.engine.links.values()) server.engine.close(link, "Server Shutdown");
    });
    await Promise.all([server.spools.stop(), server.roster.stop()]);
    server.runs.stopped();
    this.#timer.stop();
    await Promise.all([server.crypto.close(), server.hub.allClosed()]);
    server.events.end();
    server.log("notice", "", "Server Exiting..");
  }
}
