/** Fetches the reports that `frond links` and `frond fleet` show, from one server or from all. */
import { gunzipSync } from "node:zlib";
import { createInbox, headers, type Msg } from "@nats-io/transport-node";
import { printable } from "../../../core/index.ts";
import { loadServerConfig } from "../../../platform/files/image-paths.ts";
import { CliError } from "../errors.ts";
import type { Link, Target } from "./connect.ts";
import { DEFAULT_URL } from "./context-store.ts";
import {
  configuredServer,
  connectToSystem,
  getEndpoint,
  givenMonitor,
  type Monitor,
  noMonitorText,
  noSystemAnswer,
  replyData,
} from "./monitoring.ts";

const DEFAULT_MONITOR: Monitor = { url: "http://127.0.0.1:8222", tls: {} };
/** After a server's reply, the next one is awaited for this long. */
const REPLY_GAP = 300;
const MAX_REPORT_BYTES = 256 * 2 ** 20;

export interface ReportSource<Report> {
  /** One report per server, ordered by name. */
  read(): Promise<readonly Report[]>;
  close(): Promise<void>;
}

/** `account` is "" for all accounts. */
export async function openSource<Report extends { readonly server_name: string }>(
  to: Target,
  file: string | undefined,
  endpoint: "linkz" | "fleetz",
  account: string,
): Promise<ReportSource<Report>> {
  const server = serverOf(to, file);
  if ("settings" in server) {
    const link = await connectToSystem(server);
    const read = async (): Promise<Report[]> =>
      (await askAll<Report>(server, link, endpoint.toUpperCase(), { account })).sort((a, b) =>
        a.server_name.localeCompare(b.server_name),
      );
    return { read, close: () => link.close() };
  }
  const { timeoutMs } = to.globals;
  return {
    read: async () => [await getEndpoint<Report>(server, endpoint, { acc: account }, timeoutMs)],
    close: () => Promise.resolve(),
  };
}

export function hasLogin({ settings }: Target): boolean {
  const { user, token, creds, nkey, user_jwt: jwt } = settings;
  return [user, token, creds, nkey, jwt].some((value) => value !== "");
}

/** Whether the command has neither a server nor a login. */
export const isUnset = (to: Target): boolean =>
  !hasLogin(to) && to.globals.server === undefined && to.settings.url === DEFAULT_URL;

function serverOf(to: Target, file: string | undefined): Monitor | Target {
  if (file === undefined) return isUnset(to) ? DEFAULT_MONITOR : (givenMonitor(to) ?? to);
  const server = configuredServer(to, loadServerConfig(file).options);
  if (server === null) throw new CliError(noMonitorText(file));
  return "settings" in server ? (givenMonitor(server) ?? server) : server;
}

/** An answer may name the other cluster members that will answer too. */
interface Answer {
  readonly server_id?: string;
  readonly members?: readonly string[];
}

/** Sends a request to all servers of the system account, and returns the data of their answers. */
export async function askAll<Data>(
  { globals: { timeoutMs } }: Target,
  { nc, inboxPrefix }: Link,
  service: string,
  body: object,
  otherWays?: string,
): Promise<Data[]> {
  const answers: (Data & Answer)[] = [];
  const missing = (): string[] =>
    answers
      .flatMap(({ members = [] }) => members)
      .filter((id) => !answers.some((answer) => answer.server_id === id));
  const reply = createInbox(inboxPrefix);
  const replies = nc.subscribe(reply);
  const end = (): void => replies.unsubscribe();
  const deadline = setTimeout(end, timeoutMs);
  let gap: NodeJS.Timeout | undefined;
  // An uncompressed list of many devices could exceed the `max_payload` of a leaf link.
  const accept = headers();
  accept.set("Accept-Encoding", "gzip");
  try {
    nc.publish(`$SYS.REQ.SERVER.PING.${service}`, JSON.stringify(body), { reply, headers: accept });
    for await (const message of replies) {
      if (message.headers?.code === 503) break;
      answers.push(dataOf(message) as Data & Answer);
      clearTimeout(gap);
      if (missing().length === 0) gap = setTimeout(end, REPLY_GAP);
    }
  } catch (error) {
    throw error instanceof CliError ? error : noSystemAnswer(error, otherWays);
  } finally {
    clearTimeout(deadline);
    clearTimeout(gap);
    end();
  }
  if (answers.length === 0) throw noSystemAnswer(undefined, otherWays);
  const [silent] = missing();
  if (silent === undefined) return answers;
  throw new CliError(
    `the cluster member ${printable(silent)} did not answer; try a longer --timeout`,
  );
}

function dataOf(message: Msg): unknown {
  if (message.headers?.get("Content-Encoding") !== "gzip") return replyData(message);
  const text = gunzipSync(message.data, { maxOutputLength: MAX_REPORT_BYTES }).toString();
  return replyData({ json: () => JSON.parse(text) });
}
