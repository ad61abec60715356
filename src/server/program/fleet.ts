/** `server.fleet`: the leaf nodes that have logged in to this server. */
import type { Task } from "../../core/index.ts";
import { type Device, listDevices } from "../../monitoring/index.ts";
import type { FrondServer } from "../server.ts";

export interface FleetFilter {
  /** All accounts by default. */
  readonly account?: string | undefined;
  /** True lists only the devices that are online, and false only those that are offline. */
  readonly online?: boolean | undefined;
}

export interface Fleet {
  /** The devices, online and offline. One that has moved to another cluster member is online. */
  list(filter?: FleetFilter): Promise<Device[]>;
  /**
   * Removes an offline device from this server's roster, in all accounts unless one is given. It
   * also deletes the spool that a template has made for the device, unless others share its login.
   * A template's spool that belongs to no listed device is deleted by giving its login as `name`.
   * Resolves with false if there is no such device, or if one of that name is online.
   * Rejects if a deletion fails.
   */
  forget(name: string, options?: { readonly account?: string | undefined }): Promise<boolean>;
}

/** @internal */
export function programFleet(server: FrondServer): Fleet {
  return {
    async list(filter = {}) {
      server.checkRunning();
      await server.roster.current();
      let devices: Device[] = [];
      function* read(): Task {
        devices = yield* listDevices(server.monitorState(), filter);
      }
      server.slices.add(read());
      await server.slices.caughtUp();
      server.checkRunning();
      return devices;
    },
    async forget(name, { account = "" } = {}) {
      server.checkRunning();
      return (await server.roster.forget(name, account)).forgotten > 0;
    },
  };
}
