/** Runs the blocks of docs/library/browser.md. Only the addresses change, and Preact stands in for React. */
import { deepEqual, equal, rejects } from "node:assert/strict";
import { execFile } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { delimiter, dirname, join } from "node:path";
import { test, type TestContext } from "node:test";
import { promisify } from "node:util";
import { jetstream } from "@nats-io/jetstream";
import { connect } from "@nats-io/transport-node";
import { build } from "esbuild";
import type { Page } from "playwright-core";
import { FaultProxy } from "../../../src/testing/servers/fault-proxy.ts";
import { directory } from "../../../src/testing/servers/directory.ts";
import {
  frondServer,
  natsCli,
  natsServer,
  type Program,
  ServerUnderTest,
  skipWithout,
} from "../servers.ts";
import { BROWSERS, HANG_TIMEOUT } from "./chromium.ts";
import { collectErrors, ROOT, serve } from "./leaf-rig.ts";

const BLOCKS = [
  ...readFileSync(join(ROOT, "docs/library/browser.md"), "utf8").matchAll(
    /^```(\w*)\n(.*?)^```/gms,
  ),
];
const blocksIn = (...languages: string[]): string[] =>
  BLOCKS.flatMap(([, language = "", text = ""]) => (languages.includes(language) ? text : []));

const APP = `import { StrictMode } from "react";
import { createRoot } from "react-dom/client";
import { follow } from "./follow.js";
import { leaf, save } from "./leaf.js";
import { Status } from "./Status.jsx";
Object.assign(globalThis, { leaf, save, followed: [], live: [] });
leaf.subscribe("notes.new", (message) => live.push(message.string()));
follow((text) => followed.push(text));
createRoot(document.querySelector("main")).render(<StrictMode><Status /></StrictMode>);`;

/** The guide's hub and app, with a line between them that can be cut. */
async function deploy(t: TestContext, kind: Program) {
  const folder = directory();
  const site = await serve(t, folder, {
    "/index.html": '<main></main><script type="module" src="/app.js"></script>',
  });
  const config = blocksIn("")
    .join("")
    .replaceAll(/(127\.0\.0\.1):\d+/g, "$1:-1")
    .replace("https://app.example.com", site)
    .replace("./data", directory());
  const hub = await ServerUnderTest.start(t, kind, config);
  const [, websocketPort] = await hub.said(/websocket clients on ws:.*:(\d+)/);
  const line = await FaultProxy.start({ port: Number(websocketPort) });
  t.after(() => line.close());
  for (const text of blocksIn("js", "jsx")) {
    const file = join(folder, text.slice("// ".length, text.indexOf("\n")));
    writeFileSync(file, text.replace("wss://hub.example.com", `ws://127.0.0.1:${line.port}`));
  }
  await build({
    stdin: { contents: APP, loader: "jsx", resolveDir: folder },
    absWorkingDir: ROOT,
    nodePaths: [join(ROOT, "node_modules")],
    alias: {
      "frond/browser": "./dist/esm/browser/index.js",
      react: "preact/compat",
      "react-dom": "preact/compat",
    },
    jsx: "automatic",
    bundle: true,
    splitting: true,
    format: "esm",
    entryNames: "app",
    outdir: folder,
  });
  const port = await hub.clientPort();
  const PATH = dirname(natsCli.command[0] ?? "") + delimiter + process.env["PATH"];
  const env = { PATH, HOME: folder, NATS_URL: `127.0.0.1:${port}`, NATS_TIMEOUT: "60s" };
  const runCommands = () => promisify(execFile)("sh", ["-ec", blocksIn("sh").join("")], { env });
  const backend = await connect({ port, user: "backend", pass: "secret", reconnect: false });
  t.after(() => backend.close());
  return { site, line, runCommands, js: jetstream(backend, { timeout: 60_000 }) };
}

async function shows(page: Page, status: RegExp): Promise<void> {
  await page.getByText(status).waitFor({ timeout: 120_000 });
}

async function holds(page: Page, list: string, notes: readonly string[]): Promise<void> {
  await page.waitForFunction(`${list}.length >= ${notes.length}`, null, {
    polling: 50,
    timeout: 120_000,
  });
  deepEqual(await page.evaluate(list), notes);
}

for (const { name, skip, launch } of BROWSERS) {
  test(`the browser guide in ${name}`, { skip, timeout: HANG_TIMEOUT }, async (all) => {
    const browser = await launch(all);
    for (const kind of [frondServer, natsServer]) {
      const options = { skip: skipWithout(kind, natsCli) };
      await all.test(
        `each note reaches the back end and both tabs through ${kind.name}`,
        options,
        async (t) => {
          const { site, line, runCommands, js } = await deploy(t, kind);
          const context = await browser.newContext();
          t.after(() => context.close());
          const [writer, reader] = [await context.newPage(), await context.newPage()];
          const errors: string[] = [];
          for (const page of [writer, reader]) {
            collectErrors(page, errors);
            await page.goto(site);
            await shows(page, /Link up, 0 waiting, 0 lost/);
          }

          // The second tab subscribes, but only a stream may take the note out of the spool.
          await writer.evaluate('save("before the stream")');
          await shows(writer, /Link up, 1 waiting/);
          await runCommands();
          await holds(reader, "followed", ["before the stream"]);
          await holds(reader, "[...new Set(live)]", ["before the stream"]);
          await shows(writer, /0 waiting/);

          line.refuse(true);
          line.cut();
          await shows(writer, /Link (?!up)/);
          await js.publish("notes.new", "in the gap");
          const offline = Array.from({ length: 20 }, (_, i) => `offline ${i}`);
          await writer.evaluate(`Promise.all(${JSON.stringify(offline)}.map(save))`);
          await writer.reload();
          await shows(writer, /Link (?!up)/);
          line.refuse(false);

          const notes = ["before the stream", "in the gap", ...offline];
          for (const page of [writer, reader]) {
            await holds(page, "followed", notes);
            await shows(page, /Link up, 0 waiting, 0 lost/);
          }
          await rejects(
            writer.evaluate('leaf.request("$JS.hub.API.CONSUMER.DELETE.NOTES.backend")'),
          );
          const consumer = await js.consumers.get("NOTES", "backend");
          equal((await consumer.info()).num_pending, notes.length);
          const received: string[] = [];
          for await (const note of await consumer.fetch({ max_messages: notes.length }))
            received.push(note.string());
          deepEqual([received, errors], [notes, []]);
        },
      );
    }
  });
}
