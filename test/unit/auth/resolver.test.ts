import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { finish } from "../../../src/core/contract/task.ts";
import {
  ClaimsService,
  JwtStore,
  LookupAnswers,
  OperatorAccounts,
  StoreResolver,
  UrlResolver,
  decodeAs,
  fetchAccount,
  readOperator,
  trustedKeys,
  type AccountResolver,
  type Fetched,
  type JwtStoreOptions,
  type RemoteLookup,
} from "../../../src/auth/index.ts";
import { Key, NOW, TestCrypto, login, outcome, recorder } from "./fixtures.ts";
import { Files } from "./jwt-files.ts";
import {
  SECONDS,
  TestOperator,
  accountToken,
  operatorToken,
  proof,
  token,
  userToken,
  TEMPLATES,
} from "./tokens.ts";

const operator = new Key("operator");
const FULL: JwtStoreOptions = { limit: -1, evict: false, deleting: "rename", ttl: 0 };

function store(options: Partial<JwtStoreOptions> = {}, files = new Files()) {
  const crypto = new TestCrypto();
  const events: string[] = [];
  const jwts = new JwtStore({ ...FULL, ...options }, files, crypto, {
    changed: (account) => events.push(`changed ${account}`),
    deleted: (account) => events.push(`deleted ${account}`),
  });
  return { crypto, events, files, jwts };
}

function account(top: object = {}, key = new Key("account")): [string, string] {
  return [key.public, accountToken(operator, key.public, {}, { ...top })];
}

describe("the store of tokens", () => {
  test("a preload waits for no sync, and repairs the empty file that a power cut leaves", () => {
    const key = new Key("account");
    const [name, jwt] = account({ iat: SECONDS - 10 }, key);
    const { jwts, files } = store();
    jwts.saveIfNewer(name, jwt, "preload");
    files.files.set(name, "");
    const restarted = store({}, files).jwts;
    restarted.saveIfNewer(name, jwt, "preload");
    assert.equal(restarted.load(name), jwt);
    restarted.saveIfNewer(...account({ iat: SECONDS }, key));
    assert.deepEqual(files.syncs, ["never", "later", "now"]);
  });

  test("keeps, replaces and finds tokens, and tells of changes", () => {
    const { jwts, events, files } = store();
    const [a, jwt] = account();
    assert.equal(jwts.load(a), null);
    assert.equal(jwts.save(a, jwt), null);
    assert.equal(jwts.save(a, jwt), null);
    assert.deepEqual([jwts.load(a), files.read(a), events], [jwt, jwt, [`changed ${a}`]]);
    assert.equal(jwts.save("../../etc/passwd", jwt), "invalid public key");
    assert.equal(jwts.save(a, ""), "invalid JWT");
    files.full = true;
    assert.equal(jwts.save(...account()), "no space left on device");
    assert.equal(jwts.size, 1);
  });

  test("starts with what lies in the directory", () => {
    const files = new Files();
    const [a, jwt] = account();
    files.write(a, jwt);
    files.write("README", "x");
    const { jwts } = store({}, files);
    assert.deepEqual([jwts.size, [...jwts.pack()]], [1, [`${a}|${jwt}`]]);
  });

  test("takes a newer token only", () => {
    const { jwts } = store();
    const key = new Key("account");
    const at = (iat: number, jti: string): string => account({ iat, jti }, key)[1];
    const a = key.public;
    assert.equal(jwts.saveIfNewer(a, at(10, "1")), null);
    assert.equal(jwts.saveIfNewer(a, at(9, "2")), null);
    assert.equal(jwts.load(a), at(10, "1"));
    assert.equal(jwts.saveIfNewer(a, at(11, "3")), null);
    assert.equal(jwts.load(a), at(11, "3"));
    assert.equal(
      jwts.saveIfNewer(a, account({ iat: 12, jti: "4" })[1]),
      "jwt subject nkey and provided nkey do not match",
    );
    assert.equal(jwts.saveIfNewer(a, "junk"), "expected 3 chunks");
  });

  test("at its limit a store refuses new JWTs or evicts the least used", () => {
    const full = store({ limit: 1 }).jwts;
    const [first, second, third] = [account(), account(), account()];
    assert.equal(full.save(...first), null);
    assert.equal(full.save(...second), "jwt store is full");
    assert.equal(full.save(first[0], account({ jti: "Y" }, undefined)[1]), null);
    const cache = store({ limit: 2, evict: true });
    cache.jwts.save(...first);
    cache.jwts.save(...second);
    cache.jwts.load(first[0]);
    assert.equal(cache.jwts.save(...third), null);
    assert.deepEqual(cache.files.list(), [first[0], third[0]]);
  });

  test("drops tokens that expired, or that nobody used for the ttl", () => {
    const full = store();
    full.jwts.save(...account({ exp: SECONDS + 10 }));
    full.jwts.save(...account());
    full.crypto.time += 11_000;
    full.jwts.expire();
    assert.equal(full.jwts.size, 1);
    const cache = store({ ttl: 1000, evict: true });
    const [a, b] = [account(), account()];
    cache.jwts.save(...a);
    cache.jwts.save(...b);
    cache.crypto.time += 900;
    cache.jwts.load(a[0]);
    cache.crypto.time += 200;
    cache.jwts.expire();
    assert.deepEqual(cache.files.list(), [a[0]]);
  });

  test("a temporarily wrong clock deletes no JWT", () => {
    const { jwts, crypto } = store({ limit: 2 });
    const DAY = 86_400_000;
    let elapsed = crypto.elapsed();
    crypto.elapsed = (): number => elapsed;
    const sizeAfter = (set: number, run: number): number => {
      crypto.time += set + run;
      elapsed += run;
      jwts.expire();
      return jwts.size;
    };
    jwts.save(...account({ exp: SECONDS + 3600 }));
    assert.deepEqual(
      [sizeAfter(7 * DAY, 0), sizeAfter(0, 60_000), sizeAfter(-7 * DAY, 0)],
      [1, 1, 1],
    );
    // The machine slept, and its clock is right.
    assert.deepEqual([sizeAfter(7 * DAY, 0), sizeAfter(0, DAY + 1)], [1, 0]);
    const [key, jwt] = account({ exp: SECONDS + 9 * 86_400 });
    jwts.save(key, jwt);
    // Other servers may have a newer one, and are asked only for what is not here.
    assert.deepEqual([sizeAfter(7 * DAY, 0), jwts.lookUp(key)], [1, null]);
    // An older one that is pushed is still compared with it.
    assert.equal(jwts.load(key), jwt);
    crypto.time -= 7 * DAY;
    assert.equal(jwts.lookUp(key), jwt);
    assert.deepEqual(
      [jwts.save(...account()), jwts.save(...account()), jwts.size],
      [null, null, 3],
    );
  });

  test("a full store still replaces an existing JWT", () => {
    const { jwts } = store({ limit: 1 });
    const key = new Key("account");
    jwts.save(...account({ exp: SECONDS - 10 }, key));
    jwts.expire();
    assert.deepEqual([jwts.save(...account()), jwts.size], [null, 2]);
    const [name, renewed] = account({}, key);
    assert.deepEqual([jwts.save(name, renewed), jwts.load(name)], [null, renewed]);
    assert.equal(jwts.save(...account()), "jwt store is full");
  });

  for (const evict of [false, true]) {
    test(`expired files do not count towards the limit of a ${evict ? "cache" : "full"} store`, () => {
      const files = new Files();
      const valid = [account(), account(), account()] as const;
      files.write(...valid[0]);
      for (let i = 0; i < 5; i++) files.write(...account({ exp: SECONDS - 10 }));
      const { jwts } = store({ limit: 3, evict }, files);
      assert.equal(jwts.save(...valid[1]), null);
      finish(jwts.reload());
      assert.equal(jwts.save(...valid[2]), null);
      for (const [name, jwt] of valid) assert.equal(jwts.lookUp(name), jwt);
      // Nor does dropping them make room.
      jwts.save(...account());
      assert.equal(files.list().length, 8);
    });
  }

  test("a file that can be neither read nor removed keeps no other from expiring, or from a pack", (t) => {
    const files = new Files();
    const { jwts, crypto } = store({}, files);
    const [bad, good] = [account({ exp: SECONDS + 10 }), account()];
    for (const one of [bad, account({ exp: SECONDS + 10 }), good]) jwts.save(...one);
    for (const call of ["read", "remove"] as const) {
      const usual = files[call].bind(files);
      t.mock.method(files, call, (name: string) => {
        if (name === bad[0]) throw new Error("is a directory");
        return usual(name);
      });
    }
    crypto.time = NOW + 20_000;
    assert.deepEqual([...jwts.pack()], [good.join("|")]);
    assert.equal(jwts.merge(bad.join("|")), "is a directory");
    assert.equal(jwts.load(bad[0]), null);
    jwts.expire();
    assert.deepEqual([jwts.size, files.list()], [1, [bad[0], good[0]]]);
  });

  test("a cache evicts in slices after its limit is lowered", () => {
    const { jwts } = store({ limit: 100, evict: true });
    for (let i = 0; i < 100; i++) jwts.save(...account());
    const lowering = jwts.setLimit(2);
    jwts.save(...account());
    assert.equal(jwts.size, 37);
    finish(jwts.reload());
    assert.equal(jwts.size, 37, "a reload by itself deletes nothing");
    assert.deepEqual([[...lowering].length, jwts.size], [35, 2]);
  });

  test("setting the machine's clock uses up no ttl", () => {
    const cache = store({ ttl: 1000, evict: true });
    cache.crypto.elapsed = (): number => 0;
    cache.jwts.save(...account());
    cache.crypto.time += 86_400_000;
    cache.jwts.expire();
    assert.equal(cache.jwts.size, 1);
  });

  test("equal stores have equal hashes, and merging makes them equal", () => {
    const [one, two] = [store().jwts, store().jwts];
    const [a, b] = [account(), account()];
    one.save(...a);
    one.save(...b);
    two.save(...b);
    assert.notDeepEqual(one.hash(), two.hash());
    assert.equal(two.merge([...one.pack()].join("\n")), null);
    assert.deepEqual(one.hash(), two.hash());
    assert.match(two.merge("x") ?? "", /didn't contain 2 entries/);
    assert.match(two.merge("x|y") ?? "", /not a valid public account key/);
  });

  test("a store deletes according to its delete mode", () => {
    const [a, jwt] = account();
    const rename = store();
    rename.jwts.save(a, jwt);
    assert.equal(rename.jwts.delete(a), null);
    assert.deepEqual([rename.files.aside.get(a), rename.events.at(-1)], [jwt, `deleted ${a}`]);
    const no = store({ deleting: "no" });
    assert.equal(no.jwts.delete(a), "store is not set up to for delete");
  });

  test("a file that cannot be read keeps no other from being read again", (t) => {
    const { jwts, files, events } = store();
    const [bad, good] = [account(), account()];
    for (const one of [bad, good]) files.write(...one);
    t.mock.method(files, "read", (name: string) =>
      name === bad[0] ? assert.fail("EACCES") : good[1],
    );
    finish(jwts.reload((name, fault) => events.push(`${fault} ${name}`)));
    assert.deepEqual(events, [`EACCES ${bad[0]}`, `changed ${good[0]}`]);
  });

  test("reads the directory again", () => {
    const { jwts, files, events } = store();
    const key = new Key("account");
    jwts.save(...account({}, key));
    files.write(...account({ jti: "new" }, key));
    finish(jwts.reload());
    assert.equal(events.length, 2);
    assert.equal(jwts.size, 1);
  });
});

describe("resolvers", () => {
  test("only valid keys are ever fetched", () => {
    const never: AccountResolver = {
      kind: "memory",
      fetch: () => assert.fail("fetched"),
      store: () => null,
    };
    const answer = fetchAccount(never, "../x", () => undefined);
    assert.deepEqual(answer, { ok: false, error: "will only fetch valid account keys" });
  });

  test("a URL is asked with the key at its end", () => {
    const asked: string[] = [];
    const resolver = new UrlResolver("http://u:p@h/jwt", (url, done) => {
      asked.push(url);
      done(url.endsWith("Y") ? { body: "J" } : { reason: "404 Not Found" });
    });
    const got: Fetched[] = [];
    resolver.fetch("Y", (f) => got.push(f));
    resolver.fetch("N", (f) => got.push(f));
    resolver.probe((error) =>
      assert.equal(error, 'could not fetch <"http://u:xxxxx@h/jwt/">: 404 Not Found'),
    );
    assert.deepEqual(asked, ["http://u:p@h/jwt/Y", "http://u:p@h/jwt/N", "http://u:p@h/jwt/"]);
    assert.deepEqual(got, [
      { ok: true, jwt: "J" },
      { ok: false, error: 'could not fetch <"http://u:xxxxx@h/jwt/N">: 404 Not Found' },
    ]);
  });

  test("a missing JWT is requested from other servers and stored", async () => {
    const [a, jwt] = account();
    const { jwts } = store();
    const remote: RemoteLookup = (_key, later) => setImmediate(() => later({ ok: true, jwt }));
    const resolver = new StoreResolver("full", jwts, remote);
    const fetched = await new Promise<Fetched>((resolve) => resolver.fetch(a, resolve));
    assert.deepEqual(fetched, { ok: true, jwt });
    assert.deepEqual(
      resolver.fetch(a, () => undefined),
      { ok: true, jwt },
    );
  });

  test("another server's older JWT does not replace one that only appears expired", async () => {
    const key = new Key("account");
    const [name, newer] = account({ iat: SECONDS, exp: SECONDS + 3600 }, key);
    const [, jwt] = account({ iat: SECONDS - 10 }, key);
    const { jwts, crypto } = store();
    crypto.elapsed = (): number => 0;
    jwts.save(name, newer);
    crypto.time += 7_200_000;
    jwts.expire();
    const remote: RemoteLookup = (_key, later) => setImmediate(() => later({ ok: true, jwt }));
    const resolver = new StoreResolver("full", jwts, remote);
    assert.equal(jwts.lookUp(name), null);
    const fetched = await new Promise<Fetched>((resolve) => resolver.fetch(name, resolve));
    assert.deepEqual(fetched, { ok: true, jwt: newer });
  });

  test("an older JWT does not replace one in use whose file is missing, by lookup or merge", () => {
    const key = new Key("account");
    const [name, newer] = account({ iat: SECONDS }, key);
    const [, jwt] = account({ iat: SECONDS - 10 }, key);
    const files = new Files();
    const events = { changed: (): void => {}, deleted: (): void => {}, inUse: () => newer };
    const jwts = new JwtStore(store().jwts.options, files, new TestCrypto(), events);
    const found: Fetched[] = [];
    const remote: RemoteLookup = (_key, later) => later({ ok: true, jwt });
    new StoreResolver("cache", jwts, remote).fetch(name, (one) => void found.push(one));
    assert.deepEqual(found, [{ ok: true, jwt: newer }]);
    assert.deepEqual([jwts.merge(`${name}|${jwt}`), files.list()], [null, []]);
    assert.deepEqual([jwts.merge(`${name}|${newer}`), files.read(name)], [null, newer]);
  });

  for (const deleting of ["rename", "remove"] as const)
    test(`an account in use is deleted also if its file has gone: ${deleting}`, () => {
      const [name, jwt] = account();
      const [files, deleted] = [new Files(), [] as string[]];
      const events = {
        changed: (): void => {},
        deleted: (key: string) => void deleted.push(key),
        inUse: () => jwt,
      };
      const jwts = new JwtStore(store({ deleting }).jwts.options, files, new TestCrypto(), events);
      assert.deepEqual([jwts.delete(name), deleted], [null, [name]]);
    });

  test("empty answers count when all servers gave one", () => {
    const none = new LookupAnswers(2);
    assert.equal(none.take(""), null);
    assert.deepEqual(none.take(""), { ok: false, error: "account jwt not found" });
    const some = new LookupAnswers(2);
    assert.equal(some.take(""), null);
    assert.deepEqual(some.take("J"), { ok: true, jwt: "J" });
  });

  test("logins wait together for one fetch", async () => {
    let fetches = 0;
    const waiting: ((f: Fetched) => void)[] = [];
    const slow: AccountResolver = {
      kind: "url",
      fetch: (_key, later) => {
        fetches++;
        waiting.push(later);
        return null;
      },
      store: () => null,
    };
    const o = new TestOperator({}, {}, slow);
    const a = new Key("account");
    const user = new Key("user");
    const request = login(proof(userToken(a, user.public), user));
    const both = [outcome(o.auth, request), outcome(o.auth, request)];
    setImmediate(() => {
      for (const later of waiting) later({ ok: true, jwt: accountToken(o.key, a.public) });
    });
    assert.deepEqual(await Promise.all(both), [a.public, a.public]);
    assert.equal(fetches, 1);
  });
});

describe("the claims services", () => {
  const system = new Key("account");

  function service(kind: "full" | "cache" | "memory", strict = false) {
    const { crypto, files, jwts } = store(kind === "cache" ? { evict: true } : {});
    const memory: AccountResolver = {
      kind: "memory",
      fetch: () => ({ ok: false, error: "account missing" }),
      store: () => null,
    };
    const resolver = kind === "memory" ? memory : new StoreResolver(kind, jwts, () => undefined);
    const decoded = decodeAs(
      crypto,
      operatorToken(operator, { strict_signing_key_usage: strict }),
      readOperator,
    );
    assert.ok(decoded.ok);
    const { lines, log } = recorder();
    const trust = { trustedKeys: trustedKeys([decoded.claims]), strictKeys: [] };
    const accounts = new OperatorAccounts(
      resolver,
      trust,
      { crypto, log, templates: TEMPLATES },
      () => undefined,
    );
    const options = {
      operator: decoded.claims,
      systemAccount: system.public,
      serverInfo: () => ({ id: "N" }),
    };
    const claims = new ClaimsService(options, accounts, crypto, log);
    const ask = (subject: string, payload: string | Uint8Array = ""): string[] => [
      ...claims.handle(subject, typeof payload === "string" ? Buffer.from(payload) : payload),
    ];
    return { accounts, ask, claims, crypto, files, jwts, lines };
  }

  const server = { id: "N" };
  const answer = (text: string | undefined): unknown => JSON.parse(text ?? "null");

  test("a full resolver stores what is pushed, and lists and returns it", () => {
    const { ask, files } = service("full");
    const [a, jwt] = account();
    const [reply] = ask("$SYS.REQ.CLAIMS.UPDATE", jwt);
    assert.equal(
      reply,
      JSON.stringify({ server, data: { account: a, code: 200, message: "jwt updated" } }),
    );
    assert.deepEqual(files.list(), [a]);
    assert.deepEqual(ask(`$SYS.REQ.ACCOUNT.${a}.CLAIMS.LOOKUP`), [jwt]);
    assert.deepEqual(ask(`$SYS.REQ.ACCOUNT.${system.public}.CLAIMS.LOOKUP`), [""]);
    assert.deepEqual(ask("$SYS.REQ.ACCOUNT.x.CLAIMS.LOOKUP"), []);
    assert.deepEqual(ask("$SYS.REQ.CLAIMS.LIST"), [JSON.stringify({ data: [a], server })]);
    assert.deepEqual(ask("$SYS.REQ.SOMETHING"), []);
  });

  test("invalid pushes are refused with code 500", () => {
    const { ask, jwts, lines } = service("full", true);
    const [a, jwt] = account();
    const failure = (named: string, description: string): unknown => ({
      server,
      error: { account: named, code: 500, description },
    });
    const rows: [string, string, unknown][] = [
      [
        "$SYS.REQ.CLAIMS.UPDATE",
        "junk",
        failure("n/a", "jwt update resulted in error - expected 3 chunks"),
      ],
      [
        "$SYS.REQ.CLAIMS.UPDATE",
        userToken(new Key("account"), "U"),
        failure("n/a", "jwt update resulted in error - not account claim"),
      ],
      [
        `$SYS.ACCOUNT.${system.public}.CLAIMS.UPDATE`,
        jwt,
        failure(system.public, "jwt update resulted in error - subject does not match jwt content"),
      ],
      [
        "$SYS.REQ.CLAIMS.UPDATE",
        jwt,
        failure(a, "jwt update resulted in error - account JWT issuer is not trusted"),
      ],
    ];
    const invalid = accountToken(operator, a, { exports: [{ subject: "a" }] });
    assert.match(
      JSON.stringify(service("full").ask("$SYS.REQ.CLAIMS.UPDATE", invalid)),
      /jwt validation failed - validation errors: \[invalid export type/,
    );
    for (const [subject, payload, expected] of rows) {
      assert.deepEqual(answer(ask(subject, payload)[0]), expected);
    }
    assert.equal(jwts.size, 0);
    assert.ok(lines.includes("error jwt update resulted in error - n/a - expected 3 chunks"));
  });

  test("packs are exchanged by hash", () => {
    const { ask, jwts } = service("full");
    const [a, jwt] = account();
    jwts.save(a, jwt);
    assert.deepEqual(ask("$SYS.REQ.CLAIMS.PACK", jwts.hash()), [""]);
    assert.deepEqual(ask("$SYS.REQ.CLAIMS.PACK", new Uint8Array(32)), [`${a}|${jwt}`, ""]);
    assert.deepEqual(ask("$SYS.REQ.CLAIMS.PACK", "x"), [`${a}|${jwt}`, ""]);
  });

  test("a delete request must be signed by the operator", () => {
    const { ask, jwts } = service("full");
    const [a, jwt] = account();
    jwts.save(a, jwt);
    const failed = (by: string, cause: string): unknown => ({
      server,
      error: { code: 500, description: `delete accounts request by ${by} failed - ${cause}` },
    });
    const stranger = new Key("operator");
    const asks = (signer: Key, accounts: unknown): unknown =>
      answer(ask("$SYS.REQ.CLAIMS.DELETE", token(signer, signer.public, { accounts }))[0]);
    assert.deepEqual(asks(stranger, [a]), failed(stranger.public, "not trusted"));
    assert.deepEqual(asks(operator, "x"), failed(operator.public, "malformed request"));
    assert.deepEqual(
      asks(operator, [system.public]),
      failed(operator.public, "not allowed to delete system account"),
    );
    assert.deepEqual(
      answer(ask("$SYS.REQ.CLAIMS.DELETE", "x")[0]),
      failed("", "expected 3 chunks"),
    );
    assert.equal(jwts.size, 1);
    assert.deepEqual(asks(operator, [a]), {
      server,
      data: { code: 200, message: "deleted 1 accounts" },
    });
    assert.equal(jwts.size, 0);
  });

  test("a cache and a memory resolver update loaded accounts only", () => {
    for (const [kind, words] of [
      ["cache", "jwt update cache skipped"],
      ["memory", "jwt update skipped"],
    ] as const) {
      const { ask } = service(kind);
      const [a, jwt] = account();
      assert.deepEqual(answer(ask(`$SYS.REQ.ACCOUNT.${a}.CLAIMS.UPDATE`, jwt)[0]), {
        server,
        data: { account: a, code: 200, message: words },
      });
    }
    assert.deepEqual(service("memory").ask("$SYS.REQ.CLAIMS.UPDATE", account()[1]), []);
  });

  test("tokens that are of no use are refused, and the stored one stays", () => {
    const { accounts, ask, jwts } = service("full");
    const key = new Key("account");
    const [a, jwt] = account({}, key);
    jwts.save(a, jwt);
    assert.ok(accounts.lookup(a, () => undefined, { failed: assert.fail })?.ok);
    const rows: [string, string][] = [
      [account({ exp: SECONDS - 1 }, key)[1], "account validation failed"],
      [accountToken(new Key("operator"), a), "account JWT issuer is not trusted"],
      [
        account({ iat: SECONDS - 1 }, key)[1],
        "jwt is older than the stored jwt, it must be re-issued",
      ],
    ];
    for (const [pushed, reason] of rows) {
      const description = `jwt update resulted in error - ${reason}`;
      assert.deepEqual(answer(ask("$SYS.REQ.CLAIMS.UPDATE", pushed)[0]), {
        server,
        error: { account: a, code: 500, description },
      });
    }
    assert.equal(jwts.load(a), jwt);
  });

  test("subscriptions depend on the resolver", () => {
    const subjects = (kind: "full" | "cache" | "memory"): number =>
      service(kind).claims.subscriptions().length;
    assert.deepEqual([subjects("memory"), subjects("cache"), subjects("full")], [2, 5, 7]);
    const pack = service("full").claims.subscriptions().at(-1);
    assert.deepEqual(pack, { subject: "$SYS.REQ.CLAIMS.PACK", queue: "responder" });
    assert.equal(NOW % 1000, 0);
  });
});
