/** A program written against this release. It must compile against every later one. */
import {
  type Device,
  type DeviceSpool,
  type DrainOptions,
  type Fleet,
  type FleetFilter,
  FROND_VERSION,
  type SpoolState,
  type StartOptions,
  startServer,
} from "frond";
import { type DrainOptions as PageDrainOptions, startLeaf } from "frond/browser";
import type { ConfigHost, LeafRemoteOptions, Options } from "frond/config";
import type { RemoteInput, VirtualClock } from "frond/testing";

const version: string = FROND_VERSION;
const options: StartOptions = {
  storeDir: "data",
  leafnodes: {
    port: 7422,
    maxRosterSize: "16MB",
    spools: [
      { user: "*", subjects: ["commands.{{name()}}.>"], maxDevices: 100, maxTotalBytes: "1GB" },
    ],
  },
};

export async function run(): Promise<void> {
  const hub = await startServer(options);
  await hub.update({ leafnodes: { maxRosterSize: 2 ** 20 } });
  const filter: FleetFilter = { account: "fleet", online: false };
  const devices: Device[] = await hub.fleet.list(filter);
  for (const device of devices) {
    const isOnline: boolean = device.online;
    const waiting: DeviceSpool | null = device.spool;
    const expires: number | null = device.jwtExpires ?? device.certExpires;
    const isGone: boolean = await hub.fleet.forget(device.name, { account: device.account });
    console.log(version, isOnline, waiting?.msgs, expires, isGone);
  }
  const drain: DrainOptions = { signal: AbortSignal.timeout(1000) };
  await hub.drainSpools(drain);
  await hub.drainSpools();
}

/** Programs build these types by hand in their own tests, so a new member must be optional. */
export const device: Device = {
  name: "pump-1",
  account: "fleet",
  accountName: "",
  login: "pump-1",
  online: false,
  server: "hub",
  ip: "192.0.2.7",
  port: 50_123,
  version: "2.15.3",
  firstSeen: 0,
  lastSeen: 0,
  since: 0,
  closeReason: "",
  reconnects: 0,
  inMsgs: 0,
  inBytes: 0,
  outMsgs: 0,
  outBytes: 0,
  spool: { peer: "user pump-1", msgs: 0, bytes: 0, full: false },
  jwtExpires: null,
  certExpires: null,
};
export const fleet: Fleet = { list: async () => [device], forget: async () => false };
export const counters: Pick<SpoolState, "confirmed" | "overheadBytes"> = {
  confirmed: { stream: 1, hub: 2 },
  overheadBytes: 3,
};

export const confirmedOf = ({ confirmed }: SpoolState): number =>
  confirmed === undefined ? 0 : confirmed.stream + confirmed.hub;
export const rosterSizeOf = ({ leafnodes }: Options): number => leafnodes.maxRosterSize ?? 0;
export const isTuned = (remote: LeafRemoteOptions): boolean =>
  remote.hasInfoTimeout === true || remote.hasReconnectMax === true;
export const exists = (host: ConfigHost, path: string): boolean => host.exists?.(path) ?? false;
export const nextAt = (clock: VirtualClock): number => clock.nextAt;
export const timeouts: Partial<RemoteInput> = { adaptsInfoTimeout: true, tlsTimeout: 2000 };

const leaf = await startLeaf({ remotes: [{ url: "wss://hub" }] });
await leaf.drainSpools({ signal: undefined } satisfies PageDrainOptions);
