/** The managing side of a fleet. All of its state is in the hub's streams. */
import type { NatsConnection } from "@nats-io/transport-node";
import type { AuditRow } from "../../fleet/contract/audit.ts";
import { COMMANDS_STREAM } from "../../fleet/contract/names.ts";
import type { RequestRow, StreamFleet } from "../../fleet/contract/rows.ts";
import { ApiError, type FleetManagerOptions, JetStreamApi } from "./api.ts";
import { audit, type AuditOptions } from "./audit/audit.ts";
import { cannot } from "./errors.ts";
import { initFleet, type InitOptions, type InitReport } from "./init.ts";
import { readFleet } from "./list.ts";
import {
  addDevices,
  type AddOptions,
  type AddReport,
  forgetDevice,
  checkNames,
  type ForgetReport,
} from "./members.ts";
import { prune, type PruneOptions, type PruneReport } from "./prune.ts";
import { cancelRequest } from "./requests/cancel.ts";
import type { Note } from "./requests/records.ts";
import { readResults, type ResultsOptions } from "./requests/results.ts";
import { type RequestOptions, sendRequest, type SentRequest } from "./requests/send.ts";

/** Manages the fleet of a connection's account. Its methods reject with a `FleetError`. */
export class FleetManager {
  /** @internal */
  readonly api: JetStreamApi;
  /** @internal The notes of new requests, for a wait that follows at once. */
  readonly justSent = new Map<string, readonly Note[]>();

  constructor(nc: NatsConnection, options: FleetManagerOptions = {}) {
    this.api = new JetStreamApi(nc, options);
  }

  /** Creates the fleet's streams, or changes what the options name. */
  init(options: InitOptions = {}): Promise<InitReport> {
    return initFleet(this.api, options);
  }

  /** Creates the consumers of new devices, and updates those of existing ones. */
  add(names: string | readonly string[], options: AddOptions = {}): Promise<AddReport> {
    return addDevices(this.api, [names].flat(), options);
  }

  /** Deletes a device's consumer, commands and status. */
  async forget(name: string): Promise<ForgetReport> {
    const stream = await this.api.existingStream(COMMANDS_STREAM);
    return forgetDevice(this.api, stream, name).catch(cannot(`forget ${name}`));
  }

  /** Reads the devices and their problems from the hub. */
  async list(): Promise<StreamFleet> {
    const stream = await this.api
      .stream(COMMANDS_STREAM)
      .catch((error: unknown) => (error instanceof ApiError ? error : Promise.reject(error)));
    if (stream === null) throw this.api.noStream(COMMANDS_STREAM);
    return readFleet(this.api, stream);
  }

  /** Stores a request for each device at the hub. `*` in a name stands for any characters. */
  async request(
    devices: string | readonly string[],
    subject: string,
    payload: string | Uint8Array = "",
    options: RequestOptions = {},
  ): Promise<SentRequest> {
    const data = typeof payload === "string" ? Buffer.from(payload) : payload;
    const { notes, ...sent } = await sendRequest(this.api, {
      ...options,
      patterns: [devices].flat(),
      subject,
      data,
    });
    this.justSent.set(sent.id, notes);
    setTimeout(() => this.justSent.delete(sent.id)).unref();
    return sent;
  }

  /** Reads each device's state and answer. With `wait`, it resolves when all have ended. */
  async results(id: string, options: ResultsOptions = {}): Promise<RequestRow[]> {
    checkNames(options.devices ?? []);
    return readResults(this.api, id, options, this.justSent.get(id));
  }

  /** Withdraws a request where the hub has not sent it, and resolves with all states. */
  cancel(id: string): Promise<RequestRow[]> {
    return cancelRequest(this.api, id);
  }

  /** Finds the readings of a period that the hub lacks. With `repair`, it asks the devices for them. */
  audit(options: AuditOptions): Promise<AuditRow[]> {
    return audit(this.api, options);
  }

  /** Deletes the commands that devices have taken. */
  prune(options: PruneOptions = {}): Promise<PruneReport> {
    return prune(this.api, options);
  }
}
