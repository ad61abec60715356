/** Pages that use `frond/browser` as it is shipped, and hubs of both kinds for them. */
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { extname, join } from "node:path";
import type { TestContext } from "node:test";
import { connect, type ConnectionOptions, type NatsConnection } from "@nats-io/transport-node";
import { build } from "esbuild";
import type { Page } from "playwright-core";
import { build as buildWithVite } from "vite";
import type * as Frond from "../../../src/browser/index.ts";
import { directory } from "../../../src/testing/servers/directory.ts";
import { type Program, ServerUnderTest, until } from "../servers.ts";
import { ROOT } from "../../support/root.ts";

declare global {
  var frond: typeof Frond;
  var worker: Worker;
  var leaf: Frond.Leaf;
}

export { ROOT };
const TYPES: Record<string, string> = {
  ".html": "text/html",
  ".css": "text/css",
  ".js": "text/javascript",
};

/** Serves a folder, and `more` by path. Resolves with the site's URL. */
export async function serve(
  t: TestContext,
  folder: string,
  more: Record<string, string> = {},
): Promise<string> {
  const server = createServer(({ url = "" }, response) => {
    const path = url === "/" ? "/index.html" : url;
    try {
      const body = more[path] ?? readFileSync(join(folder, path));
      response.writeHead(200, { "content-type": TYPES[extname(path)] ?? "text/plain" }).end(body);
    } catch {
      response.writeHead(404).end();
    }
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close().closeAllConnections());
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

const WORKER = `import "/page.js";
onmessage = async ({ data }) => {
  try { postMessage({ value: await eval(data) }); } catch (error) { postMessage({ error }); }
};`;

/** Starts a worker of the blank site. Playwright's own handle on a worker does not work in Firefox. */
export async function startWorker(page: Page): Promise<Pick<Page, "evaluate">> {
  await page.evaluate(
    () => void (globalThis.worker = new Worker("/worker.js", { type: "module" })),
  );
  const evaluate = (action: unknown, argument?: unknown) =>
    page.evaluate(
      (source) =>
        new Promise((resolve, reject) => {
          worker.addEventListener(
            "message",
            ({ data }) => ("error" in data ? reject(data.error) : resolve(data.value)),
            { once: true },
          );
          worker.postMessage(source, []);
        }),
      `(${String(action)})(${JSON.stringify(argument)})`,
    );
  return { evaluate };
}

/** Adds a page's uncaught errors to `errors`. Firefox also reports a lost WebSocket as one. */
export function collectErrors(page: Page, errors: string[]): void {
  page.on("pageerror", ({ message, stack = message }) => {
    if (!/connection to (the server at )?wss?:/.test(stack)) errors.push(stack);
  });
}

/** A site whose page and whose worker `/worker.js` have the global `frond`, bundled by esbuild. */
export async function blankSite(t: TestContext): Promise<string> {
  const outdir = directory();
  const contents = 'import * as frond from "frond/browser"; globalThis.frond = frond;';
  await build({
    stdin: { contents, resolveDir: ROOT },
    entryNames: "page",
    bundle: true,
    minify: true,
    splitting: true,
    format: "esm",
    outdir,
  });
  return serve(t, outdir, {
    "/index.html": '<script type="module" src="/page.js"></script>',
    "/worker.js": WORKER,
  });
}

/** Builds `examples/browser`, and resolves with the folder to serve. */
export async function buildExample(): Promise<string> {
  const outDir = directory();
  await buildWithVite({
    root: join(ROOT, "examples/browser"),
    configFile: false,
    logLevel: "error",
    build: { outDir, emptyOutDir: true },
  });
  return outDir;
}

export interface Hub {
  readonly port: number;
  readonly url: string;
  readonly client: NatsConnection;
  /** The payloads that arrived on `notes.>`. */
  readonly notes: string[];
}

/** A hub that collects notes and answers `office.status`. */
export async function startHub(
  t: TestContext,
  kind: Program,
  { config = "", leafnodes = "", websocket = "no_tls: true" } = {},
  login: ConnectionOptions = {},
): Promise<Hub> {
  const listen = 'listen: "127.0.0.1:-1"';
  const all = `${listen}\nleafnodes { ${listen}\n${leafnodes} }\nwebsocket { ${listen}\n${websocket} }\n${config}`;
  const server = await ServerUnderTest.start(t, kind, all);
  const [, url = "", port] = await server.said(/websocket clients on (wss?:.*:(\d+))/);
  const client = await connect({ ...login, port: await server.clientPort(), reconnect: false });
  t.after(() => client.close());
  const notes: string[] = [];
  client.subscribe("notes.>", { callback: (_, message) => void notes.push(message.string()) });
  client.subscribe("office.status", { callback: (_, message) => void message.respond("open") });
  await client.flush();
  return { port: Number(port), url, client, notes };
}

export const arrived = (hub: Hub, count: number): Promise<boolean> =>
  until(
    () => `${count} notes, not ${hub.notes.length}`,
    () => hub.notes.length >= count,
  );
