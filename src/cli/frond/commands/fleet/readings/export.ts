/** Sends readings as CSV to standard output, or as a page's download. */
import type { ServerResponse } from "node:http";
import type { Writable } from "node:stream";
import { deviceNameFault } from "../../../../../config/index.ts";
import { RANGES, readingsPrefix } from "../../../../../fleet/contract/readings.ts";
import type { JetStreamApi } from "../../../../../office/manager/api.ts";
import { writeCsv } from "../../../../../office/manager/readings/csv.ts";
import { MonitorError } from "../../../../../monitoring/index.ts";
import { unavailable } from "../streams/views.ts";

const MAX_DOWNLOADS = 4;
/** A browser that stops reading frees its place after this time. */
const STALL_TIME = 120_000;
/** Without it, Excel reads UTF-8 in a legacy encoding. */
const BYTE_ORDER_MARK = "\uFEFF";

export const isFilter = (filter: string): boolean => !/\s|\.\.|\.$|\.>\./.test(filter);

/** Resolves when the stream has taken the text. A response that closes meanwhile never calls back. */
export const writeTo = (stream: Writable, text: string): Promise<void> =>
  new Promise((resolve, reject) => {
    const closed = (): void => reject(new Error("the receiver has closed"));
    stream.once("close", closed).write(text, (error) => {
      stream.off("close", closed);
      if (error) reject(error);
      else resolve();
    });
  });

/** In milliseconds. Undefined if the query names no range. */
export function rangeOf(query: URLSearchParams): number | undefined {
  const name = query.get("range") ?? "";
  if (name === "" || RANGES.has(name)) return RANGES.get(name);
  throw new MonitorError(400, `the range must be one of ${[...RANGES.keys()].join(", ")}`);
}

export class Downloads {
  readonly #api: JetStreamApi;
  #running = 0;

  constructor(api: JetStreamApi) {
    this.#api = api;
  }

  /** The query has a device's `name`, and may have a subject's `key` and a `range`. */
  async send(query: URLSearchParams, response: ServerResponse): Promise<void> {
    const [name, since] = [query.get("name") ?? "", rangeOf(query)];
    const prefix = readingsPrefix(name);
    const filter = Buffer.from(query.get("key") ?? "", "base64url").toString() || `${prefix}>`;
    if (deviceNameFault(name) !== null || !filter.startsWith(prefix) || !isFilter(filter))
      throw new MonitorError(404, "this is no valid name or subject");
    if (this.#running === MAX_DOWNLOADS)
      throw new MonitorError(503, "too many downloads are running");
    const words = `${name} ${filter.slice(prefix.length)} ${query.get("range") ?? ""}`.match(
      /\w+/g,
    );
    const stem = words?.join("-").slice(0, 100) ?? "readings";
    const attachment = (mark: string): string => `attachment; filename="${stem}${mark}.csv"`;
    const headers = {
      "Content-Type": "text/csv; charset=utf-8",
      "Content-Disposition": attachment(""),
    };
    // A download has no other place for a warning, and the name stays with the file.
    const warn = (): void =>
      void (headers["Content-Disposition"] = attachment("-beginning-missing"));
    if (response.req.method === "HEAD") return void response.writeHead(200, headers).end();
    this.#running++;
    response.setTimeout(STALL_TIME);
    const write = (text: string): Promise<void> =>
      response.headersSent
        ? writeTo(response, text)
        : writeTo(response.writeHead(200, headers), BYTE_ORDER_MARK + text);
    await writeCsv(this.#api, { filter, since, warn }, write)
      .catch(unavailable)
      .finally(() => this.#running--);
    response.end();
  }
}
