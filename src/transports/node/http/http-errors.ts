/**
 * Customizes the error responses that Node's HTTP server sends by itself. They get the `nosniff`
 * header like all other responses, and the limit that caused them is reported.
 */
import { type OutgoingHttpHeaders, ServerResponse, STATUS_CODES } from "node:http";
import type { Server, Socket } from "node:net";

/** A response that adds `nosniff` to errors, including Node's own, such as for a missing `Host`. */
export class NoSniffResponse extends ServerResponse {
  override writeHead(status: number, ...rest: unknown[]): this {
    if (status >= 400) this.setHeader("X-Content-Type-Options", "nosniff");
    return super.writeHead(status, ...(rest as [string, OutgoingHttpHeaders]));
  }
}

type ParserLimit = "http_headers" | "http_header_timeout";

const PARSER_ERRORS: Readonly<Record<string, readonly [status: number, limit: ParserLimit]>> = {
  HPE_HEADER_OVERFLOW: [431, "http_headers"],
  ERR_HTTP_REQUEST_TIMEOUT: [408, "http_header_timeout"],
};

/** Answers requests that the parser rejects, and closes their connections. */
export function rejectUnparsable(server: Server, reached: (limit: ParserLimit) => void): void {
  server.on("clientError", ({ code = "" }: NodeJS.ErrnoException, socket: Socket) => {
    const [status, limit] = PARSER_ERRORS[code] ?? [400];
    if (limit !== undefined) reached(limit);
    const headers = "Connection: close\r\nX-Content-Type-Options: nosniff";
    if (socket.writable)
      socket.write(`HTTP/1.1 ${status} ${STATUS_CODES[status]}\r\n${headers}\r\n\r\n`);
    socket.destroy();
  });
}
