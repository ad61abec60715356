/** Members of a cluster for tests: each ends with its test. */
import type { TestContext } from "node:test";
import type { Server, StartOptions } from "../../../../src/server/index.ts";
import { start, until } from "../peers.ts";

export interface Member {
  readonly server: Server;
  readonly log: string[];
  readonly route: string;
  /** What it was started with. */
  readonly options: StartOptions;
}

export async function member(
  t: TestContext,
  serverName: string,
  seeds: readonly Member[],
  { cluster = {}, ...rest }: StartOptions = {},
): Promise<Member> {
  const options: StartOptions = {
    serverName,
    host: "127.0.0.1",
    port: -1,
    cluster: {
      name: "C",
      host: "127.0.0.1",
      port: -1,
      routes: seeds.map(({ route }) => route),
      ...cluster,
    },
    ...rest,
  };
  const { server, log } = await start(t, options);
  const route = `nats-route://127.0.0.1:${server.inner.listeners.port("routes")}`;
  return { server, log, route, options };
}

/** Names of the members that a server has all its connections to. */
export function neighbours({ server }: Member): string[] {
  const { options, cluster } = server.inner.engine;
  return [...cluster.members]
    .filter((other) => options.route !== null && other.isComplete(options.route))
    .map(({ name }) => name)
    .sort();
}

export async function isMesh(...members: readonly Member[]): Promise<void> {
  const names = members.map(({ server }) => server.inner.options.serverName ?? "");
  await until("a full mesh", () =>
    members.every((one, i) => {
      const others = names.filter((_, k) => k !== i).sort();
      return neighbours(one).join() === others.join();
    }),
  );
}
