/** The managing side of a fleet. All of its state is in the hub's streams. */
import type { NatsConnection } from "@nats-io/transport-node";
import { COMMANDS_STREAM } from "../contract/names.ts";
import type { StreamFleet } from "../contract/rows.ts";
import { ApiError, type FleetManagerOptions, JetStreamApi } from "./api.ts";
import { cannot, noStream } from "./errors.ts";
import { initFleet, type InitOptions, type InitReport } from "./init.ts";
import { readFleet } from "./list.ts";
import {
  addDevices,
  type AddOptions,
  type AddReport,
  forgetDevice,
  type ForgetReport,
} from "./members.ts";

/** Manages the fleet of a connection's account. Its methods reject with a `FleetError`. */
export class FleetManager {
  /** @internal */
  readonly api: JetStreamApi;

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
    if (stream === null) throw noStream(COMMANDS_STREAM);
    return readFleet(this.api, stream);
  }
}
