/** A hub with one account for each test, and clients that play a device's part of the contract step by step. */
import { deepEqual } from "node:assert/strict";
import type { TestContext } from "node:test";
import { connect, headers, type Msg, type NatsConnection } from "@nats-io/transport-node";
import type { Status } from "../../../src/fleet/contract/status.ts";
import type { ConsumerInfo } from "../../../src/office/manager/consumers.ts";
import {
  FleetManager,
  type InitOptions,
  type RequestRow,
} from "../../../src/office/manager/index.ts";
import { reservePorts } from "../../support/ports.ts";
import { type Program, ServerUnderTest, until } from "../servers.ts";

/** The monitoring ports of each cluster's members, by the hub's address. */
const monitors = new Map<string, number[]>();

/** Resolves with its address. The account with `limits[i]` has the user `u{i}`. */
export async function startHub(
  t: TestContext,
  kind: Program,
  size: number,
  limits: readonly string[],
): Promise<string> {
  const accounts = limits.map(
    (limit, i) => `A${i} { jetstream: ${limit}, users: [{ user: u${i}, password: p }] }`,
  );
  const [ports, httpPorts] = [await reservePorts(size), await reservePorts(size)];
  const routes = JSON.stringify(ports.map((port) => `nats://127.0.0.1:${port}`));
  const members = await Promise.all(
    ports.map((port, i) =>
      ServerUnderTest.start(
        t,
        kind,
        `listen: "127.0.0.1:-1", server_name: n${port}, jetstream { store_dir: js }
    accounts { ${accounts.join("\n")} }
    ${size > 1 ? `cluster { name: hub, listen: "127.0.0.1:${port}", routes: ${routes} }, http: "127.0.0.1:${httpPorts[i]}"` : ""}`,
      ),
    ),
  );
  const address = `127.0.0.1:${await members[0]?.clientPort()}`;
  monitors.set(address, size > 1 ? httpPorts : []);
  return address;
}

/**
 * A stream's leader confirms a deletion before its replicas apply it, and a replica may answer the next direct get.
 * This delays the confirmation until all members agree, so that a test can check at once what is gone.
 */
function awaitDeletions(nc: NatsConnection, ports: readonly number[], account: string): void {
  const countAt = async (port: number, stream: string): Promise<number | undefined> => {
    const response = await fetch(`http://127.0.0.1:${port}/jsz?acc=${account}&streams=true`);
    const { account_details } = (await response.json()) as {
      account_details?: { stream_detail?: { name: string; state: { messages: number } }[] }[];
    };
    return account_details?.[0]?.stream_detail?.find(({ name }) => name === stream)?.state.messages;
  };
  const request = nc.request.bind(nc);
  nc.request = async (subject, ...rest) => {
    const answer = await request(subject, ...rest);
    const [, stream] = /STREAM\.(?:PURGE|MSG\.DELETE)\.(.+)/.exec(subject) ?? [];
    if (stream === undefined) return answer;
    await until("the deletion at all replicas", async () => {
      const counts = await Promise.all(ports.map((port) => countAt(port, stream)));
      return new Set(counts.filter((count) => count !== undefined)).size <= 1;
    });
    return answer;
  };
}

export class Office {
  readonly nc: NatsConnection;
  readonly fleet: FleetManager;

  constructor(nc: NatsConnection) {
    this.nc = nc;
    this.fleet = new FleetManager(nc);
  }

  /** With the devices `a`, `b` and `c`. */
  static async open(
    t: TestContext,
    servers: string,
    account = 0,
    options: InitOptions = {},
  ): Promise<Office> {
    const office = new Office(
      await connect({ servers, user: `u${account}`, pass: "p", maxReconnectAttempts: -1 }),
    );
    t.after(() => office.nc.close());
    await until("JetStream", () => office.fleet.init(options).catch(() => null));
    await addListed(office.fleet, ["a", "b", "c"]);
    if ((options.replicas ?? 1) === 1) return office;
    for (const name of "abc") await until("the consumer's replicas", () => office.#isSettled(name));
    awaitDeletions(office.nc, monitors.get(servers) ?? [], `A${account}`);
    return office;
  }

  /** A member that has not started a consumer yet answers without its position, which makes states `unknown`. */
  async #isSettled(name: string): Promise<boolean> {
    const { cluster } = await this.fleet.api.callWithRetries<{
      cluster?: { leader?: string; replicas?: { current: boolean }[] };
    }>(`CONSUMER.INFO.FLEET_COMMANDS.${name}`);
    return Boolean(cluster?.leader) && (cluster?.replicas ?? []).every(({ current }) => current);
  }

  publish(subject: string, data = "", fields: Record<string, string> = {}): Promise<number> {
    const head = headers();
    for (const [name, value] of Object.entries(fields)) head.set(name, value);
    return this.fleet.api.publish(subject, data, head);
  }

  status(name: string, status: Status): Promise<number> {
    return this.publish(`fleet.status.${name}`, JSON.stringify({ version: 1, ...status }));
  }

  answer(name: string, id: string, data = "", state = "done", more = {}): Promise<number> {
    return this.publish(`fleet.result.${name}.${id}`, data, { "Frond-State": state, ...more });
  }

  consumer(name: string): Promise<ConsumerInfo> {
    return this.fleet.api.callWithRetries(`CONSUMER.INFO.FLEET_COMMANDS.${name}`);
  }

  /** Gets one delivery, and leaves without acknowledging it. */
  async receive(name: string): Promise<Msg> {
    const before = (await this.consumer(name)).delivered.consumer_seq;
    const deliveries = this.nc.subscribe(`fleet.deliver.${name}`, { max: 1 });
    const { value } = await deliveries[Symbol.asyncIterator]().next();
    await until("the device's absence", async () => {
      const { push_bound, delivered } = await this.consumer(name);
      return push_bound !== true && delivered.consumer_seq > before;
    });
    return value as Msg;
  }

  async take(name: string): Promise<Msg> {
    const msg = await this.receive(name);
    msg.respond();
    await until("the acknowledgement", async () => {
      const { delivered, ack_floor } = await this.consumer(name);
      return delivered.consumer_seq === ack_floor.consumer_seq;
    });
    return msg;
  }

  async stored(): Promise<number> {
    return (await this.fleet.api.existingStream("FLEET_COMMANDS")).state.messages;
  }

  async has(id: string, states: Record<string, string>): Promise<RequestRow[]> {
    const rows = await this.fleet.results(id);
    deepEqual(statesOf(rows), states);
    return rows;
  }

  /** A manager that awaits `hook` before each of its requests. */
  hooked(hook: (subject: string) => unknown): FleetManager {
    const nc = Object.create(this.nc) as NatsConnection;
    nc.request = async (subject, ...rest) => {
      await hook(subject);
      return this.nc.request(subject, ...rest);
    };
    return new FleetManager(nc);
  }
}

export const statesOf = (rows: readonly RequestRow[]): Record<string, string> =>
  Object.fromEntries(rows.map(({ name, state }) => [name, state]));

/** A cluster's member can confirm a new consumer before the leader lists it, and a pattern matches only that list. */
export async function addListed(fleet: FleetManager, names: string[]): Promise<void> {
  await fleet.add(names);
  await until("the leader's list of consumers", async () => {
    const listed = await fleet.api.consumerNames();
    return names.every((name) => listed.includes(name));
  });
}
