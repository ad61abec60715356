/** `frond fleet serve`: the dashboard's device list and `/metrics`, read from the hub when they are asked for. */
import { once } from "node:events";
import { createServer, type IncomingMessage } from "node:http";
import type { AddressInfo } from "node:net";
import { PROMETHEUS_CONTENT_TYPE } from "../../../../../core/bytes/prometheus.ts";
import { isLoopback, messageOf } from "../../../../../core/index.ts";
import { pageOf } from "../../../../../monitoring/dashboard/paging.ts";
import { MonitorError } from "../../../../../monitoring/index.ts";
import {
  countStates,
  silenceOf,
  type StreamDeviceRow,
  type StreamFleet,
} from "../../../../../fleet/contract/rows.ts";
import {
  asset,
  escapeText,
  refusal,
  type Reply,
} from "../../../../../server/node/dashboard/dashboard.ts";
import { isKnownHost, SECURITY_HEADERS } from "../../../../../server/node/dashboard/http.ts";
import { COMMANDS_STREAM } from "../../../../../fleet/contract/names.ts";
import { hostPort } from "../../../client/connect.ts";
import { CliError, errorText } from "../../../errors.ts";
import { outLine } from "../../../text/output.ts";
import { noStream } from "../../../../../fleet/manager/errors.ts";
import type { JetStreamApi } from "../../../../../fleet/manager/api.ts";
import { readFleet } from "../../../../../fleet/manager/list.ts";
import { fleetMetrics } from "./metrics.ts";
import { selectDevices, STREAM_ORDERS, streamDeviceStatus } from "./table.ts";
import { expiryOf } from "../../../../../monitoring/roster/device-status.ts";

/** A reading is reused for this long, or for a multiple of the time that it took, up to a limit. */
const [MIN_REUSE, REUSE_FACTOR, MAX_REUSE] = [1000, 4, 10_000];
/** The page gives up after 8 s, so it gets the previous reading if the next takes longer than this. */
const PAGE_WAIT = 4000;

export interface ServeFlags {
  readonly host: string;
  readonly port: number;
}

type Reading = StreamFleet | { readonly error: string };

/** However many pages and scrapers ask, the hub is read by one request at a time. */
class Readings {
  last: Reading | null = null;
  readonly #api: JetStreamApi;
  #current: Promise<Reading> | null = null;
  #staleAt = 0;

  constructor(api: JetStreamApi) {
    this.#api = api;
  }

  get(): Promise<Reading> {
    if (this.#current === null || performance.now() >= this.#staleAt) this.#current = this.#read();
    return this.#current;
  }

  async #read(): Promise<Reading> {
    const began = performance.now();
    this.#staleAt = Infinity;
    this.last = await this.#api
      .stream(COMMANDS_STREAM, false)
      .then((stream) =>
        stream === null ? Promise.reject(noStream(COMMANDS_STREAM)) : readFleet(this.#api, stream),
      )
      .catch((error: unknown) => ({ error: errorText(error) }));
    const now = performance.now();
    this.#staleAt = now + Math.min(MAX_REUSE, Math.max(MIN_REUSE, REUSE_FACTOR * (now - began)));
    return this.last;
  }
}

/** Resolves at SIGINT or SIGTERM. */
export async function serveFleet(api: JetStreamApi, { host, port }: ServeFlags): Promise<void> {
  const readings = new Readings(api);
  const server = createServer((request, response) => {
    const isLocal = isLoopback((server.address() as AddressInfo).address);
    void route(request, readings, isLocal)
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
  const stopped = Promise.race([once(process, "SIGINT"), once(process, "SIGTERM")]).then(
    () => null,
  );
  const lost = api.nc.closed().then((error) => error ?? new Error("the hub closed the connection"));
  const error = await Promise.race([stopped, lost]);
  server.close();
  if (error !== null) throw error;
}

async function route(
  request: IncomingMessage,
  readings: Readings,
  isLocal: boolean,
): Promise<Reply> {
  if (!["GET", "HEAD"].includes(request.method ?? ""))
    return { status: 405, headers: { Allow: "GET, HEAD" } };
  if (isLocal && !isKnownHost(request, []))
    throw new MonitorError(403, "use localhost or an IP address as the host");
  const [, path = "", search] = /^([^?]*)\??(.*)$/s.exec(request.url ?? "") ?? [];
  if (path === "/" || path === "/ui") return { status: 307, headers: { Location: "ui/" } };
  if (path === "/metrics") {
    const reading = await readings.get();
    const body = fleetMetrics("error" in reading ? null : reading);
    return { status: 200, headers: { "Content-Type": PROMETHEUS_CONTENT_TYPE }, body };
  }
  if (path === "/ui/api/devices") return devicesView(readings, new URLSearchParams(search));
  if (!path.startsWith("/ui/")) throw new MonitorError(404, "page not found");
  const reply = await asset(path.slice("/ui/".length) || "index.html", request);
  // The attribute makes the dashboard's script show only the devices.
  return path === "/ui/" && reply.body
    ? { ...reply, body: reply.body.replace("<body", "<body data-fleet") }
    : reply;
}

async function devicesView(readings: Readings, query: URLSearchParams): Promise<Reply> {
  const sort = query.get("sort") || "state";
  if (!Object.hasOwn(STREAM_ORDERS, sort))
    throw new MonitorError(400, "devices cannot be sorted by that column");
  const late = once(AbortSignal.timeout(PAGE_WAIT), "abort").then(
    () => readings.last ?? readings.get(),
  );
  const fleet = await Promise.race([readings.get(), late]);
  if ("error" in fleet) throw new MonitorError(503, fleet.error);
  const words = (query.get("q") ?? "").toLowerCase().split(" ");
  const [online, offline] = ["online", "offline"].map((state) => words.includes(state)) as [
    boolean,
    boolean,
  ];
  // The page begins with the largest numbers when it sorts in descending order.
  const reverse =
    (query.get("descending") === "true") !==
    ["last-seen", "waiting", "spool", "discarded"].includes(sort);
  const found = selectDevices(
    fleet,
    words.filter((word) => !/^o(n|ff)line$/.test(word)),
    { online, offline, sort, reverse },
  );
  const page = pageOf(found, query);
  const rows = page.rows.map((device): StreamDeviceRow => {
    const { level, text } = streamDeviceStatus(device, fleet);
    const left = expiryOf(device) - fleet.now;
    return {
      ...device,
      level,
      status: text,
      silence: silenceOf(device, fleet.now),
      expiresIn: left === Infinity ? null : left,
    };
  });
  const body = JSON.stringify(
    { ...page, rows, ...countStates(fleet.devices), gaps: fleet.gaps },
    escapeText,
  );
  return { status: 200, headers: { "Content-Type": "application/json" }, body };
}
