/** Changed interest is checked only against the isolated links whose allow lists it overlaps. */
import { deepEqual, equal, ok } from "node:assert/strict";
import { test, type TestContext } from "node:test";
import type { Latin1, Link, SubjectRules } from "../../../../src/core/index.ts";
import { InterestTable } from "../../../../src/core/model/interest/interest.ts";
import { SubjectFilter } from "../../../../src/core/model/link/permissions.ts";
import { Sublist } from "../../../../src/core/subject/sublist.ts";
import { TableAuthenticator } from "../../../../src/testing/fixtures.ts";
import { Random } from "../../../../src/testing/simulator/random.ts";
import { seedsOf } from "../../../support/seeds.ts";
import { PLACE } from "../rig.ts";
import { Mesh } from "./route/mesh.ts";

const POOL = { route: { poolSize: -1 } };

/** A front with a route to one member. Each has a client, and a subscription's ID is its key. */
class Site {
  readonly mesh = new Mesh();
  readonly front = this.mesh.member("front", POOL);
  readonly local = this.front.client();
  member = this.mesh.member("member", POOL);
  office = this.member.client();
  #logins = 0;

  constructor() {
    this.mesh.dial(this.front, this.member);
  }

  userOf(publish: SubjectRules) {
    const permissions = { publish, subscribe: { allow: null, deny: [] }, responses: null };
    return { account: "$G", permissions };
  }

  login(publish: SubjectRules, isolate = true): Link {
    const { engine } = this.front;
    engine.authenticator = new TableAuthenticator({ d: this.userOf(publish) });
    const link = engine.open("leaf", { ...PLACE, connectionType: "LEAFNODE" }, this.mesh.now);
    const connect = { user: "d", name: `d${this.#logins++}`, isolate, version: "2.15.3" };
    this.front.send(link, `CONNECT ${JSON.stringify(connect)}\r\n`);
    return link;
  }

  /** The new member has these subscriptions before its route is up. */
  restartMember(subscriptions = ""): void {
    this.member = this.mesh.restart(this.member);
    this.office = this.member.client(subscriptions);
    this.settle();
    this.mesh.dial(this.front, this.member);
    this.settle();
  }

  settle(): void {
    for (let i = 0; i < 10; i++) {
      this.mesh.wait(20);
      this.mesh.settle();
    }
  }

  /** The keys and weights that a link has been told. */
  known(link: Link): Record<string, number> {
    const keys = new Map<string, number>();
    const lines = this.front.sentTo(link).matchAll(/^LS([+-]) (\S+(?: \S+)?)(?: (\d+))?\r/gm);
    for (const [, sign, key = "", weight = 1] of lines)
      if (sign === "+") keys.set(key, Number(weight));
      else keys.delete(key);
    return Object.fromEntries(keys);
  }

  /** The same by the plain loop over all entries, without any index. */
  due(link: Link): Record<string, number> {
    const { interest } = link.account;
    const all = [...interest.entries()].map((entry) => [entry.key, interest.wanted(link, entry)]);
    return Object.fromEntries(all.filter(([, weight]) => weight !== 0));
  }
}

/** Subjects of up to eight tokens, of which the index keeps six. Long ones share a prefix, so that they meet. */
function subjectOf(random: Random): string {
  if (random.chance(0.04)) return random.pick(["$LDS.x", "$LDS.>", "_GR_.>", ">"]);
  const length = 1 + random.below(3);
  const tokens = Array.from({ length }, () => random.pick(["a", "b", "c", "*"]));
  if (random.chance(0.3)) tokens.unshift(..."pqrst".slice(0, 4 + random.below(2)).split(""));
  if (random.chance(0.25)) tokens.push(">");
  return tokens.join(".");
}

function rulesOf(random: Random): SubjectRules {
  const rule = (): string => subjectOf(random) + random.pick(["", "", "", " q", " *"]);
  const list = (most: number): string[] => Array.from({ length: random.below(most + 1) }, rule);
  return { allow: random.chance(0.1) ? null : list(random.chance(0.05) ? 60 : 4), deny: list(2) };
}

class History extends Site {
  readonly #random: Random;
  #links: Link[] = [];
  readonly #keys = new WeakMap<Link, Set<string>>();

  constructor(random: Random) {
    super();
    this.#random = random;
  }

  get links(): Link[] {
    return (this.#links = this.#links.filter(({ state }) => state === "active"));
  }

  /** Returns whether the interest has settled afterwards. */
  step(): boolean {
    const random = this.#random;
    const link = this.links.length === 0 ? undefined : random.pick(this.links);
    const { engine } = this.front;
    const roll = random.below(20);
    if (link === undefined || roll < 4)
      this.#links.push(this.login(rulesOf(random), random.chance(0.85)));
    else if (roll < 6) engine.at(this.mesh.now, () => engine.close(link, "Client Closed"));
    else if (roll < 7) this.#reload(link);
    else if (roll < 9) this.#changeFilter(link);
    else if (roll < 13) this.front.send(this.local, this.#toggles(this.local));
    else if (roll < 17) this.member.send(this.office, this.#toggles(this.office));
    else if (roll < 19)
      this.front.send(
        link,
        `LS${random.pick(["+", "+", "-"])} ${random.pick([`$LDS.${link.id}`, "a.b"])}\r\n`,
      );
    else this.restartMember();
    if (random.chance(0.5)) return false;
    this.settle();
    return true;
  }

  /** The link closes if it loses a right, and otherwise keeps its old rights. */
  #reload(link: Link): void {
    const { engine } = this.front;
    engine.authenticator = new TableAuthenticator({ d: this.userOf(rulesOf(this.#random)) });
    engine.at(this.mesh.now, () => engine.reauthorize(link));
  }

  /** As when a hub sends new permissions on an open link. */
  #changeFilter(link: Link): void {
    const { engine } = this.front;
    ok(link.leaf);
    link.leaf.receiveFilter = new SubjectFilter(rulesOf(this.#random));
    engine.at(this.mesh.now, () => engine.output.announcer.reannounce(link));
  }

  #toggles(client: Link): string {
    const random = this.#random;
    const keys = this.#keys.get(client) ?? new Set<string>();
    this.#keys.set(client, keys);
    const toggle = (): string => {
      const subject = random.chance(0.01) ? this.local.account.interest.lds : subjectOf(random);
      const fresh = subject + random.pick(["", "", " q", " r"]);
      const key = keys.size > 0 && random.chance(0.25) ? random.pick([...keys]) : fresh;
      const sid = key.replace(" ", "/");
      if (keys.delete(key)) return `UNSUB ${sid}\r\n`;
      keys.add(key);
      return `SUB ${key} ${sid}\r\n`;
    };
    return Array.from({ length: random.pick([1, 3, 40]) }, toggle).join("");
  }
}

for (const seed of seedsOf(5))
  test(`each link knows what the plain loop would tell it, seed ${seed}`, () => {
    const history = new History(new Random(seed));
    // With few links, the table does not use the index.
    for (let i = 0; i < 8; i++) history.login({ allow: [`idle.${i}`], deny: [] });
    let compared = 0;
    for (let step = 0; step < 120; step++) {
      if (!history.step()) continue;
      for (const link of history.links) {
        const due = history.due(link);
        deepEqual(history.known(link), due, `step ${step}`);
        compared += Object.keys(due).length;
      }
    }
    ok(compared > 1000, `${compared} keys`);
  });

/** Counts the checks of an entry against a link, and the steps in the indexes. */
function restartWork(t: TestContext, devices: number): { checks: number; steps: number } {
  const site = new Site();
  const links = Array.from({ length: devices }, (_, i) =>
    site.login({
      allow: [`telemetry.d${i}.>`, `$JS.ACK.C.d${i}.>`, `$JS.ACK._.*.C.d${i}.>`],
      deny: [],
    }),
  );
  const consumers = Array.from(
    { length: 20 },
    (_, i) => `SUB $JS.ACK.C.d${i}.*.*.*.*.* a${i}\r\nSUB $JS.ACK._.hash.C.d${i}.> b${i}\r\n`,
  ).join("");
  site.restartMember(consumers);
  const checks = t.mock.method(InterestTable.prototype, "wanted");
  const overlapping = Reflect.get(Sublist.prototype, "overlapping");
  let steps = 0;
  t.mock.method(
    Sublist.prototype,
    "overlapping",
    function* (this: Sublist<unknown>, pattern: Latin1) {
      for (const step of overlapping.call(this, pattern)) {
        steps++;
        yield step;
      }
    },
  );
  site.restartMember(consumers);
  const work = { checks: checks.mock.callCount(), steps };
  t.mock.restoreAll();
  for (const [i, link] of links.entries())
    equal(
      Object.keys(site.known(link)).filter((key) => key.includes("ACK")).length,
      i < 20 ? 2 : 0,
    );
  return work;
}

test("the work for the consumers of a member that restarts does not grow with the links", (t) => {
  const few = restartWork(t, 20);
  ok(few.checks >= 80 && few.steps > 0, JSON.stringify(few));
  deepEqual(restartWork(t, 400), few);
});
