/** Several tabs, reloads and hot reloads with one spool directory, in Chromium and Firefox. */
import { deepEqual, equal, ok } from "node:assert/strict";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { jetstreamManager } from "@nats-io/jetstream";
import type { Page } from "playwright-core";
import { createServer } from "vite";
import { startServer } from "../../../src/server/index.ts";
import { directory } from "../../../src/testing/servers/directory.ts";
import { until } from "../servers.ts";
import { BROWSERS, HANG_TIMEOUT } from "./chromium.ts";
import { blankSite, collectErrors, ROOT } from "./leaf-rig.ts";

/** A hub that stores notes in a stream, and lists their first deliveries. */
async function notesHub(t: TestContext) {
  const hub = await startServer({
    streamsInMemory: true,
    jetstream: { enabled: true },
    leafnodes: { port: -1 },
    websocket: { port: -1, noTls: true },
  });
  t.after(() => hub.stop());
  const { streams } = await jetstreamManager(await hub.connect());
  await streams.add({ name: "N", subjects: ["notes.>"], storage: "memory" });
  const notes = new Set<string>();
  hub.subscribe("notes.>", (message) => void notes.add(message.string()));
  const has = (note: string) =>
    until(
      () => `${note} among ${notes.size} notes`,
      () => notes.has(note),
    );
  const stored = async () => (await streams.info("N")).state.messages;
  return { hub, url: hub.websocketUrl, notes, has, stored };
}

/** Starts the global `leaf` with its remote disabled. Resolves with the number of spooled messages. */
const start = (page: Page, url: string, settings: object = {}) =>
  page.evaluate(
    async ([to, more]) => {
      const remotes = [{ url: to, disabled: true, spool: { subjects: "notes.>", ...more } }];
      globalThis.leaf = await frond.startLeaf({ serverName: "app", remotes });
      return leaf.spools[0]?.msgs;
    },
    [url, settings] as const,
  );

const write = (page: Page, notes: readonly string[], subject = "notes.new") =>
  page.evaluate(
    ([all, on]) => {
      for (const note of all) leaf.publish(on, note);
      return leaf.flush();
    },
    [notes, subject] as const,
  );

const connect = (page: Page) =>
  page.evaluate(() => (leaf.remotes.enable(1), leaf.ready({ links: true, timeout: 60_000 })));
const numbered = (name: string, length: number) => Array.from({ length }, (_, i) => `${name}${i}`);
const holds = (page: Page, count: number) =>
  page.waitForFunction((msgs) => leaf.spools[0]?.msgs === msgs, count, { polling: 20 });

for (const { name, skip, launch } of BROWSERS) {
  test(`tabs in ${name}`, { skip, timeout: HANG_TIMEOUT }, async (all) => {
    const browser = await launch(all);
    const site = await blankSite(all);
    const errors: string[] = [];
    /** Returns a function that opens a tab. The tabs share one storage. */
    const profile = async (t: TestContext) => {
      const context = await browser.newContext();
      t.after(() => context.close());
      return async (url = site): Promise<Page> => {
        const page = await context.newPage();
        collectErrors(page, errors);
        await page.goto(url);
        return page;
      };
    };

    await all.test("acknowledged notes keep their times when a later tab sends them", async (t) => {
      const [open, { url, notes }] = [await profile(t), await notesHub(t)];
      const settings = { timestamp: "json", acknowledge: true };
      const tabs = [await open(), await open()];
      for (const tab of tabs) await start(tab, url, settings);
      const from = Date.now();
      for (const [i, tab] of tabs.entries()) {
        const answer = await tab.evaluate(
          async (note) => (await leaf.request("notes.new", note, { timeout: 60_000 })).string(),
          `${i}.50`,
        );
        equal(JSON.parse(answer).seq, 1);
      }
      const to = Date.now();
      for (const tab of tabs) await tab.evaluate(() => leaf.stop());
      const later = await open();
      await later.context().addInitScript(() => {
        const { now } = Date;
        Date.now = () => now() + 3_600_000;
      });
      await later.reload();
      await start(later, url, settings);
      await connect(later);
      await until("both notes", () => notes.size === 2);
      const readings = [...notes].map((note) => JSON.parse(note));
      deepEqual(new Set(readings.map(({ value }) => value)), new Set([0.5, 1.5]));
      for (const { time, time_uncertain } of readings) {
        ok(Date.parse(time) > from - 1000 && Date.parse(time) < to + 1000, time);
        equal(time_uncertain, undefined);
      }
    });

    for (const maxAge of [undefined, "24h"]) {
      await all.test(
        `after a year with maxAge ${maxAge}, each note is sent or reported`,
        async (t) => {
          const [open, { url, stored }] = [await profile(t), await notesHub(t)];
          const tabs = [await open(), await open()];
          for (const tab of tabs) await start(tab, url, { maxAge });
          for (const tab of tabs) await write(tab, numbered("note", 5));
          for (const tab of tabs) await tab.evaluate(() => leaf.stop());
          const later = await open();
          await later.context().addInitScript(() => {
            const { now } = Date;
            Date.now = () => now() + 365 * 86_400_000;
          });
          await later.reload();
          await start(later, url, { maxAge });
          await connect(later);
          const reported = await later.evaluate(async () => {
            await leaf.drainSpools();
            const events = leaf.events({ discards: true });
            await leaf.stop();
            const found = [];
            for await (const event of events)
              if (event.type === "spool.discarded") found.push(`${event.count} ${event.reason}`);
            return found;
          });
          deepEqual([await stored(), reported], maxAge ? [0, ["10 maxAge"]] : [10, []]);
        },
      );
    }

    for (const survivor of [0, 1, 2]) {
      await all.test(
        `tab ${survivor + 1} of 3 sends what the others leave during a replay`,
        async (t) => {
          const [open, { url, notes, has, stored }] = [await profile(t), await notesHub(t)];
          const tabs = [await open(), await open(), await open()];
          for (const [i, tab] of tabs.entries()) {
            // At this rate, a tab that is closed cannot have finished.
            await start(tab, url, { rate: i === survivor ? 0 : 2 });
            await write(tab, numbered(`${i}:`, 1000));
          }
          for (const tab of tabs) await connect(tab);
          for (const [i, tab] of tabs.entries()) {
            await has(`${i}:0`);
            if (i !== survivor) await tab.close();
          }
          for (const i of tabs.keys()) {
            await has(`${i}:999`);
            deepEqual(
              [...notes].filter((note) => note.startsWith(`${i}:`)),
              numbered(`${i}:`, 1000),
            );
          }
          await holds(tabs[survivor] as Page, 0);
          equal(await stored(), 3000);
        },
      );
    }

    await all.test("tabs with one serverName keep their links, and each subscribes", async (t) => {
      const [open, { hub, url, has }] = [await profile(t), await notesHub(t)];
      const tabs = [await open(), await open()];
      for (const [i, tab] of tabs.entries()) {
        await start(tab, url);
        await connect(tab);
        await tab.evaluate(
          (note) => (
            leaf.subscribe("news", () => void leaf.publish("notes.new", note)),
            leaf.flush()
          ),
          `seen${i}`,
        );
      }
      hub.publish("news");
      await Promise.all([has("seen0"), has("seen1")]);
      deepEqual(
        hub.explain("news").links.map((link) => link.remoteServer),
        ["app", "app~2"],
      );
    });

    await all.test(
      "the next visit sends the spools of all tabs, also beyond its own limit",
      async (t) => {
        const [open, { url, has, notes }] = [await profile(t), await notesHub(t)];
        const page = await open();
        // Instances that nobody stops, as after hot reloads without cleanup.
        for (const tab of "abc") {
          await start(page, url, { maxMsgs: 10 });
          await write(page, numbered(tab, 10));
        }
        await page.reload();
        await start(page, url, { maxMsgs: 10 });
        await connect(page);
        await Promise.all(["a9", "b9", "c9"].map(has));
        equal(notes.size, 30);
        await page.evaluate(async () => {
          while ((await indexedDB.databases()).length > 1)
            await new Promise((next) => setTimeout(next, 20));
        });
      },
    );

    await all.test(
      "a message keeps its age, and does not replace a newer latest value",
      async (t) => {
        const [open, { url }] = [await profile(t), await notesHub(t)];
        const [first, second] = [await open(), await open()];
        const settings = { latest: "notes.state" };
        for (const tab of [first, second]) await start(tab, url, settings);
        await write(second, ["note"]);
        await write(second, ["old"], "notes.state");
        await second.waitForFunction(() => (leaf.spools[0]?.peek()[1]?.age ?? 0) > 200);
        await write(first, ["new"], "notes.state");
        for (const tab of [first, second]) await tab.evaluate(() => leaf.stop());
        equal(await start(first, url, settings), 2);
        const kept = await first.evaluate(() =>
          (leaf.spools[0]?.peek() ?? []).map(({ age, payload }) => ({
            age,
            text: new TextDecoder().decode(payload),
          })),
        );
        // Either tab may have taken over the other's messages, so the two subjects come in any order.
        const [state, note] = kept.toSorted((a, b) => a.text.localeCompare(b.text));
        deepEqual([state?.text, note?.text], ["new", "note"]);
        ok(Number(note?.age) > Number(state?.age));
      },
    );

    await all.test("the example keeps its notes through Vite's hot reload", async (t) => {
      const open = await profile(t);
      const root = join(ROOT, "examples/browser");
      const vite = await createServer({
        root,
        cacheDir: directory(),
        configLoader: "native",
        logLevel: "error",
      });
      t.after(() => vite.close());
      const url = (await vite.listen()).resolvedUrls?.local[0];
      const page = await open(url);
      const shows = (id: string, text: string, tab = page) =>
        tab.locator(id).getByText(text, { exact: true }).waitFor({ timeout: 120_000 });
      const publish = async (text: string): Promise<void> => {
        await page.fill("#text", text);
        await page.click("#send");
        await shows("#waiting", text);
      };
      await shows("#state", "Connected");
      await page.check("#offline");
      await publish("before");
      const updated = page.waitForEvent("console", (line) => line.text().includes("hot updated"));
      vite.watcher.emit("change", join(root, "app.mjs"));
      await updated;
      await publish("after");
      const other = await open(url);
      await shows("#state", "Connected", other);
      await page.close();
      await other.waitForFunction(
        () => {
          document.getElementById("ask")?.click();
          return document.getElementById("answer")?.textContent === "Notes filed so far: 2";
        },
        null,
        { polling: 100 },
      );
    });

    deepEqual(errors, []);
  });
}
