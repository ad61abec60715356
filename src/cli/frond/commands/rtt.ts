/**
 * `frond rtt [ITERATIONS]`: measures the round-trip time to every address of the given servers.
 *
 * An unreachable server makes the command fail, whereas `nats` only shows it as failed.
 */
import { lookUp } from "../../../transports/node/dns/lookup.ts";
import { isIP } from "node:net";
import type { Command } from "commander";
import type { Target } from "../client/connect.ts";
import { connect, hostPort, serverList, webSocketPath, target } from "../client/connect.ts";
import { redactedUrl } from "../../../core/index.ts";
import { humanDuration } from "../text/durations.ts";
import { CliError, errorText, isWrongCertificateName } from "../errors.ts";
import { countOf } from "../flags.ts";
import { log, outLine, toJson } from "../text/output.ts";

interface RttResult {
  time: string;
  address: string;
  /** In nanoseconds, as in the JSON output of `nats`. */
  rtt: number;
  url: string;
  failed: boolean;
}

const DEFAULT_PORTS: Readonly<Record<string, string>> = { "ws:": "80", "wss:": "443" };

interface RttTarget {
  url: string;
  /**
   * The server's host name, which certificates are checked against when its addresses are dialled.
   */
  host: string;
  results: RttResult[];
}

export function addRtt(program: Command): void {
  const command = program
    .command("rtt")
    .description("Time a PING to each address of the server")
    .argument("[iterations]", "The number of PINGs to average", countOf, 5)
    .option("-j, --json", "Print the result as JSON");
  command.action(async (iterations: number, options: { json?: boolean }) => {
    if (iterations === 0) throw new CliError("at least one round trip is needed");
    const to = target(command);
    const targets = await rttTargets(to.settings.url);
    for (const { host, results } of targets) {
      for (const result of results) await measure(to, host, result, iterations);
    }
    if (options.json) printJson(targets);
    else printText(targets);
    if (targets.some(({ results }) => results.some((r) => r.failed))) process.exitCode = 1;
  });
}

/** One target per server, with an empty result for each of its addresses. */
async function rttTargets(servers: string): Promise<RttTarget[]> {
  const targets: RttTarget[] = [];
  for (const url of serverList(servers)) {
    const host = url.hostname.replace(/^\[|\]$/g, "");
    const port = url.port || (DEFAULT_PORTS[url.protocol] ?? "4222");
    const found = isIP(host) ? [] : await lookUp(host).catch(() => []);
    const addresses = found.length === 0 ? [host] : found.map(({ address }) => address);
    const user = url.username === "" ? "" : `${url.username}${url.password && `:${url.password}`}@`;
    targets.push({
      url: `${url.protocol}//${user}${url.host}`,
      host,
      results: addresses.map((address) => ({
        time: "",
        address: `${url.protocol}//${user}${hostPort(address, port)}${webSocketPath(url)}`,
        rtt: 0,
        url: "",
        failed: false,
      })),
    });
  }
  return targets;
}

async function measure(
  to: Target,
  host: string,
  result: RttResult,
  iterations: number,
): Promise<void> {
  result.time = new Date().toISOString();
  try {
    const link = await connect(to, result.address).catch((error: unknown) => {
      if (!isWrongCertificateName(error)) throw error;
      return connect(to, result.address, host);
    });
    // Discard the first round trip, which includes this program's warm-up.
    await link.rtt();
    let total = 0;
    for (let i = 0; i < iterations; i++) total += await link.rtt();
    result.rtt = Math.round((total / iterations) * 1e6);
    result.url = link.url;
    await link.close();
  } catch (error) {
    result.failed = true;
    log(`Failed to compute rtt for ${result.address}: ${errorText(error)}`);
  }
}

function printJson(targets: readonly RttTarget[]): void {
  const shown = targets.map(({ url, results }) => ({
    url: redactedUrl(url),
    results: results.map(({ time, address, rtt, url: connected }) => ({
      time,
      address: redactedUrl(address),
      rtt,
      url: connected,
    })),
  }));
  outLine(toJson(shown));
}

function printText(targets: readonly RttTarget[]): void {
  const all = targets.flatMap(({ results }) => results);
  const width = Math.max(...all.map(({ address }) => redactedUrl(address).length)) + 3;
  for (const { url, results } of targets) {
    outLine(`${redactedUrl(url)}:\n`);
    for (const r of results) {
      const address = redactedUrl(r.address).padStart(width);
      outLine(`${address}: ${r.failed ? "failed" : humanDuration(r.rtt / 1e6)}`);
    }
    outLine();
  }
}
