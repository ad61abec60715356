/** Starts the machine's Chromium for a test. `CHROMIUM` names another browser than the one on PATH. */
import { deepEqual } from "node:assert/strict";
import { existsSync } from "node:fs";
import { delimiter, join } from "node:path";
import type { TestContext } from "node:test";
import axe from "axe-core";
import { type Browser, chromium, type Page } from "playwright-core";

const executablePath =
  process.env["CHROMIUM"] ??
  (process.env["PATH"] ?? "")
    .split(delimiter)
    .flatMap((folder) => ["chromium", "chromium-browser"].map((name) => join(folder, name)))
    .find((path) => existsSync(path));

if (executablePath === undefined && process.env["FROND_REQUIRE_REFERENCE"] === "1")
  throw new Error("Chromium is missing: install it, or set CHROMIUM to its path");

/** false, or why tests in a browser are skipped. */
export const noChromium: string | false =
  executablePath === undefined && "Chromium is not installed here";

/** `page.evaluate` waits without a limit. With this one, a hang fails and the report names the test. */
export const HANG_TIMEOUT = 300_000;

/** A browser that closes with the test. It makes no requests of its own. */
export async function startChromium(t: TestContext): Promise<Browser> {
  const browser = await chromium.launch({
    executablePath: executablePath ?? "chromium",
    args: [
      "--disable-gpu",
      "--disable-quic",
      "--disable-sync",
      "--disable-background-networking",
      "--disable-component-update",
    ],
  });
  t.after(() => browser.close());
  return browser;
}

export async function checkAccessibility(page: Page): Promise<void> {
  await page.evaluate(axe.source);
  const { violations } = await page.evaluate<axe.AxeResults>(
    "axe.run({ resultTypes: ['violations'] })",
  );
  deepEqual(
    violations.map(({ id, nodes }) => `${id}: ${nodes[0]?.html}`),
    [],
  );
}
