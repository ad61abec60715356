/** What was answered is kept: the store's machine stopped at every single step, in memory. */
import { deepEqual, equal, ok, rejects } from "node:assert/strict";
import { test } from "node:test";
import { decodeWhole, newKey } from "../../../src/auth/index.ts";
import { encodeIndex } from "../../../src/service/store/store-index.ts";
import { accountJwt, crypto, openRegistry, system } from "./registry.ts";
import { MemoryDisk } from "./memory-disk.ts";
import { slowTest } from "../../support/slow.ts";

const ACCOUNTS = [1, 2].map(() => newKey(crypto, "account"));
const ROUNDS = 3;
/** So small that indexes are written in between. */
const CHECKPOINT = 2500;

const turn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

/** While it writes, others have their turn. */
class SlowDisk extends MemoryDisk {
  override async appendJournal(bytes: Uint8Array): Promise<void> {
    for (let i = 0; i < 3; i++) await turn();
    await super.appendJournal(bytes);
  }
}

/** Pushes to all accounts side by side until the disk stops; the words that were answered last. */
async function pushUntilCrash(disk: MemoryDisk): Promise<Map<string, number>> {
  const answered = new Map<string, number>();
  const { registry, store } = await openRegistry(disk, {}, CHECKPOINT);
  await Promise.all(
    ACCOUNTS.map(async (account) => {
      for (let round = 1; round <= ROUNDS; round++) {
        const nats = { description: String(round) };
        try {
          await registry.push(account.key, accountJwt(account, { nats }), "");
        } catch {
          return;
        }
        answered.set(account.key, round);
      }
    }),
  );
  await store.close().catch(() => undefined);
  return answered;
}

async function checkKept(disk: MemoryDisk, answered: ReadonlyMap<string, number>): Promise<void> {
  const { registry, store } = await openRegistry(disk);
  for (const { key } of ACCOUNTS) {
    const jwt = await registry.served(key);
    const least = answered.get(key) ?? 0;
    if (jwt === null) {
      equal(least, 0, "an answered push is lost");
      continue;
    }
    const decoded = decodeWhole(crypto, jwt);
    ok(decoded.ok);
    const round = Number(decoded.claims.nats["description"]);
    ok(round >= least && round <= least + 1, `round ${round} is served, ${least} was answered`);
    equal(store.row(key)?.signedAt, decoded.claims.issuedAt, "row and token are of one change");
  }
  // What is left is a store like any other.
  const [account = newKey(crypto, "account")] = ACCOUNTS;
  const nats = { description: "9" };
  await registry.push(account.key, accountJwt(account, { nats }), "");
  await store.close();
}

slowTest(
  "a push that was answered survives a crash at any step, whatever part of a write is left",
  async () => {
    const whole = new MemoryDisk();
    const all = await pushUntilCrash(whole);
    deepEqual([...all.values()], [ROUNDS, ROUNDS]);
    ok(whole.index !== null, "no index was written in between");
    for (let crashAt = 1; crashAt <= whole.steps; crashAt++) {
      for (const torn of [0, 0.6, 1]) {
        const disk = new MemoryDisk();
        Object.assign(disk, { crashAt, torn });
        const answered = await pushUntilCrash(disk);
        for (const lost of [false, true]) await checkKept(disk.afterCrash(lost), answered);
      }
    }
  },
);

test("a full disk refuses pushes, changes nothing, and is no reason to start again", async () => {
  const [account = newKey(crypto, "account")] = ACCOUNTS;
  const { registry, store, disk } = await openRegistry();
  await registry.push(account.key, accountJwt(account, { nats: { description: "1" } }), "");
  const before = await registry.served(account.key);
  for (const torn of [0, 0.5, 1]) {
    Object.assign(disk, { full: true, torn });
    const push = registry.push(
      account.key,
      accountJwt(account, { nats: { description: "2" } }),
      "",
    );
    await rejects(push, /nothing was changed/);
    equal(await registry.served(account.key), before);
  }
  disk.full = false;
  await registry.push(account.key, accountJwt(account, { nats: { description: "3" } }), "");
  await store.close();
  const again = await openRegistry(disk.afterCrash(false));
  equal(await again.registry.served(account.key), await registry.served(account.key));
});

test("a store closes without loss when its files can no longer be written", async () => {
  const disk = new MemoryDisk();
  const { registry, store } = await openRegistry(disk);
  const account = newKey(crypto, "account");
  await registry.push(account.key, accountJwt(account), "");
  const served = await registry.served(account.key);
  disk.crashAt = disk.steps;
  await store.close();
  equal(await (await openRegistry(disk.afterCrash(true))).registry.served(account.key), served);
});

test("an index is written also while changes come without a pause", async () => {
  const disk = new SlowDisk();
  const { registry, store } = await openRegistry(disk, {}, 10_000);
  const account = newKey(crypto, "account");
  const { row } = await registry.push(account.key, accountJwt(account), "");
  for (let i = 0; i < 1000 && disk.index === null; i++) {
    void store.commit({ at: 0, by: "operator", what: "plan", row });
    await turn();
  }
  ok(disk.index !== null);
  await store.close();
});

test("an index of many accounts is never in the memory as a whole", async () => {
  const { registry, store } = await openRegistry();
  const { row } = await registry.push(
    ACCOUNTS[0]?.key ?? "",
    accountJwt(ACCOUNTS[0] ?? system),
    "",
  );
  const rows = Array.from({ length: 1000 }, () => row);
  const parts: number[] = [];
  for await (const part of encodeIndex(rows, 0)) parts.push(part.length);
  ok(parts.length > 10 && Math.max(...parts) < 100_000, parts.join());
  await store.close();
});

slowTest("writing an index lets other disk operations run in between", async () => {
  const disk = new MemoryDisk();
  const { registry, store } = await openRegistry(disk, {}, 10_000_000);
  const synced: number[] = [];
  const sync = disk.syncAccounts.bind(disk);
  disk.syncAccounts = (some) => {
    synced.push(some.length);
    return sync(some);
  };
  const accounts = Array.from({ length: 100 }, () => newKey(crypto, "account"));
  for (const account of accounts) await registry.push(account.key, accountJwt(account), "");
  await store.checkpoint();
  ok(Math.max(...synced) < 50 && disk.index !== null, synced.join());
  equal(
    synced.reduce((left, right) => left + right, 0),
    100,
  );
  await store.close();
});

test("a removed journal is started again without losing accounts", async () => {
  const disk = new MemoryDisk();
  const answered = await pushUntilCrash(disk);
  disk.journal = new Uint8Array();
  const { registry } = await openRegistry(disk);
  const account = newKey(crypto, "account");
  await registry.push(account.key, accountJwt(account), "");
  const left = disk.afterCrash(true);
  ok((await (await openRegistry(left)).registry.served(account.key)) !== null);
  await checkKept(left, answered);
});

test("a damaged index costs time only, a damaged journal is never read past", async () => {
  const disk = new MemoryDisk();
  const answered = await pushUntilCrash(disk);
  const { index } = disk;
  ok(index !== null);
  index[40] = (index[40] ?? 0) ^ 1;
  await checkKept(disk.afterCrash(false), answered);
  const broken = disk.afterCrash(false);
  broken.journal[30] = (broken.journal[30] ?? 0) ^ 1;
  await rejects(openRegistry(broken), /the journal is damaged at byte 0/);
});
