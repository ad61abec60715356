/**
 * The receiver of a burst: `receiver.mjs raw|javascript PORT SUBJECT MESSAGES`. It prints `ready` once it has subscribed. It prints
 * `{"count":…,"lastAt":…}` (milliseconds of the wall clock) when all have arrived, none has for a while, or the connection is lost.
 */
import { connect } from "@nats-io/transport-node";
import { openClient } from "./raw-client.mjs";
import { countMessages } from "./traffic.mjs";

const SILENCE_MS = 6000;

const [kind, port, subject = "", messages] = process.argv.slice(2);
const wanted = Number(messages);
let count = 0;
let lastAt = 0;

function finish() {
  process.stdout.write(`${JSON.stringify({ count, lastAt })}\n`, () => process.exit(0));
}

function came(/** @type {number} */ total) {
  if (total === count) return;
  count = total;
  lastAt = Date.now();
  if (count >= wanted) finish();
}

setInterval(() => {
  if (lastAt > 0 && Date.now() - lastAt > SILENCE_MS) finish();
}, 500);

if (kind === "javascript") {
  const client = await connect({ port: Number(port), reconnect: false });
  let total = 0;
  client.subscribe(subject, {
    callback: (_, message) => {
      // The empty ones ask whether there is interest.
      if (message.data.length > 0) came(++total);
    },
  });
  await client.flush();
  void client.closed().then(finish);
} else {
  const client = await openClient(Number(port));
  await client.exchange(`SUB ${subject} 1\r\n`);
  client.guard(finish);
  client.onChunk = (chunk) => came(count + countMessages(chunk));
}
process.stdout.write("ready\n");
