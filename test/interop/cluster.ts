/** Members of a cluster as processes, of either kind of server. */
import type { TestContext } from "node:test";
import { type Program, ServerUnderTest } from "./servers.ts";

export interface MemberProcess {
  readonly kind: Program;
  readonly server: ServerUnderTest;
  readonly clientPort: number;
  /** For `routes` of others. */
  readonly route: string;
}

/** The only server of a cluster of its own name. Its `route` is its gateway URL. */
export async function gatewayProcess(
  t: TestContext,
  kind: Program,
  name: string,
  seeds: readonly MemberProcess[],
  { rest = "" }: { readonly rest?: string } = {},
): Promise<MemberProcess> {
  const known = await Promise.all(
    seeds.map(async ({ server, route }) => {
      const [, cluster] = await server.said(/Gateway name is (\S+)/);
      return `{ name: ${cluster}, url: "${route}" }`;
    }),
  );
  const gateway = `name: ${name}, listen: "127.0.0.1:-1", gateways: [${known.join(", ")}]`;
  const config = `server_name: ${name}\nlisten: "127.0.0.1:-1"\ngateway { ${gateway} }\n${rest}`;
  const server = await ServerUnderTest.start(t, kind, config);
  const [, port = ""] = await server.said(/Listening for gateways connections on .*:(\d+)/);
  return { kind, server, clientPort: await server.clientPort(), route: `nats://127.0.0.1:${port}` };
}

/** `inCluster` is text for the `cluster` block, `rest` for the file. */
export async function memberProcess(
  t: TestContext,
  kind: Program,
  name: string,
  seeds: readonly MemberProcess[],
  { inCluster = "", rest = "" }: { readonly inCluster?: string; readonly rest?: string } = {},
): Promise<MemberProcess> {
  const routes = seeds.map(({ route }) => JSON.stringify(route)).join(", ");
  const cluster = `name: C, listen: "127.0.0.1:-1", routes: [${routes}]`;
  const server = await ServerUnderTest.start(
    t,
    kind,
    `server_name: ${name}\nlisten: "127.0.0.1:-1"\ncluster { ${cluster}\n${inCluster} }\n${rest}`,
  );
  const [, port = ""] = await server.said(/Listening for route connections on .*:(\d+)/);
  const clientPort = await server.clientPort();
  return { kind, server, clientPort, route: `nats-route://127.0.0.1:${port}` };
}
