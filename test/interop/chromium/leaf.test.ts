/** `frond/browser` in Chromium and Firefox, below both kinds of hub. */
import { deepEqual, equal, match, ok, rejects } from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { credsAuthenticator, headers } from "@nats-io/transport-node";
import type { Browser, Page } from "playwright-core";
import type { LeafRemoteInput } from "../../../src/browser/index.ts";
import { FaultProxy } from "../../../src/testing/servers/fault-proxy.ts";
import { Key } from "../../unit/auth/fixtures.ts";
import { frondServer, natsServer, skipWithout } from "../servers.ts";
import { credsFile, Operator } from "../../unit/server/operators.ts";
import { makeCertificates } from "../../unit/transports/certificates.ts";
import { BROWSERS, HANG_TIMEOUT } from "./chromium.ts";
import {
  arrived,
  blankSite,
  buildExample,
  collectErrors,
  ROOT,
  serve,
  startHub,
  startWorker,
} from "./leaf-rig.ts";

/** Starts a leaf node as the global `leaf`, and sends a request to its hub. */
const ask = (scope: Pick<Page, "evaluate">, remote: LeafRemoteInput): Promise<string> =>
  scope.evaluate(async (json) => {
    await globalThis.leaf?.stop();
    globalThis.leaf = await frond.startLeaf({ remotes: [JSON.parse(json)] });
    await leaf.ready({ links: true, interest: "office.status", timeout: 60_000 });
    return (await leaf.request("office.status", "", { timeout: 60_000 })).string();
  }, JSON.stringify(remote));

/** Starts a leaf node with a persistent spool, and returns the number of its messages. */
const start = (page: Page): Promise<number | undefined> =>
  page.evaluate(async () => {
    const remotes = [{ url: "ws://hub.invalid", disabled: true, spool: { subjects: "notes.>" } }];
    globalThis.leaf = await frond.startLeaf({ remotes });
    return leaf.spools[0]?.msgs;
  });
const texts = (page: Page): Promise<string[] | undefined> =>
  page.evaluate(() =>
    leaf.spools[0]?.peek().map(({ payload }) => new TextDecoder().decode(payload)),
  );

for (const { name, skip, launch } of BROWSERS) {
  test(`a leaf node in ${name}`, { skip, timeout: HANG_TIMEOUT }, async (t) =>
    testLeaf(t, await launch(t), name === "Chromium"),
  );
}

/** Only Chromium's DevTools can set a quota, clear a site's storage or take a page offline. */
async function testLeaf(all: TestContext, browser: Browser, hasDevtools: boolean): Promise<void> {
  const devtoolsOnly = { skip: !hasDevtools && "Chromium's DevTools are not available" };
  const errors: string[] = [];
  const site = await blankSite(all);
  const example = await buildExample();
  const open = async (url = site): Promise<Page> => {
    const page = await browser.newPage({ ignoreHTTPSErrors: true });
    collectErrors(page, errors);
    await page.goto(url);
    return page;
  };
  const clearStorage = async (page: Page): Promise<void> => {
    const devtools = await page.context().newCDPSession(page);
    await devtools.send("Storage.clearDataForOrigin", { origin: site, storageTypes: "indexeddb" });
  };

  for (const kind of [frondServer, natsServer]) {
    const options = { skip: skipWithout(kind) };

    await all.test(
      `${kind.name}: the example's notes outlast a cut line and a reload`,
      options,
      async (t) => {
        const hub = await startHub(
          t,
          kind,
          { config: "authorization { token: t0 }" },
          { token: "t0" },
        );
        const line = await FaultProxy.start({ port: hub.port });
        t.after(() => line.close());
        const login = JSON.stringify({
          url: `ws://127.0.0.1:${line.port}`,
          ignoreDiscoveredServers: true,
        });
        const page = await open(await serve(t, example, { "/hub.json": login, "/token": "t0" }));
        const shows = (id: string, text: string) =>
          page.locator(id).getByText(text, { exact: true }).waitFor();
        const write = async (text: string): Promise<void> => {
          await page.fill("#text", text);
          await page.press("#text", "Enter");
        };
        await shows("#state", "Connected");
        await write("0");
        await arrived(hub, 1);
        await page.click("#ask");
        await shows("#answer", "open");
        await shows("#count", "0");

        line.refuse(true);
        line.cut();
        await shows("#state", "Connecting");
        for (const text of ["1", "2", "<b>3</b>"]) await write(text);
        await shows("#waiting", "<b>3</b>");
        await page.reload();
        await shows("#count", "3");
        await page.check("#offline");
        await shows("#state", "Offline");
        line.refuse(false);
        await write("4");
        await shows("#count", "4");
        await page.uncheck("#offline");
        await arrived(hub, 5);
        await shows("#count", "0");
        deepEqual(hub.notes, ["0", "1", "2", "<b>3</b>", "4"]);
        await page.close();
      },
    );

    await all.test(
      `${kind.name}: a worker logs in with a password, an nkey or a token`,
      options,
      async (t) => {
        const page = await open();
        const worker = await startWorker(page);
        const key = new Key("user");
        const login = { user: "a", pass: "p@ss:/ w" };
        const users = `{ user: a, password: "${login.pass}" }, { nkey: ${key.public} }`;
        const hub = await startHub(
          t,
          kind,
          { config: `authorization { users: [${users}] }` },
          login,
        );
        const { url } = hub;
        equal(await ask(worker, { url, nkey: key.seed }), "open");
        equal(
          await ask(worker, {
            url,
            user: "a",
            password: login.pass,
            spool: { subjects: "notes.>" },
          }),
          "open",
        );
        await worker.evaluate(() => leaf.publish("notes.new", "from a worker"));
        await arrived(hub, 1);
        const refusal = await worker.evaluate(async () => {
          leaf.remotes.rotate(1, { user: "a", password: "wrong" });
          while (leaf.remotes.get(1)?.attempts === 0)
            await new Promise((next) => setTimeout(next, 10));
          return leaf.remotes.get(1)?.lastError ?? "";
        });
        match(refusal, /Authorization Violation/i);
        const other = await startHub(
          t,
          kind,
          { config: "authorization { token: s3cret }" },
          { token: "s3cret" },
        );
        equal(await ask(worker, { url: other.url, token: "s3cret" }), "open");
        await page.close();
      },
    );

    await all.test(
      `${kind.name}: queue groups and rules work, and a trace-only message stays at the hub`,
      options,
      async (t) => {
        const hub = await startHub(t, kind);
        const page = await open();
        await ask(page, { url: hub.url, denyExports: "notes.secret" });
        await page.evaluate(async () => {
          const note = (text: string) => void leaf.publish("notes.new", text);
          leaf.subscribe("job", (message) => note(message.string()), { queue: "workers" });
          leaf.subscribe("job", (message) => note(message.string()), { queue: "workers" });
          leaf.subscribe("plain", (message) => note(message.string()));
          leaf.publish("notes.secret", "denied");
          await leaf.flush();
        });
        const traceOnly = headers();
        traceOnly.set("Nats-Trace-Dest", "trace");
        traceOnly.set("Nats-Trace-Only", "true");
        hub.client.publish("plain", "traced", { headers: traceOnly });
        hub.client.publish("job", "once");
        hub.client.publish("plain", "last");
        await arrived(hub, 2);
        deepEqual(hub.notes, ["once", "last"]);
        await page.close();
      },
    );

    await all.test(
      `${kind.name}: credentials over wss, and large messages both ways`,
      options,
      async (t) => {
        const operator = new Operator();
        const credentials = readFileSync(credsFile(operator.account()).path, "utf8");
        const preload = [...operator.preload].map(([key, jwt]) => `${key}: ${jwt}`).join("\n");
        const { serverCert, serverKey } = makeCertificates();
        const settings = {
          config: `operator: ${operator.jwt}\nresolver: MEMORY\nresolver_preload {\n${preload}\n}`,
          websocket: `compression: true\ntls { cert_file: "${serverCert}", key_file: "${serverKey}" }`,
        };
        const hub = await startHub(t, kind, settings, {
          authenticator: credsAuthenticator(Buffer.from(credentials)),
        });
        hub.client.subscribe("echo", {
          callback: (_, message) => void message.respond(message.data),
        });
        await hub.client.flush();
        const page = await open();
        equal(await ask(page, { url: hub.url, credentials }), "open");
        const sizes = await page.evaluate(async () => {
          await leaf.ready({ interest: "echo" });
          const echo = () => leaf.request("echo", new Uint8Array(900_000), { timeout: 60_000 });
          return (await Promise.all([echo(), echo(), echo()])).map(({ data }) => data.length);
        });
        deepEqual(sizes, [900_000, 900_000, 900_000]);
        await page.close();
      },
    );
  }

  await all.test(
    "it reconnects when the browser is online, and needs no timer to send",
    devtoolsOnly,
    async (t) => {
      const hub = await startHub(t, frondServer);
      const page = await browser.newPage();
      // Timers never fire here, which is worse than in any background tab.
      await page.addInitScript("globalThis.setTimeout = globalThis.setInterval = () => 0");
      await page.goto(site);
      if (!(await page.evaluate(() => navigator.onLine)))
        return t.skip("a network interface is missing, so Chromium never goes online");
      // This loads the code of the spool while the site can still be reached.
      await start(page);
      await page.evaluate(() => leaf.stop());
      await page.context().setOffline(true);
      await page.evaluate(async (url) => {
        globalThis.leaf = await frond.startLeaf({
          remotes: [{ url, spool: { subjects: "notes.>" } }],
        });
        for (let i = 0; i < 5000; i++) leaf.publish("notes.new", String(i));
        await leaf.flush();
      }, hub.url);
      deepEqual(hub.notes, []);
      await page.context().setOffline(false);
      await arrived(hub, 5000);
      deepEqual(
        hub.notes,
        Array.from({ length: 5000 }, (_, i) => String(i)),
      );

      // A link that seems to be up is replaced too, because the network has changed.
      const types = await page.evaluate(async () => {
        const events = leaf.events();
        dispatchEvent(new Event("online"));
        return [(await events.next()).value.type, (await events.next()).value.type];
      });
      deepEqual(types, ["link.down", "link.up"]);
      await page.close();
    },
  );

  await all.test(
    "a write is stored whole or not at all if its script is aborted",
    devtoolsOnly,
    async () => {
      const page = await open();
      const devtools = await page.context().newCDPSession(page);
      await start(page);
      const hanging = page.waitForEvent("console", {
        predicate: (line) => line.text() === "hanging",
        timeout: 0,
      });
      await page.evaluate(async () => {
        await leaf.flush();
        const put = Reflect.get(IDBObjectStore.prototype, "put");
        let puts = 0;
        IDBObjectStore.prototype.put = function (...args) {
          if (++puts !== 3) return put.apply(this, args);
          console.log("hanging");
          for (;;);
        };
        setTimeout(() => leaf.publish("notes.new", new Uint8Array(100_000)));
      });
      await hanging;
      await devtools.send("Runtime.terminateExecution");
      // This transaction starts when the interrupted one has ended.
      await page.evaluate(async () => {
        const opening = indexedDB.open("frond:spool");
        await new Promise((done) => opening.addEventListener("success", done));
        const reading = opening.result.transaction("pages").objectStore("pages").count();
        await new Promise((done) => reading.addEventListener("success", done));
      });
      await page.reload();
      await start(page);
      equal(await page.evaluate(() => leaf.spools[0]?.damaged), 0);
      await page.close();
    },
  );

  await all.test("the first connect() works offline", devtoolsOnly, async () => {
    const page = await open();
    await start(page);
    await page.waitForFunction(() =>
      performance.getEntriesByType("resource").some(({ name }) => /official-client/.test(name)),
    );
    await page.waitForLoadState("networkidle");
    await page.context().setOffline(true);
    const answer = await page.evaluate(async () => {
      leaf.subscribe("time", (message) => void message.respond("noon"));
      return (await (await leaf.connect()).request("time", "", { timeout: 60_000 })).string();
    });
    await page.context().setOffline(false);
    equal(answer, "noon");
    await page.close();
  });

  await all.test("the official client, events and explain work as in Node", async () => {
    const page = await open();
    const seen = await page.evaluate(async () => {
      const remotes = [{ url: "ws://hub.invalid", disabled: true, denyExports: "secret.>" }];
      const leaf = await frond.startLeaf({ remotes });
      const events = leaf.events();
      const client = await leaf.connect({ name: "widget" });
      const { value } = await events.next();
      leaf.subscribe("greet", (message) => void message.respond(`hello, ${message.string()}`));
      const answer = (await client.request("greet", "tab", { timeout: 60_000 })).string();
      const rules = leaf.explain("secret.a").links[0]?.out.reasons.map(({ where }) => where);
      await leaf.stop();
      await client.closed();
      return [value.type, answer, rules];
    });
    deepEqual(seen, [
      "client.connected",
      "hello, tab",
      ["remotes[0].url", "remotes[0].denyExports"],
    ]);
  });

  await all.test(
    "strict mode's double start raises no page error on a full storage",
    devtoolsOnly,
    async () => {
      const page = await open();
      const devtools = await page.context().newCDPSession(page);
      await devtools.send("Storage.overrideQuotaForOrigin", { origin: site, quotaSize: 1 });
      for (let round = 0; round < 3; round++) {
        const code = await page.evaluate(async () => {
          const remotes = [
            { url: "ws://hub.invalid", disabled: true, spool: { subjects: "notes.>" } },
          ];
          const unmounted = frond.startLeaf({ remotes }).then((first) => first.stop());
          const second = await frond.startLeaf({ remotes });
          second.publish("notes.new", crypto.getRandomValues(new Uint8Array(60_000)));
          const failure = await second.flush().catch((error) => error.code);
          await Promise.all([unmounted, second.stop()]);
          return failure;
        });
        equal(code, "STORE_FAILED");
      }
      deepEqual(errors, []);
      await page.close();
    },
  );

  await all.test(
    "a full storage is reported, and writing resumes when there is room",
    devtoolsOnly,
    async () => {
      const page = await open();
      const devtools = await page.context().newCDPSession(page);
      await devtools.send("Storage.overrideQuotaForOrigin", { origin: site, quotaSize: 200_000 });
      await start(page);
      const error = await page.evaluate(async () => {
        for (let i = 0; i < 20; i++)
          leaf.publish("notes.new", crypto.getRandomValues(new Uint8Array(60_000)));
        return leaf.flush().catch(({ code, message }) => `${code}: ${message}`);
      });
      match(error ?? "", /^STORE_FAILED: .*storage for this site is full/);
      await devtools.send("Storage.overrideQuotaForOrigin", { origin: site });
      await page.waitForFunction(() => leaf.spools[0]?.error === "");
      await page.evaluate(() => leaf.flush());
      await page.reload();
      equal(await start(page), 20);
    },
  );

  await all.test(
    "stop() stores the last message, and a cleared storage fails flush()",
    devtoolsOnly,
    async () => {
      const page = await open();
      await start(page);
      await page.evaluate(() => (leaf.publish("notes.new", "last"), leaf.stop()));
      const kept = await page.evaluate(async () => {
        const spool = { subjects: "notes.>", sync: "always" } as const;
        const remotes = [{ url: "ws://hub.invalid", disabled: true, spool }];
        globalThis.leaf = await frond.startLeaf({ remotes });
        return leaf.spools[0]?.msgs;
      });
      equal(kept, 1);
      await clearStorage(page);
      const publish = page.evaluate(() => (leaf.publish("notes.new", "next"), leaf.flush()));
      await rejects(publish, /Can't write the spool/);
      await page.close();
    },
  );

  await all.test(
    "clearing the storage ends a transaction that gets no event",
    devtoolsOnly,
    async () => {
      const page = await open();
      await start(page);
      await page.evaluate(() => leaf.flush());
      const begun = page.waitForEvent("console");
      const flushed = page.evaluate(() => {
        IDBTransaction.prototype.addEventListener = () => console.log("begun");
        leaf.publish("notes.new", "next");
        return leaf.flush();
      });
      await Promise.all([
        rejects(flushed, /Can't write the spool/),
        begun.then(() => clearStorage(page)),
      ]);
      await page.evaluate(() => leaf.stop());
      await page.close();
    },
  );

  await all.test("notes outlast each way in which a browser drops its connection", async () => {
    const page = await open();
    const remotes = [{ url: "ws://hub.invalid", disabled: true, spool: { subjects: "notes.>" } }];
    const faults = ["closed", "closed without an event", "aborted", "closed and unavailable"];
    const failed = await page.evaluate(
      async (given) => {
        const openDatabase = indexedDB.open.bind(indexedDB);
        let [last, isAvailable] = [{} as IDBOpenDBRequest, true];
        indexedDB.open = (...args) => {
          if (!isAvailable) throw new DOMException("Connection lost", "UnknownError");
          return (last = openDatabase(...args));
        };
        const node = await frond.startLeaf({ remotes: given.remotes });
        const write = (text: string) => (node.publish("notes.new", text), node.flush());
        const rejected: string[] = [];
        await write("before");
        for (const fault of given.faults) {
          const database = last.result;
          const begin = database.transaction.bind(database);
          database.transaction = (...args) => {
            const transaction = begin(...args);
            return Object.assign(transaction, { commit: () => transaction.abort() });
          };
          if (fault !== "aborted") database.close();
          if (fault === "closed") database.dispatchEvent(new Event("close"));
          isAvailable = fault !== "closed and unavailable";
          await write(fault).catch(() => rejected.push(fault));
        }
        isAvailable = true;
        while (await node.flush().catch(() => true))
          await new Promise((resolve) => setTimeout(resolve, 50));
        await write("after");
        return rejected;
      },
      { remotes, faults },
    );
    deepEqual(failed, ["closed and unavailable"]);
    await page.reload();
    const kept = await page.evaluate(
      async (options) => {
        const [spool] = (await frond.startLeaf(options)).spools;
        return spool?.peek().map(({ payload }) => new TextDecoder().decode(payload));
      },
      { remotes },
    );
    deepEqual(kept, ["before", ...faults, "after"]);
    await page.close();
  });

  await all.test("a denied storage is reported", async () => {
    const page = await open();
    await page.evaluate(() => {
      indexedDB.open = () => {
        throw new DOMException("denied", "SecurityError");
      };
    });
    await rejects(start(page), /the browser denies storage/);
  });

  await all.test(
    "a spool that b1371cfc wrote opens, and one of a newer format is refused",
    async () => {
      const page = await open();
      const store = (version: number, pages: [string, number, string][]): Promise<void> =>
        page.evaluate(
          ([number, rows]) =>
            new Promise<void>((resolve) => {
              const opening = indexedDB.open("frond:spool", number);
              opening.addEventListener("upgradeneeded", () => {
                const made = opening.result.createObjectStore(number === 1 ? "pages" : "newer");
                for (const [path, at, base64] of rows)
                  made.put(
                    Uint8Array.from(atob(base64), (c) => c.charCodeAt(0)),
                    [path, at],
                  );
              });
              opening.addEventListener("success", () => resolve(opening.result.close()));
            }),
          [version, pages] as const,
        );
      await store(
        1,
        JSON.parse(
          readFileSync(
            join(ROOT, "test/upgrade/release/0.1.0-b1371cfc/indexeddb-spool.json"),
            "utf8",
          ),
        ),
      );
      await page.evaluate(async () => {
        const spool = { subjects: "notes.>", maxAge: 0 };
        globalThis.leaf = await frond.startLeaf({
          remotes: [{ url: "ws://hub.invalid", disabled: true, spool }],
        });
      });
      const found = await texts(page);
      ok(found?.[1] === "x".repeat(17_000));
      deepEqual([found.length, found[0], found[2]], [3, "first", "last"]);
      await page.evaluate(() => leaf.stop());
      await store(2, []);
      await rejects(start(page), /written by a newer Frond/);
    },
  );

  deepEqual(errors, []);
}
