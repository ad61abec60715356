/**
 * `frond server check connection`: a health check for monitoring systems. It connects, pings and
 * sends itself a message. The exit code is 0 for OK, 1 for a warning and 2 for a critical result.
 */
import { randomBytes } from "node:crypto";
import { createInbox } from "@nats-io/transport-node";
import type { Command } from "commander";
import { Option } from "commander";
import { CheckResult } from "./result.ts";
import type { Link } from "../../client/connect.ts";
import { connect, target } from "../../client/connect.ts";
import { formatDuration } from "../../../../core/index.ts";
import { CliError, errorText } from "../../errors.ts";
import { duration } from "../../flags.ts";

interface Thresholds {
  connectWarn: number;
  connectCritical: number;
  rttWarn: number;
  rttCritical: number;
  reqWarn: number;
  reqCritical: number;
}

interface RenderOptions {
  format: "nagios" | "json" | "prometheus" | "text";
  namespace: string;
  outfile?: string;
}

export function addCheck(program: Command): void {
  const server = program
    .command("server")
    .aliases(["srv", "sys", "system"])
    .description("Commands that examine a server");
  const check = server
    .command("check")
    .description("Test a server, and report the result to a monitoring system")
    .addOption(
      new Option("--format <format>", "The format of the report")
        .choices(["nagios", "json", "prometheus", "text"])
        .default("nagios"),
    )
    .option(
      "--namespace <name>",
      "Prefix of the metric names, with --format prometheus",
      "nats_server_check",
    )
    .option("--outfile <file>", "Write the report into this file instead of printing it");
  const connection = check
    .command("connection")
    .alias("conn")
    .description("Time a connect, a PING and a message through the server")
    .option("--connect-warn <duration>", "Warn if connecting takes this long", duration, 500)
    .option(
      "--connect-critical <duration>",
      "Report critical if connecting takes this long",
      duration,
      1000,
    )
    .option("--rtt-warn <duration>", "Warn if a PING takes this long", duration, 500)
    .option(
      "--rtt-critical <duration>",
      "Report critical if a PING takes this long",
      duration,
      1000,
    )
    .option("--req-warn <duration>", "Warn if the test message takes this long", duration, 500)
    .option(
      "--req-critical <duration>",
      "Report critical if the test message takes this long",
      duration,
      1000,
    );
  connection.action(async () => {
    const result = new CheckResult("Connection", "connections");
    await checkConnection(connection, result, connection.opts());
    const { format, namespace, outfile } = check.opts<RenderOptions>();
    process.exitCode = result.finish(format, namespace, outfile);
  });
}

async function checkConnection(
  command: Command,
  result: CheckResult,
  limits: Thresholds,
): Promise<void> {
  let link: Link;
  const start = performance.now();
  let timeoutMs: number;
  try {
    const to = target(command);
    timeoutMs = to.globals.timeoutMs;
    link = await connect(to);
  } catch (error) {
    result.critical(`connection failed: ${errorText(error)}`);
    return;
  }
  const connectMs = performance.now() - start;
  const url = link.url;
  result.measure({
    name: "connect_time",
    help: "Time taken to connect to NATS",
    ms: connectMs,
    warnMs: limits.connectWarn,
    criticalMs: limits.connectCritical,
    ok: `connected to ${url} in ${formatDuration(connectMs)}`,
    exceeded: (limit) => `connected to ${url}, connect time exceeded ${limit}`,
  });
  try {
    const rttMs = await link.rtt();
    result.measure({
      name: "rtt",
      help: "The round-trip-time of the connection",
      ms: rttMs,
      warnMs: limits.rttWarn,
      criticalMs: limits.rttCritical,
      ok: `rtt time ${formatDuration(rttMs)}`,
      exceeded: (limit) => `rtt time exceeded ${limit}`,
    });
    const requestMs = await roundTrip(link, timeoutMs);
    const took = (requestMs / 1000).toFixed(6);
    result.measure({
      name: "request_time",
      help: "Time taken for a full Request-Reply operation",
      ms: requestMs,
      warnMs: limits.reqWarn,
      criticalMs: limits.reqCritical,
      ok: `round trip took ${took}s`,
      exceeded: () => `round trip request took ${took}`,
    });
  } catch (error) {
    result.critical(errorText(error));
  } finally {
    await link.close();
  }
}

/** Sends a message to a private inbox, and returns the milliseconds until it arrives. */
async function roundTrip(link: Link, timeoutMs: number): Promise<number> {
  const inbox = createInbox(link.inboxPrefix);
  const sent = randomBytes(50).toString("hex");
  const subscription = link.nc.subscribe(inbox, { max: 1, timeout: timeoutMs });
  const start = performance.now();
  link.nc.publish(inbox, sent);
  try {
    for await (const message of subscription) {
      const ms = performance.now() - start;
      if (message.string() !== sent) throw new CliError("did not receive expected message");
      return ms;
    }
  } catch (error) {
    throw new CliError(`did not receive from ${inbox}: ${errorText(error)}`);
  }
  throw new CliError(`did not receive from ${inbox}: nats: subscription closed`);
}
