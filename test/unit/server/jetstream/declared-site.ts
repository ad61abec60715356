/** A server with declared streams, whose file a test edits. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { type Server, startServer } from "../../../../src/server/index.ts";
import { directory } from "../../../../src/testing/servers/directory.ts";
import { Client, monitor } from "./client.ts";

type Loose = ReturnType<typeof JSON.parse>;

/** `declared_errors`, by the name of the stream. */
export async function errorsOf(server: Server): Promise<Record<string, string>> {
  const errors: { stream: string; error: string }[] =
    (await monitor(server, "/jsz")).json.declared_errors ?? [];
  return Object.fromEntries(errors.map(({ stream, error }) => [stream.split(" > ")[1], error]));
}

export class DeclaredSite {
  server!: Server;
  client!: Client;
  readonly log: string[] = [];
  readonly dir = directory();
  readonly #file = join(this.dir, "server.conf");

  /** `lines` go into the `jetstream` block, and `top` beside it. */
  static async start(t: TestContext, lines: string, top = ""): Promise<DeclaredSite> {
    const site = new DeclaredSite();
    site.write(lines, top);
    await site.start();
    t.after(() => site.stop());
    return site;
  }

  write(lines: string, top = ""): void {
    const block = `jetstream {\nstore_dir: ${JSON.stringify(this.dir)}\n${lines}\n}`;
    writeFileSync(this.#file, `listen: "127.0.0.1:-1"\nhttp: "127.0.0.1:-1"\n${top}\n${block}`);
  }

  async start(): Promise<void> {
    const log = (level: string, text: string) => void this.log.push(`${level} ${text}`);
    this.server = await startServer({ configFile: this.#file, log });
    this.client = new Client(await this.server.connect({ reconnect: false }));
  }

  async stop(): Promise<void> {
    await this.client.nc.close();
    await this.server.stop();
  }

  reload(): Promise<void> {
    return this.server.reload({ configFile: this.#file });
  }

  async restart(): Promise<void> {
    await this.stop();
    await this.start();
  }

  /** Edits the file, reloads, and returns the errors. */
  async edit(lines: string, top = ""): Promise<Record<string, string>> {
    this.write(lines, top);
    await this.reload();
    return this.errors();
  }

  errors(): Promise<Record<string, string>> {
    return errorsOf(this.server);
  }

  async config(name: string): Promise<Loose> {
    return (await this.client.ok(`STREAM.INFO.${name}`))["config"];
  }

  async messages(name: string): Promise<number> {
    return (await this.client.state(name)).messages;
  }

  /** Changes some members through the API. */
  async update(name: string, changes: object): Promise<void> {
    await this.client.ok(`STREAM.UPDATE.${name}`, { ...(await this.config(name)), ...changes });
  }

  /** Takes the lines about declared streams from the log. */
  takeLog(): string[] {
    return this.log.splice(0).filter((line) => /declared/i.test(line));
  }
}
