/**
 * Drives Debian's WebKitGTK through its WebDriver, on a display of its own. Playwright can drive
 * only its own build of WebKit. `WEBKIT_DRIVER` and `XVFB` name other programs than those on PATH.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { rmSync } from "node:fs";
import type { TestContext } from "node:test";
import { directory } from "../../../src/testing/servers/directory.ts";
import { reservePorts } from "../../support/ports.ts";
import { until } from "../../support/until.ts";
import { find } from "./chromium.ts";

const driverPath = find("WEBKIT_DRIVER", "WebKitWebDriver");
const xvfbPath = find("XVFB", "Xvfb");

/** false, or why tests in WebKit are skipped. */
export const noWebKit: string | false =
  (driverPath === undefined || xvfbPath === undefined) &&
  "WebKitWebDriver or Xvfb is not installed here";

/** WebDriver's code for that key. */
export const ENTER = "\uE007";
const PATIENCE = 120_000;

async function call<T>(url: string, body?: object, method = body ? "POST" : "GET"): Promise<T> {
  const response = await fetch(url, { method, body: body ? JSON.stringify(body) : null });
  const { value } = (await response.json()) as { value: T };
  if (!response.ok) throw new Error(`${url}: ${JSON.stringify(value)}`);
  return value;
}

export class WebKitPage {
  readonly #session: string;

  constructor(session: string) {
    this.#session = session;
  }

  goto(url: string): Promise<void> {
    return call(`${this.#session}/url`, { url });
  }

  reload(): Promise<void> {
    return call(`${this.#session}/refresh`, {});
  }

  evaluate<T>(expression: string): Promise<T> {
    return call(`${this.#session}/execute/sync`, { script: `return ${expression}`, args: [] });
  }

  async click(selector: string): Promise<void> {
    await call(`${await this.#element(selector)}/click`, {});
  }

  async type(selector: string, text: string): Promise<void> {
    await call(`${await this.#element(selector)}/value`, { text });
  }

  /** Waits until the visible text of one of the selected elements matches. */
  async shows(selector: string, pattern: RegExp): Promise<void> {
    const all = `[...document.querySelectorAll(${JSON.stringify(selector)})]`;
    let texts: string[] = [];
    await until(
      () => `${selector} to show ${pattern}, not ${JSON.stringify(texts)}`,
      async () => {
        texts = await this.evaluate(`${all}.map((one) => one.innerText)`);
        return texts.some((text) => pattern.test(text));
      },
    );
  }

  async #element(value: string): Promise<string> {
    const found = await call<object>(`${this.#session}/element`, { using: "css selector", value });
    return `${this.#session}/element/${Object.values(found).join()}`;
  }
}

/** Ends a detached process and its children. */
async function stop(child: ChildProcess): Promise<void> {
  if (child.pid === undefined || child.exitCode !== null || child.signalCode !== null) return;
  process.kill(-child.pid);
  await once(child, "exit");
}

/** A browser that closes with the test. Its locale is that of a machine without a language. */
export async function startWebKit(t: TestContext): Promise<WebKitPage> {
  const home = directory();
  const children: ChildProcess[] = [];
  t.after(async () => {
    for (const child of children.toReversed()) await stop(child);
    rmSync(home, { recursive: true, force: true, maxRetries: 5 });
  });
  const xvfb = spawn(xvfbPath ?? "Xvfb", ["-displayfd", "1", "-nolisten", "tcp"], {
    stdio: ["ignore", "pipe", "ignore"],
    detached: true,
  });
  children.push(xvfb);
  const [display] = await once(xvfb.stdout, "data", { signal: AbortSignal.timeout(PATIENCE) });
  const env = {
    PATH: process.env["PATH"],
    HOME: home,
    LANG: "C.UTF-8",
    DISPLAY: `:${Number(display)}`,
  };
  const [port] = await reservePorts(1);
  children.push(
    spawn(driverPath ?? "WebKitWebDriver", [`--port=${port}`], {
      env,
      stdio: "ignore",
      detached: true,
    }),
  );
  const driver = `http://127.0.0.1:${port}`;
  await until("WebKitWebDriver", () => call(`${driver}/status`).catch(() => false));
  const capabilities = { alwaysMatch: { timeouts: { implicit: PATIENCE } } };
  const { sessionId } = await call<{ sessionId: string }>(`${driver}/session`, { capabilities });
  return new WebKitPage(`${driver}/session/${sessionId}`);
}
