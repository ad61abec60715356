/** The isolated links that log in first share one walk of the account's interest. */
import { deepEqual, equal, ok } from "node:assert/strict";
import { test } from "node:test";
import type { Link } from "../../../../src/core/index.ts";
import { IsolatedInterest } from "../../../../src/core/model/interest/isolated-interest.ts";
import type { TestUser } from "../../../../src/testing/fixtures.ts";
import { Random } from "../../../../src/testing/simulator/random.ts";
import { seedsOf } from "../../../support/seeds.ts";
import { PLACE, Rig } from "../rig.ts";

const DEVICES = 20;
/** Each walk takes three slices. */
const SUBSCRIPTIONS = 2500;
/** The user without an allow list. */
const FREE = DEVICES;

/** Device `i` may publish to `ack.d<i>.>`. A subscription's ID is its subject. */
class Hub extends Rig {
  readonly subjects = new Set<string>();
  readonly #office: Link;
  readonly #pongs = new Map<Link, number>();

  constructor() {
    const users: Record<string, TestUser> = { "": { account: "$G" } };
    users[`d${FREE}`] = { account: "$G" };
    for (let i = 0; i < DEVICES; i++) {
      const publish = { allow: [`ack.d${i}.>`], deny: [] };
      const subscribe = { allow: null, deny: [] };
      users[`d${i}`] = { account: "$G", permissions: { publish, subscribe, responses: null } };
    }
    super({}, {}, users);
    this.#office = this.client();
    this.toggle(Array.from({ length: SUBSCRIPTIONS }, (_, i) => i));
  }

  /** Ends those of these subscriptions that exist, and begins the others. */
  toggle(numbers: readonly number[]): void {
    const lines = numbers.map((n) => {
      const subject = `ack.d${n % DEVICES}.${n}`;
      if (this.subjects.delete(subject)) return `UNSUB ${subject}\r\n`;
      this.subjects.add(subject);
      return `SUB ${subject} ${subject}\r\n`;
    });
    this.send(this.#office, lines.join(""));
    this.takeTurns();
  }

  login(i: number): Link {
    const link = this.engine.open("leaf", { ...PLACE, connectionType: "LEAFNODE" }, this.now);
    this.send(link, `CONNECT {"user":"d${i}","isolate":true,"version":"2.15.3"}\r\nPING\r\n`);
    this.#pongs.set(link, 0);
    return link;
  }

  logout(link: Link): void {
    this.#pongs.delete(link);
    this.engine.close(link, "Client Closed");
  }

  /** The peers answer the PINGs of their send windows. */
  step(): void {
    for (const [link, answered] of this.#pongs) {
      const pings = this.textOf(link.id).split("PING").length - 1;
      this.send(link, "PONG\r\n".repeat(pings - answered));
      this.#pongs.set(link, pings);
    }
    this.engine.advance(++this.now);
    this.takeTurns();
  }

  hasPong(link: Link): boolean {
    return this.textOf(link.id).includes("PONG");
  }

  visibleTo(i: number): string[] {
    return [...this.subjects].filter((one) => i === FREE || one.startsWith(`ack.d${i}.`)).sort();
  }
}

function known(text: string): string[] {
  const keys = new Set<string>();
  for (const [, sign, key = ""] of text.matchAll(/^LS([+-]) (ack\S+)/gm))
    keys[sign === "+" ? "add" : "delete"](key);
  return [...keys].sort();
}

test("links that log in together visit each entry as often as one link does", (t) => {
  const visits = t.mock.method(IsolatedInterest.prototype, "add");
  const visitsOf = (devices: number): number => {
    const hub = new Hub();
    visits.mock.resetCalls();
    const links = Array.from({ length: devices }, (_, i) => hub.login(i));
    while (!links.every((link) => hub.hasPong(link))) hub.step();
    return visits.mock.callCount();
  };
  equal(visitsOf(DEVICES), visitsOf(1));
});

test("the walk runs in slices, and goes on when the links that began it have closed", () => {
  const hub = new Hub();
  let logins = 0;
  let link = hub.login(0);
  for (; !hub.hasPong(link) && logins < 10; link = hub.login(++logins)) hub.logout(link);
  ok(logins >= 4 && logins < 10, `${logins} logins`);
  deepEqual(known(hub.textOf(link.id)), hub.visibleTo(logins));
});

for (const seed of seedsOf(4)) {
  test(`each link knows all that it may see at its first PONG, seed ${seed}`, () => {
    const random = new Random(seed);
    const hub = new Hub();
    const links: { link: Link; device: number; due?: string[] }[] = [];
    const some = (count: number): number[] =>
      Array.from({ length: count }, () => random.below(2 * SUBSCRIPTIONS));
    const login = (): void => {
      const device = random.below(5) === 0 ? FREE : random.below(DEVICES);
      links.push({ link: hub.login(device), device });
    };
    const logout = (): void => {
      for (const { link } of links.splice(random.below(Math.max(1, links.length)), 1))
        hub.logout(link);
    };
    const step = (): void => hub.step();
    // The large change makes the table of entries rebuild itself under the walk.
    const changes = [5, 50, 1500].map((count) => () => hub.toggle(some(count)));
    const play = (action: () => void): void => {
      action();
      // The hub reads the PING when the walk has ended. Later changes may overtake the PONG.
      for (const one of links)
        if (one.link.leaf?.unannounced === null) one.due ??= hub.visibleTo(one.device);
    };
    play(login);
    for (let i = 0; i < 16; i++) play(random.pick([login, login, logout, step, ...changes]));
    play(login);
    for (let i = 0; i < 30; i++) play(step);
    for (const { link, device, due } of links) {
      const [before = "", after] = hub.textOf(link.id).split("PONG");
      ok(after !== undefined);
      const told = new Set(before.match(/(?<=^LS\+ )\S+/gm));
      deepEqual(
        due?.filter((subject) => !told.has(subject)),
        [],
      );
      deepEqual(known(before + after), hub.visibleTo(device));
    }
  });
}
