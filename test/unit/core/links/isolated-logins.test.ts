/** What the login of an isolated leaf node with an allow list is told, and how much work it takes. */
import { deepEqual, equal, ok } from "node:assert/strict";
import { test, type TestContext } from "node:test";
import type { Link } from "../../../../src/core/index.ts";
import { Sublist } from "../../../../src/core/subject/sublist.ts";
import type { TestUser } from "../../../../src/testing/fixtures.ts";
import { Random } from "../../../../src/testing/simulator/random.ts";
import { seedsOf } from "../../../support/seeds.ts";
import { PLACE, Rig } from "../rig.ts";

class Hub extends Rig {
  /** Leaf node `i` may publish to `allowLists[i]`. */
  constructor(allowLists: readonly string[][]) {
    const users: Record<string, TestUser> = { "": { account: "$G" } };
    const subscribe = { allow: null, deny: [] };
    for (const [i, allow] of allowLists.entries())
      users[`d${i}`] = {
        account: "$G",
        permissions: { publish: { allow, deny: [] }, subscribe, responses: null },
      };
    super({}, {}, users);
  }

  login(i: number, isolate = true): Link {
    const link = this.engine.open("leaf", { ...PLACE, connectionType: "LEAFNODE" }, this.now);
    this.send(link, `CONNECT ${JSON.stringify({ user: `d${i}`, isolate, version: "2.15.3" })}\r\n`);
    this.engine.output.announcer.finish(link);
    return link;
  }

  logout(link: Link): void {
    this.engine.close(link, "Client Closed");
    this.takeTurns();
  }

  known(link: Link): string[] {
    this.engine.flush();
    const keys = new Set<string>();
    for (const [, sign, key = ""] of this.textOf(link.id).matchAll(/^LS([+-]) (\S+(?: q)?)/gm))
      keys[sign === "+" ? "add" : "delete"](key);
    return [...keys].sort();
  }
}

/** Counts the steps of one reconnect in the index, and how often it reads an entry's announcements. */
function reconnectWork(t: TestContext, devices: number, more: readonly string[] = []) {
  const all = Array.from({ length: devices }, (_, i) => i);
  const hub = new Hub(
    all.map((i) => [
      `telemetry.d${i}.>`,
      `$JS.ACK.C.d${i}.>`,
      `$JS.ACK._.*.C.d${i}.>`,
      ...(i === 0 ? more : []),
    ]),
  );
  const office = hub.client("SUB telemetry.> all\r\n");
  for (const i of all)
    hub.send(
      office,
      `SUB $JS.ACK.C.d${i}.*.*.*.*.* a${i}\r\nSUB $JS.ACK._.hash.C.d${i}.> b${i}\r\n`,
    );
  for (const i of all.slice(1)) hub.send(hub.login(i), `LS+ $LDS.d${i}\r\nLS+ deliver.d${i}\r\n`);
  const old = hub.login(0);
  let reads = 0;
  for (const entry of office.account.interest.entries()) {
    let { announced } = entry;
    const get = () => {
      reads++;
      return announced;
    };
    Object.defineProperty(entry, "announced", {
      get,
      set: (value: typeof announced) => {
        announced = value;
      },
    });
  }
  const searches = t.mock.method(Sublist.prototype, "overlapping");
  hub.logout(old);
  equal(hub.known(hub.login(0)).length, 4);
  const { calls } = searches.mock;
  searches.mock.restore();
  const steps = calls.flatMap((call) => [
    ...(call.this as Sublist<unknown>).overlapping(...call.arguments),
  ]).length;
  return { reads, steps };
}

test("a device's reconnect takes the same work among 100 and 1,000 devices", (t) => {
  deepEqual(reconnectWork(t, 1000), reconnectWork(t, 100));
});

test("many wide rules do not multiply the entries that a login reads", (t) => {
  const wide = Array.from({ length: 200 }, (_, i) => `$JS.ACK.C.*.*.*.too-short${i}`);
  ok(reconnectWork(t, 100, wide).reads < 500);
});

for (const seed of seedsOf(3)) {
  test(`an isolated link is told the same local interest as any other link, seed ${seed}`, () => {
    const random = new Random(seed);
    const subject = (): string => {
      const rest = Array.from({ length: random.below(8) }, () => random.pick(["a", "a", "é", "*"]));
      const first = random.below(40) === 0 ? "*" : `t${random.below(12)}`;
      return [first, ...rest, ...(random.below(3) === 0 ? [">"] : [])].join(".");
    };
    const lists = Array.from({ length: 12 }, (_, i) => Array.from({ length: i + 1 }, subject));
    const hub = new Hub([...lists, [">"]]);
    const office = hub.client();
    const pairs: [Link, Link][] = [];
    for (let round = 0; round < 40; round++) {
      for (let i = 0; i < 30; i++) {
        const [sid, queue] = [random.below(500), random.pick(["", "", "q "])];
        hub.send(
          office,
          `UNSUB ${sid}\r\nSUB ${Buffer.from(subject()).toString("latin1")} ${queue}${sid}\r\n`,
        );
      }
      if (pairs.length > 3) for (const link of pairs.shift() ?? []) hub.logout(link);
      const user = random.below(lists.length + 1);
      pairs.push([hub.login(user), hub.login(user, false)]);
      for (const [isolated, plain] of pairs) deepEqual(hub.known(isolated), hub.known(plain));
    }
  });
}

test("a narrowed allow list withdraws the interest that an isolated link was told", () => {
  const hub = new Hub([[">"]]);
  hub.client("SUB a.1 1\r\nSUB b.1 2\r\n");
  // With this many entries, the first isolated link fills the index that later ones search.
  hub.client(Array.from({ length: 100 }, (_, i) => `SUB c.${i} ${i}\r\n`).join(""));
  hub.login(0);
  const link = hub.remote({ hub: true, isolated: true });
  const info = (fields: object): void => hub.send(link, `INFO ${JSON.stringify(fields)}\r\n`);
  const toldWith = (allow: string[], isFirst: boolean): string[] => {
    info({ connect_info: isFirst, import: { allow } });
    hub.engine.output.announcer.finish(link);
    return hub.known(link).filter((subject) => !subject.startsWith("$"));
  };
  info({ server_id: "D", client_id: 1, info_on_connect: true });
  deepEqual(toldWith(["a.>", "b.>"], true), ["a.1", "b.1"]);
  deepEqual(toldWith(["a.>"], false), ["a.1"]);
});

test("ending one subscription for each device, as a stopping hub does, takes linear work", (t) => {
  const subjects = Array.from({ length: 100 }, (_, i) => `$JS.ACK.C.d${i}.>`);
  const hub = new Hub(subjects.map((subject) => [subject]));
  const office = hub.client(subjects.map((subject, i) => `SUB ${subject} ${i}\r\n`).join(""));
  hub.takeTurns();
  const links = subjects.map((_, i) => hub.login(i));
  const told = () =>
    links.flatMap((link) => hub.known(link)).filter((one) => one.startsWith("$JS"));
  deepEqual(told(), subjects);
  const checks = t.mock.method(office.account.interest, "wanted");
  hub.logout(office);
  deepEqual([told(), checks.mock.callCount()], [[], subjects.length]);
});
