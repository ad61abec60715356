/** `kill -9` of a server under load. */
import { deepEqual, equal, ok } from "node:assert/strict";
import { once } from "node:events";
import { test } from "node:test";
import { connect, createInbox, type NatsConnection } from "@nats-io/transport-node";
import { directory } from "../../../src/testing/servers/directory.ts";
import { ServerProcess } from "./server-process.ts";
import { scaled } from "../../support/seeds.ts";

const KILLS = scaled(3);
const OPTIONS = { timeout: 120_000 };
const KEYS = 20;

type Answer = ReturnType<typeof JSON.parse>;

const api = async (nc: NatsConnection, subject: string, body: object = {}): Promise<Answer> =>
  (await nc.request(`$JS.API.${subject}`, JSON.stringify(body), OPTIONS)).json();

const payloadOf = (id: number): string => `${id} `.padEnd(id % 50 === 0 ? 60_000 : 200, "x");

/** The payloads of the stream LOG from a sequence on. */
async function readLog(nc: NatsConnection, seq: number): Promise<Map<number, string>> {
  const found = new Map<number, string>();
  const reply = createInbox();
  const inbox = nc.subscribe(reply);
  nc.publish("$JS.API.DIRECT.GET.LOG", JSON.stringify({ seq, batch: 1e6 }), { reply });
  for await (const message of inbox) {
    if (message.headers?.code) break;
    found.set(Number(message.headers?.get("Nats-Sequence")), message.string());
  }
  return found;
}

test("a killed server loses no message that it has acknowledged", async (t) => {
  const dir = directory();
  /** The ids that were acknowledged: by sequence in LOG since the last kill, and the last per key. */
  const logged = new Map<number, number>();
  const keys = new Map<string, number>();
  let messages = 0;
  let id = 0;
  for (let round = 0; round <= KILLS; round++) {
    const sync = round % 2 === 0 ? "2m" : "always";
    const config = `listen: "127.0.0.1:-1", jetstream { store_dir: store, sync_interval: "${sync}" }`;
    const server = ServerProcess.start(t, [], config, dir);
    const [, address = ""] = await server.logged(/client connections on (\S+)/);
    await server.ready();
    const nc = await connect({
      servers: address,
      reconnect: false,
      noAsyncTraces: true,
      ...OPTIONS,
    });
    const log = { name: "LOG", subjects: ["log"], allow_direct: true, max_msgs: 20_000 };
    const { state } = await api(nc, "STREAM.CREATE.LOG", log);
    await api(nc, "STREAM.CREATE.KEYS", {
      name: "KEYS",
      subjects: ["key.*"],
      max_msgs_per_subject: 1,
    });

    ok(state.messages >= Math.min(messages + logged.size, log.max_msgs), `round ${round}`);
    const found = await readLog(nc, Math.min(state.last_seq + 1, ...logged.keys()));
    for (const [seq, sent] of logged)
      equal(found.get(seq), payloadOf(sent), `round ${round}, ${seq}`);
    for (const [key, sent] of keys) {
      const { message } = await api(nc, "STREAM.MSG.GET.KEYS", { last_by_subj: key });
      ok(Number.parseInt(atob(message.data), 10) >= sent, `round ${round}, ${key}`);
    }
    messages = state.messages;
    logged.clear();

    const exited = once(server.child, "exit");
    const killAt = 50 + ((round * 7919) % 1000);
    const publisher = async (): Promise<void> => {
      for (;;) {
        const sent = ++id;
        const subject = sent % 3 === 0 ? `key.${sent % KEYS}` : "log";
        const ack: Answer = (await nc.request(subject, payloadOf(sent), OPTIONS)).json();
        deepEqual(ack.error, undefined);
        if (subject !== "log") keys.set(subject, sent);
        else if (logged.set(ack.seq, sent).size === killAt) server.signal("SIGKILL");
      }
    };
    await Promise.allSettled(Array.from({ length: 200 }, publisher));
    ok(logged.size >= killAt, server.text);
    await exited;
  }
});
