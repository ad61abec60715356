/**
 * One round of generated `$JS.API` requests. It publishes to the accepted streams and acknowledges
 * their deliveries. Every request must get JSON, and the stored streams must open after a restart.
 */
import { deepEqual, equal, ok } from "node:assert/strict";
import { type JsonObject, writeJson } from "../../../../src/core/bytes/json.ts";
import { NAK_OPTIONS } from "../../../../src/jetstream/consumer/acks.ts";
import { ROUTES } from "../../../../src/jetstream/jetstream.ts";
import type { Server } from "../../../../src/server/index.ts";
import { JsonValues } from "../json-values.ts";
import type { Round } from "../rounds.ts";
import { ENDPOINTS, HINTS, STREAMS, validRequests } from "./jetstream-requests.ts";
import { RawClient, withFolder, withServer } from "./site.ts";

const [SETUP_CASES, CASES] = [15, 300];
const STORE_BYTES = 16 * 2 ** 20;
const ODD_NAMES = ["__proto__", "é", "a/b", "%", "n".repeat(255), "n".repeat(256)];
const ALL_ROUTES = ROUTES.filter(({ isSystem }) => isSystem !== true).map(({ subject }) => subject);
/** These build the state that the other routes need, and have the most members. */
const FREQUENT = ["STREAM.CREATE.*", "STREAM.UPDATE.*", "CONSUMER.CREATE.*.*", ...ENDPOINTS];

interface Answer {
  readonly error?: object;
  readonly config?: JsonObject;
  readonly deliver_subject?: string;
  readonly streams?: readonly { readonly config: JsonObject }[];
}

class Session {
  readonly #round: Round;
  readonly #client: RawClient;
  readonly #values: JsonValues;
  readonly #configs = new Map<string, JsonObject>();

  constructor(round: Round, server: Server) {
    this.#round = round;
    this.#client = new RawClient(server, ["out.push", "out.reply", "out.snapshot"]);
    this.#values = new JsonValues(round.random, HINTS);
  }

  async play(routes: readonly string[]): Promise<void> {
    const { random, begin, count } = this.#round;
    const route = random.pick(routes);
    const name = (usual: string[]): string => random.pick(random.chance(0.03) ? ODD_NAMES : usual);
    const [stream, consumer] = [name(STREAMS), name(["p", "q"])];
    const subject = route.replace("*", stream).replace("*", consumer).replace(">", `${stream}.x`);
    const [schema, valid = {}] =
      validRequests(random, [stream, consumer], this.#configs)[route] ?? [];
    const isEmpty = schema === undefined && random.chance(0.8);
    const body = isEmpty ? "" : writeJson(this.#values.mutate(valid, schema, random.below(4)));
    begin(`$JS.API.${subject} ${body}`);
    if (ENDPOINTS.includes(route)) this.#client.publish(`$JS.API.${subject}`, body, "out.reply");
    else {
      const { error, config, deliver_subject: upload } = await this.#call(subject, body);
      if (error === undefined) count("accepted");
      if (config)
        this.#configs.set(route.startsWith("STREAM") ? stream : `${stream}.${consumer}`, config);
      // An open restore would reserve the stream's name for the rest of the round.
      if (upload) this.#client.publish(upload, "", "out.reply");
    }
    this.#client.publish(
      `$JS.API.CONSUMER.MSG.NEXT.${stream}.${consumer}`,
      '{"no_wait":true}',
      "out.reply",
    );
    await this.use(stream);
  }

  async use(stream: string): Promise<void> {
    const { random, count } = this.#round;
    const client = this.#client;
    client.publish(`${stream}.${random.pick(["x", "y", "x.z"])}`, "data", "out.reply");
    await client.flush();
    // Timing decides the number of deliveries, so it must not affect the random sequence.
    const nak = `-NAK ${writeJson(this.#values.mutate({}, NAK_OPTIONS))}`;
    const ack = random.pick(["", "", "+TERM", "+WPI", nak]);
    for (const { reply } of client.received.splice(0).slice(0, 100)) {
      if (!reply.startsWith("$JS.")) continue;
      count("deliveries");
      client.publish(reply, ack);
    }
  }

  async storedConfigs(): Promise<JsonObject[]> {
    const { streams } = await this.#call("STREAM.LIST", "");
    ok(streams);
    return streams.map(({ config }) => config).filter((config) => config["storage"] === "file");
  }

  async #call(subject: string, body: string): Promise<Answer> {
    return JSON.parse(await this.#client.request(`$JS.API.${subject}`, body)) as Answer;
  }
}

export function fuzzJetStream(round: Round): Promise<void> {
  return withFolder(async (storeDir) => {
    const jetstream = { domain: "hub", maxFileStore: STORE_BYTES, maxMemoryStore: STORE_BYTES };
    const options = { storeDir, jetstream, httpPort: -1 };
    const stored = await withServer(round, options, async (server) => {
      const session = new Session(round, server);
      for (const route of ["STREAM.CREATE.*", "CONSUMER.CREATE.*.*"])
        for (let i = 0; i < SETUP_CASES; i++) await session.play([route]);
      for (let i = 0; i < CASES; i++) await session.play(i % 2 === 0 ? FREQUENT : ALL_ROUTES);
      const page = await fetch(`${server.monitoringUrl}/jsz?consumers=true&config=true`);
      await page.json();
      equal(page.status, 200);
      return session.storedConfigs();
    });
    round.begin("a restart");
    await withServer(round, options, async (server) => {
      const session = new Session(round, server);
      deepEqual(await session.storedConfigs(), stored);
      for (const stream of STREAMS) await session.use(stream);
    });
  });
}
