/** Messages of the program itself: as any client's, without a client. */
import { deepEqual, equal, rejects, throws } from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { type Server, startServer, type StartOptions } from "../../../../src/server/index.ts";
import { dialPlain } from "../../server/peers.ts";

async function start(t: TestContext, options: StartOptions = {}): Promise<Server> {
  const server = await startServer({ port: null, ...options });
  t.after(() => server.stop());
  return server;
}

test("a message published just before stop() still crosses the leaf link", async (t) => {
  const hub = await start(t, { leafnodes: { port: -1 } });
  const got = new Promise((resolve) => void hub.subscribe("bye", (m) => resolve(m.string())));
  const leaf = await start(t, { leafnodes: { remotes: [{ url: hub.leafUrl }] } });
  await leaf.ready({ interest: "bye", timeout: 60_000 });
  leaf.publish("bye", "last words");
  await leaf.stop();
  equal(await got, "last words");
});

test("every size and kind of message arrives whole and in order", async (t) => {
  const server = await start(t);
  const sent: string[] = [];
  const got: string[] = [];
  const late: string[] = [];
  server.subscribe("a.*", ({ subject, headers, data }) => {
    got.push(`${subject} ${data.length} ${headers.get("Nr")?.join() ?? ""}`);
  });
  const client = await server.connect();
  client.subscribe("a.*", { callback: (_error, message) => void late.push(message.subject) });
  await client.flush();
  for (const [i, size] of [0, 1, 63, 65, 32_768, 40_000, 65_536, 700_000, 5].entries()) {
    const subject = i % 2 === 0 ? "a.b" : "a.tür";
    const headers = i % 3 === 0 ? { Nr: [String(i), "ö"] } : undefined;
    server.publish(subject, new Uint8Array(size), { headers });
    sent.push(`${subject} ${size} ${headers === undefined ? "" : `${i},ö`}`);
  }
  await server.flush();
  deepEqual(got, sent);
  await client.flush();
  equal(late.length, sent.length);
});

test("a program that publishes without a pause loses nothing and holds little", async (t) => {
  const server = await start(t, { maxPending: 8 * 1024 * 1024 });
  let got = 0;
  server.subscribe("a", () => void got++);
  const data = new Uint8Array(1000);
  for (let i = 0; i < 50_000; i++) if (!server.publish("a", data)) await server.flush();
  await server.flush();
  equal(got, 50_000);
});

test("a request ends with a response, no responders, a timeout or the server's stop", async (t) => {
  const server = await start(t);
  server.subscribe("sum", (message) => {
    const numbers = message.json<number[]>();
    message.respond(String(numbers.reduce((sum, n) => sum + n, 0)));
  });
  equal((await server.request("sum", "[40,2]", { timeout: 60_000 })).string(), "42");
  await rejects(server.request("nobody", "", { timeout: 60_000 }), { code: "NO_RESPONDERS" });
  server.subscribe("deaf", () => {});
  await rejects(server.request("deaf", "", { timeout: 5 }), { code: "TIMEOUT" });
  const waiting = rejects(server.request("deaf", "", { timeout: 100_000 }), { code: "STOPPED" });
  await server.flush();
  await server.stop();
  await waiting;
  throws(() => server.publish("a"), { code: "STOPPED" });
});

test("accounts are isolated, and queue members share messages", async (t) => {
  const server = await start(t, { accounts: ["A", "B"] });
  const heard: string[] = [];
  server.subscribe("x", () => void heard.push("A"), { account: "A" });
  server.subscribe("x", () => void heard.push("B"), { account: "B" });
  const stops = [1, 2].map(() => server.subscribe("x", () => heard.push("q"), { queue: "q" }));
  server.publish("x", "", { account: "B" });
  server.publish("x");
  await Promise.all([server.flush({ account: "B" }), server.flush()]);
  deepEqual(heard.toSorted(), ["B", "q"]);
  for (const one of stops) one.unsubscribe();
  await rejects(server.request("x", "", { timeout: 60_000 }), { code: "NO_RESPONDERS" });
});

test("invalid subjects and text that could inject protocol lines are refused", async (t) => {
  const server = await start(t, { maxPayload: 100 });
  for (const subject of ["", "a b", "a.>", "*", "a..b", "a\r\nPUB b 0", "ü".repeat(2100)]) {
    throws(() => server.publish(subject), { code: "BAD_SUBJECT" }, subject);
  }
  throws(() => server.publish("a", "", { reply: "b 0\r\n" }), { code: "BAD_SUBJECT" });
  throws(() => server.publish("a", "", { headers: { "A: b\r\nC": "" } }), TypeError);
  throws(() => server.publish("a", new Uint8Array(101)), { code: "MAX_PAYLOAD" });
  throws(() => server.publish("a", "", { account: "X" }), { code: "NO_ACCOUNT" });
});

test("no reply subject of a requester makes respond() throw, or ends the program's subscriptions", async (t) => {
  const server = await start(t, { leafnodes: { port: -1 } });
  const answered: boolean[] = [];
  server.subscribe("greet", (m) => void answered.push(m.respond("hello")));
  throws(() => server.subscribe("a", () => {}, { queue: "q".repeat(5000) }), {
    code: "BAD_SUBJECT",
  });
  const replies = ["r".repeat(5000), "r".repeat(4095), "a.*", ">", "a..b", "good"];
  const leaf = dialPlain(t, Number(new URL(server.leafUrl ?? "").port));
  leaf.send(
    `CONNECT {"name":"l"}\r\nLS+ good\r\n${replies.map((one) => `LMSG greet ${one} 0\r\n\r\n`).join("")}`,
  );
  await leaf.until(/LMSG good 5/);
  deepEqual(answered, [false, false, false, false, false, true]);
});

test("echoing a request's content never makes respond() throw", async (t) => {
  const server = await start(t, { port: -1, maxPayload: 100 });
  const answered: boolean[] = [];
  server.subscribe(
    "echo",
    (m) => void answered.push(m.respond(m.string(), { headers: Object.fromEntries(m.headers) })),
  );
  const peer = dialPlain(t, Number(new URL(server.clientUrl ?? "").port));
  peer.send(`CONNECT {"headers":true}\r\nSUB r 1\r\nPUB echo r 95\r\n${"x".repeat(95)}\r\n`);
  peer.send("HPUB echo r 28 28\r\nNATS/1.0\r\na b: c\r\nd: e\nf\r\n\r\n\r\n");
  await peer.until(/MSG r 1/);
  deepEqual(answered, [false, true]);
});

test("a burst beyond max_pending reaches all subscriptions of the program, and ends none", async (t) => {
  const server = await start(t, { maxPayload: 100_000, maxPending: 1_000_000 });
  let heard = 0;
  for (let i = 0; i < 30; i++) server.subscribe("burst", () => void heard++);
  server.subscribe("greet", (m) => void m.respond("hello"));
  server.publish("burst", new Uint8Array(100_000));
  equal((await server.request("greet", "", { timeout: 60_000 })).string(), "hello");
  equal(heard, 30);
});

test("arguments of the wrong type are refused by name", async (t) => {
  const server = await start(t);
  const untyped = server as unknown as Record<string, (...args: unknown[]) => unknown>;
  for (const data of [{ a: 1 }, 5, new ArrayBuffer(1)]) {
    throws(() => untyped["publish"]?.("a", data), { code: "BAD_ARGUMENT", message: /^data: / });
  }
  for (const subject of [undefined, null, 5]) {
    throws(() => untyped["publish"]?.(subject), { code: "BAD_SUBJECT" });
    throws(() => untyped["subscribe"]?.(subject, () => {}), { code: "BAD_SUBJECT" });
  }
  throws(() => untyped["subscribe"]?.("a"), { code: "BAD_ARGUMENT", message: /function/ });
  // Of Express, the application instead of its server.
  for (const app of [undefined, () => {}]) {
    throws(() => untyped["attach"]?.(app), { code: "BAD_OPTIONS", message: /app\.listen/ });
  }
});

test("events report connects, disconnects and denials, and end with the server", async (t) => {
  const hub = await start(t, {
    leafnodes: { port: -1 },
    authorization: {
      users: [{ user: "reader", password: "r", permissions: { publish: { deny: "secret" } } }],
    },
  });
  const events: string[] = [];
  const reading = (async () => {
    for await (const event of hub.events()) {
      const who = "connection" in event ? ` ${event.connection.user}` : "";
      events.push(`${event.type}${who}${"subject" in event ? ` ${event.subject}` : ""}`);
    }
  })();
  const client = await hub.connect({ user: "reader", pass: "r" });
  client.publish("secret");
  await client.flush();
  const url = hub.leafUrl.replace("//", "//reader:r@");
  const leaf = await start(t, { leafnodes: { remotes: [{ url }] } });
  await leaf.ready({ links: true, timeout: 120_000 });
  await leaf.stop();
  await client.close();
  await hub.stop();
  await reading;
  deepEqual(events.toSorted(), [
    "client.closed reader",
    "client.connected reader",
    "denied reader secret",
    "link.down reader",
    "link.up reader",
  ]);
});

test("a remote's filter keeps, drops and changes messages in both directions", async (t) => {
  const hub = await start(t, { leafnodes: { port: -1 } });
  const leaf = await start(t, {
    leafnodes: {
      remotes: [
        {
          url: hub.leafUrl,
          filter: ({ direction, subject, data }) => {
            if (subject === "broken") throw new Error("a fault of the program");
            if (subject.endsWith(".private")) return "drop";
            if (subject !== "raw") return "keep";
            return { subject: `edge.${direction}`, headers: { Size: String(data.length) } };
          },
        },
      ],
    },
  });
  await leaf.ready({ links: true, timeout: 120_000 });
  const heard: string[] = [];
  for (const [name, server] of Object.entries({ hub, leaf })) {
    server.subscribe(">", ({ subject, headers }) => {
      if (subject !== "end") heard.push(`${name} ${subject} ${headers.get("Size")?.[0] ?? ""}`);
    });
    await server.flush();
  }
  for (const [from, to] of [
    [leaf, hub],
    [hub, leaf],
  ] as const) {
    heard.length = 0;
    const end = new Promise((resolve) => to.subscribe("end", resolve));
    await to.flush();
    const subjects = ["a.private", "broken", "raw", "raw", "plain", "plain", "plain", "end"];
    for (const subject of subjects) from.publish(subject, "123");
    await end;
    const far = to === hub ? "hub" : "leaf";
    const edge = `${far} edge.${to === hub ? "out" : "in"} 3`;
    deepEqual(
      heard.filter((line) => line.startsWith(far)),
      [edge, edge, `${far} plain `, `${far} plain `, `${far} plain `],
    );
  }
});

test("a full server refuses the program too, says so, and takes it once there is room", async (t) => {
  const server = await start(t, { maxConnections: 1 });
  const client = await server.connect();
  throws(() => server.subscribe("a", () => {}), { code: "REFUSED" });
  const events = server.events();
  await client.close();
  for await (const { type } of events) if (type === "client.closed") break;
  server.subscribe("a", (message) => void message.respond("yes"));
  equal((await server.request("a", "", { timeout: 180_000 })).string(), "yes");
});
