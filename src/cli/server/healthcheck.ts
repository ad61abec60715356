/** Implements `--healthcheck`, a probe for containers that have no HTTP client. */
import { once } from "node:events";
import { get as httpGet, type IncomingMessage } from "node:http";
import { get as httpsGet } from "node:https";
import { connect } from "node:net";
import { text } from "node:stream/consumers";
import type { PlainOptions } from "../../config/index.ts";
import { messageOf } from "../../core/index.ts";
import { nodeHost } from "../../platform/host.ts";
import { reachable, reachableHost, trustOnly } from "../own-address.ts";
import { type HealthTarget, healthTarget, readHealthFile } from "./health-target.ts";
import { OptionsSource } from "./options-source.ts";
import { printError } from "./stderr.ts";

const TIMEOUT_SECONDS = 5;
const MAX_SHOWN_ANSWER = 1000;

/**
 * Asks the server that runs with this file and these flags. Without either, it asks the one that
 * wrote the health file. Returns the exit code.
 */
export async function healthcheck(
  file: string | null,
  flags: PlainOptions,
  withLinks: boolean,
): Promise<number> {
  const signal = AbortSignal.timeout(TIMEOUT_SECONDS * 1000);
  try {
    const isNamed = file !== null || Object.keys(flags).length > 0;
    const target =
      (isNamed ? null : readHealthFile()) ??
      healthTarget(new OptionsSource(file, flags, nodeHost()).loadUnchecked().options);
    if (target.monitor !== null)
      await askMonitor(target, `${target.monitor}/healthz${withLinks ? "?links=1" : ""}`, signal);
    else if (!withLinks && target.port > 0) await awaitGreeting(target, signal);
    else
      throw new Error('this check needs a fixed monitoring port, such as http: "127.0.0.1:8222"');
    return 0;
  } catch (error) {
    const cause = signal.aborted ? `no answer within ${TIMEOUT_SECONDS} s` : messageOf(error);
    printError(`unhealthy: ${cause}`);
    return 1;
  }
}

async function askMonitor(target: HealthTarget, url: string, signal: AbortSignal): Promise<void> {
  // A new agent ignores the proxy settings of the environment.
  const request = url.startsWith("https:")
    ? httpsGet(url, { ...trustOnly(target.certFiles), signal, agent: false })
    : httpGet(url, { signal, agent: false });
  const [response] = (await once(request, "response")) as [IncomingMessage];
  if (response.statusCode === 200) return;
  const answer = (await text(response)).slice(0, MAX_SHOWN_ANSWER).replace(/\p{Cc}+/gu, " ");
  throw new Error(`/healthz answers ${response.statusCode}: ${answer}`);
}

async function awaitGreeting(target: HealthTarget, signal: AbortSignal): Promise<void> {
  const { host, port, greets } = target;
  const socket = connect({ host: reachableHost(host), port, signal });
  await once(socket, "connect");
  if (!greets) return;
  const first = await socket[Symbol.asyncIterator]().next();
  if (String(first.value).startsWith("INFO ")) return;
  throw new Error(`${reachable(host, port)} does not answer as a NATS server`);
}
