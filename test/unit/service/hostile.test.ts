/** Whatever comes through a door of the service - HTTP, the hub, the disk, a mail server - it is checked or refused. */
import { deepEqual, equal, match, ok } from "node:assert/strict";
import { once } from "node:events";
import { cpSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer, type AddressInfo } from "node:net";
import { join } from "node:path";
import { test } from "node:test";
import type { NatsConnection } from "@nats-io/nats-core";
import { HubLink } from "../../../src/service/hub/hub-link.ts";
import { BackgroundPacer } from "../../../src/service/background-pacer.ts";
import { accountJwt, crypto } from "./registry.ts";
import { Rig } from "./service-rig.ts";
import { slowTest } from "../../support/slow.ts";
import type { AccountKey } from "../../../src/cli/frond/client/account-service-client.ts";

const VALUES = [
  null,
  true,
  -1,
  1e300,
  "",
  "x",
  "a\r\nb: c",
  "\u001b[2J",
  "x".repeat(70_000),
  [],
  {},
];
const TEXTS = ["", " ", "null", "7", "[]", "{", "\uFEFF{}", "{}\0", '"', "[".repeat(100_000)];

/** Texts that are no such object, and the object with each member of another kind. */
function* bodies(good: Readonly<Record<string, unknown>>): Generator<string> {
  yield* TEXTS;
  for (const name of Object.keys(good)) {
    yield JSON.stringify({ ...good, [name]: undefined, __proto__: { [name]: good[name] } });
    for (const value of VALUES) yield JSON.stringify({ ...good, [name]: value });
  }
}

slowTest(
  "HTTP: no body makes the service fail, and none that is wrong changes anything",
  async (t) => {
    const rig = await Rig.start(t);
    const account = await rig.account();
    const system = { key: systemAccount(rig), seed: seedOf(rig, "system") };
    const jwt = (await rig.ask("GET", `/jwt/v1/accounts/${account.key}`)).text;
    const shown = await rig.ask(
      "GET",
      `/api/v1/admin/accounts/${account.key}`,
      undefined,
      await rig.proof(system, "admin"),
    );
    const { limits: _limits, usage: _usage, ...row } = shown.body;
    const restore = `/api/v1/admin/accounts/${account.key}/restore`;
    const doors: readonly [string, string, AccountKey | null, string, Record<string, unknown>][] = [
      ["POST", "/api/v1/challenges", null, "", { account: account.key, action: "show" }],
      ["POST", "/api/v1/verify", null, "", { token: `${account.key}secret` }],
      [
        "PUT",
        `/api/v1/accounts/${account.key}/plan`,
        account,
        "edit",
        { plan: "Gold", email: "a@b" },
      ],
      ["POST", restore, system, "admin", { row: { ...row, plan: 7 }, jwt }],
      ["POST", restore, system, "admin", { row, jwt: 7 }],
      ["POST", `/jwt/v1/accounts/${account.key}`, null, "", {}],
    ];
    for (const [method, path, key, action, good] of doors) {
      for (const body of bodies(good)) {
        if (body === JSON.stringify(good)) continue;
        const proof = key === null ? undefined : await rig.proof(key, action);
        const { status, text } = await rig.ask(method, path, body, proof);
        ok(
          status >= 400 && status < 500,
          `${method} ${path} ${body.slice(0, 200)}: ${status} ${text}`,
        );
      }
    }
    equal(await rig.planOf(account), "Free");
    equal((await rig.ask("GET", `/jwt/v1/accounts/${account.key}`)).text, jwt);
    deepEqual(
      rig.lines.filter((line) => line.includes("failed")),
      [],
    );
  },
);

slowTest(
  "HTTP: names of accounts cannot command a terminal, forge a line or fill a mail",
  async (t) => {
    const rig = await Rig.start(t);
    for (const name of ["\u001b]0;x\u0007", "a\nb", "\u202Eabc", "x".repeat(300)]) {
      const account = await rig.account();
      const jwt = accountJwt(account, { name, iat: rig.crypto.seconds });
      const { status, text } = await rig.ask("POST", `/jwt/v1/accounts/${account.key}`, jwt);
      equal(status, 400);
      match(text, /name/);
    }
  },
);

test("a malformed response from the hub does not affect other responses", async () => {
  const count = { msgs: 1, bytes: 2 };
  const stat = { acc: "A", conns: 1, leafnodes: 0, sent: count, received: count };
  const good = { data: { server_id: "N", account_statz: [stat] } };
  const stats = [{ account: "A", connections: 1, leafnodes: 0, messages: 2, bytes: 4 }];
  const bad = [
    ...VALUES,
    ...VALUES.map((data) => ({ data })),
    ...VALUES.map((value) => ({ data: { server_id: "X", account_statz: value } })).slice(1),
    ...Object.keys(stat).flatMap((name) =>
      VALUES.map((value) => ({
        data: { server_id: "X", account_statz: [{ ...stat, [name]: value }] },
      })),
    ),
  ];
  const answers = [...bad.map((value) => JSON.stringify(value)), "{", "", JSON.stringify(good)];
  let end = (): void => undefined;
  const closed = new Promise<void>((resolve) => (end = resolve));
  const connection = {
    closed: () => closed,
    close: async () => end(),
    requestMany: async () => answers.map((text) => ({ string: () => text })),
  };
  const link = new HubLink({
    log: () => undefined,
    pace: new BackgroundPacer(),
    connect: async () => connection as unknown as NatsConnection,
    handOver: async () => false,
    accounts: () => [],
    crypto,
    delivery: async () => "",
    row: () => null,
  });
  await link.start();
  deepEqual(
    (await link.stats()).filter(({ server }) => server === "N"),
    [{ server: "N", accounts: stats }],
  );
  await link.stop();
});

slowTest(
  "disk: a damaged file is reported in one line, or loses no acknowledged change",
  async (t) => {
    const rig = await Rig.start(t);
    const account = await rig.account();
    const path = `/jwt/v1/accounts/${account.key}`;
    const push = async (): Promise<number> =>
      (await rig.ask("POST", path, accountJwt(account, { iat: rig.crypto.seconds }))).status;
    await rig.stop();
    const day = new Date(rig.crypto.time).toISOString().slice(0, 10);
    mkdirSync(join(rig.dir, "store/usage"), { recursive: true });
    writeFileSync(
      join(rig.dir, `store/usage/${day}.json`),
      JSON.stringify({ day, today: {}, month: {}, servers: {}, told: {} }),
    );
    const saved = `${rig.dir}.saved`;
    cpSync(rig.dir, saved, { recursive: true });
    const files = readdirSync(rig.dir, { recursive: true, withFileTypes: true })
      .filter((each) => each.isFile())
      .map((each) => join(each.parentPath, each.name).slice(rig.dir.length + 1));
    ok(files.length >= 9, files.join());
    for (const file of files) {
      const place = join(rig.dir, file);
      const text = readFileSync(place, "latin1");
      const half = text.slice(0, text.length / 2);
      for (const damage of [null, "", "\0".repeat(text.length), "null", "{}", "[]\n", half]) {
        rmSync(place);
        if (damage !== null) writeFileSync(place, damage, "latin1");
        const what = `${file} is ${JSON.stringify(damage)?.slice(0, 40)}`;
        const fault = await rig.startService().then(
          () => null,
          (error: unknown) => error,
        );
        if (fault === null) {
          // The token itself is the account's to bring again.
          if (file.includes("accounts")) equal(await push(), 200, what);
          const { status, text } = await rig.ask("GET", path);
          deepEqual([status, text.split(".").length], [200, 3], what);
        } else {
          ok(fault instanceof Error, what);
          const where = [...file.split("/"), "service.conf:", "Parse error on line"];
          const named = where.some((name) => fault.message.includes(name));
          ok(named && !fault.message.includes("\n"), `${what}: ${fault.message}`);
        }
        await rig.stop();
        rmSync(rig.dir, { recursive: true });
        cpSync(saved, rig.dir, { recursive: true });
      }
    }
  },
);

slowTest("mail: a server that refuses, babbles or goes away changes no plan", async (t) => {
  const rig = await Rig.start(t);
  const account = await rig.account();
  for (const said of [
    null,
    "554 go away\r\n",
    "hello\r\n",
    "220 x\r\n999\r\n",
    `220 ${"x".repeat(1e6)}`,
  ]) {
    const server = createServer((socket) => {
      socket.on("error", () => undefined);
      if (said === null) socket.destroy();
      else socket.end(said);
    }).listen(0, "127.0.0.1");
    t.after(() => server.close());
    await once(server, "listening");
    const { port } = server.address() as AddressInfo;
    await rig.reload((text) =>
      text.replace(/\n {2}mail \{.*/, `\n  mail { smtp: "smtp://127.0.0.1:${port}" }`),
    );
    const { status, text } = await rig.edit(account, "Developer", "ann@example.com");
    equal(status, 503, String(said).slice(0, 40));
    match(text, /nothing was changed/);
    equal(
      (
        await rig.ask(
          "GET",
          `/api/v1/accounts/${account.key}`,
          undefined,
          await rig.proof(account, "show"),
        )
      ).body["pending"],
      undefined,
    );
  }
});

const seedOf = (rig: Rig, name: string): string =>
  readFileSync(join(rig.dir, `keys/${name}.nk`), "utf8").trim();

const systemAccount = (rig: Rig): string =>
  /system_account: (\w+)/.exec(readFileSync(join(rig.dir, "service.conf"), "utf8"))?.[1] ?? "";
