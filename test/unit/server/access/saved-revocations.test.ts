/** The file of `frond.save_revocations`, and its faults. `histories.test.ts` covers the order of changes. */
import { deepEqual, equal, match, rejects } from "node:assert/strict";
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import type { StartOptions } from "../../../../src/server/index.ts";
import { directory } from "../../../../src/testing/servers/directory.ts";
import { Key } from "../../auth/fixtures.ts";
import { SECONDS, userToken } from "../../auth/tokens.ts";
import { PATIENT } from "../../../support/until.ts";
import { Operator } from "../operators.ts";
import { logged } from "../peers.ts";
import { type Client, connectAs } from "./services.ts";

const [FIRST, SECOND] = [new Key("user"), new Key("user")];
const ON = { "frond.save_revocations": "true" };

function sceneOf(t: TestContext) {
  const [operator, storeDir] = [new Operator(), join(directory(), "data")];
  const account = operator.account();
  const revoking = (...users: Key[]): string =>
    operator.token(account, {
      revocations: Object.fromEntries(users.map((user) => [user.public, SECONDS])),
    });
  async function start(more: StartOptions = {}) {
    const options = { storeDir, serverMetadata: ON, ...more };
    const { server, log } = await operator.start(t, options);
    const logIn = (user: Key, of = account, top = {}): Promise<Client> =>
      connectAs(server, { jwt: userToken(of, user.public, { bearer_token: true }, top) });
    const admin = await logIn(FIRST, operator.system);
    const ask = async (subject: string, text = ""): Promise<string> =>
      (await admin.request(`$SYS.REQ.${subject}`, text, PATIENT)).string();
    const admits = (user: Key): Promise<boolean> =>
      logIn(user).then(
        (client) => client.close().then(() => true),
        () => false,
      );
    return {
      server,
      log,
      logIn,
      ask,
      push: (jwt: string) => ask(`ACCOUNT.${account.public}.CLAIMS.UPDATE`, jwt),
      admitted: () => Promise.all([FIRST, SECOND].map(admits)),
      reload: () => server.reload(operator.options(options)),
    };
  }
  return { operator, account, file: join(storeDir, "saved-revocations.json"), revoking, start };
}

test("a push saves its revocations and those that it replaces, also before any login", async (t) => {
  const { operator, account, file, revoking, start } = sceneOf(t);
  const plain = operator.preload.get(account.public) ?? "";
  operator.preload.set(account.public, revoking(FIRST));
  const hub = await start();
  await hub.reload();
  equal(existsSync(file), false);
  match(await hub.push(revoking(SECOND)), /"message":"jwt updated","revocations_saved":true/);
  deepEqual(JSON.parse(readFileSync(file, "utf8")), {
    version: 1,
    accounts: { [account.public]: { [FIRST.public]: SECONDS, [SECOND.public]: SECONDS } },
  });
  await hub.server.stop();
  // An older archive has neither the revocations nor the setting.
  operator.preload.set(account.public, plain);
  const again = await start({ serverMetadata: {} });
  deepEqual(await again.admitted(), [false, false]);
  await (await again.logIn(FIRST, account, { iat: SECONDS + 1 })).close();
});

test("a refused JWT saves nothing", async (t) => {
  const { account, file, revoking, start } = sceneOf(t);
  const [older, hub] = [revoking(FIRST), await start()];
  await hub.push(revoking());
  match(await hub.push(older), /older than/);
  const foreign = new Operator().token(account, { revocations: { "*": SECONDS } });
  match(await hub.push(foreign), /validation failed/);
  deepEqual([existsSync(file), await hub.admitted()], [false, [true, true]]);
});

for (const [name, more, saves] of [
  ["with the setting", {}, true],
  ["without the setting", { serverMetadata: {} }, false],
  ["without store_dir", { storeDir: null }, false],
  ["with a full resolver", { resolver: { type: "full", dir: directory() } }, false],
] as const)
  test(`${name}, /varz and the answer say whether a push is saved`, async (t) => {
    const { file, revoking, start } = sceneOf(t);
    const hub = await start(more);
    await hub.admitted();
    const said = [
      (await hub.ask("SERVER.PING.VARZ")).includes('"saves_revocations":true'),
      (await hub.push(revoking(FIRST))).includes("revocations_saved"),
    ];
    deepEqual([...said, existsSync(file)], [saves, saves, saves]);
  });

test("a failed write closes the link and is an error, and a reload repeats the write", async (t) => {
  const { file, revoking, start } = sceneOf(t);
  const hub = await start();
  await hub.push(revoking(SECOND));
  const client = await hub.logIn(FIRST);
  mkdirSync(`${file}.part`);
  match(await hub.push(revoking(FIRST)), /"error".*only until a restart: cannot write/);
  await client.closed();
  match(await hub.push(revoking()), /"error"/);
  rmSync(`${file}.part`, { recursive: true });
  await hub.reload();
  await hub.server.stop();
  deepEqual(await (await start()).admitted(), [false, false]);
});

test("a reload follows a changed file, but not a missing or damaged one", async (t) => {
  const { account, file, revoking, start } = sceneOf(t);
  const hub = await start();
  await hub.push(revoking(FIRST, SECOND));
  await hub.push(revoking());
  for (const harm of [() => writeFileSync(file, "{"), () => rmSync(file)]) {
    harm();
    await hub.reload();
    deepEqual(await hub.admitted(), [false, false]);
  }
  await logged(hub.log, /saved revocations stay as they are/);
  const accounts = { [account.public]: { [SECOND.public]: SECONDS } };
  writeFileSync(file, `\uFEFF${JSON.stringify({ version: 1, accounts })}\r\n`);
  await hub.reload();
  deepEqual(await hub.admitted(), [true, false]);
});

for (const text of [
  "",
  '{"version":1,"accounts":{"A":{"U":1',
  '{"version":2,"accounts":{}}',
  '{"version":1}',
  '{"version":1,"accounts":{"A":null}}',
  '{"version":1,"accounts":{"A":[]}}',
  '{"version":1,"accounts":{"A":{"U":"1"}}}',
])
  test(`the file ${JSON.stringify(text)} stops the start, and the error names the remedy`, async (t) => {
    const { file, start } = sceneOf(t);
    mkdirSync(join(file, ".."));
    writeFileSync(file, text);
    for (const serverMetadata of [ON, {}])
      await rejects(start({ serverMetadata }), /saved-revocations\.json.*Restore.*fleet revoke/);
  });
