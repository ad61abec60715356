/** `frond fleet serve`: the pages of devices and requests, and `/metrics`, read from the hub when they are asked for. */
import { once } from "node:events";
import { createServer, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { PROMETHEUS_CONTENT_TYPE } from "../../../../../core/bytes/prometheus.ts";
import { isLoopback, messageOf, printable } from "../../../../../core/index.ts";
import { MonitorError } from "../../../../../monitoring/index.ts";
import {
  asset,
  escapeText,
  refusal,
  type Reply,
} from "../../../../../server/dashboard/dashboard.ts";
import { isKnownHost, SECURITY_HEADERS } from "../../../../../server/dashboard/http.ts";
import { hostPort } from "../../../client/connect.ts";
import { CliError } from "../../../errors.ts";
import { outLine } from "../../../text/output.ts";
import type { JetStreamApi } from "../../../../../office/manager/api.ts";
import { NoQuorum } from "../../../../../office/manager/health/member-problems.ts";
import { Downloads } from "../readings/export.ts";
import { ignoring } from "../readings/ignore.ts";
import { readingViews } from "../readings/views.ts";
import { fleetMetrics } from "./metrics.ts";
import { Readings } from "./readings.ts";
import { type View, VIEWS } from "./views.ts";

export interface ServeFlags {
  readonly host: string;
  readonly port: number;
  readonly readings?: boolean;
  readonly ignore?: readonly string[];
  readonly allowHost?: readonly string[];
}

interface Site {
  readonly readings: Readings;
  readonly views: ReadonlyMap<string, View>;
  readonly downloads: Downloads | null;
  /** Throws while the connection to the hub is down. A request would only time out then. */
  readonly checkHub: () => void;
  /** The host names besides localhost and IP addresses. Null allows all. */
  readonly hosts: readonly string[] | null;
}

/** Resolves at SIGINT or SIGTERM. */
export async function serveFleet(api: JetStreamApi, flags: ServeFlags): Promise<void> {
  const { host, port } = flags;
  if (flags.ignore !== undefined && flags.readings !== true)
    throw new CliError("--ignore needs --readings");
  const isIgnored = await ignoring(flags.ignore);
  const views = new Map([
    ...VIEWS,
    ...(flags.readings === true ? readingViews(api, isIgnored) : []),
  ]);
  const readings = new Readings(api, flags.readings, isIgnored);
  const downloads = flags.readings === true ? new Downloads(api) : null;
  const checkHub = watchHub(api);
  const server = createServer((request, response) => {
    const isLocal = isLoopback((server.address() as AddressInfo).address);
    const hosts = flags.allowHost ?? (isLocal ? [] : null);
    for (const header of Object.entries({ ...SECURITY_HEADERS, "Cache-Control": "no-store" }))
      response.setHeader(...header);
    void route(response, { readings, views, downloads, hosts, checkHub })
      .catch((error: unknown) =>
        refusal(error instanceof MonitorError ? error : new MonitorError(500, messageOf(error))),
      )
      .then((reply) => {
        if (reply === null) return;
        // A download that has failed must not look complete.
        if (response.headersSent) response.destroy();
        else
          response
            .writeHead(reply.status, reply.headers)
            .end(request.method === "HEAD" ? undefined : reply.body);
      });
  });
  await once(server.listen(port, host), "listening").catch((error: unknown) => {
    throw new CliError(
      `cannot listen on ${hostPort(host, String(port))}: ${messageOf(error)}`,
      1,
      error,
    );
  });
  const url = `http://${hostPort(host, String((server.address() as AddressInfo).port))}`;
  outLine(`Serving the devices at ${url}/ui/ and their metrics at ${url}/metrics`);
  if (flags.readings === true) outLine("Open that page, and click a device to see its readings");
  // The first count reads all stored requests, so it begins before anybody asks.
  readings.requests.get().catch(() => null);
  const stopped = Promise.race([once(process, "SIGINT"), once(process, "SIGTERM")]).then(
    () => null,
  );
  const lost = api.nc.closed().then((error) => error ?? new Error("the hub closed the connection"));
  const error = await Promise.race([stopped, lost]);
  server.close();
  if (error !== null) throw error;
}

function watchHub({ nc }: JetStreamApi): Site["checkHub"] {
  let lost: string | null = null;
  void (async () => {
    for await (const status of nc.status()) {
      if (status.type === "disconnect") lost = status.server;
      else if (status.type === "reconnect") lost = null;
    }
  })();
  return () => {
    if (lost !== null) throw new MonitorError(503, `cannot connect to the hub at ${lost}`);
  };
}

/** Answers and payloads keep their line breaks and tabs. */
function escapeLines(member: string, value: unknown): unknown {
  return typeof value === "string" && (member === "answer" || member === "payload")
    ? value.replaceAll("\r\n", "\n").replaceAll(/[^\t\n]+/g, (text) => printable(text))
    : escapeText(member, value);
}

/** Null if it has sent the response itself. */
async function route(
  response: ServerResponse,
  { readings, views, downloads, hosts, checkHub }: Site,
): Promise<Reply | null> {
  const request = response.req;
  if (!["GET", "HEAD"].includes(request.method ?? ""))
    return { status: 405, headers: { Allow: "GET, HEAD" } };
  if (hosts !== null && !isKnownHost(request, hosts))
    throw new MonitorError(
      403,
      "use localhost or an IP address as the host, or name this one with --allow-host",
    );
  const [, path = "", search] = /^([^?]*)\??(.*)$/s.exec(request.url ?? "") ?? [];
  if (path === "/" || path === "/ui") return { status: 307, headers: { Location: "ui/" } };
  if (path === "/metrics") {
    const [fleet, requests, sensors] = await Promise.all([
      readings.fleet.get().catch((error: unknown) => (error instanceof NoQuorum ? error : null)),
      readings.requests.soon().catch(() => null),
      readings.sensors?.soon().catch(() => null),
    ]);
    const body = fleetMetrics(fleet, requests, sensors);
    return { status: 200, headers: { "Content-Type": PROMETHEUS_CONTENT_TYPE }, body };
  }
  if (path === "/ui/api/readings.csv" && downloads !== null) {
    checkHub();
    return downloads.send(new URLSearchParams(search), response).then(() => null);
  }
  const view = views.get(path);
  if (view !== undefined) {
    checkHub();
    const data = await view(readings, new URLSearchParams(search)).finally(checkHub);
    const body = JSON.stringify(data, escapeLines);
    return { status: 200, headers: { "Content-Type": "application/json" }, body };
  }
  if (!path.startsWith("/ui/")) throw new MonitorError(404, "page not found");
  const reply = await asset(path.slice("/ui/".length) || "index.html", request);
  // The attribute makes the dashboard's script show only the devices.
  const body = `<body data-fleet${views.has("/ui/api/readings") ? " data-readings" : ""}`;
  return path === "/ui/" && reply.body
    ? { ...reply, body: reply.body.replace("<body", body) }
    : reply;
}
