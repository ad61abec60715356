/** A page in headless Chromium, driven over its debugging protocol. */
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import type { TestContext } from "node:test";
import { WebSocket } from "ws";
import { until } from "../interop/servers.ts";
import { directory } from "../../src/testing/servers/directory.ts";

/** false, or why tests of pages are skipped. */
export const noBrowser: string | false =
  spawnSync("chromium", ["--version"]).status === 0 ? false : "chromium is not installed here";

interface Reply {
  readonly id?: number;
  readonly sessionId?: string;
  readonly method?: string;
  readonly result?: Readonly<Record<string, unknown>>;
}

export class Page {
  readonly #socket: WebSocket;
  readonly #waiting = new Map<number, (result: Readonly<Record<string, unknown>>) => void>();
  #session = "";
  #last = 0;
  /** What the page complained about: errors, and what its policy forbade. */
  readonly faults: string[] = [];

  private constructor(socket: WebSocket) {
    this.#socket = socket;
    socket.on("message", (data: Buffer) => {
      const reply = JSON.parse(data.toString()) as Reply;
      if (reply.method === "Runtime.exceptionThrown" || reply.method === "Log.entryAdded") {
        this.faults.push(data.toString());
      }
      if (reply.id !== undefined) this.#waiting.get(reply.id)?.(reply.result ?? {});
    });
  }

  static async open(t: TestContext, url: string): Promise<Page> {
    const flags = ["--headless", "--no-sandbox", "--disable-gpu", "--remote-debugging-port=0"];
    const browser = spawn("chromium", [...flags, `--user-data-dir=${directory()}`, "about:blank"], {
      stdio: ["ignore", "ignore", "pipe"],
    });
    let said = "";
    browser.stderr.setEncoding("utf8").on("data", (chunk: string) => (said += chunk));
    t.after(async () => {
      const ended = once(browser, "exit");
      browser.kill("SIGKILL");
      await ended;
    });
    const [, address = ""] = await until(
      () => `the browser:\n${said}`,
      () => /DevTools listening on (\S+)/.exec(said),
    );
    const socket = new WebSocket(address);
    await once(socket, "open");
    t.after(() => socket.terminate());
    const page = new Page(socket);
    const { targetId } = await page.#send("Target.createTarget", { url: "about:blank" });
    const attached = await page.#send("Target.attachToTarget", { targetId, flatten: true });
    page.#session = String(attached["sessionId"]);
    await page.#send("Runtime.enable");
    await page.#send("Log.enable");
    await page.#send("Page.navigate", { url });
    return page;
  }

  /** The value of an expression in the page, as text. */
  async value(expression: string): Promise<string> {
    const options = {
      expression: `String(${expression})`,
      awaitPromise: true,
      returnByValue: true,
    };
    const { result } = await this.#send("Runtime.evaluate", options);
    return (result as { value?: string } | undefined)?.value ?? "";
  }

  /** Waits until the page shows this. */
  async shows(text: RegExp): Promise<void> {
    for (let attempt = 1; ; attempt++) {
      const shown = await this.value("document.body?.innerText");
      if (text.test(shown)) return;
      if (attempt === 600)
        throw new Error(`${text} is not in:\n${shown}\n${this.faults.join("\n")}`);
      await new Promise((resolve) => setTimeout(resolve, 50));
    }
  }

  #send(method: string, params: object = {}): Promise<Readonly<Record<string, unknown>>> {
    const id = ++this.#last;
    const session = this.#session === "" ? {} : { sessionId: this.#session };
    this.#socket.send(JSON.stringify({ id, method, params, ...session }));
    return new Promise((resolve) => this.#waiting.set(id, resolve));
  }
}
