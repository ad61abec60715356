/**
 * `frond latency --server-b URL`: how long messages take from a publisher on one server to a
 * subscriber on another, in percentiles.
 */
import { writeFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { createInbox } from "@nats-io/transport-node";
import type { Command } from "commander";
import type { Link } from "../client/connect.ts";
import { connectBeside, target } from "../client/connect.ts";
import { binaryBytes, formatDuration } from "../../../core/index.ts";
import { CliError, errorText } from "../errors.ts";
import { countOf, duration } from "../flags.ts";
import { log } from "../text/output.ts";

interface LatencyOptions {
  serverB: string;
  size: number;
  rate: number;
  duration: number;
  histogram?: string;
}

const PERCENTILES = [10, 50, 75, 90, 99, 99.9, 99.99, 99.999, 99.9999, 99.99999, 100];
const STAMP_BYTES = 8;

export function addLatency(program: Command): void {
  const command = program
    .command("latency")
    .alias("lat")
    .description("Measure how long messages take from --server to --server-b")
    .requiredOption("--server-b <server>", "URL of the server at which the messages are received")
    .option("--size <bytes>", "Bytes in each payload, at least 8", countOf, 8)
    .option("--rate <count>", "How many messages to send each second", countOf, 1000)
    .option("--duration <duration>", "How long to send", duration, 5000)
    .option(
      "--histogram <file>",
      "Write the percentiles into <file>.histogram, and all times into <file>.raw",
    );
  command.action(async () => {
    const options = command.opts<LatencyOptions>();
    if (options.size < STAMP_BYTES) {
      throw new CliError(`message Payload Size must be at least ${STAMP_BYTES} bytes`);
    }
    if (options.rate === 0) throw new CliError("--rate must be at least 1 message per second");
    const to = target(command);
    const [first, second] = [to.settings.url, options.serverB];
    const publisher = await connectNamed("first", () => connectBeside(to, first, second));
    const subscriber = await connectNamed("second", () => connectBeside(to, second, first));
    try {
      await measure(publisher, subscriber, options);
    } finally {
      await publisher.close();
      await subscriber.close();
    }
  });
}

async function connectNamed(which: string, open: () => Promise<Link>): Promise<Link> {
  try {
    return await open();
  } catch (error) {
    throw new CliError(`${which} connection failed: ${errorText(error)}`);
  }
}

async function measure(publisher: Link, subscriber: Link, options: LatencyOptions): Promise<void> {
  const started = performance.now();
  const count = Math.max(Math.floor((options.duration / 1000) * options.rate), 1);
  rule();
  log(`Pub Server RTT : ${micros(await publisher.rtt())}`);
  log(`Sub Server RTT : ${micros(await subscriber.rtt())}`);
  const subject = createInbox(subscriber.inboxPrefix);
  const latencies: number[] = [];
  const all = new Promise<void>((resolve) => {
    subscriber.nc.subscribe(subject, {
      callback: (_, message) => {
        latencies.push(
          performance.now() -
            new DataView(message.data.buffer, message.data.byteOffset).getFloat64(0),
        );
        if (latencies.length === count) resolve();
      },
    });
  });
  await subscriber.check();
  await waitForRoute(publisher, subscriber);
  log(`Message Payload: ${shortBytes(options.size)}`);
  log(`Target Duration: ${formatDuration(options.duration)}`);
  log(`Target Msgs/Sec: ${options.rate}`);
  log(`Target Band/Sec: ${shortBytes(options.rate * options.size * 2)}`);
  rule();
  const start = performance.now();
  await publishAt(publisher, subject, count, options);
  const sentMs = performance.now() - start;
  const timeoutMs = publisher.target.globals.timeoutMs;
  const late = sleep(timeoutMs, "late" as const, { ref: false });
  if ((await Promise.race([all, late])) === "late") {
    throw new CliError(
      `only ${latencies.length} of ${count} messages arrived within ${formatDuration(timeoutMs)}`,
    );
  }
  const receivedMs = performance.now() - start;
  if (options.histogram !== undefined) {
    writeFileSync(`${options.histogram}.raw`, latencies.map((ms) => `${ms.toFixed(6)}\n`).join(""));
  }
  report(latencies, options, { firstMs: start - started, sentMs, receivedMs });
}

/** Publishes at the target rate. Each payload starts with its send time. */
async function publishAt(
  publisher: Link,
  subject: string,
  count: number,
  options: LatencyOptions,
): Promise<void> {
  const start = performance.now();
  const data = Buffer.alloc(options.size, "x");
  for (let sent = 0; sent < count;) {
    const due = Math.min(
      Math.floor(((performance.now() - start) / 1000) * options.rate) + 1,
      count,
    );
    for (; sent < due; sent++) {
      data.writeDoubleBE(performance.now());
      publisher.nc.publish(subject, data);
    }
    const wait = (sent / options.rate) * 1000 - (performance.now() - start);
    if (wait > 0) await sleep(wait);
  }
  await publisher.check();
}

/**
 * Waits until messages get from one connection to the other, since interest takes time to spread.
 */
async function waitForRoute(publisher: Link, subscriber: Link): Promise<void> {
  const subject = createInbox(subscriber.inboxPrefix);
  let routed = false;
  const subscription = subscriber.nc.subscribe(subject, {
    callback: () => {
      routed = true;
    },
  });
  await subscriber.check();
  const deadline = performance.now() + subscriber.target.globals.timeoutMs;
  for (;;) {
    publisher.nc.publish(subject);
    await publisher.nc.flush();
    await sleep(2);
    if (routed) break;
    if (performance.now() > deadline)
      throw new CliError("couldn't receive end-to-end test message");
    await sleep(10);
  }
  subscription.unsubscribe();
}

function report(
  unsorted: readonly number[],
  options: LatencyOptions,
  times: { firstMs: number; sentMs: number; receivedMs: number },
): void {
  const sorted = Float64Array.from(unsorted).sort();
  const at = (percentile: number): number =>
    sorted[Math.max(Math.ceil((percentile / 100) * sorted.length) - 1, 0)] ?? 0;
  log("HDR Percentiles:");
  for (const p of PERCENTILES) log(`${`${p}:`.padEnd(10)}${micros(at(p))}`);
  rule();
  if (options.histogram !== undefined) {
    const rows = PERCENTILES.map((p) => `${at(p).toFixed(6)} ${p / 100}\n`);
    writeFileSync(`${options.histogram}.histogram`, `Value Percentile\n${rows.join("")}`);
  }
  const rate = Math.floor(sorted.length / (times.sentMs / 1000));
  log(`Actual Msgs/Sec: ${rate}`);
  log(`Actual Band/Sec: ${shortBytes(rate * options.size * 2)}`);
  log(`Minimum Latency: ${micros(sorted[0] ?? 0)}`);
  log(`Median Latency : ${micros(at(50))}`);
  log(`Maximum Latency: ${micros(at(100))}`);
  log(`1st Sent Wall Time : ${micros(times.firstMs)}`);
  log(`Last Sent Wall Time: ${micros(times.sentMs)}`);
  log(`Last Recv Wall Time: ${micros(times.receivedMs)}`);
}

function rule(): void {
  log("==============================");
}

function micros(ms: number): string {
  return formatDuration(Math.floor(ms * 1000) / 1000);
}

/** Formats a size compactly: 8B, 1.6K, 16K. */
function shortBytes(value: number): string {
  return binaryBytes(value).replaceAll(/ |iB$/g, "");
}
