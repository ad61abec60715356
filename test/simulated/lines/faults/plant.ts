/**
 * A device with two of each item that a start opens, and its hub. Each of its two accounts has a spool,
 * a command queue and two streams, and each stream has two consumers.
 */
import { equal, ok } from "node:assert/strict";
import type { FrondServer } from "../../../../src/server/server.ts";
import type { ProgramClient } from "../../../../src/runtime/program/client.ts";
import { Random } from "../../../../src/testing/simulator/random.ts";
import type { Loose } from "../../../unit/jetstream/harness.ts";
import { type Accept, connectOver, MINUTE, SECOND, startSimulated } from "../site.ts";
import { run, runUntil, settled } from "../virtual-time.ts";
import { Card, type Files } from "./card.ts";

const { Harness, START } = await import("../../../unit/jetstream/harness.ts");
const { ProgramClients } = await import("../../../../src/runtime/program/clients.ts");
const { answer } = await import("../../../../src/monitoring/endpoints.ts");
const { FleetManager } = await import("../../../../src/office/manager/index.ts");
const { connectInProcess } = await import("../../../../src/platform/clients/connect.ts");
const { readFile } = await import("../../../../src/storage/index.ts");
const { Line } = await import("../line.ts");

export const ACCOUNTS = ["A", "B"];
export const CONSUMERS = ["first", "second"];
/** `LARGE` has a saved index. `JOBS` keeps a message only for its consumers. */
export const STREAMS = [
  { name: "LARGE", subjects: ["LARGE"], retention: "limits", count: 12 },
  { name: "JOBS", subjects: ["JOBS"], retention: "interest", count: 2 },
];
export const consumerOf = (stream: string, name: string): object => ({
  stream_name: stream,
  config: { durable_name: name, ack_policy: "explicit" },
});
export const configOf = ({ name, subjects, retention }: (typeof STREAMS)[number]): object => ({
  name,
  subjects,
  retention,
});

export class Plant {
  readonly card: Card;
  log: string[] = [];
  hub!: FrondServer;
  device!: FrondServer;
  readonly #root: string;
  readonly #line = new Line({ up: 100_000, roundTrip: 2 }, new Random(1));
  readonly #clients = new WeakMap<FrondServer, InstanceType<typeof ProgramClients>>();
  #accept: Accept | undefined;

  constructor(root: string) {
    this.#root = root;
    this.card = new Card(root);
  }

  /** The files of both servers. Each spool holds the reading `old`, and each queue the command `old`. */
  async build(ending: "stop" | "kill"): Promise<Files> {
    this.card.files = new Map();
    await this.startHub();
    for (const account of ACCOUNTS) {
      await this.api(this.hub, account, "STREAM.CREATE.T", { name: "T", subjects: ["t"] });
      const login = { user: `office${account}`, pass: "p" };
      const manager = new FleetManager(await finished(connectInProcess(this.hub, login)));
      await finished(manager.init({ maxAge: 365 * 1440 * MINUTE }));
      await finished(manager.add("pump"));
      this.client(this.hub, account).publish("commands.pump.x", "old");
    }
    await this.startDevice();
    await run(10 * SECOND);
    await this.stop(this.hub);
    for (const account of ACCOUNTS) this.client(this.device, account).publish("t", "old");
    await run(SECOND);
    await this.stop(this.device);
    return new Map([...this.card.files, ...streamFiles(ending)]);
  }

  async startHub(): Promise<void> {
    const accounts = ACCOUNTS.map(
      (name) =>
        `${name} { jetstream: enabled, users: [{ user: office${name}, password: p }, { user: pump${name}, password: p }] }`,
    );
    this.hub = await this.#start(
      "hub",
      `accounts { ${accounts.join(", ")} }, leafnodes { port: 7422, no_advertise: true }`,
    );
  }

  async startDevice(): Promise<void> {
    const remotes = ACCOUNTS.map(
      (name) => `{ url: "tls://pump${name}:p@192.0.2.1:7422", account: ${name}
        spool { subjects: ["t"], max_age: 0, dir: "${this.#root}/pump/spool-${name}" }
        fleet { name: pump, dir: "${this.#root}/pump/queue-${name}" } }`,
    );
    const accounts = ACCOUNTS.map((name) => `${name} { jetstream: enabled }`);
    this.device = await this.#start(
      "pump",
      `accounts { ${accounts.join(", ")} }, leafnodes { remotes: [${remotes.join(", ")}] }`,
    );
  }

  async stop(server: FrondServer): Promise<void> {
    await finished(server.stop(), "the server stops");
  }

  client(server: FrondServer, account: string): ProgramClient {
    const clients = this.#clients.get(server) ?? new ProgramClients(server, () => true);
    this.#clients.set(server, clients);
    return clients.of(account);
  }

  /** The text of the answer, or null without one. */
  async ask(
    server: FrondServer,
    account: string,
    subject: string,
    body = "",
  ): Promise<string | null> {
    const client = this.client(server, account);
    const [reply, answers] = [client.newInbox(), [] as string[]];
    client.subscribe(reply, (message) => void answers.push(message.string()), "", 1);
    client.publish(subject, body, { reply });
    await runUntil(() => answers.length > 0, 3 * SECOND);
    return answers[0] || null;
  }

  async api(server: FrondServer, account: string, subject: string, body?: object): Promise<Loose> {
    const request = body === undefined ? "" : JSON.stringify(body);
    const text = await this.ask(server, account, `$JS.API.${subject}`, request);
    return text === null ? { error: { description: "no answer" } } : JSON.parse(text);
  }

  /** The payloads of a stream, as far as they can be read. */
  async bodies(server: FrondServer, account: string, stream: string): Promise<string[]> {
    const bodies = [];
    for (let seq = 1; ;) {
      const request = { seq, next_by_subj: ">" };
      const { message } = await this.api(server, account, `STREAM.MSG.GET.${stream}`, request);
      if (message === undefined) return bodies;
      bodies.push(atob(message.data).trim());
      seq = message.seq + 1;
    }
  }

  monitor(path: string, query = ""): { status: number; text: string } {
    const task = answer(this.device.monitorState(), path, new URLSearchParams(query));
    let step = task.next();
    while (step.done !== true) step = task.next();
    return { status: step.value.status, text: [...step.value.body].join("") };
  }

  #start(name: string, more: string): Promise<FrondServer> {
    const config = `server_name: ${name}, jetstream { store_dir: "${this.#root}/${name}", domain: ${name}, max_file: 1GB }`;
    return startSimulated(`${config}\n${more}`, {
      log: this.log,
      listen: (_name, _port, accept) => (this.#accept = accept),
      connect: (_url, { timeoutMs }) => connectOver(this.#line, timeoutMs, this.#accept),
    });
  }
}

/** A lock is released in real time, so the clock must not run away meanwhile. */
async function finished<T>(work: Promise<T>, what = "the work ends"): Promise<T> {
  let isOver = false;
  work.finally(() => (isOver = true)).catch(() => {});
  ok(await runUntil(() => isOver, MINUTE), what);
  return settled(work);
}

/** Only small segments give a stream of a few messages an index, and a server has no option for them. */
function* streamFiles(ending: "stop" | "kill"): Generator<[string, Uint8Array]> {
  const h = new Harness({ accounts: { A: {}, B: {} }, segmentBytes: 2048 });
  h.restart({ downFor: Date.now() - MINUTE - START });
  for (const account of ACCOUNTS) {
    for (const stream of STREAMS) {
      const { name, count } = stream;
      equal(h.api(`STREAM.CREATE.${name}`, configOf(stream), account).error, undefined);
      h.api(`CONSUMER.CREATE.${name}.first`, consumerOf(name, "first"), account);
      for (let i = 1; i <= count; i++) h.request(name, `${i}`.padEnd(400), "", account);
    }
  }
  h.restart();
  // After a kill, these are also in the log of the consumers' recent changes.
  for (const account of ACCOUNTS) {
    for (const { name } of STREAMS)
      h.api(`CONSUMER.CREATE.${name}.second`, consumerOf(name, "second"), account);
  }
  if (ending === "stop") h.clock.wait((done) => h.js.stop(done));
  for (const path of h.disk.paths())
    yield [`pump/jetstream/${path}`, readFile(h.disk, path) as Uint8Array];
}
