/**
 * Random lives of clusters: clients and leaf nodes come, subscribe and go, routes are cut and made again, and what is
 * under way between members arrives in any order and in any pieces. Then all is quiet, and it must hold that
 *
 * - each member knows of each other one exactly what that one tells;
 * - a message reaches each plain subscriber once, one member of each queue group, and no leaf node of the cluster that
 *   it came from;
 * - nothing is left of those who have gone.
 */
import { deepEqual, equal, ok } from "node:assert/strict";
import type { Link } from "../../../../../src/core/index.ts";
import {
  interestKnownOf,
  announcedToMembers,
} from "../../../../../src/testing/checks/invariants.ts";
import { Random } from "../../../../../src/testing/simulator/random.ts";
import { type Member, Mesh } from "./mesh.ts";
import { slowTest } from "../../../../support/slow.ts";
import { seedsOf } from "../../../../support/seeds.ts";

const FEW = 25;
const PATIENCE = 2500;
const SUBJECTS = ["foo", "bar.baz", "bar.*", ">"] as const;
const LITERALS = ["foo", "bar.baz"] as const;
const ACCOUNTS = ["", "a", "b"] as const;
const POOLS = [-1, 1, 3] as const;

interface Canary {
  readonly during: "interest" | "delivery" | "end";
  readonly spoil: (text: string) => string;
  /** What the rule says that finds it. */
  readonly says: RegExp;
}

const MESSAGE = /RMSG (\S+) .*\r\n.*\r\n/;

const CANARIES: Readonly<Record<string, Canary>> = {
  "interest that is never taken back": {
    during: "interest",
    spoil: (text) => text.replaceAll(/[RL]S- .*\r\n/g, ""),
    says: /deep-equal/,
  },
  "a lost message": {
    during: "delivery",
    spoil: (text) => text.replace(MESSAGE, ""),
    says: /^\S+ \S+ 0 copies|one member/,
  },
  "a message twice": {
    during: "delivery",
    spoil: (text) => text.replace(MESSAGE, "$&$&"),
    says: /copies instead of|one member/,
  },
  "a message in another account": {
    during: "delivery",
    spoil: (text) => text.replace("RMSG A ", "RMSG B "),
    says: /copies instead of|one member/,
  },
  "subscriptions of those who have gone": {
    during: "end",
    spoil: (text) => text.replaceAll(/[RL]S- .*\r\n/g, ""),
    says: /left behind/,
  },
};

interface Peer {
  readonly member: Member;
  readonly link: Link;
  /** Of a leaf node; "" for a client. */
  readonly cluster: string;
  readonly user: string;
  /** By sid, or by the key of a leaf node. */
  readonly subs: Map<string, { readonly subject: string; readonly queue: string }>;
}

class History {
  readonly #random: Random;
  readonly #mesh: Mesh;
  readonly #peers: Peer[] = [];
  #count = 0;

  readonly #canary: Canary | null;

  constructor(seed: number, canary: Canary | null = null) {
    this.#random = new Random(seed);
    this.#mesh = new Mesh(this.#random);
    this.#canary = canary;
    const poolSize = this.#pick(POOLS);
    const isPinned = poolSize > 0 && this.#random.below(2) === 0;
    const size = 2 + this.#random.below(6);
    for (let i = 0; i < size; i++) {
      // Where one does not list it, it crosses on the pool.
      const accounts = isPinned && this.#random.below(6) > 0 ? ["A"] : [];
      this.#mesh.member(`S${i + 1}`, { route: { poolSize, accounts } });
    }
    this.#heal();
  }

  play(steps: number): void {
    for (let i = 0; i < steps; i++) {
      this.#step();
      this.#mesh.settle(this.#random.below(20));
    }
    this.#mesh.settle();
    this.#heal();
    this.#spoil("interest");
    for (const peer of this.#peers) this.#unsubscribe(peer);
    this.#mesh.settle();
    this.#checkInterest();
    this.#spoil("delivery");
    this.#checkDelivery();
    this.#spoil("end");
    for (const { member, link } of this.#peers)
      member.engine.closed(link.id, "Client Closed", this.#mesh.now);
    this.#mesh.settle();
    for (const { engine } of this.#mesh.members)
      for (const link of engine.links.values()) equal(link.subs?.size ?? 0, 0, "left behind");
  }

  #spoil(during: Canary["during"]): void {
    this.#mesh.spoil = this.#canary?.during === during ? this.#canary.spoil : null;
  }

  #step(): void {
    const { members } = this.#mesh;
    const dice = this.#random.below(20);
    const peer = this.#peers.length === 0 ? null : this.#pick(this.#peers);
    if (dice < 3 || peer === null) this.#join(this.#pick(members), dice === 0);
    else if (dice < 12) this.#subscribe(peer);
    else if (dice < 15) this.#unsubscribe(peer);
    else if (dice < 16) {
      this.#peers.splice(this.#peers.indexOf(peer), 1);
      peer.member.engine.closed(peer.link.id, "Client Closed", this.#mesh.now);
    } else if (dice < 18) this.#publish(peer, this.#pick(LITERALS));
    else if (dice < 19) this.#mesh.cut(this.#pick(members), this.#pick(members));
    else if (this.#random.below(3) === 0) this.#crash(this.#pick(members));
    else this.#mesh.wait(this.#random.below(3000));
  }

  #crash(member: Member): void {
    this.#mesh.restart(member);
    this.#peers.splice(0, Infinity, ...this.#peers.filter((peer) => peer.member !== member));
  }

  #join(member: Member, isLeaf: boolean): void {
    const cluster = isLeaf ? this.#pick(["L1", "L2"]) : "";
    const user = isLeaf ? "" : this.#pick(ACCOUNTS);
    const link = isLeaf ? member.leaf(cluster) : member.client("", user);
    this.#peers.push({ member, link, cluster, user, subs: new Map() });
  }

  #subscribe({ member, link, cluster, subs }: Peer): void {
    const subject = this.#pick(SUBJECTS);
    const queue = this.#pick(["", "", "q"]);
    const sid = cluster === "" ? String(++this.#count) : `${subject} ${queue}`.trim();
    subs.set(sid, { subject, queue });
    const client = `SUB ${subject} ${queue} ${sid}\r\n`;
    member.feed(link, cluster === "" ? client : `LS+ ${sid}${queue === "" ? "" : " 1"}\r\n`);
  }

  #unsubscribe({ member, link, cluster, subs }: Peer): void {
    const [sid] = subs.keys();
    if (sid === undefined) return;
    subs.delete(sid);
    member.feed(link, cluster === "" ? `UNSUB ${sid}\r\n` : `LS- ${sid}\r\n`);
  }

  #publish({ member, link, cluster }: Peer, subject: string): string {
    const text = `m${++this.#count}`;
    // A leaf names the groups that it knows of and that its own side does not serve.
    const verb = cluster === "" ? `PUB ${subject}` : `LMSG ${subject} | q`;
    member.feed(link, `${verb} ${text.length}\r\n${text}\r\n`);
    return text;
  }

  /** Every member dials those that it has no whole set of connections to. */
  #heal(): void {
    const { members } = this.#mesh;
    for (const one of members) {
      for (const other of members.slice(members.indexOf(one) + 1)) {
        this.#mesh.cut(one, other);
        const { accounts = [] } = one.engine.options.route ?? {};
        for (const account of ["", ...accounts]) this.#mesh.dial(one, other, account);
      }
    }
    // After that it is clear which accounts have no connections of their own.
    this.#mesh.wait(PATIENCE);
    this.#mesh.settle();
  }

  #checkInterest(): void {
    const engines = this.#mesh.members.map(({ engine }) => engine);
    for (const sender of engines) {
      for (const receiver of engines) {
        if (receiver === sender) continue;
        ok(
          receiver.cluster.members.get(sender.options.serverId) !== undefined,
          "the mesh is whole",
        );
        deepEqual(interestKnownOf(sender, receiver), announcedToMembers(sender));
      }
    }
  }

  #checkDelivery(): void {
    for (const from of this.#peers) {
      for (const subject of LITERALS) {
        for (const { member, link } of this.#peers) member.taken(link);
        const text = this.#publish(from, subject);
        this.#mesh.settle();
        const got = this.#peers.map(
          ({ member, link }) => member.taken(link).split(text).length - 1,
        );
        this.#checkOne(from, subject, got);
      }
    }
  }

  #checkOne(from: Peer, subject: string, got: readonly number[]): void {
    let inGroup = 0;
    let members = 0;
    for (const [i, peer] of this.#peers.entries()) {
      const isOwn = from.cluster !== "" && from.cluster === peer.cluster;
      const subs = [...peer.subs.values()].filter((sub) => matches(sub.subject, subject));
      const isHeard = from.user === peer.user && !isOwn;
      const plain = isHeard ? subs.filter((sub) => sub.queue === "").length : 0;
      const grouped = isHeard ? subs.length - plain : 0;
      const count = got[i] ?? 0;
      // A leaf node gets one copy, whatever it wants it for.
      const expected = peer.cluster === "" ? plain : Math.min(plain, 1);
      const extra = count - expected;
      ok(
        extra === 0 || (extra === 1 && grouped > 0),
        `${count} copies instead of ${expected} at ${name(peer)} from ${name(from)}`,
      );
      members += grouped;
      inGroup += extra;
      // Which of them got it cannot be seen where a leaf node has a plain copy anyway.
      if (peer.cluster !== "" && plain > 0 && grouped > 0) return;
    }
    equal(inGroup, Math.min(members, 1), "one member of the group");
  }

  #pick<T>(list: readonly T[]): T {
    return list[this.#random.below(list.length)] as T;
  }
}

const name = ({ member, link, cluster, user }: Peer): string =>
  `${member.name} (${link.state} ${link.shutdown.reason ?? ""}, ${cluster === "" ? `user "${user}"` : `leaf of ${cluster}`})`;

function matches(pattern: string, subject: string): boolean {
  return pattern === ">" || pattern === subject || (pattern === "bar.*" && subject === "bar.baz");
}

for (const seed of seedsOf(FEW))
  slowTest(`after a random history a cluster has the same state as a new one (seed ${seed})`, () =>
    new History(seed).play(120),
  );

for (const [name, canary] of Object.entries(CANARIES)) {
  slowTest(`the rules find ${name}`, () => {
    const said: string[] = [];
    for (let seed = 1; seed <= FEW; seed++) {
      try {
        new History(seed, canary).play(120);
      } catch (error) {
        said.push(String(error));
      }
      if (said.some((text) => canary.says.test(text))) return;
    }
    throw new Error(`no rule found it; heard: ${said.join("\n")}`);
  });
}
