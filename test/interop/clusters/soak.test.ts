/**
 * Real servers that are killed and come back while official clients publish and ask: a hub cluster of both kinds, and
 * a cluster of leaf nodes below it whose members know one hub each. After each loss, as soon as all reach each other again,
 * every message arrives exactly once everywhere; nothing ever arrives twice; memory does not grow.
 */
import { deepEqual, equal, ok } from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import type { NatsConnection } from "@nats-io/nats-core";
import { connect } from "@nats-io/transport-node";
import { frondServer, natsServer, type Program, Running, skipWithout, until } from "../servers.ts";
import { directory } from "../../../src/testing/servers/directory.ts";
import { reservePorts } from "../../support/ports.ts";
import { Random } from "../../../src/testing/index.ts";
import { FIRST_SEED, scaled } from "../../support/seeds.ts";

const random = new Random(FIRST_SEED);
const SECONDS = scaled(20);
const MESSAGES = 200;
/** Orderly, without a word, and as a lame duck, which sends its clients to others first. */
const ENDS: readonly NodeJS.Signals[] = ["SIGTERM", "SIGKILL", "SIGUSR2"];
const MB = 1024 * 1024;
/** Buffers and compiled code take some in the beginning. */
const MAX_GROWTH = 60 * MB;

interface Ports {
  readonly client: number;
  readonly route: number;
  readonly leaf: number;
}

/** A server that comes back at its old addresses. */
class Member {
  readonly name: string;
  readonly #t: TestContext;
  readonly #kind: Program;
  readonly #config: (ports: Ports) => string;
  ports: Ports = { client: -1, route: -1, leaf: -1 };
  #running: Running | null = null;

  constructor(t: TestContext, name: string, kind: Program, config: (ports: Ports) => string) {
    this.#t = t;
    this.name = name;
    this.#kind = kind;
    this.#config = config;
  }

  async start(): Promise<this> {
    if (this.#running === null) {
      const [client = 0, route = 0, leaf = 0] = await reservePorts(3);
      this.ports = { client, route, leaf };
    }
    const dir = directory();
    writeFileSync(join(dir, "server.conf"), this.#config(this.ports));
    const running = new Running(this.#t, [...this.#kind.command, "-c", "server.conf"], dir);
    await running.said(/Server is ready/);
    this.#running = running;
    return this;
  }

  async end(signal: NodeJS.Signals): Promise<void> {
    this.#running?.child.kill(signal);
    await this.#running?.ended();
  }

  get memory(): number {
    const status = readFileSync(`/proc/${this.#running?.child.pid}/status`, "utf8");
    return Number(/VmRSS:\s+(\d+)/.exec(status)?.[1]) * 1024;
  }
}

function configOf(name: string, cluster: string, seed: Member | null, hub: Member | null) {
  return ({ client, route, leaf }: Ports): string =>
    `server_name: ${name}, listen: "127.0.0.1:${client}", lame_duck_grace_period: "10ms"
     leafnodes { listen: "127.0.0.1:${leaf}", reconnect: "100ms"
       remotes: [ ${hub === null ? "" : `{ url: "nats-leaf://127.0.0.1:${hub.ports.leaf}" }`} ] }
     cluster { name: ${cluster}, listen: "127.0.0.1:${route}"
       routes: [ ${seed === null ? "" : `"nats-route://127.0.0.1:${seed.ports.route}"`} ] }`;
}

/** An official client that knows one server, and counts what it gets. */
class Person {
  readonly connection: NatsConnection;
  readonly news = new Map<string, number>();
  readonly work: string[];
  readonly reached = new Set<string>();

  constructor(connection: NatsConnection, work: string[]) {
    this.connection = connection;
    this.work = work;
    connection.subscribe("news", {
      callback: (_error, message) => {
        const text = message.string();
        this.news.set(text, (this.news.get(text) ?? 0) + 1);
      },
    });
    connection.subscribe("work", {
      queue: "q",
      callback: (_error, message) => {
        this.work.push(message.string());
        message.respond("done");
      },
    });
    connection.subscribe("probe", {
      callback: (_error, message) => void this.reached.add(message.string()),
    });
  }
}

/** Waits until everybody hears everybody, over the connections as they are now. */
async function heal(people: readonly Person[], round: number): Promise<void> {
  for (const { reached } of people) reached.clear();
  await until(
    () =>
      `all to reach each other again: ${people.map(({ reached }) => [...reached].join()).join(" | ")}`,
    () => {
      for (const [i, { connection }] of people.entries())
        connection.publish("probe", `${round}.${i}`);
      return people.every(({ reached }) => people.every((_, i) => reached.has(`${round}.${i}`)));
    },
  );
  await Promise.all(people.map(({ connection }) => connection.flush()));
}

test(
  `clusters whose members are killed, for ${SECONDS} s`,
  { skip: skipWithout(natsServer) },
  async (t) => {
    const start = (
      name: string,
      kind: Program,
      cluster: string,
      seed: Member | null,
      hub: Member | null,
    ) => new Member(t, name, kind, configOf(name, cluster, seed, hub)).start();
    const first = await start("m1", frondServer, "hub", null, null);
    const second = await start("m2", natsServer, "hub", first, null);
    const third = await start("m3", frondServer, "hub", first, null);
    const left = await start("l1", frondServer, "edge", null, second);
    const right = await start("l2", frondServer, "edge", left, third);
    const members = [first, second, third, left, right];
    const work: string[] = [];
    const people = await Promise.all(
      members.map(async ({ ports }) => {
        const options = { port: ports.client, maxReconnectAttempts: -1, reconnectTimeWait: 50 };
        const connection = await connect(options);
        t.after(() => connection.close());
        return new Person(connection, work);
      }),
    );
    const end = Date.now() + SECONDS * 1000;
    let early = 0;
    let rounds = 0;
    for (; rounds < 2 || Date.now() < end; rounds++) {
      await heal(people, rounds);
      await calm(people, work, rounds);
      if (rounds === 2) early = first.memory;
      const victim = members[1 + (rounds % (members.length - 1))] as Member;
      const signal = ENDS[rounds % ENDS.length] as NodeJS.Signals;
      const isOver = victim.end(signal).then(async () => {
        await sleep(random.next() * 500);
        await victim.start();
      });
      await unrest(people, rounds, isOver);
    }
    await heal(people, rounds);
    await calm(people, work, rounds);
    const late = first.memory;
    const grown = early === 0 ? 0 : late - early;
    t.diagnostic(
      `${rounds} losses; memory ${(early / MB).toFixed()} -> ${(late / MB).toFixed()} MB`,
    );
    ok(grown < MAX_GROWTH, `memory grew by ${grown} bytes`);
  },
);

/** While no member is going down everything arrives once, and every request is answered. */
async function calm(people: readonly Person[], work: string[], round: number): Promise<void> {
  for (const { news } of people) news.clear();
  work.length = 0;
  for (const [i, { connection }] of people.entries()) {
    for (let n = 0; n < MESSAGES; n++) {
      connection.publish("news", `${round}.${i}.${n}`);
      connection.publish("work", `${round}.${i}.${n}`);
    }
  }
  const all = MESSAGES * people.length;
  await until(
    () =>
      `all of round ${round}: ${people.map(({ news }) => news.size).join()} news, ${work.length} of work`,
    () => work.length >= all && people.every(({ news }) => news.size >= all),
  );
  const answers = await Promise.all(
    people.map(({ connection }) => connection.request("work", "?", { timeout: 60_000 })),
  );
  deepEqual([...new Set(answers.map((answer) => answer.string()))], ["done"]);
  await Promise.all(people.map(({ connection }) => connection.flush()));
  equal(work.length, all + people.length, "work done twice");
  equal(new Set(work).size, all + 1, "work done twice");
  once(people, "calm");
}

/** What is published meanwhile may be lost with the member, but nothing comes twice. */
async function unrest(
  people: readonly Person[],
  round: number,
  isOver: Promise<void>,
): Promise<void> {
  const end = new AbortController();
  const over = isOver.finally(() => end.abort());
  for (let n = 0; !end.signal.aborted; n++) {
    for (const [i, { connection }] of people.entries())
      connection.publish("news", `u${round}.${i}.${n}`);
    await sleep(10);
  }
  await over;
  once(people, "unrest");
}

function once(people: readonly Person[], when: string): void {
  const doubled = people.flatMap(({ news }, i) =>
    [...news]
      .filter(([, count]) => count !== 1)
      .map(([text, count]) => `${text} ${count}x at ${i}`),
  );
  deepEqual(doubled, [], when);
}
