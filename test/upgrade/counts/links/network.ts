/** The servers and lines of one scenario. The leaf's line is unplugged at first. */
import type { FrondServer } from "../../../../src/server/server.ts";
import { Random } from "../../../../src/testing/simulator/random.ts";
import type { Client } from "../../../simulated/lines/client.ts";
import type { Line } from "../../../simulated/lines/line.ts";
import type { Accept } from "../../../simulated/lines/site.ts";
import type { Harness } from "./harness.ts";
import type { Scenario } from "./scenarios.ts";

export const SPOOLED = ["t.>", "alarm.>"];

/** The build at each end of the link. */
export interface Ends {
  readonly hub: Harness;
  readonly leaf: Harness;
}

export class Network {
  readonly line: Line;
  readonly log: string[] = [];
  readonly #scenario: Scenario;
  readonly #ends: Ends;
  readonly #lan: Line;
  readonly #servers: FrondServer[] = [];
  #accept: Accept | undefined;
  #plugIn = (): void => {};
  readonly #pluggedIn = new Promise<void>((resolve) => (this.#plugIn = resolve));

  constructor(scenario: Scenario, ends: Ends) {
    const { kbit, roundTrip } = scenario;
    this.#scenario = scenario;
    this.#ends = ends;
    this.line = new ends.leaf.Line({ up: kbit, roundTrip }, new Random(1));
    this.#lan = new ends.hub.Line({ up: 10_000_000, roundTrip: 1 }, new Random(1));
  }

  /** Returns a client of each end, and of the server that holds the subscriptions `atHub`. */
  async start(): Promise<Record<"hub" | "leaf" | "owner", Client>> {
    const scenario = this.#scenario;
    const ends = this.#ends;
    const hub = await this.#start(ends.hub, "hub", hubConfig(scenario));
    const leaf = await this.#start(ends.leaf, "leaf", leafConfig(scenario));
    if (scenario.owner === "hub") return { hub, leaf, owner: hub };
    return { hub, leaf, owner: await this.#start(ends.hub, "neighbour", remote([])) };
  }

  /** Lets the leaf's first dial begin. */
  plugIn(): void {
    this.#plugIn();
  }

  async stop(): Promise<void> {
    this.line.reset();
    this.#lan.reset();
    await this.#ends.leaf.stopAll(this.#servers, this.log);
  }

  async #start(build: Harness, name: string, config: string): Promise<Client> {
    const { ping } = this.#scenario;
    const interval = ping === "default" ? "" : `ping_interval: "${ping}"`;
    const server = await build.startSimulated(`server_name: ${name}\n${interval}\n${config}`, {
      log: this.log,
      listen: (_name, _port, accept) => (this.#accept = accept),
      connect: async (_address, { timeoutMs }) => {
        if (name === "leaf") await this.#pluggedIn;
        return build.connectOver(name === "leaf" ? this.line : this.#lan, timeoutMs, this.#accept);
      },
    });
    this.#servers.push(server);
    return new build.Client(server);
  }
}

function hubConfig(scenario: Scenario): string {
  const settings = linkSettings(scenario, "hub").join("\n");
  return `jetstream { max_mem: 1GB }\nleafnodes { port: 7422, no_advertise: true\n${settings}\n}`;
}

function leafConfig(scenario: Scenario): string {
  const { urgent, owner, spool } = scenario;
  const drop = spool === "drop" ? ", no_interest: drop" : "";
  return remote([
    ...linkSettings(scenario, "leaf"),
    urgent ? 'urgent: ["alarm.>"]' : "",
    owner === "isolated neighbour" ? "request_isolation: true" : "",
    spool === "none" ? "" : `spool { subjects: ${JSON.stringify(SPOOLED)}, store: memory${drop} }`,
  ]);
}

function linkSettings(scenario: Scenario, end: keyof Ends): string[] {
  const { compression, shaped, linger, maxBandwidth } = scenario;
  const isShaped = shaped === end || shaped === "both";
  return [
    `compression: ${compression}`,
    isShaped && linger > 0 ? `linger: "${linger}s"` : "",
    isShaped && maxBandwidth > 0 ? `max_bandwidth: ${maxBandwidth}` : "",
  ];
}

function remote(settings: readonly string[]): string {
  return `leafnodes { remotes: [{ url: "nats://192.0.2.1:7422"\n${settings.join("\n")}\n}] }`;
}
