/** The service killed while people push to it, again and again. */
import { equal, ok } from "node:assert/strict";
import { availableParallelism } from "node:os";
import { join } from "node:path";
import { type TestContext } from "node:test";
import { decodeWhole, newKey, type KeyPair } from "../../../src/auth/index.ts";
import { NodeCrypto } from "../../../src/platform/crypto/crypto.ts";
import { accountJwt } from "./registry.ts";
import { Person, TestService } from "./rig.ts";
import { reservePorts } from "../../support/ports.ts";
import { slowTest } from "../../support/slow.ts";
import { Random } from "../../../src/testing/index.ts";
import { FIRST_SEED, scaled } from "../../support/seeds.ts";

const random = new Random(FIRST_SEED);
const KILLS = scaled(2);
/** Services side by side, each with a folder and accounts of its own: one waits while others work. */
const SERVICES = Math.min(KILLS, availableParallelism() + 1);
const ACCOUNTS = 6;
/** Every hundredth kill is told of, where there are that many. */
const TELL_EVERY = 100;
/** Pushes that are answered before the kill, and how long it then comes later: both at most. */
const ANSWERS = 12;
const MILLISECONDS = 20;
/** On a busy machine a connection that is kept may end, as idle, while the next request is on its way. */
const ALONE = { connection: "close" };

const crypto = new NodeCrypto();

async function push(url: string, account: KeyPair, description: string): Promise<number> {
  const iat = Math.floor(Date.now() / 1000);
  const body = accountJwt(account, { name: "A", iat, nats: { description } });
  const request = { method: "POST", body, headers: ALONE };
  return (await fetch(`${url}/jwt/v1/accounts/${account.key}`, request)).status;
}

/** The number that the served token carries; 0 without a token. */
async function servedRound(url: string, { key }: KeyPair): Promise<number> {
  const answer = await fetch(`${url}/jwt/v1/accounts/${key}`, { headers: ALONE });
  if (answer.status === 404) return 0;
  const decoded = decodeWhole(crypto, await answer.text());
  ok(decoded.ok, "what is served is a whole token");
  return Number(decoded.claims.nats["description"]);
}

/** A folder whose service is killed and started again, and what its accounts were answered. */
class Victim {
  readonly #t: TestContext;
  readonly #dir: string;
  /** The number in the last token of each account that was answered with 200. */
  readonly #answered = new Map(
    Array.from({ length: ACCOUNTS }, () => [newKey(crypto, "account"), 0]),
  );

  private constructor(t: TestContext, dir: string) {
    this.#t = t;
    this.#dir = dir;
  }

  static async make(t: TestContext, [nats, leafnodes, http]: number[]): Promise<Victim> {
    const person = new Person();
    await person.frond(`service init ngs --nats ${nats} --leafnodes ${leafnodes} --http ${http}`);
    return new Victim(t, join(person.home, "ngs"));
  }

  get pushes(): number {
    return [...this.#answered.values()].reduce((left, right) => left + right, 0);
  }

  /** Starts the service, and finds all that was answered. */
  async start(): Promise<TestService> {
    const service = await TestService.start(this.#t, this.#dir);
    const url = await service.url();
    await Promise.all(
      [...this.#answered].map(async ([account, least]) => {
        const round = await servedRound(url, account);
        // The push that was under way may have been stored without an answer.
        ok(round === least || round === least + 1, `${round} is served, ${least} was answered`);
        this.#answered.set(account, round);
      }),
    );
    return service;
  }

  /** Pushes to all accounts side by side until the service is killed. */
  async pushUntilKilled(service: TestService): Promise<void> {
    const url = await service.url();
    let left = Math.floor(random.next() * ANSWERS);
    await Promise.all(
      [...this.#answered].map(async ([account, before]) => {
        for (let round = before + 1; ;) {
          // Whatever ends the request before its answer is there: the service was killed.
          const status = await push(url, account, String(round)).catch(() => null);
          if (status === null) return;
          // The machine stood still for longer than the service waits for a request.
          if (status === 408) continue;
          equal(status, 200);
          this.#answered.set(account, round++);
          // The others are anywhere in their pushes then, and this one in its next.
          if (left-- === 0) {
            setTimeout(() => service.child.kill("SIGKILL"), random.next() * MILLISECONDS);
          }
        }
      }),
    );
    await service.ended();
  }
}

slowTest(`a push that was answered survives kill -9 (${KILLS} times)`, async (t) => {
  const ports = await reservePorts(3 * SERVICES);
  const victims = await Promise.all(
    Array.from({ length: SERVICES }, () => Victim.make(t, ports.splice(0, 3))),
  );
  const pushes = (): number => victims.reduce((sum, victim) => sum + victim.pushes, 0);
  let kills = 0;
  await Promise.all(
    victims.map(async (victim) => {
      while (kills < KILLS) {
        const kill = ++kills;
        await victim.pushUntilKilled(await victim.start());
        if (kill % TELL_EVERY === 0) t.diagnostic(`${kill} kills, ${pushes()} pushes answered`);
      }
      await (await victim.start()).stop();
      ok(victim.pushes > 0);
    }),
  );
});
