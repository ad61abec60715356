/** The service over HTTP: proofs, plans, mails, what is too much, and what is never told. */
import { deepEqual, equal, match, ok } from "node:assert/strict";
import { once } from "node:events";
import { readdirSync, readFileSync } from "node:fs";
import { createServer } from "node:http";
import { connect, type AddressInfo } from "node:net";
import { join } from "node:path";
import { test } from "node:test";
import { accountJwt } from "./registry.ts";
import { mailOf } from "./rig.ts";
import { Rig } from "./service-rig.ts";
import { slowTest } from "../../support/slow.ts";
import { newKey } from "../../../src/auth/index.ts";

interface SignedAccount {
  readonly nats: { readonly limits: Readonly<Record<string, unknown>> };
}

slowTest(
  "a proof is good once, for its action, its account, its key and five minutes",
  async (t) => {
    const rig = await Rig.start(t);
    const [a, b] = [await rig.account(), await rig.account("B")];
    const path = `/api/v1/accounts/${a.key}`;
    const show = async (proof?: string): Promise<number> =>
      (await rig.ask("GET", path, undefined, proof)).status;
    const good = await rig.proof(a, "show");
    equal(await show(good), 200);
    const late = await rig.proof(a, "show");
    const bad = {
      none: undefined,
      used: good,
      "another action": await rig.proof(a, "usage"),
      "another account": await rig.proof(b, "show"),
      "another key": await rig.proof(a, "show", b),
      changed: (await rig.proof(a, "show")).replace(".show.", ".edit."),
      unsigned: (await rig.proof(a, "show")).replace(/[^.]+$/, ""),
      nonsense: "a.b",
    };
    for (const [what, proof] of Object.entries(bad)) equal(await show(proof), 401, what);
    rig.crypto.time += 301_000;
    equal(await show(late), 401, "late");
    equal(await show(await rig.proof(a, "show")), 200);
  },
);

slowTest("an account sees the limits of its JWT, including those it set itself", async (t) => {
  const rig = await Rig.start(t);
  const a = await rig.account();
  const path = `/jwt/v1/accounts/${a.key}`;
  const nats = { limits: { disallow_bearer: true } };
  equal(
    (await rig.ask("POST", path, accountJwt(a, { iat: rig.crypto.seconds, nats }))).status,
    200,
  );
  const shown = await rig.ask(
    "GET",
    `/api/v1/accounts/${a.key}`,
    undefined,
    await rig.proof(a, "show"),
  );
  const [, payload = ""] = (await rig.ask("GET", path)).text.split(".");
  const { limits } = (JSON.parse(Buffer.from(payload, "base64url").toString()) as SignedAccount)
    .nats;
  equal(limits["disallow_bearer"], true);
  deepEqual(shown.body["limits"], limits);
});

slowTest(
  "a plan that needs an address changes with the link of the latest mail, once",
  async (t) => {
    const rig = await Rig.start(t);
    const a = await rig.account();
    equal((await rig.edit(a, "Developer")).status, 400);
    equal((await rig.edit(a, "Developer", "x@y\r\nBcc: z@y")).status, 400);
    equal((await rig.edit(a, "Gold", "ann@example.com")).status, 404);
    const asked = await rig.edit(a, "developer", "ann@example.com");
    equal(asked.status, 202);
    deepEqual(asked.body["pending"], { plan: "Developer", email: "ann@example.com" });
    const first = await mailOf(rig.dir);
    equal(await rig.planOf(a), "Free");
    equal((await rig.edit(a, "Developer", "bob@example.com")).status, 202);
    const second = await mailOf(rig.dir, 2);
    equal((await rig.verify(first)).status, 400);
    equal(await rig.planOf(a), "Free");
    equal((await rig.verify(second)).status, 200);
    equal(await rig.planOf(a), "Developer");
    await rig.stop();
    await rig.startService();
    const refusalOf = async (mail: string) => {
      const { status, body } = await rig.verify(mail);
      return [status, (body["error"] as { code: string }).code];
    };
    deepEqual(await refusalOf(second), [400, "CONFIRMED"]);
    deepEqual(await refusalOf(first), [400, "BAD_TOKEN"]);

    // Another choice makes links void as well, and so does time.
    equal((await rig.edit(a, "Developer", "c@example.com")).status, 202);
    deepEqual(await refusalOf(second), [400, "BAD_TOKEN"]);
    equal((await rig.edit(a, "Free")).status, 200);
    equal((await rig.verify(await mailOf(rig.dir, 3))).status, 400);
    equal(await rig.planOf(a), "Free");
  },
);

slowTest("a plan does not change if the mail or the hook's approval fails", async (t) => {
  const rig = await Rig.start(t);
  const a = await rig.account();
  const asked: unknown[] = [];
  const logins = new Set<unknown>();
  let status = 402;
  const hook = createServer((request, response) => {
    void (async () => {
      const chunks: Buffer[] = [];
      logins.add(request.headers.authorization);
      for await (const chunk of request as AsyncIterable<Buffer>) chunks.push(chunk);
      asked.push(JSON.parse(Buffer.concat(chunks).toString()));
      response.writeHead(status, { "content-type": "text/plain" }).end("no card");
    })();
  }).listen(0, "127.0.0.1");
  t.after(() => hook.close());
  await once(hook, "listening");
  const { port } = hook.address() as AddressInfo;
  await rig.reload((text) =>
    text
      .replace(/# hook: .*/, `hook: "http://me:s%40cret@127.0.0.1:${port}/"`)
      .replace("email: required", "email: none"),
  );
  const refused = await rig.edit(a, "Developer");
  equal(refused.status, 403);
  match(refused.text, /no card/);
  equal(await rig.planOf(a), "Free");
  status = 200;
  equal((await rig.edit(a, "Developer")).status, 200);
  const change = { event: "changing", account: a.key, name: "A", from: "Free", to: "Developer" };
  deepEqual(asked.at(-1), { ...change, email: "" });
  deepEqual([...logins], [`Basic ${Buffer.from("me:s@cret").toString("base64")}`]);

  await rig.reload((text) =>
    text
      .replace("email: none", "email: required")
      .replace(/\n {2}mail \{.*/, '\n  mail { smtp: "smtp://me:secret@127.0.0.1:1" }'),
  );
  equal((await rig.edit(a, "Free")).status, 200);
  equal((await rig.edit(a, "Developer", "ann@example.com")).status, 503);
  equal(await rig.planOf(a), "Free");
  await rig.reload((text) => text.replace(/hook: .*/, 'hook: "http://me:secret@127.0.0.1:1"'));
  equal((await rig.edit(a, "Free")).status, 403);
  match(rig.lines.join("\n"), /The hook http:\/\/127\.0\.0\.1:1 does not answer: ./);
  const broken = rig.reload((text) => text.replace('hook: "http', 'hook: "htp'));
  const fault: unknown = await broken.catch((error: unknown) => error);
  match(String(fault), /hook must be an http or https URL/);
  ok(![...rig.lines, String(fault)].join("\n").includes("secret"));
});

test("an invalid configuration is reported with positions, and changes nothing", async (t) => {
  const rig = await Rig.start(t);
  const edit = (text: string): string =>
    text.replace("per_address: 10", "per_address: 0").replace("leafs: 0", "leaves: 0");
  const fault = await rig.reload(edit).catch((error: unknown) => error);
  ok(fault instanceof Error);
  match(fault.message, /service\.conf:\d+:\d+: per_address must be 1 or more/);
  match(fault.message, /service\.conf:\d+:\d+: unknown limit "leaves"/);
  equal((await rig.ask("GET", "/api/v1/plans")).status, 200);
});

test("a service option of the wrong type gets a readable error", async (t) => {
  const rig = await Rig.start(t);
  const change = rig.reload((text) =>
    text.replace("conns: 10", "conns: ten").replace(/new_accounts .*/, "new_accounts: 5"),
  );
  const fault: unknown = await change.catch((error: unknown) => error);
  match(String(fault), /:\d+:\d+: expected a whole number, got text/);
  match(String(fault), /:\d+:\d+: expected a block in braces, got a whole number/);
  ok(!String(fault).includes("interface"));
});

slowTest("bodies that are too large or never end cost nothing and are refused", async (t) => {
  const rig = await Rig.start(t);
  const a = newKey(rig.crypto, "account");
  const path = `/jwt/v1/accounts/${a.key}`;
  equal((await rig.ask("POST", path, "x".repeat(1024 * 1024 + 1))).status, 413);
  equal((await rig.ask("POST", path, "x".repeat(9 * 1024 * 1024))).status, 413);
  const { hostname, port } = new URL(rig.url);
  const socket = connect(Number(port), hostname);
  socket.write(`POST ${path} HTTP/1.1\r\nhost: x\r\ntransfer-encoding: chunked\r\n\r\n`);
  const chunk = `10000\r\n${"x".repeat(0x10000)}\r\n`;
  let heard = "";
  socket.on("data", (data: Buffer) => (heard += data.toString()));
  socket.on("error", () => undefined);
  for (let sent = 0; !socket.destroyed; await new Promise((resolve) => setImmediate(resolve))) {
    if (socket.writableNeedDrain) continue;
    socket.write(chunk);
    sent += chunk.length;
    ok(sent < 64 * 1024 * 1024, "a body without end is read on and on");
  }
  match(heard, /^HTTP\/1\.1 413 /);
  equal((await rig.ask("GET", "/healthz")).status, 200);
});

test("invalid requests get a message and a status, as JSON for API clients", async (t) => {
  const rig = await Rig.start(t);
  const a = await rig.account();
  const table: readonly (readonly [string, string, unknown, number])[] = [
    ["GET", `/jwt/v1/accounts/${newKey(rig.crypto, "account").key}`, undefined, 404],
    ["GET", "/jwt/v1/accounts/..%2f..%2fsys", undefined, 404],
    ["GET", "/jwt/v1/accounts/", undefined, 200],
    // Whoever hears 200 believes that something was stored.
    ["POST", "/jwt/v1/accounts/", "a.b.c", 400],
    ["DELETE", "/jwt/v1/accounts/", undefined, 405],
    ["GET", `/jwt/v1/accounts/${a.key}/more`, undefined, 404],
    ["GET", `/jwt/v1/accounts${a.key}`, undefined, 404],
    ["DELETE", `/jwt/v1/accounts/${a.key}`, undefined, 405],
    ["GET", "/jwt/v2/operator", undefined, 404],
    ["GET", "/api/v1/nothing", undefined, 404],
    ["POST", "/api/v1/challenges", "no json", 400],
    ["POST", "/api/v1/challenges", { account: "x", action: "show" }, 400],
    ["POST", "/api/v1/challenges", { account: a.key, action: "sing" }, 400],
    ["POST", "/api/v1/verify", { token: 5 }, 400],
    ["GET", "/api/v1/admin/accounts", undefined, 401],
  ];
  for (const [method, path, body, status] of table) {
    const answer = await rig.ask(method, path, body);
    equal(answer.status, status, `${method} ${path}: ${answer.text}`);
    if (path.startsWith("/api")) match(answer.text, /"error":\{"code":"\w+","message":"/);
  }
});

test("accounts survive a stop, and nothing secret is written or told", async (t) => {
  const rig = await Rig.start(t);
  const a = await rig.account();
  equal((await rig.edit(a, "Developer", "ann@example.com")).status, 202);
  const mail = await mailOf(rig.dir);
  const token = /verify\?token=([\w-]+)/.exec(mail)?.[1] ?? "";
  const metrics = (await rig.ask("GET", "/metrics")).text;
  await rig.stop();
  await rig.startService();
  equal((await rig.ask("GET", `/jwt/v1/accounts/${a.key}`)).status, 200);
  const journal = readFileSync(join(rig.dir, "store/journal"), "utf8");
  const keys = readdirSync(join(rig.dir, "keys")).map((name) =>
    readFileSync(join(rig.dir, "keys", name), "utf8").trim(),
  );
  for (const secret of [token, token.slice(56), ...keys]) {
    for (const text of [metrics, journal, rig.lines.join("\n")]) ok(!text.includes(secret));
  }
  equal((await rig.verify(mail)).status, 200);
});

slowTest(
  "new accounts are counted by where they come from, as far as a trusted proxy says so",
  async (t) => {
    const rig = await Rig.start(t);
    const open = async (forwarded: string): Promise<number> => {
      const account = newKey(rig.crypto, "account");
      const answer = await fetch(`${rig.url}/jwt/v1/accounts/${account.key}`, {
        method: "POST",
        body: accountJwt(account, { iat: rig.crypto.seconds }),
        headers: { "x-forwarded-for": forwarded },
      });
      return answer.status;
    };
    await rig.reload((text) => text.replace("per_address: 10", "per_address: 1"));
    // Anybody can write a header.
    deepEqual([await open("1.1.1.1"), await open("2.2.2.2")], [200, 429]);
    await rig.reload((text) => text.replace("# hook:", 'trusted_proxies: ["127.0.0.1"] # hook:'));
    deepEqual([await open("1.1.1.1"), await open("2.2.2.2")], [200, 200]);
    deepEqual([await open("9.9.9.9, 1.1.1.1"), await open("2.2.2.2")], [429, 429]);
    // Neither a port nor another address of one's own network makes somebody else.
    deepEqual([await open("1.1.1.1:4567"), await open("::ffff:1.1.1.1")], [429, 429]);
    deepEqual([await open("2001:db8::1"), await open("[2001:DB8:0:0:5::2]:80")], [200, 429]);
    deepEqual([await open("2001:db8:0:1::1"), await open("1.1.1.1, 2001:db8::3")], [200, 429]);
    // The proxy does not know either: then it is the proxy.
    deepEqual([await open("unknown"), await open("_hidden")], [429, 429]);
  },
);

slowTest(
  "the command in an answer can be typed as it stands, whatever the account's name",
  async (t) => {
    const rig = await Rig.start(t);
    const answer = async (name: string): Promise<string> => {
      const account = newKey(rig.crypto, "account");
      const jwt = accountJwt(account, { iat: rig.crypto.seconds, name });
      const { text } = await rig.ask("POST", `/jwt/v1/accounts/${account.key}`, jwt);
      return text.replace(account.key, "ID");
    };
    match(await answer("shop"), /--account shop$/m);
    for (const name of ["my shop", "-x", "a;b", "$(b)", "", "caf\u00e9"])
      match(await answer(name), /--account ID$/m);
  },
);

slowTest("mail to one address is limited across accounts", async (t) => {
  const rig = await Rig.start(t);
  const accounts = [await rig.account(), await rig.account(), await rig.account()];
  const answers: number[] = [];
  for (let i = 0; i < 11; i++) {
    const account = accounts[i % accounts.length];
    const email = i % 2 === 0 ? "ann@example.com" : "Ann@Example.com";
    if (account !== undefined) answers.push((await rig.edit(account, "Developer", email)).status);
  }
  deepEqual(answers, [...Array.from({ length: 10 }, () => 202), 429]);
  equal((await rig.edit(await rig.account(), "Developer", "bob@example.com")).status, 202);
});
