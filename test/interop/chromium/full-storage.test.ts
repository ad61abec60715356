/**
 * The full-disk cases of test/unit/storage and test/unit/spool, against IndexedDB at the browser's real quota.
 * Those tests run on virtual time, which IndexedDB cannot, so these drive a page's spool.
 */
import { deepEqual, equal, match, ok } from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { type BrowserContext, chromium, type Page } from "playwright-core";
import { startServer } from "../../../src/server/index.ts";
import { directory } from "../../../src/testing/servers/directory.ts";
import { BROWSERS, CHROMIUM, HANG_TIMEOUT, startFirefox } from "./chromium.ts";
import { blankSite, collectErrors } from "./leaf-rig.ts";

const QUOTA = 5 * 1024 * 1024;
const PHOTO_BYTES = 60_000;

/** A profile on the disk, because Chromium's private profiles keep IndexedDB in memory. */
async function startProfile(t: TestContext, name: string): Promise<BrowserContext> {
  if (name === "Firefox") {
    const limit = { "dom.quotaManager.temporaryStorage.fixedLimit": QUOTA / 1024 };
    return (await startFirefox(t, limit)).newContext();
  }
  const context = await chromium.launchPersistentContext(directory(), CHROMIUM);
  t.after(() => context.close());
  return context;
}

/** A page whose spool starts offline. */
class App {
  readonly page: Page;
  readonly #url: string;

  constructor(page: Page, url: string) {
    this.page = page;
    this.#url = url;
  }

  /** Reloads the page without a stop, and returns the subjects that wait. */
  async visit(): Promise<string[]> {
    await this.page.reload();
    const { damaged, subjects } = await this.page.evaluate(async (url) => {
      const spool = { subjects: ">", latest: "state", confirm: "hub" } as const;
      globalThis.leaf = await frond.startLeaf({ remotes: [{ url, disabled: true, spool }] });
      const waiting = leaf.spools[0]?.peek({ count: 1000 }) ?? [];
      return { damaged: leaf.spools[0]?.damaged, subjects: waiting.map(({ subject }) => subject) };
    }, this.#url);
    equal(damaged, 0);
    return subjects;
  }

  /** Returns "stored", or the error. Random bytes defeat the browser's compression. */
  write(subject: string, size = PHOTO_BYTES): Promise<string> {
    return this.page.evaluate(
      ([on, length]) => {
        leaf.publish(on, crypto.getRandomValues(new Uint8Array(length)));
        return leaf.flush().then(
          () => "stored",
          ({ message }) => message,
        );
      },
      [subject, size] as const,
    );
  }

  /** Writes until `flush()` fails, and returns the subjects. The last message is only in memory. */
  async fill(): Promise<string[]> {
    const subjects: string[] = [];
    do ok(subjects.push(`photo.${subjects.length}`) < 500, "the storage has no limit");
    while ((await this.write(subjects.at(-1) ?? "")) === "stored");
    return subjects;
  }

  /** Takes all remaining room with another database. */
  addBallast(): Promise<void> {
    return this.page.evaluate(async () => {
      const opening = indexedDB.open("ballast");
      opening.addEventListener("upgradeneeded", () =>
        opening.result.createObjectStore("all", { autoIncrement: true }),
      );
      await new Promise((resolve) => opening.addEventListener("success", resolve));
      for (let size = 64_000; size >= 1000;) {
        const change = opening.result.transaction("all", "readwrite");
        // After a quota error, Firefox returns one transaction that can only delete.
        if (change.mode !== "readwrite") continue;
        change.objectStore("all").add(crypto.getRandomValues(new Uint8Array(size)));
        await new Promise((resolve) => {
          for (const type of ["complete", "abort"]) change.addEventListener(type, resolve);
        });
        if (change.error !== null) size /= 8;
      }
      opening.result.close();
    });
  }

  deleteDatabase(name: string): Promise<void> {
    return this.page.evaluate(
      (one) =>
        new Promise<void>((resolve) =>
          indexedDB.deleteDatabase(one).addEventListener("success", () => resolve()),
        ),
      name,
    );
  }

  deliver(): Promise<void> {
    return this.page.evaluate(async () => {
      leaf.remotes.enable(1);
      await leaf.drainSpools();
      leaf.remotes.disable(1);
    });
  }

  async recovers(): Promise<void> {
    await this.page.waitForFunction(() => leaf.spools[0]?.error === "", null, {
      polling: 50,
      timeout: 60_000,
    });
  }
}

/** `received` has the subjects that have reached the hub. */
const CASES: Record<string, (app: App, received: readonly string[]) => Promise<void>> = {
  async "a spool that has filled the storage frees it once its messages are delivered"(
    app,
    received,
  ) {
    const sent = await app.fill();
    await app.deliver();
    await app.recovers();
    // Chromium frees the quota in the background, so this write may have to wait for that.
    await app.write("next");
    await app.recovers();
    await app.page.evaluate(() => leaf.flush());
    deepEqual([await app.visit(), received], [["next"], sent]);
  },

  async "a later visit delivers all that flush() accepted, and frees the storage"(app, received) {
    const accepted = (await app.fill()).slice(0, -1);
    await app.visit();
    await app.deliver();
    await app.write("next");
    await app.recovers();
    deepEqual([await app.visit(), received.slice(0, accepted.length)], [["next"], accepted]);
  },

  async "removing the older half makes room for the messages in memory"(app) {
    const kept = await app.fill();
    const older = kept.splice(0, kept.length / 2);
    await app.page.evaluate(
      (all) => all.map((subject) => leaf.spools[0]?.purge({ subject })),
      older,
    );
    await app.recovers();
    deepEqual(await app.visit(), kept);
  },

  async "writing resumes by itself when other data is deleted"(app) {
    await app.addBallast();
    const sent = await app.fill();
    await app.deleteDatabase("ballast");
    await app.recovers();
    deepEqual(await app.visit(), sent);
  },

  async "delivered messages do not return after a stop on a storage that stays full"(
    app,
    received,
  ) {
    equal(await app.write("first", 10), "stored");
    await app.addBallast();
    const sent = await app.fill();
    await app.deliver();
    await app.page.evaluate(() => leaf.stop());
    deepEqual([await app.visit(), received], [[], ["first", ...sent]]);
  },

  async "a message stays until the one that replaces it is written"(app) {
    equal(await app.write("state", 10), "stored");
    await app.fill();
    match(await app.write("state"), /storage for this site is full/);
    await app.page.evaluate(() => leaf.stop());
    ok((await app.visit()).includes("state"));
  },
};

for (const { name, skip } of BROWSERS) {
  test(`a full storage in ${name}`, { skip, timeout: HANG_TIMEOUT }, async (all) => {
    const profile = await startProfile(all, name);
    for (const [title, run] of Object.entries(CASES)) {
      await all.test(title, async (t) => {
        const hub = await startServer({
          leafnodes: { port: -1 },
          websocket: { port: -1, noTls: true },
        });
        t.after(() => hub.stop());
        const [received, errors]: [string[], string[]] = [[], []];
        hub.subscribe(">", ({ subject }) => void received.push(subject));
        const [origin, page] = [await blankSite(t), await profile.newPage()];
        collectErrors(page, errors);
        if (name === "Chromium") {
          const devtools = await profile.newCDPSession(page);
          await devtools.send("Storage.overrideQuotaForOrigin", { origin, quotaSize: QUOTA });
        }
        await page.goto(origin);
        const app = new App(page, hub.websocketUrl);
        try {
          await app.visit();
          await run(app, received);
          deepEqual(errors, []);
        } finally {
          // Firefox has one limit for all sites.
          await page.reload();
          for (const database of ["ballast", "frond:spool"]) await app.deleteDatabase(database);
          await page.close();
        }
      });
    }
  });
}
