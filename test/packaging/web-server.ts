/** A static web server on port 80 of a network namespace, which records its answers and can cut them. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, readFileSync } from "node:fs";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import { join } from "node:path";

const HAND_OVER = `const server = net.createServer().listen(80, "0.0.0.0", () => process.send("", server))`;

export class WebServer {
  /** The path and the size of each answer. */
  readonly sent: { path: string; bytes: number }[] = [];
  /** The connection closes at this offset of any file. */
  cutAt = Infinity;
  readonly #folder: string;
  readonly #server = createServer((request, response) => this.#answer(request, response));

  constructor(folder: string) {
    this.#folder = folder;
  }

  /** A child opens the port in the namespace, and passes the socket to this process. */
  async listen(namespace: string): Promise<void> {
    const child = spawn("ip", ["netns", "exec", namespace, process.execPath, "-e", HAND_OVER], {
      stdio: ["ignore", "inherit", "inherit", "ipc"],
    });
    const [, socket] = await once(child, "message");
    this.#server.listen(socket);
    child.kill();
    await once(child, "exit");
  }

  close(): void {
    this.#server.close();
    this.#server.closeAllConnections();
  }

  #answer({ url = "", headers, socket }: IncomingMessage, response: ServerResponse): void {
    const path = decodeURIComponent(url);
    const file = join(this.#folder, path);
    if (!existsSync(file)) {
      this.sent.push({ path, bytes: 0 });
      response.writeHead(404).end();
      return;
    }
    const content = readFileSync(file);
    const { length } = content;
    // An index changes under its name, and a package does not.
    const start = /\.(deb|zst)$/.test(path) ? Number(/\d+/.exec(headers.range ?? "")?.[0] ?? 0) : 0;
    if (start > 0) response.setHeader("Content-Range", `bytes ${start}-${length - 1}/${length}`);
    response.writeHead(start > 0 ? 206 : 200, { "Content-Length": length - start });
    const body = content.subarray(start, this.cutAt);
    this.sent.push({ path, bytes: body.length });
    if (length <= this.cutAt) response.end(body);
    else response.write(body, () => socket.end());
  }
}
