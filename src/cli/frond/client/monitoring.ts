/** Queries a Frond server's own endpoints, at its monitoring port or through its system account. */
import { readFileSync } from "node:fs";
import type { ConnectionOptions } from "node:tls";
import type { Msg } from "@nats-io/transport-node";
import type { Options } from "../../../config/index.ts";
import { messageOf, printable } from "../../../core/index.ts";
import { fetchWithSystemRoots } from "../../../transports/node/http/fetch.ts";
import { monitoringUrl, ownCertificate, reachable } from "../../own-address.ts";
import { CliError, errorText } from "../errors.ts";
import { connect, type Link, type Target } from "./connect.ts";
import { tlsPath } from "./credentials.ts";

const OTHER_WAYS = "give its file with -c FILE, or its monitoring URL, --server http://HOST:8222";

/** Nothing answered at the monitoring URL. */
export class Unreachable extends CliError {}

/** A monitoring port. */
export interface Monitor {
  readonly url: string;
  readonly tls: ConnectionOptions;
}

/** The monitoring port that `--server` names, or null if that is a client URL. */
export function givenMonitor({ settings: { url, ca } }: Target): Monitor | null {
  if (!/^https?:/i.test(url)) return null;
  return { url, tls: ca === "" ? {} : { ca: readFileSync(tlsPath(ca, "ca"), "utf8") } };
}

/**
 * Where to query the server that runs with these options: its monitoring port, or else a client URL
 * if the command has a server or a login. Null if there is neither.
 */
export function configuredServer(to: Target, options: Options): Monitor | Target | null {
  const { server, user, token, creds, nkey, jwt } = to.globals;
  if (server !== undefined && /^https?:/i.test(server)) return to;
  const url = monitoringUrl(options);
  if (url !== null) return { url, tls: ownCertificate(options) };
  if (server !== undefined) return to;
  if ((user ?? token ?? creds ?? nkey ?? jwt) === undefined || options.port <= 0) return null;
  return {
    ...to,
    settings: { ...to.settings, url: `nats://${reachable(options.host, options.port)}` },
  };
}

export function noMonitorText(file: string): string {
  return `${file} has no fixed monitoring port; add http: "127.0.0.1:8222" and restart the server`;
}

/** Fetches an endpoint's JSON, such as that of `linkz`. */
export async function getEndpoint<T>(
  { url, tls }: Monitor,
  endpoint: string,
  query: Readonly<Record<string, string>>,
  timeout: number,
): Promise<T> {
  const at = new URL(url);
  at.pathname = `${at.pathname.replace(/\/$/, "")}/${endpoint}`;
  for (const [name, value] of Object.entries(query)) at.searchParams.set(name, value);
  const signal = AbortSignal.timeout(timeout);
  const unreachable = (error: unknown): never => {
    const cause = error instanceof Error && error.cause instanceof Error ? error.cause : error;
    throw new Unreachable(`${url} cannot be reached: ${messageOf(cause)}`, 1, error);
  };
  const response = await fetchWithSystemRoots(at, { tls, signal }).catch(unreachable);
  const text = await response.text().catch(unreachable);
  const notFrond = `${url} has no /${endpoint}: is it the monitoring URL of a Frond server?`;
  if (response.status === 404) throw new CliError(notFrond);
  if (!response.ok)
    throw new CliError(printable(text.trim()) || `${url} answers ${response.status}`);
  try {
    return JSON.parse(text) as T;
  } catch (error) {
    throw new CliError(notFrond, 1, error);
  }
}

export function connectToSystem(
  to: Target,
  ways = `to name the server, ${OTHER_WAYS}`,
): Promise<Link> {
  return connect(to).catch((error: unknown) => {
    throw new CliError(`${errorText(error)} (${ways})`, 1, error);
  });
}

/** The error for a request on `$SYS` that no server answered. */
export function noSystemAnswer(cause?: unknown, otherWays = OTHER_WAYS): CliError {
  const text = "no server answers: the user must belong to the system account of a Frond server";
  return new CliError(`${text} (or ${otherWays})`, 1, cause);
}

/** The `data` of a system account's reply. */
export function replyData(reply: Pick<Msg, "json">): unknown {
  const { data, error } = reply.json<{ data?: unknown; error?: { description?: string } }>();
  if (data !== undefined) return data;
  throw new CliError(printable(error?.description ?? "the server's answer is empty"));
}
