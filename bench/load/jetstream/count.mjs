/** Reports how many messages the stream of the JetStream loads holds. */
import { JetStreamClient } from "./client.mjs";

/**
 * @param {{ port: number }} job
 * @returns {Promise<Record<string, number>>}
 */
export async function run({ port }) {
  const client = await JetStreamClient.open(port);
  const { state } = await client.api("STREAM.INFO.BENCH");
  return { messages: state.messages };
}
