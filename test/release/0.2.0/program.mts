/** A program written against this release. It must compile against every later one. */
import {
  type MqttInput,
  type RemoteCredentials,
  type RemoteOptionsInput,
  type SecretFunction,
  type SpoolState,
  type StartOptions,
  startServer,
} from "frond";
import { type LeafRemoteInput, startLeaf } from "frond/browser";
import { defaultOptions, type Options, type LeafRemoteOptions, type UiOptions } from "frond/config";
import { FaultProxy } from "frond/testing";

const token: SecretFunction = async () => "fresh";
const remote: RemoteOptionsInput = {
  url: "nats://hub",
  credentials: token,
  urgent: "alarms.>",
  linger: "2s",
  maxBandwidth: "10KB",
  spool: { subjects: ["telemetry.>"], confirm: "stream", latest: "state.>", maxBytes: "1GB" },
};

export async function run(withMqtt: boolean): Promise<void> {
  const o: StartOptions = {
    mqtt: withMqtt,
    maxCacheSize: "1MB",
    maxFeatureMemory: "64MB",
    bounds: { backupEntry: "16MB", waitingPulls: 100 },
    ui: { messages: true },
    leafnodes: { remotes: [remote] },
  };
  const server = await startServer(o);
  await server.reload({ ...o, mqtt: true });
  const given: MqttInput | boolean | null | undefined = o.mqtt;
  const isOn: boolean = o.mqtt === true || (typeof o.mqtt === "object" && o.mqtt?.port !== 0);
  const flag: boolean = typeof o.mqtt === "boolean" ? o.mqtt : false;
  const port: number | undefined = typeof o.mqtt === "boolean" ? 1883 : o.mqtt?.port;
  console.log(given, isOn, flag, port, { mqtt: given } satisfies StartOptions);
  if (typeof remote.credentials === "function") console.log(await remote.credentials());
  const login: RemoteCredentials = { user: "a", password: token };
  server.remotes.rotate(1, login);
  // @ts-expect-error A port alone is neither a block nor a boolean.
  await startServer({ mqtt: 1883 });
  // @ts-expect-error The block has no such member.
  await startServer({ mqtt: { prot: 1883 } });
}

/** Programs build these types by hand in their own tests, so a new member must be optional. */
export const state: SpoolState = {
  msgs: 0,
  bytes: 0,
  oldestAge: 0,
  inFlight: 0,
  resent: 0,
  discarded: { maxBytes: 0, maxMsgs: 0, maxAge: 0, noInterest: 0 },
  replaced: 0,
  refused: 0,
  refusal: "",
  damaged: 0,
  isFull: false,
  error: "",
};
const ui: UiOptions = { token: null, maxPages: 4, keepHistory: true, messages: true, hosts: [] };
export const options: Options = { ...defaultOptions().options, ui };
export const shown: boolean[] = [ui.messages, options.ui.messages];
type SpoolOptions = NonNullable<LeafRemoteOptions["spool"]>;
export const confirmOf = (spool: SpoolOptions): "auto" | "stream" | "hub" => spool.confirm;

const inPage: LeafRemoteInput = { url: "wss://hub", token, urgent: ["alarms.>"] };
await startLeaf({ remotes: [inPage] });
export const segmentsOf = (proxy: FaultProxy): number => proxy.segments;
