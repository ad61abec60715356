/**
 * The shipped bundle of `frond/browser` behaves like its sources. Each scenario runs on both, and
 * everything an app can see is compared.
 */
import { deepEqual, equal, match } from "node:assert/strict";
import { createRequire } from "node:module";
import { test, type TestContext } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { jetstreamManager } from "@nats-io/jetstream";
import { Kvm } from "@nats-io/kv";
import { createUser } from "@nats-io/nkeys";
import { WebSocket } from "ws";
import * as sources from "../../../src/browser/index.ts";
import { type Server, startServer } from "../../../src/server/index.ts";
import { directory } from "../../../src/testing/servers/directory.ts";
import { repoUrl } from "../../support/root.ts";

type Frond = typeof sources;

Object.assign(globalThis, { WebSocket });

const LONG = { timeout: 60_000 };
const key = createUser();
const seed = new TextDecoder().decode(key.getSeed());

/** Members that hold a time. */
const VARYING =
  /^(at|age|oldestAge|lastLossAge|nextDiscard|discardsIn|nextLimit|since|lastErrorAt|nextRetry|last|p50|p99)$/;
/** Pings depend on the machine's speed. */
const IGNORED_LINES = /Delaying PING/;

const stableText = (text: string): string =>
  text
    .replaceAll(/127\.0\.0\.1:\d{4,}/g, "HUB")
    .replaceAll(/\bN[A-Z2-7]{55}\b/g, "SERVER_ID")
    .replaceAll(/(?<=^|Nats-Msg-Id: )~\w{9}(?=\d\b)/g, "SPOOL_ID")
    .replaceAll(/_INBOX\.[\w.-]+/g, "INBOX")
    .replaceAll(/[\d.]+ ?(ms|s|µs)\b/g, "DURATION");

/** A copy that also shows undefined members, the names of methods, and errors. */
function stable(value: unknown, name = ""): unknown {
  if (VARYING.test(name)) return "VARIES";
  if (typeof value === "string") return stableText(value);
  if (typeof value === "function") return "FUNCTION";
  if (typeof value !== "object" || value === null) return value;
  if (value instanceof Uint8Array) return Buffer.from(value).toString();
  if (Array.isArray(value) || value instanceof Map) return [...value].map((one) => stable(one));
  const members = Object.entries(value);
  if (value instanceof Error) members.push(["message", value.message]);
  return Object.fromEntries(members.map(([k, one]) => [k, stable(one, k)]));
}

function contents(message: sources.Message) {
  const { subject, reply, data, headers, status } = message;
  return { subject, reply, data, headers, status, text: message.string() };
}

/** One run of the scenario, with all that it observed. */
class Run {
  readonly seen: Record<string, unknown[]> = {};
  readonly log = new Set<string>();
  readonly frond: Frond;
  readonly #t: TestContext;

  constructor(t: TestContext, frond: Frond) {
    this.#t = t;
    this.frond = frond;
  }

  note(label: string, value: unknown): void {
    (this.seen[label] ??= []).push(stable(value));
  }

  /** Notes the result or the error. */
  async attempt(label: string, action: () => unknown): Promise<void> {
    try {
      this.note(label, await action());
    } catch (error) {
      const { ConfigError, MessageError, StartError } = this.frond;
      const kind = [ConfigError, MessageError, StartError].findIndex((k) => error instanceof k);
      this.note(label, { kind, error });
    }
  }

  listen(to: sources.Leaf | Server, subject: string, label: string): void {
    to.subscribe(subject, (message) => this.note(label, contents(message)));
  }

  async until(isDone: () => boolean): Promise<void> {
    while (!isDone()) await this.pause();
  }

  /** Rejects after the test's timeout. */
  pause(): Promise<null> {
    return sleep(2, null, { signal: this.#t.signal });
  }

  count(label: string): number {
    return this.seen[label]?.length ?? 0;
  }

  async leaf(options: sources.LeafOptions = {}): Promise<sources.Leaf> {
    const leaf = await this.frond.startLeaf({
      serverName: "page",
      debug: true,
      log: (level, text) => {
        if (!IGNORED_LINES.test(text)) this.log.add(`${level} ${stableText(text)}`);
      },
      ...options,
    });
    this.#t.after(() => leaf.stop());
    void (async () => {
      for await (const event of leaf.events()) this.note(event.type, event);
    })();
    return leaf;
  }

  async hub(options: Parameters<typeof startServer>[0] = {}): Promise<Server> {
    const listen = { host: "127.0.0.1", port: -1 };
    const hub = await startServer({
      ...listen,
      serverName: "hub",
      leafnodes: listen,
      websocket: { ...listen, noTls: true },
      ...options,
    });
    this.#t.after(() => hub.stop());
    return hub;
  }
}

/** Runs `scenario` on the sources and on the bundle. `check` proves that it did its work. */
function compare(name: string, scenario: (run: Run) => Promise<void>, check: RegExp[]): void {
  test(name, { timeout: 120_000 }, async (t) => {
    const url = repoUrl("dist/esm/browser/index.js");
    const [expected, actual] = [new Run(t, sources), new Run(t, await import(url.href))];
    await scenario(expected);
    await scenario(actual);
    deepEqual(actual.seen, expected.seen);
    deepEqual([...actual.log].sort(), [...expected.log].sort());
    for (const pattern of check) match(JSON.stringify([actual.seen, ...actual.log]), pattern);
  });
}

compare(
  "local messages and errors",
  async (run) => {
    const { frond } = run;
    run.note("exports", [Object.keys(frond), frond.FROND_VERSION]);
    await run.attempt("options", () => frond.startLeaf({ remotes: [{ url: "nats://hub" }] }));
    await run.attempt("options", () => frond.startLeaf({ maxPayloads: 1 } as object));
    const leaf = await run.leaf({ maxPayload: 100, pingInterval: "1m", reconnect: 50 });
    run.note("id", leaf.serverId);
    run.listen(leaf, "a.>", "plain");
    const worker = leaf.subscribe("a.*", (m) => run.note("queue", m.json()), { queue: "q" });
    run.note("subscription", [worker.subject, worker.queue]);
    leaf.subscribe("echo", (m) => m.respond(m.data, { headers: { Seen: ["1", "2"] } }));
    for (let i = 0; i < 20; i++) leaf.publish("a.b", `${i}`, { reply: "r", headers: { K: "é" } });
    await run.attempt("request", async () => contents(await leaf.request("echo", "é", LONG)));
    worker.unsubscribe();
    let received = 0;
    for (let i = 0; i < 3000; i++) leaf.subscribe("crowd", () => received++);
    leaf.publish("crowd");
    await run.until(() => received === 3000);
    for (const action of [
      () => leaf.request("nobody", "", LONG),
      () => leaf.request("a.silent", "", { timeout: 1 }),
      () => leaf.publish("a b"),
      () => leaf.publish("a", "x".repeat(101)),
      () => leaf.publish("a", {} as string),
      () => leaf.publish("a", "", { account: "OTHER" }),
      () => leaf.subscribe("a..b", () => {}),
      () => leaf.ready({ interest: "nowhere", timeout: 1 }),
      () => leaf.explain("a b"),
      () => leaf.explain("a", { account: "OTHER" }),
      () => leaf.remotes.remove(7),
      () => leaf.flush(),
      () => leaf.stop(),
      () => leaf.publish("a"),
      () => leaf.events(),
    ])
      await run.attempt("calls", action);
  },
  [/NO_RESPONDERS/, /MAX_PAYLOAD/, /STOPPED/, /"CONFIG"/],
);

compare(
  "rules, filters and permissions of a link",
  async (run) => {
    const permissions = {
      publish: { deny: ["up.secret"] },
      subscribe: { deny: ["down.secret"] },
    };
    const users = [{ user: "page", password: "public", permissions }, { nkey: key.getPublicKey() }];
    const hub = await run.hub({ authorization: { users } });
    run.listen(hub, "up.>", "at the hub");
    hub.subscribe("ask", (m) => m.respond("answer"), { queue: "desk" });
    const leaf = await run.leaf({ reconnect: "1h" });
    run.listen(leaf, "down.>", "in the page");
    leaf.subscribe("page.ask", (m) => m.respond("answer"), { queue: "tabs" });
    const { id } = leaf.remotes.add({
      url: hub.websocketUrl,
      user: "page",
      password: "public",
      denyExports: "up.private",
      denyImports: "down.private",
      allowExports: ["up.>", "ask", "_INBOX.>"],
      allowImports: ["down.>", "page.>", "_INBOX.>"],
      maxPending: 1 << 20,
      pendingPolicy: "pause",
      maxLag: "1m",
      filter: (message) => {
        run.note("filter", message);
        if (message.subject.endsWith(".dropped")) return "drop";
        return message.subject === "up.old" ? { subject: "up.new", headers: { A: "b" } } : "keep";
      },
    });
    await leaf.ready({ links: true, interest: "ask", ...LONG });
    await leaf.flush();
    const endings = ["open", "secret", "private", "dropped", "old"];
    for (const end of endings) leaf.publish(`up.${end}`, end);
    run.note("reply", contents(await leaf.request("ask", "", LONG)));
    for (const end of endings) hub.publish(`down.${end}`, end, { headers: { K: "v" } });
    run.note("reply", contents(await hub.request("page.ask", "", LONG)));
    for (const end of endings)
      for (const side of ["up", "down", "other"])
        run.note("explain", leaf.explain(`${side}.${end}`));
    // The counters of bytes and interest depend on what is in flight.
    run.note("remotes", [[...leaf.remotes].length, { ...leaf.remotes.get(id), link: null }]);
    const { link } = leaf.remotes.get(id) ?? {};
    run.note("link", { ...link, interest: Object.keys(link?.interest ?? {}) });

    leaf.remotes.disable(id);
    await run.until(() => run.count("link.down") === 1);
    run.note("remotes", [leaf.remotes.list(), leaf.explain("up.open")]);
    leaf.remotes.rotate(id, { nkey: seed });
    leaf.remotes.enable(id);
    await leaf.ready({ links: true, interest: "ask", ...LONG });
    run.note("reply", contents(await leaf.request("ask", "", LONG)));
    leaf.remotes.remove(id);
    await run.until(() => run.count("link.down") === 2);

    const wrong = leaf.remotes.add({ url: hub.websocketUrl, token: "wrong" });
    await run.until(() => leaf.remotes.get(wrong.id)?.lastError !== "");
    run.note("remotes", leaf.remotes.list());
    await leaf.stop();
  },
  [/up\.new/, /deny_exports/, /allow_imports/, /"link\.up"/, /Authorization Violation/],
);

compare(
  "a spool fills, is purged and drains",
  async (run) => {
    const hub = await run.hub();
    run.listen(hub, "notes.>", "at the hub");
    const spool = { subjects: "notes.>", store: "memory", maxMsgs: 4 } as const;
    const leaf = await run.leaf({ remotes: [{ url: hub.websocketUrl, disabled: true, spool }] });
    for (let i = 0; i < 6; i++) leaf.publish(`notes.${i}`, `${i}`, { headers: { K: "v" } });
    await leaf.flush();
    const [stored] = leaf.spools;
    run.note("spools", [leaf.spools, leaf.remotes.list(), leaf.explain("notes.1")]);
    run.note("spools", [stored?.peek({ count: 2 }), stored?.purge({ subject: "notes.3" })]);
    await run.attempt("spools", () => stored?.peek({ subject: "a b" }));
    leaf.remotes.enable(leaf.remotes.list()[0]?.id ?? 0);
    await run.until(() => run.count("at the hub") === 3 && run.count("spool.drained") === 1);
    run.note("spools", leaf.spools);
    await leaf.stop();
    const persistent = { url: hub.websocketUrl, spool: { subjects: "notes.>" } };
    await run.attempt("no IndexedDB", () => run.frond.startLeaf({ remotes: [persistent] }));
  },
  [/spool\.discarding/, /spool\.drained/, /notes\.5/, /STORE_FAILED/],
);

compare(
  "the official client, with JetStream and KV at the hub",
  async (run) => {
    const hub = await run.hub({ jetstream: { domain: "hub", storeDir: directory() } });
    const leaf = await run.leaf({ remotes: [{ url: hub.websocketUrl }] });
    await leaf.ready({ links: true, interest: "$JS.hub.API.INFO", ...LONG });
    const client = await leaf.connect({ name: "app", user: "any", pass: "one", noEcho: true });
    run.note("info", client.info);
    const once = client.subscribe("once", { max: 1 });
    await client.flush();
    leaf.publish("once", "first");
    for await (const message of once) run.note("once", message.string());
    await run.attempt("no responders", () => client.request("nobody", "", LONG));

    await run.attempt("without a domain", () => leaf.request("$JS.API.INFO", "", LONG));
    const manager = await jetstreamManager(client, { domain: "hub", ...LONG });
    const js = manager.jetstream();
    await manager.streams.add({ name: "S", subjects: ["s.>"], storage: "memory" });
    await leaf.ready({ interest: "s.a", ...LONG });
    for (const text of ["one", "two"]) run.note("stream", await js.publish("s.a", text));
    await manager.consumers.add("S", { durable_name: "c", ack_policy: "explicit" });
    for await (const message of await (await js.consumers.get("S", "c")).fetch({ max_messages: 2 }))
      run.note("stream", [message.string(), await message.ackAck(LONG)]);
    const bucket = await new Kvm(js).create("B", { storage: "memory" });
    await bucket.put("k", "value");
    equal((await bucket.get("k"))?.string(), "value");

    await run.attempt("too large", () => client.publish("big", new Uint8Array(2 << 20)));
    await client.drain();
    await run.until(() => run.count("client.closed") === 1);
    await leaf.stop();
  },
  [/client\.connected/, /"two",true/, /NO_RESPONDERS/],
);

compare(
  "requests through a hub with an account and a gateway",
  async (run) => {
    const users = [{ user: "page", password: "public" }];
    const common = { accounts: { APP: { users }, SYS: {} }, systemAccount: "SYS" };
    const listen = { host: "127.0.0.1", port: -1 };
    const far = await run.hub({ ...common, serverName: "far", gateway: { ...listen, name: "B" } });
    const gateways = [{ name: "B", url: far.gatewayUrl }];
    const hub = await run.hub({ ...common, gateway: { ...listen, name: "A", gateways } });
    far.subscribe("far.ask", (m) => m.respond("far"), { account: "APP" });
    const remotes = [{ url: hub.websocketUrl, user: "page", password: "public" }];
    // The debug log would show how often a request came too early.
    const leaf = await run.leaf({ remotes, debug: false });
    leaf.subscribe("page.ask", (m) => m.respond("page"), { queue: "tabs" });
    for (const ask of [
      () => leaf.request("far.ask", "", { timeout: 500 }),
      () => far.request("page.ask", "", { account: "APP", timeout: 500 }),
    ]) {
      let reply = null;
      while (reply === null) reply = await ask().catch(() => run.pause());
      run.note("reply", reply.string());
    }
    run.note("explain", leaf.explain("far.ask"));
    await leaf.stop();
  },
  [/\["far","page"\]/],
);

test("require loads the same module as import", async () => {
  const { startLeaf } = createRequire(import.meta.url)("frond/browser") as Frond;
  const url = repoUrl("dist/esm/browser/index.js");
  equal(startLeaf, ((await import(url.href)) as Frond).startLeaf);
});
