/** A registry of accounts over a disk in memory, and the people who post to it. */
import { type Authenticator, credsAuthenticator } from "@nats-io/nats-core";
import { encodeJwt, newKey, type KeyPair, publicKeyClaim } from "../../../src/auth/index.ts";
import { wallTime, type WallTime } from "../../../src/core/index.ts";
import { NodeCrypto } from "../../../src/platform/crypto/crypto.ts";
import { ServiceAccounts, type AccountsSettings } from "../../../src/service/accounts.ts";
import { AccountStore } from "../../../src/service/store/account-store.ts";
import { credsText } from "../../../src/auth/keys/creds-text.ts";
import { BackgroundPacer } from "../../../src/service/background-pacer.ts";
import { DEFAULT_PLANS } from "../../../src/service/plans/plan.ts";
import { MemoryDisk } from "./memory-disk.ts";

/** A clock that tests move. */
export class TestCrypto extends NodeCrypto {
  time = Date.UTC(2026, 11, 17, 12);

  override now(): WallTime {
    return wallTime(this.time);
  }

  override elapsed(): number {
    return this.time;
  }

  get seconds(): number {
    return Math.floor(this.time / 1000);
  }
}

export const crypto = new TestCrypto();
export const operator: KeyPair = newKey(crypto, "operator");
export const signing: KeyPair = newKey(crypto, "operator");
export const system: KeyPair = newKey(crypto, "account");

const SETTINGS: AccountsSettings = {
  signer: signing,
  operators: [operator.key, signing.key],
  systemAccount: system.key,
  plans: DEFAULT_PLANS,
  newAccounts: { perAddress: 1000, every: 3_600_000 },
};

export interface Opened {
  readonly registry: ServiceAccounts;
  readonly store: AccountStore;
  readonly disk: MemoryDisk;
  /** Accounts that the servers were told of, in order. */
  readonly published: string[];
  readonly lines: string[];
}

export async function openRegistry(
  disk = new MemoryDisk(),
  settings: Partial<AccountsSettings> = {},
  checkpointBytes = 16_000_000,
  journalADay = 64_000_000,
): Promise<Opened> {
  const published: string[] = [];
  const lines: string[] = [];
  const log = (_level: string, text: string): void => void lines.push(text);
  const store = await AccountStore.open({ disk, log, checkpointBytes });
  const publish = async (account: string): Promise<boolean> => {
    published.push(account);
    return true;
  };
  const registry = new ServiceAccounts(
    { ...SETTINGS, ...settings },
    {
      store,
      crypto,
      log,
      pace: new BackgroundPacer(),
      journalADay,
      publish,
    },
  );
  return { registry, store, disk, published, lines };
}

export interface Claims {
  readonly name?: string;
  readonly iat?: number;
  readonly exp?: number;
  readonly sub?: string;
  readonly nats?: Readonly<Record<string, unknown>>;
}

const UNLIMITED = { subs: -1, data: -1, payload: -1, imports: -1, exports: -1, conn: -1, leaf: -1 };

/** An account's token as nsc writes it, signed by the account or by another key. */
export function accountJwt(account: KeyPair, claims: Claims = {}, by: KeyPair = account): string {
  const { name = "A", iat = crypto.seconds, exp, sub = account.key, nats = {} } = claims;
  const limits = { ...UNLIMITED, wildcards: true };
  return encodeJwt(crypto, by.seed, by.key, {
    iat,
    name,
    sub,
    ...(exp !== undefined && { exp }),
    nats: { ...publicKeyClaim(account), limits, type: "account", version: 2, ...nats },
  });
}

/** A new user of an account, as clients log in. */
export function userOf(account: KeyPair): Authenticator {
  const user = newKey(crypto, "user");
  const nats = { subs: -1, data: -1, payload: -1, type: "user", version: 2 };
  const claims = { iat: Math.floor(Date.now() / 1000), name: "u", sub: user.key, nats };
  const creds = credsText(encodeJwt(crypto, account.seed, account.key, claims), user.seed);
  return credsAuthenticator(new TextEncoder().encode(creds));
}
