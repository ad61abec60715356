/** `frond fleet serve`: the pages of devices and requests, and `/metrics`, read from the hub when they are asked for. */
import { once } from "node:events";
import { createServer, type IncomingMessage } from "node:http";
import type { AddressInfo } from "node:net";
import { PROMETHEUS_CONTENT_TYPE } from "../../../../../core/bytes/prometheus.ts";
import { isLoopback, messageOf, printable } from "../../../../../core/index.ts";
import { MonitorError } from "../../../../../monitoring/index.ts";
import {
  asset,
  escapeText,
  refusal,
  type Reply,
} from "../../../../../server/node/dashboard/dashboard.ts";
import { isKnownHost, SECURITY_HEADERS } from "../../../../../server/node/dashboard/http.ts";
import { hostPort } from "../../../client/connect.ts";
import { CliError } from "../../../errors.ts";
import { outLine } from "../../../text/output.ts";
import type { JetStreamApi } from "../../../../../fleet/manager/api.ts";
import { readingViews } from "../readings/views.ts";
import { fleetMetrics } from "./metrics.ts";
import { Readings } from "./readings.ts";
import { type View, VIEWS } from "./views.ts";

export interface ServeFlags {
  readonly host: string;
  readonly port: number;
  readonly readings?: boolean;
}

/** Resolves at SIGINT or SIGTERM. */
export async function serveFleet(api: JetStreamApi, flags: ServeFlags): Promise<void> {
  const { host, port } = flags;
  const views = new Map([...VIEWS, ...(flags.readings === true ? readingViews(api) : [])]);
  const readings = new Readings(api);
  const server = createServer((request, response) => {
    const isLocal = isLoopback((server.address() as AddressInfo).address);
    void route(request, readings, views, isLocal)
      .catch((error: unknown) =>
        refusal(error instanceof MonitorError ? error : new MonitorError(500, messageOf(error))),
      )
      .then(({ status, headers, body = "" }) => {
        response.writeHead(status, {
          ...SECURITY_HEADERS,
          "Cache-Control": "no-store",
          ...headers,
        });
        response.end(request.method === "HEAD" ? undefined : body);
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

/** Answers and payloads keep their line breaks and tabs. */
function escapeLines(member: string, value: unknown): unknown {
  return typeof value === "string" && (member === "answer" || member === "payload")
    ? value.replaceAll("\r\n", "\n").replaceAll(/[^\t\n]+/g, (text) => printable(text))
    : escapeText(member, value);
}

async function route(
  request: IncomingMessage,
  readings: Readings,
  views: ReadonlyMap<string, View>,
  isLocal: boolean,
): Promise<Reply> {
  if (!["GET", "HEAD"].includes(request.method ?? ""))
    return { status: 405, headers: { Allow: "GET, HEAD" } };
  if (isLocal && !isKnownHost(request, []))
    throw new MonitorError(403, "use localhost or an IP address as the host");
  const [, path = "", search] = /^([^?]*)\??(.*)$/s.exec(request.url ?? "") ?? [];
  if (path === "/" || path === "/ui") return { status: 307, headers: { Location: "ui/" } };
  if (path === "/metrics") {
    const [fleet, requests] = await Promise.all([
      readings.fleet.get().catch(() => null),
      readings.requests.soon().catch(() => null),
    ]);
    const body = fleetMetrics(fleet, requests);
    return { status: 200, headers: { "Content-Type": PROMETHEUS_CONTENT_TYPE }, body };
  }
  const view = views.get(path);
  if (view !== undefined) {
    const body = JSON.stringify(await view(readings, new URLSearchParams(search)), escapeLines);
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
