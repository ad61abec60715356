/** What both tests of "Send and fetch files" in docs/fleets/fleet-recipes.md need: the signing key, and a web server on a bad line. */
import { execFileSync, spawnSync } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { directory } from "../../../src/testing/servers/directory.ts";
import { blockOf } from "../generated/manual.ts";

const missing = ["curl", "gpg", "gpgv", "jq", "rsync", "setsid"].find(
  (name) => spawnSync(name, ["--version"]).error,
);
export const WITH_TOOLS = { skip: missing !== undefined && `${missing} is missing` };

/** Follows the page's first block in this home folder, which then has `files.gpg`. */
export function makeKey(t: TestContext, home: string): void {
  mkdirSync(join(home, ".gnupg"), { mode: 0o700 });
  writeFileSync(join(home, ".gnupg/gpg.conf"), 'batch\npinentry-mode loopback\npassphrase ""\n');
  const env = { HOME: home, PATH: process.env["PATH"] };
  t.after(() => spawnSync("gpgconf", ["--kill", "gpg-agent"], { env }));
  const script = blockOf("fleets/fleet-recipes", "--quick-generate-key 'Acme files'");
  execFileSync("sh", ["-ec", script], { cwd: home, env, stdio: "pipe" });
}

/** Puts a shell script into a folder of programs. */
export function standIn(bin: string, name: string, text: string): void {
  mkdirSync(bin, { recursive: true });
  writeFileSync(join(bin, name), `#!/bin/sh\n${text}\n`, { mode: 0o755 });
}

export class BadWebServer {
  readonly folder = directory();
  /** The size of each answer's body. */
  readonly sent: number[] = [];
  /** Each connection breaks after this many bytes. */
  breaksAfter = Infinity;
  /** An answer from this offset or a later one never begins. */
  stallsAt = Infinity;
  stalls = 0;
  hasRanges = true;
  url = "";

  static async start(t: TestContext): Promise<BadWebServer> {
    const web = new BadWebServer();
    const server = createServer((request, response) => web.#answer(request, response));
    await once(server.listen(0, "127.0.0.1"), "listening");
    t.after(() => server.close().closeAllConnections());
    const address = server.address();
    web.url = `http://127.0.0.1:${typeof address === "object" ? address?.port : ""}/files`;
    return web;
  }

  get bytes(): number {
    return this.sent.reduce((sum, size) => sum + size, 0);
  }

  #answer({ url = "", headers, socket }: IncomingMessage, response: ServerResponse): void {
    const file = join(this.folder, url);
    const start = this.hasRanges ? Number(/\d+/.exec(headers.range ?? "")?.[0] ?? 0) : 0;
    if (start >= this.stallsAt) this.stalls++;
    else if (existsSync(file)) {
      const content = readFileSync(file);
      const { length } = content;
      if (start > 0) response.setHeader("Content-Range", `bytes ${start}-${length - 1}/${length}`);
      response.writeHead(start > 0 ? 206 : 200, { "Content-Length": length - start });
      const body = content.subarray(start, start + this.breaksAfter);
      this.sent.push(body.length);
      if (start + body.length === length) response.end(body);
      else response.write(body, () => socket.end());
    } else response.writeHead(404).end();
  }
}
