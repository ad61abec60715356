/** Starts the machine's browsers for a test. `CHROMIUM` and `FIREFOX` name others than those on PATH. */
import { deepEqual } from "node:assert/strict";
import { existsSync } from "node:fs";
import { delimiter, join } from "node:path";
import type { TestContext } from "node:test";
import axe from "axe-core";
import { type Browser, chromium, firefox, type Page } from "playwright-core";

export function find(variable: string, ...names: string[]): string | undefined {
  const folders = (process.env["PATH"] ?? "").split(delimiter);
  const paths = folders.flatMap((folder) => names.map((name) => join(folder, name)));
  const found = process.env[variable] ?? paths.find((path) => existsSync(path));
  if (found === undefined && process.env["FROND_REQUIRE_REFERENCE"] === "1")
    throw new Error(`${names[0]} is missing: install it, or set ${variable} to its path`);
  return found;
}

const executablePath = find("CHROMIUM", "chromium", "chromium-browser");
const firefoxPath = find("FIREFOX", "firefox-esr", "firefox");

/** false, or why tests in a browser are skipped. */
export const noChromium: string | false =
  executablePath === undefined && "Chromium is not installed here";

/** `page.evaluate` waits without a limit. With this one, a hang fails and the report names the test. */
export const HANG_TIMEOUT = 600_000;

/** With these options, Chromium makes no requests of its own. */
export const CHROMIUM = {
  executablePath: executablePath ?? "chromium",
  args: [
    "--disable-gpu",
    "--disable-quic",
    "--disable-sync",
    "--disable-background-networking",
    "--disable-component-update",
  ],
};

/** A browser that closes with the test. */
export async function startChromium(t: TestContext): Promise<Browser> {
  const browser = await chromium.launch(CHROMIUM);
  t.after(() => browser.close());
  return browser;
}

/** An unmodified Firefox, driven through WebDriver BiDi. Without DNS it reaches no other host. */
export async function startFirefox(
  t: TestContext,
  preferences: Record<string, number> = {},
): Promise<Browser> {
  const browser = await firefox.launch({
    channel: "moz-firefox",
    executablePath: firefoxPath ?? "firefox",
    firefoxUserPrefs: {
      "network.dns.disabled": true,
      "network.proxy.type": 0,
      "network.trr.mode": 5,
      "network.captive-portal-service.enabled": false,
      "network.connectivity-service.enabled": false,
      ...preferences,
    },
  });
  t.after(() => browser.close());
  return browser;
}

export const BROWSERS = [
  { name: "Chromium", skip: noChromium, launch: startChromium },
  {
    name: "Firefox",
    skip: firefoxPath === undefined && "Firefox is not installed here",
    launch: startFirefox,
  },
];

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
