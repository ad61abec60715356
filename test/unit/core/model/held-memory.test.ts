/** Caches, logins and pending requests retain no more heap than they are charged for. */
import assert from "node:assert/strict";
import {
  type AcceptedUser,
  type AuthRequest,
  defineAccounts,
  emptySpec,
  type Link,
} from "../../../../src/core/index.ts";
import type { LatencySpec } from "../../../../src/core/model/account/exports.ts";
import { SubjectFilter } from "../../../../src/core/model/link/permissions.ts";
import { Sublist } from "../../../../src/core/subject/sublist.ts";
import {
  acceptedUser,
  TableAuthenticator,
  type TestUser,
} from "../../../../src/testing/fixtures.ts";
import { held } from "../heap.ts";
import { PLACE, Rig } from "../rig.ts";
import { type Latin1 } from "../../../../src/core/bytes/ascii.ts";
import { slowTest } from "../../../support/slow.ts";
import { client, LIMIT, LONG, MB } from "./memory-fixtures.ts";

const tags = (count: number): string[] => Array.from({ length: count }, (_, i) => `t${i}`);

/** Everybody is let into account A, with what `own` makes anew for each login, as tokens do. */
function admit(rig: Rig, own: () => Partial<AcceptedUser>): void {
  rig.engine.authenticator = Object.assign(new TableAuthenticator({ a: { account: "A" } }), {
    authenticate: () => ({ ...acceptedUser("a", { account: "A" }), ...own() }),
  });
}

/** Requests that nobody answers, from somebody with a long name. */
function ask(rig: Rig, latency: LatencySpec, count: number, header: string): void {
  const offer = { subject: "svc", responseType: "singleton", threshold: 120_000 } as const;
  const exports = [{ ...offer, latency, allowTrace: false }];
  const names = { account: "S", subject: "svc", to: "svc" };
  const imports = [{ kind: "service", ...names, share: true }] as const;
  defineAccounts(rig.engine, [
    { ...emptySpec("S"), exports },
    { ...emptySpec("A"), imports },
  ]);
  client(rig, "s", "", "SUB svc 1\r\n");
  const asking = client(rig, "a", LONG, "SUB box.> 1\r\n");
  for (let i = 0; i < count; i++) {
    rig.send(asking, `HPUB svc box.${i} ${header.length} ${header.length}\r\n${header}\r\n`);
    rig.written.clear();
  }
}

const FLOODS: Readonly<Record<string, (rig: Rig) => void>> = {
  "connections that subscribed to a pattern and left": (rig) => {
    for (let i = 0; i < 4000; i++) {
      const link = client(rig, "a", LONG, `SUB w.${i}.* 1\r\nPUB w.${i}.x 0\r\n\r\n`);
      rig.engine.closed(link.id, "Client Closed", rig.now);
    }
  },
  "connections that left somebody alone with a pattern": (rig) => {
    const patterns = Array.from({ length: 200 }, (_, i) => `SUB w.${i}.* ${i}\r\n`);
    const stays = client(rig, "a", "", patterns.join(""));
    for (let i = 0; i < patterns.length; i++) {
      const others = Array.from({ length: 16 }, () => client(rig, "a", LONG, `SUB w.${i}.* 1\r\n`));
      rig.send(stays, `PUB w.${i}.x 0\r\n\r\n`);
      for (const link of others) rig.engine.closed(link.id, "Client Closed", rig.now);
    }
  },
  "interest with a long key that a leaf took back": (rig) => {
    const link = rig.engine.open("leaf", PLACE, rig.now);
    rig.send(link, 'CONNECT {"user":"a"}\r\n');
    const key = `w.*${" ".repeat(60_000)}q`;
    for (let i = 0; i < 400; i++)
      rig.send(link, `LS+ ${key} 1\r\nLMSG w.${i} 0\r\n\r\nLS- ${key}\r\n`);
  },
  "leaf nodes with a long CONNECT that wanted a pattern and left": (rig) => {
    const connect = `CONNECT {"user":"a","domain":"${"d".repeat(60_000)}"}\r\n`;
    for (let i = 0; i < 400; i++) {
      const link = rig.engine.open("leaf", PLACE, rig.now);
      rig.send(link, `${connect}LS+ w.*\r\nLMSG w.${i} 0\r\n\r\n`);
      rig.engine.closed(link.id, "Client Closed", rig.now);
      rig.log.length = 0;
    }
  },
  "leaf nodes that sent a long error, wanted a pattern and left": (rig) => {
    for (let i = 0; i < 100; i++) {
      const link = rig.engine.open("leaf", PLACE, rig.now);
      const error = `-ERR ${"\u0001".repeat(60_000)}\r\n`;
      rig.send(link, `CONNECT {"user":"a"}\r\n${error}LS+ w.*\r\nLMSG w.${i} 0\r\n\r\n`);
      rig.engine.closed(link.id, "Client Closed", rig.now);
      rig.log.length = 0;
    }
  },
  "leaf nodes that took a pattern back, grew and left": (rig) => {
    const long = "z".repeat(12_000);
    const grown = {
      server_id: long,
      name: long,
      cluster: long,
      domain: long,
      remote_account: long,
    };
    for (let i = 0; i < 400; i++) {
      const link = rig.engine.open("leaf", PLACE, rig.now);
      const used = `LS+ w.${i}.*\r\nLMSG w.${i}.x 0\r\n\r\nLS- w.${i}.*\r\n`;
      rig.send(
        link,
        `CONNECT {"user":"a"}\r\n${used}CONNECT ${JSON.stringify({ user: "a", ...grown })}\r\n`,
      );
      assert.equal(link.leaf?.remoteId, long);
      rig.engine.closed(link.id, "Client Closed", rig.now);
      rig.log.length = 0;
    }
  },
  "users with tags and rules of their own whose subscriptions went in turns": (rig) => {
    admit(rig, () => {
      const rules = { allow: null, deny: tags(3000) };
      return {
        tags: tags(3000),
        permissions: { publish: rules, subscribe: rules, responses: null },
      };
    });
    const others = Array.from({ length: 600 }, (_, i) => `SUB other ${i}\r\n`).join("");
    for (let i = 0; i < 100; i++) {
      const link = client(rig, "a", "", `${others}SUB w.${i}.* w\r\nPUB w.${i}.x 0\r\n\r\n`);
      rig.engine.closed(link.id, "Client Closed", rig.now);
      rig.takeTurns();
    }
  },
  "WebSockets with a long cookie that wanted a pattern and left": (rig) => {
    for (let i = 0; i < 400; i++) {
      const cookies = {
        jwt: "",
        user: "",
        pass: "",
        authToken: Buffer.alloc(60_000, "t").toString(),
      };
      const link = rig.engine.open("client", { ...PLACE, cookies }, rig.now);
      rig.send(link, `CONNECT {"user":"a"}\r\nSUB w.* 1\r\nPUB w.${i} 0\r\n\r\n`);
      rig.engine.closed(link.id, "Client Closed", rig.now);
    }
  },
  "subjects that were forgotten, beside results that were not": (rig) => {
    const subs = Array.from({ length: 12 }, (_, i) => `SUB one.${i} ${i}\r\n`);
    const link = client(rig, "a", "", subs.join(""));
    for (let i = 0; i < subs.length; i++) {
      rig.send(link, `PUB one.${i} 0\r\n\r\n`);
      for (let k = 0; k < 1500; k++) rig.send(link, `PUB ${i}.${k}.${LONG} 0\r\n\r\n`);
      rig.written.clear();
    }
  },
  "requesters in measurements of latency": (rig) => {
    ask(rig, { subject: "latency", sampling: 100 }, 5000, "NATS/1.0\r\n\r\n");
  },
  "headers in measurements of latency": (rig) => {
    const header = `NATS/1.0\r\nUber-Trace-Id: ${LONG.repeat(10)}:1:1:1\r\n\r\n`;
    ask(rig, { subject: "latency", sampling: "headers" }, 600, header);
  },
};

for (const [what, flood] of Object.entries(FLOODS)) {
  slowTest(`the bound of the caches holds for ${what}`, () => {
    const rig = new Rig({ maxCacheSize: LIMIT }, {}, { a: { account: "A" }, s: { account: "S" } });
    client(rig, "a", "", "PUB a 0\r\n\r\n");
    const before = held();
    flood(rig);
    const grown = held() - before;
    assert.ok(grown < 2 * LIMIT, `${(grown / MB).toFixed(1)} MB are held`);
    assert.ok(rig.engine.accounts.caches.used <= LIMIT);
  });
}

slowTest("a reference to a closed link does not retain its permissions", () => {
  const rig = new Rig();
  const rules = JSON.stringify(Array.from({ length: 5000 }, (_, i) => `${i}.*`));
  const before = held();
  const kept = Array.from({ length: 20 }, () => {
    const link = rig.engine.open("leaf", PLACE, rig.now);
    rig.send(link, `CONNECT {"name":"l","deny_pub":${rules}}\r\n`);
    assert.equal(link.state, "active");
    rig.engine.closed(link.id, "Read Error", rig.now);
    return link;
  });
  const each = (held() - before) / kept.length;
  assert.ok(each < 200_000, `${each} bytes for each of ${kept.length}`);
});

slowTest("filters keep no long subject that they were asked about", () => {
  const filters = Array.from(
    { length: 200 },
    () => new SubjectFilter({ allow: null, deny: ["no.>"] }),
  );
  const before = held();
  for (const [i, filter] of filters.entries())
    for (const first of ["yes", "no", "yes"]) {
      const subject = Buffer.from(`${first}.${i}.${"z".repeat(60_000)}`).toString("latin1");
      assert.equal(filter.allows(subject as Latin1), first === "yes");
    }
  const grown = held() - before;
  assert.ok(grown < LIMIT, `${grown} bytes for ${filters.length}`);
});

const HEAVY_LOGINS: Record<
  string,
  readonly [kind: "leaf" | "client", said: object, place?: object]
> = {
  "a leaf node's long names": ["leaf", { server_id: "z".repeat(60_000) }],
  "a leaf node's rules": ["leaf", { deny_pub: [`${"*.".repeat(400)}a`] }],
  "what stands behind a leaf node's rules": ["leaf", { deny_pub: [`a q ${"x".repeat(60_000)}`] }],
  "a client's cookies": ["client", {}, { cookies: { authToken: "t".repeat(60_000) } }],
};

for (const [what, [kind, said, place]] of Object.entries(HEAVY_LOGINS))
  slowTest(`${what} count as subscriptions do`, () => {
    const rig = new Rig({ maxSubscriptionMemory: LIMIT, maxSubscriptions: 1000 });
    const login = (connect: object, more = {}): string => {
      const link = rig.engine.open(kind, { ...PLACE, ...more }, rig.now);
      rig.send(link, `CONNECT ${JSON.stringify(connect)}\r\n`);
      return link.state;
    };
    assert.equal(login(said, place), "active");
    assert.equal(Array.from({ length: 200 }, () => login(said, place)).at(-1), "closed");
    assert.equal(login({}), "active", "a usual one still gets in");
    const reached = [...rig.engine.limits.reached].map(({ bound }) => bound);
    assert.deepEqual(reached, ["max_subscription_memory"]);
    for (const { id } of rig.engine.links.values()) rig.engine.closed(id, "Read Error", rig.now);
    assert.equal(rig.engine.global.subscriptionBytes, rig.engine.limits.subscriptions.used);
    assert.ok(rig.engine.global.subscriptionBytes < 10_000);
  });

const MEMBERS = ["name", "lang", "version", "auth_token", "jwt", "sig", "proxy_sig", "nkey"];

/** Each is made again and again, by peers that stay. */
const LOGINS: Record<string, (rig: Rig) => Link> = {
  "clients that never send CONNECT": (rig) => {
    rig.engine.authenticator = new TableAuthenticator({ "": { account: "$G" } }, true);
    return rig.engine.open("client", PLACE, rig.now);
  },
  "certificates of clients that never send CONNECT": (rig) => {
    rig.engine.authenticator = new TableAuthenticator({ "": { account: "$G" } }, true);
    const link = rig.engine.open("client", PLACE, rig.now);
    const names = {
      subject: "",
      emails: [],
      dnsNames: [],
      uris: [],
      spkiSha256: "",
      certSha256: "",
    };
    const peerCertificates = [{ ...names, pem: Buffer.alloc(90_000, "c").toString() }];
    rig.engine.tlsEstablished(link.id, { version: "1.3", cipher: "", peerCertificates }, rig.now);
    return link;
  },
  "rules that were made of wide text": (rig) => {
    const link = rig.engine.open("leaf", PLACE, rig.now);
    const rule = `{{account-hash(\\u2003)}} q ${"x".repeat(60_000)}`;
    rig.send(link, `CONNECT {"user":"a","deny_pub":["${rule}"]}\r\n`);
    assert.ok(link.state === "closed" || link.ownFilterBytes > 120_000);
    return link;
  },
  "usual ones": (rig) => client(rig, "a", "", ""),
  "ones that are just not large": (rig) =>
    client(rig, "a", LONG, `CONNECT {"lang":"\\u20ac${LONG.slice(1000)}"}\r\n`),
  "many short CONNECTs in wide characters": (rig) =>
    client(rig, "a", "", MEMBERS.map((key) => `CONNECT {"${key}":"\\u20ac${LONG}"}\r\n`).join("")),
  "thousands of short tags": (rig) => {
    admit(rig, () => ({ tags: tags(3000) }));
    return client(rig, "a", "", "");
  },
  "rules that alone are too large": (rig) => {
    const rules = { allow: tags(400).map((tag) => `${tag}${".*".repeat(400)}`), deny: [] };
    admit(rig, () => ({ permissions: { publish: rules, subscribe: rules, responses: null } }));
    return client(rig, "a", "", "SUB a 1\r\nPUB a 0\r\n\r\n");
  },
};

for (const [what, login] of Object.entries(LOGINS))
  slowTest(`the bounds of logins hold for ${what}`, () => {
    const options = { maxSubscriptionMemory: LIMIT / 2, maxConnectionMemory: LIMIT };
    const rig = new Rig(options, {}, { a: { account: "A" } });
    const before = held();
    let count = 0;
    while (count < 2000 && login(rig).state === "active") count++;
    const grown = held() - before;
    assert.ok(count < 2000 && grown < 2 * LIMIT, `${count} hold ${(grown / MB).toFixed(1)} MB`);
    assert.match(rig.log.join(), /reached max_(connection|subscription)_memory/);
    for (const { id } of rig.engine.links.values()) rig.engine.closed(id, "Read Error", rig.now);
    const { logins: loginMemory, subscriptions: subscriptionMemory } = rig.engine.limits;
    assert.deepEqual([loginMemory.used, subscriptionMemory.used], [0, 0]);
  });

for (const isChanged of [false, true])
  slowTest(
    `messages that wait for thousands of receivers ${isChanged ? "who change " : ""}hold little, and all arrive`,
    () => {
      const rig = new Rig({ maxSubscriptionMemory: 16 * LIMIT, maxCacheSize: MB });
      const receiver = rig.client(
        Array.from({ length: 5000 }, (_, i) => `SUB t ${i}\r\n`).join(""),
      );
      const before = held();
      for (let i = 0; i < 300; i++) {
        const link = rig.engine.open("client", PLACE, rig.now);
        if (isChanged) rig.send(receiver, "SUB t new\r\nUNSUB new\r\n");
        rig.send(link, "CONNECT {}\r\nPUB t 0\r\n\r\n");
        rig.engine.closed(link.id, "Read Error", rig.now);
        rig.written.clear();
      }
      const grown = held() - before;
      assert.ok(grown < 2 * LIMIT, `${(grown / MB).toFixed(1)} MB are held`);
      assert.ok(isChanged || receiver.outMsgs < 5000, "those with the same receivers all wait");
      rig.takeTurns();
      assert.deepEqual([receiver.outMsgs, rig.engine.router.waiting.bytes], [300 * 5000, 0]);
    },
  );

slowTest("a message beyond max_waiting_messages is delivered at once, and counted", () => {
  const rig = new Rig({ maxWaitingMessages: 10_000 });
  const receiver = rig.client(Array.from({ length: 5000 }, (_, i) => `SUB t ${i}\r\n`).join(""));
  for (let i = 0; i < 5; i++)
    rig.send(rig.engine.open("client", PLACE, rig.now), "CONNECT {}\r\nPUB t 0\r\n\r\n");
  const reached = [...rig.engine.limits.reached].map(({ bound, times }) => [bound, times]);
  assert.deepEqual(reached, [["max_waiting_messages", 3]]);
  assert.ok(receiver.outMsgs >= 3 * 5000);
});

function accounts(count: number): [Rig, string[]] {
  const names = Array.from({ length: count }, (_, i) => `a${i}`);
  const users = Object.fromEntries(names.map((name) => [name, { account: name }]));
  return [new Rig({ maxCacheSize: LIMIT }, {}, users), names];
}

slowTest("accounts that had many subjects retain no uncounted memory", () => {
  const [rig, names] = accounts(40);
  const text = Array.from({ length: 8700 }, (_, i) => `PUB ${i} 0\r\n\r\n`).join("");
  const before = held();
  for (const name of names) client(rig, name, "", text);
  const grown = held() - before;
  assert.ok(grown < 3 * LIMIT && rig.engine.links.size > 0, `${grown} bytes are held`);
});

slowTest(
  "removed long wildcards retain no uncounted memory, and still invalidate cached results",
  () => {
    const [rig, names] = accounts(100);
    const publish = `PUB a.${LONG}.b 0\r\n\r\n`;
    const text = `${publish}SUB a.${LONG}.* 1\r\n${publish}UNSUB 1\r\n`.repeat(32);
    const before = held();
    for (const name of names) assert.equal(client(rig, name, "", text).outMsgs, 32);
    const grown = held() - before;
    assert.ok(grown < 2 * LIMIT && rig.engine.links.size > 0, `${grown} bytes are held`);
  },
);

slowTest("traces that wait for thousands of receivers count with their steps", () => {
  const rig = new Rig({ maxSubscriptionMemory: 8 * LIMIT, maxCacheSize: MB });
  let traced = 0;
  rig.engine.observer = { traced: (): void => void traced++ };
  const subs = Array.from({ length: 9200 }, (_, i) => `SUB t ${i < 5000 ? `q${i} ` : ""}${i}\r\n`);
  rig.client(subs.join(""));
  const header = "NATS/1.0\r\nNats-Trace-Dest: d\r\nNats-Trace-Only: true\r\n\r\n";
  const before = held();
  for (let i = 0; i < 100; i++) {
    const link = rig.engine.open("client", PLACE, rig.now);
    const message = `HPUB t ${header.length} ${header.length}\r\n${header}\r\n`;
    rig.send(link, `CONNECT {"headers":true}\r\n${message}`);
  }
  const grown = held() - before;
  assert.ok(traced < 100 && grown < 2 * LIMIT, `${(grown / MB).toFixed(1)} MB are held`);
  rig.takeTurns();
  assert.deepEqual([traced, rig.engine.router.waiting.bytes], [100, 0]);
});

slowTest("messages that wait behind those of another account have the same bound", () => {
  const users = { a: { account: "A" }, s: { account: "S" } };
  const rig = new Rig({ maxSubscriptionMemory: 4 * LIMIT }, {}, users);
  const imports = [{ kind: "service", account: "S", subject: "t", to: "t", share: false }] as const;
  defineAccounts(rig.engine, [emptySpec("S"), { ...emptySpec("A"), imports }]);
  client(rig, "s", "", Array.from({ length: 4200 }, (_, i) => `SUB t ${i}\r\n`).join(""));
  for (let i = 0; i < 20; i++) client(rig, "s", "", "PUB t 0\r\n\r\n");
  for (let i = 0; i < 1200; i++) client(rig, "a", "", "PUB t 0\r\n\r\n");
  const { bytes } = rig.engine.router.waiting;
  assert.ok(bytes > LIMIT && bytes < LIMIT + 4200 * 660, `${bytes} bytes`);
});

slowTest("an account that fills max_connection_memory leaves room for others", () => {
  const rig = new Rig(
    { maxConnectionMemory: MB },
    {},
    { a: { account: "A" }, s: { account: "S" } },
  );
  const states = Array.from({ length: 200 }, () => client(rig, "a", "", "").state);
  assert.deepEqual([states[100], states.at(-1)], ["active", "closed"]);
  assert.equal(client(rig, "s", "", "").state, "active");
});

slowTest("a client whose new rules find no room is closed before they are compiled", (t) => {
  const { mock } = t.mock.method(Sublist.prototype, "insert");
  const rig = new Rig({ maxSubscriptionMemory: LIMIT }, {}, { a: { account: "A" } });
  const states = [3, 3000].map((count) => {
    const link = client(rig, "a", "", "SUB a 1\r\n");
    const rules = { allow: null, deny: tags(count).map((tag) => `${tag}${".*".repeat(40)}`) };
    const permissions = { publish: rules, subscribe: rules, responses: null };
    rig.engine.updateUser(link, acceptedUser("a", { account: "A", permissions }));
    return link.state;
  });
  assert.deepEqual(states, ["active", "closed"]);
  assert.ok(mock.callCount() < 100);
});

for (const said of [{}, { deny_pub: ["own.>"] }])
  slowTest(
    `a fleet of leaf nodes that say ${JSON.stringify(said)} is charged once for its user's rules`,
    () => {
      const rules = { allow: null, deny: [...tags(300).map((tag) => `${tag}.*.>`), "jobs q"] };
      const permissions = { publish: rules, subscribe: rules, responses: null };
      const rig = new Rig(
        { maxSubscriptionMemory: LIMIT },
        {},
        { a: { account: "A", permissions } },
      );
      const leaves = Array.from({ length: 200 }, () => {
        const link = rig.engine.open("leaf", PLACE, rig.now);
        rig.send(link, `CONNECT ${JSON.stringify({ user: "a", ...said })}\r\n`);
        return link;
      });
      const filter = leaves.at(-1)?.leaf?.sendFilter;
      const passing = ["t7.a.b", "own.a", "other"].map((one) => filter?.allows(one as Latin1));
      assert.deepEqual(passing, [false, !("deny_pub" in said), true]);
      assert.ok(filter?.denies("jobs" as Latin1, "q" as Latin1));
      assert.ok(leaves.every(({ state }) => state === "active"));
    },
  );

slowTest("the rules of users count as subscriptions do, once for all links of a user", () => {
  const userOf = (i: number): [string, TestUser] => {
    const rules = { allow: null, deny: [`${"*.".repeat(400)}${i}`] };
    return [
      `${i}`,
      { account: "A", permissions: { publish: rules, subscribe: rules, responses: null } },
    ];
  };
  const users = Object.fromEntries(Array.from({ length: 100 }, (_, i) => userOf(i)));
  const rig = new Rig({ maxSubscriptionMemory: LIMIT }, {}, users);
  const states = Object.keys(users).map((user) => client(rig, user, "", "").state);
  assert.deepEqual([states[0], states.at(-1)], ["active", "closed"]);
  for (let i = 0; i < 100; i++) assert.equal(client(rig, "0", "", "").state, "active");
  for (const { id } of rig.engine.links.values()) rig.engine.closed(id, "Read Error", rig.now);
  assert.equal(rig.engine.account("A").chargedRules.size, 0);
  assert.ok(rig.engine.limits.subscriptions.used < 10_000);
});

slowTest("equal rules of connected users are kept once, however many users there are", () => {
  const rig = new Rig();
  rig.engine.authenticator = Object.assign(new TableAuthenticator({ a: { account: "A" } }), {
    // As with tokens: new ones at each login, and most of an entry is no rule.
    authenticate: ({ credentials: { user } }: AuthRequest) => {
      const rules = { allow: null, deny: [`${user}${" ".repeat(20_000)}`] };
      const permissions = { publish: rules, subscribe: rules, responses: null };
      return acceptedUser(user, { account: "A", permissions });
    },
  });
  const round = (): Link[] => Array.from({ length: 100 }, (_, i) => client(rig, `${i}`, "", ""));
  const first = round();
  const { used } = rig.engine.limits.subscriptions;
  assert.ok(used > 100 * 40_000);
  for (const [i, link] of round().entries())
    assert.equal(link.user?.permissions, first[i]?.user?.permissions);
  assert.equal(rig.engine.limits.subscriptions.used, used);
});

slowTest("a leaf node whose second login is pending does not retain its first permissions", () => {
  const rig = new Rig();
  const link = rig.engine.open("leaf", PLACE, rig.now);
  rig.send(link, `CONNECT {"deny_pub":["${"*.".repeat(400)}a"]}\r\n`);
  assert.ok(link.ownFilterBytes > 10_000);
  rig.engine.authenticator.authenticate = (): null => null;
  rig.send(link, "CONNECT {}\r\n");
  assert.deepEqual([link.state, link.ownFilterBytes < 100], ["authenticating", true]);
});

slowTest("reconnecting leaf nodes leave at most the cleanup work of two links", () => {
  const turnsAfter = (count: number): number => {
    const rig = new Rig();
    rig.client(Array.from({ length: 20_000 }, (_, i) => `SUB s.${i} ${i}\r\n`).join(""));
    for (let i = 0; i < count; i++) {
      const link = rig.engine.open("leaf", PLACE, rig.now);
      rig.send(link, 'CONNECT {"name":"l"}\r\n');
      rig.engine.closed(link.id, "Read Error", rig.now);
    }
    let turns = 0;
    for (; rig.engine.nextDeadline() === rig.now; turns++) rig.engine.advance(rig.now);
    for (const entry of rig.engine.global.interest.entries()) assert.equal(entry.announced, null);
    return turns;
  };
  assert.ok(turnsAfter(70) <= turnsAfter(2));
});

slowTest("clients that come and go with an inbox of their own reach no bound", () => {
  const rig = new Rig({ maxCacheSize: 64 * MB }, {}, { a: { account: "A" } });
  for (let i = 0; i < 10_000; i++) {
    const inbox = `_INBOX.${i}`;
    const link = client(rig, "a", "", `SUB ${inbox}.* 1\r\nPUB ${inbox}.1 0\r\n\r\n`);
    rig.engine.closed(link.id, "Client Closed", rig.now);
  }
  assert.deepEqual(
    rig.log.filter((line) => line.includes("max_cache_size")),
    [],
  );
});
