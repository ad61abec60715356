/** Asks a running server about a subject, at its monitoring port or through its system account. */
import { readFileSync } from "node:fs";
import type { ConnectionOptions } from "node:tls";
import { messageOf } from "../../../../core/index.ts";
import { fetchWithSystemRoots } from "../../../../transports/node/http/fetch.ts";
import { connect, type Target } from "../../client/connect.ts";
import { tlsPath } from "../../client/credentials.ts";
import { CliError, errorText } from "../../errors.ts";
import type { Answer, Question } from "./explainz-types.ts";

const OTHER_WAYS = "give its file with -c FILE, or its monitoring URL, --server http://HOST:8222";

/** Nothing answered at the monitoring URL. */
export class Unreachable extends CliError {}

export function ask(to: Target, question: Question): Promise<Answer> {
  const { url, ca } = to.settings;
  if (!/^https?:/i.test(url)) return askSystemAccount(to, question);
  const tls = ca === "" ? {} : { ca: readFileSync(tlsPath(ca, "ca"), "utf8") };
  return askMonitor(url, question, to.globals.timeoutMs, tls);
}

async function askSystemAccount(to: Target, question: Question): Promise<Answer> {
  const link = await connect(to).catch((error: unknown) => {
    throw new CliError(`${errorText(error)} (to name the server, ${OTHER_WAYS})`, 1, error);
  });
  const timeout = to.globals.timeoutMs;
  const reply = await link.nc
    .request("$SYS.REQ.SERVER.PING.EXPLAINZ", JSON.stringify(question), { timeout })
    .catch((error: unknown) => {
      const text =
        "no server answers: the user must belong to the system account of a Frond server";
      throw new CliError(`${text} (or ${OTHER_WAYS})`, 1, error);
    })
    .finally(() => link.close());
  const { data, error } = reply.json<{ data?: Answer; error?: { description?: string } }>();
  if (data === undefined) throw new CliError(error?.description ?? "the server's answer is empty");
  return data;
}

export async function askMonitor(
  url: string,
  { subject, account }: Question,
  timeout: number,
  tls: ConnectionOptions,
): Promise<Answer> {
  const at = new URL(url);
  at.pathname = `${at.pathname.replace(/\/$/, "")}/explainz`;
  at.searchParams.set("subject", subject);
  at.searchParams.set("acc", account);
  const signal = AbortSignal.timeout(timeout);
  const response = await fetchWithSystemRoots(at, { tls, signal }).catch((error: unknown) => {
    const cause = error instanceof Error && error.cause instanceof Error ? error.cause : error;
    throw new Unreachable(`${url} cannot be reached: ${messageOf(cause)}`, 1, error);
  });
  const text = await response.text();
  if (response.status === 404) {
    throw new CliError(`${url} has no /explainz: is it the monitoring URL of a Frond server?`);
  }
  if (!response.ok) throw new CliError(text.trim() || `${url} answers ${response.status}`);
  return JSON.parse(text) as Answer;
}
