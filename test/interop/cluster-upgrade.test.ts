/** A cluster of nats-server becomes one of Frond, member by member, and clients at the others notice nothing. */
import { deepEqual, equal } from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "@nats-io/transport-node";
import {
  frondServer,
  natsServer,
  oldNatsServer,
  type Program,
  Running,
  skipWithout,
} from "./servers.ts";
import { directory } from "../../src/testing/servers/directory.ts";
import { reservePorts } from "../support/ports.ts";

const SIZE = 3;

interface Place {
  readonly client: number;
  readonly dir: string;
  process: Running;
}

function run(t: TestContext, kind: Program, dir: string): Running {
  return new Running(t, [...kind.command, "-c", "server.conf"], dir);
}

/** Resolves when the member has all its routes, and hears of those who ask at the others. */
async function hears(place: Place, subject: string): Promise<void> {
  const client = await connect({ port: place.client });
  const isAnswered = (): Promise<boolean> =>
    client.request(subject, "", { timeout: 1000 }).then(
      () => true,
      () => false,
    );
  // A closed connection answers at once, and for ever.
  while (!client.isClosed() && !(await isAnswered())) await sleep(10);
  await client.close();
}

for (const before of [natsServer, oldNatsServer]) {
  test(
    `from ${before.name} to Frond without a failed request`,
    { skip: skipWithout(before) },
    async (t) => {
      const ports = await reservePorts(2 * SIZE);
      const routes = ports.slice(SIZE).map((port) => `"nats-route://127.0.0.1:${port}"`);
      const places: Place[] = ports.slice(0, SIZE).map((client, at) => {
        const dir = directory();
        const cluster = `name: C, listen: "127.0.0.1:${ports[SIZE + at]}", routes: [${routes.join()}]`;
        const config = `server_name: n${at}\nlisten: "127.0.0.1:${client}"\nlame_duck_grace_period: "100ms"\ncluster { ${cluster} }`;
        writeFileSync(join(dir, "server.conf"), config);
        return { client, dir, process: run(t, before, dir) };
      });
      for (const { process } of places) await process.said(/Server is ready/);
      for (const [at, place] of places.entries()) {
        const [asking, answering] = places.filter((one) => one !== place);
        const service = await connect({ port: answering?.client ?? 0 });
        service.subscribe(`q${at}`, { callback: (_error, message) => void message.respond("a") });
        await service.flush();
        await hears(asking as Place, `q${at}`);
        const client = await connect({ port: asking?.client ?? 0 });
        const failures: string[] = [];
        let count = 0;
        const over = new AbortController();
        const requests = (async () => {
          while (!over.signal.aborted && !client.isClosed()) {
            await client.request(`q${at}`, "", { timeout: 10_000 }).catch((error: unknown) => {
              failures.push(String(error));
            });
            count++;
          }
        })();
        place.process.child.kill("SIGUSR2");
        equal(await place.process.ended(), 0);
        place.process = run(t, frondServer, place.dir);
        await place.process.said(/Server is ready/);
        await hears(place, `q${at}`);
        over.abort();
        await requests;
        deepEqual([failures, count > 0], [[], true]);
        await Promise.all([client.close(), service.close()]);
      }
    },
  );
}
