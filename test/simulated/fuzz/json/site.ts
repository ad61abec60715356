/** The server of one fuzzer round, and a client that sends what the official one would refuse. */
import { mkdtempSync, rmSync } from "node:fs";
import { connect, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type Server, startServer, type StartOptions } from "../../../../src/server/index.ts";
import { PATIENT } from "../../../support/until.ts";
import type { Round } from "../rounds.ts";

export interface Received {
  readonly subject: string;
  readonly reply: string;
  readonly text: string;
}

/** A line with a stack reports an exception, whatever its wording. */
const STACK = /\bat .*\.[jt]s:\d+:\d+/;

export async function withServer<T>(
  round: Round,
  options: StartOptions,
  use: (server: Server) => Promise<T>,
): Promise<T> {
  const server = await startServer({
    streamsInMemory: true,
    host: "127.0.0.1",
    port: -1,
    authorization: PATIENT,
    log: (_, text) => round.log(STACK.test(text) ? `Internal error: ${text}` : text),
    ...options,
  });
  try {
    return await use(server);
  } finally {
    await server.stop();
  }
}

/** Each round removes its store, because a long run has thousands of rounds. */
export async function withFolder(use: (path: string) => Promise<void>): Promise<void> {
  const path = mkdtempSync(join(tmpdir(), "frond-fuzz-"));
  await use(path).finally(() => rmSync(path, { recursive: true, force: true }));
}

/** It waits for one answer at a time. A closed connection or a malformed frame fails the wait. */
export class RawClient {
  /** The messages that are not the answer to a request. */
  readonly received: Received[] = [];
  readonly #socket: Socket;
  #input = "";
  #requests = 0;
  #fault = "";
  #awaited: { readonly key: string; readonly end: (text: string | null) => void } | null = null;

  constructor(server: Server, subjects: readonly string[], login: object = {}) {
    const socket = connect({ host: "127.0.0.1", port: server.inner.clientPort, noDelay: true });
    this.#socket = socket;
    socket.setEncoding("latin1");
    socket.on("data", (chunk: string) => this.#read(chunk));
    socket.on("error", () => {}).on("close", () => this.#awaited?.end(null));
    const options = { verbose: false, headers: true, no_responders: true, ...login };
    socket.write(`CONNECT ${JSON.stringify(options)}\r\n`);
    for (const [sid, subject] of ["answer.*", ...subjects].entries())
      socket.write(`SUB ${subject} ${sid}\r\n`);
  }

  /** `header` is a whole block, or "". */
  publish(subject: string, body: string, reply = "", header = ""): void {
    const [verb, size] = header === "" ? ["PUB", ""] : ["HPUB", Buffer.byteLength(header)];
    const total = Buffer.byteLength(header + body);
    this.#socket.write(`${verb} ${subject} ${reply} ${size} ${total}\r\n${header}${body}\r\n`);
  }

  request(subject: string, body = ""): Promise<string> {
    const reply = `answer.${++this.#requests}`;
    this.publish(subject, body, reply);
    return this.#wait(reply);
  }

  async flush(): Promise<void> {
    this.#socket.write("PING\r\n");
    await this.#wait("PONG");
  }

  #wait(key: string): Promise<string> {
    return new Promise((resolve, reject) => {
      const end = (text: string | null): void => {
        clearTimeout(timer);
        this.#awaited = null;
        if (text === null) reject(new Error(`no ${key}: ${this.#fault || "closed or timed out"}`));
        else resolve(text);
      };
      const timer = setTimeout(end, this.#socket.destroyed ? 0 : PATIENT.timeout, null);
      this.#awaited = { key, end };
    });
  }

  #read(chunk: string): void {
    this.#input += chunk;
    for (let end; (end = this.#input.indexOf("\r\n")) >= 0;) {
      const line = this.#input.slice(0, end);
      const frame =
        /^MSG (\S+) \d+ (?:(\S+) +)?()(\d+)$/.exec(plain(line)) ??
        /^HMSG (\S+) \d+ +(?:(\S+) +)?(\d+) (\d+)$/.exec(plain(line));
      const [, subject = line, reply = "", header = "", size = "-2"] = frame ?? [];
      const next = end + 4 + Number(size);
      if (this.#input.length < next) return;
      const text = Buffer.from(
        this.#input.slice(end + 2 + Number(header), next - 2),
        "latin1",
      ).toString();
      this.#input = this.#input.slice(next);
      if (subject === this.#awaited?.key) this.#awaited.end(text);
      else if (frame !== null) this.received.push({ subject, reply, text });
      else if (line === "PING") this.#socket.write("PONG\r\n");
      else if (!line.startsWith("INFO ")) {
        this.#fault = `the server sent ${JSON.stringify(line.slice(0, 200))}`;
        return void this.#socket.destroy();
      }
    }
  }
}

/** The byte 0xA0 is part of UTF-8 characters, but `\S` does not match it. */
const plain = (line: string): string => line.replaceAll("\u00A0", "?");
