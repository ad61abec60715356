/** Publishes to many file streams at once. Each has one publisher, which waits for each acknowledgement. */
import { connect } from "@nats-io/transport-node";

const PATIENCE_MS = 120_000;
const PAYLOAD = "x".repeat(120);

/**
 * Creates a stream with one message, and returns a function that stores more.
 * @param {import("@nats-io/transport-node").NatsConnection} client @param {string} name
 */
async function publisherOf(client, name) {
  const request = async (/** @type {string} */ subject, /** @type {string} */ body) =>
    JSON.parse((await client.request(subject, body, { timeout: PATIENCE_MS })).string());
  const { error } = await request(`$JS.API.STREAM.CREATE.${name}`, JSON.stringify({ name }));
  if (error !== undefined) throw new Error(`${name} was not created: ${error.description}`);
  let stored = 0;
  const publish = async (/** @type {number} */ count) => {
    for (let i = 0; i < count; i++) {
      const ack = await request(name, PAYLOAD);
      if (ack.seq !== ++stored) throw new Error(`${name} answered ${JSON.stringify(ack)}`);
    }
  };
  await publish(1);
  return publish;
}

/**
 * @param {{ port: number, streams: number, messagesEach: number }} job
 * @returns {Promise<Record<string, number>>}
 */
export async function run({ port, streams, messagesEach }) {
  const clients = await Promise.all(Array.from({ length: streams }, () => connect({ port })));
  const publishers = await Promise.all(clients.map((client, i) => publisherOf(client, `S${i}`)));
  const began = performance.now();
  await Promise.all(publishers.map((publish) => publish(messagesEach)));
  const seconds = (performance.now() - began) / 1000;
  await Promise.all(clients.map((client) => client.close()));
  return { rate: (streams * messagesEach) / seconds };
}
