/** Fetches the `/linkz` reports that `frond links` shows. */
import { loadConfig } from "../../../../config/index.ts";
import type { LinkzReport } from "../../../../monitoring/link-status.ts";
import { nodeHost } from "../../../../server/node/host.ts";
import type { Target } from "../../client/connect.ts";
import { DEFAULT_URL } from "../../client/context-store.ts";
import {
  configuredServer,
  connectToSystem,
  getEndpoint,
  givenMonitor,
  type Monitor,
  noMonitorText,
  noSystemAnswer,
  replyData,
} from "../../client/monitoring.ts";
import { CliError } from "../../errors.ts";

const DEFAULT_MONITOR: Monitor = { url: "http://127.0.0.1:8222", tls: {} };
/** After a server's reply, the next one is awaited for this long. */
const REPLY_GAP = 300;

export interface LinkSource {
  /** One report per server, ordered by name. */
  read(): Promise<readonly LinkzReport[]>;
  close(): Promise<void>;
}

/** `account` is "" for all accounts. */
export async function openSource(
  to: Target,
  file: string | undefined,
  account: string,
): Promise<LinkSource> {
  const server = serverOf(to, file);
  if ("settings" in server) return systemSource(server, account);
  const { timeoutMs } = to.globals;
  return {
    read: async () => [
      await getEndpoint<LinkzReport>(server, "linkz", { acc: account }, timeoutMs),
    ],
    close: () => Promise.resolve(),
  };
}

function serverOf(to: Target, file: string | undefined): Monitor | Target {
  if (file === undefined) {
    const { url, user, token, creds, nkey, user_jwt: jwt } = to.settings;
    const hasLogin = [user, token, creds, nkey, jwt].some((value) => value !== "");
    const isUnset = !hasLogin && to.globals.server === undefined && url === DEFAULT_URL;
    return isUnset ? DEFAULT_MONITOR : (givenMonitor(to) ?? to);
  }
  const server = configuredServer(to, loadConfig(nodeHost(), file).options);
  if (server === null) throw new CliError(noMonitorText(file));
  return "settings" in server ? (givenMonitor(server) ?? server) : server;
}

async function systemSource(to: Target, account: string): Promise<LinkSource> {
  const link = await connectToSystem(to);
  const wait = { strategy: "stall", stall: REPLY_GAP, maxWait: to.globals.timeoutMs } as const;
  const read = async (): Promise<LinkzReport[]> => {
    const replies = [];
    try {
      const body = JSON.stringify({ account });
      const request = await link.nc.requestMany("$SYS.REQ.SERVER.PING.LINKZ", body, wait);
      for await (const reply of request) replies.push(reply);
    } catch (error) {
      throw noSystemAnswer(error);
    }
    if (replies.length === 0) throw noSystemAnswer();
    const reports = replies.map((reply) => replyData(reply) as LinkzReport);
    return reports.sort((a, b) => a.server_name.localeCompare(b.server_name));
  };
  return { read, close: () => link.close() };
}
