/**
 * A route's time slice, in a model of Node's event loop with the real turn limiter. Each parsed
 * message advances the clock by a fixed cost.
 */
import { equal, ok } from "node:assert/strict";
import { test } from "node:test";
import type { Link } from "../../../../src/core/index.ts";
import { turnLimiter } from "../../../../src/runtime/turn-limiter.ts";
import { Mesh } from "../links/route/mesh.ts";

/** In milliseconds. */
const [MESSAGE_COST, READ_COST] = [0.1, 0.1];
/** The messages in one read of a route, and its reads in one iteration of the loop. */
const [CHUNK, READS] = [200, 32];

/** A front, whose route's other end is in the hands of the test. */
class Loop {
  readonly mesh = new Mesh();
  readonly front = this.mesh.member("front", { route: { poolSize: -1 } });
  readonly route: Link;
  /** The subjects of the messages that wait in the route's socket. */
  readonly waiting: string[] = [];
  readonly #immediates: (() => void)[] = [];
  /** The parsed messages that the clock has been advanced for. */
  readonly #charged = new Map<Link, number>();

  constructor() {
    const { mesh, front } = this;
    [this.route] = mesh.dial(front, mesh.member("member", { route: { poolSize: -1 } }));
    front.ends.clear();
    front.send(this.route, "RS+ $G readings\r\n");
    const clock = (): number => this.#charge(front.engine.scheduler.current);
    front.engine.world.isTurnOver = turnLimiter(clock, (work) => this.#immediates.push(work));
  }

  leaves(count: number): Link[] {
    return Array.from({ length: count }, (_, i) =>
      this.front.leaf(`d${i}`, `LS+ ack.${i}\r\n`, true),
    );
  }

  /** Returns false if the link is not being read. */
  read(link: Link, text: string): boolean {
    if (this.#isPaused(link)) return false;
    this.mesh.now += READ_COST;
    this.front.feed(link, text);
    this.#charge(link);
    return true;
  }

  /** Reads the route, and then runs the engine's timer. Returns how long the iteration took. */
  iterate(readOthers: () => void = () => {}): number {
    const { mesh, front, route, waiting } = this;
    const began = mesh.now;
    readOthers();
    for (let i = 0; i < READS && waiting.length > 0 && !this.#isPaused(route); i++) {
      const lines = waiting.splice(0, CHUNK).map((subject) => `RMSG $G ${subject} 0\r\n\r\n`);
      this.read(route, lines.join(""));
    }
    const deferred = [...front.engine.scheduler.deferredInput.waiting.keys()];
    front.engine.advance(mesh.now);
    for (const link of deferred) this.#charge(link);
    for (const work of this.#immediates.splice(0)) work();
    // The peers answer PINGs.
    mesh.settle();
    return mesh.now - began;
  }

  /** The longest iteration beside a flooding route, which is how long a client waits at most. */
  longestInFlood(readOthers?: () => void): number {
    const times = Array.from({ length: 40 }, () => {
      while (this.waiting.length < 4 * CHUNK) this.waiting.push(`flood.${this.waiting.length % 2}`);
      return this.iterate(readOthers);
    });
    return Math.max(...times);
  }

  #isPaused(link: Link): boolean {
    return this.front.engine.scheduler.deferredInput.has(link);
  }

  #charge(link: Link | null): number {
    if (link === null) return this.mesh.now;
    this.mesh.now += MESSAGE_COST * (link.inMsgs - (this.#charged.get(link) ?? 0));
    this.#charged.set(link, link.inMsgs);
    return this.mesh.now;
  }
}

/** Each link sends readings in each iteration, and the member acknowledges each reading at once. */
function saturate(loop: Loop, links: readonly Link[], readings: number, iterations: number) {
  const { mesh, route, waiting } = loop;
  const sent: { at: number; total: number }[] = [];
  let [total, pong, acknowledgement] = [route.inMsgs, 0, 0];
  for (let i = 0; i < iterations; i++) {
    const at = mesh.now;
    const time = loop.iterate(() => {
      for (const [n, link] of links.entries()) {
        const before = link.inMsgs;
        loop.read(link, `LMSG readings ack.${n} 0\r\n\r\n`.repeat(readings));
        for (let k = before; k < link.inMsgs; k++, total++) waiting.push(`ack.${n}`);
      }
    });
    // A PING that arrives just after its link was read is answered one iteration later.
    pong = Math.max(pong, time);
    sent.push({ at, total });
    acknowledgement = Math.max(acknowledgement, mesh.now - (sent[0]?.at ?? at));
    while ((sent[0]?.total ?? Infinity) <= route.inMsgs) sent.shift();
  }
  return { pong, acknowledgement };
}

for (const [links, readings] of [
  [300, 1],
  [100, 10],
] as const)
  test(`an acknowledgement takes a few PONGs at most, beside ${links} links that send ${readings} at a time`, () => {
    const loop = new Loop();
    const leaves = loop.leaves(links);
    const { pong, acknowledgement } = saturate(loop, leaves, readings, 40);
    ok(acknowledgement < 4 * pong, `${acknowledgement} ms, and ${pong} ms for a PONG`);
    while (loop.waiting.length > 0 || loop.front.engine.scheduler.deferredInput.size > 0)
      loop.iterate();
    for (const link of leaves)
      equal(loop.front.sentTo(link).match(/^LMSG ack/gm)?.length, 40 * readings);
  });

/** One slice, the short turn after it, and the operations between two looks at the clock in each. */
const USUAL = 5 + 0.2 + 2 * 17 * MESSAGE_COST + READ_COST;

test("a flooding route delays a client by one slice", () => {
  const longest = new Loop().longestInFlood();
  ok(longest <= USUAL, `${longest} ms`);
});

test("leaf links that send little do not extend a flooding route's slice", () => {
  const loop = new Loop();
  const leaves = loop.leaves(50);
  let turn = 0;
  const trickle = (): unknown => loop.read(leaves[turn++ % 50] as Link, "LMSG readings 0\r\n\r\n");
  for (let i = 0; i < 200; i++, loop.mesh.now += 10) loop.iterate(trickle);
  const longest = loop.longestInFlood(trickle);
  ok(longest <= USUAL + READ_COST + MESSAGE_COST, `${longest} ms`);
});

test("a single flooding leaf link does not extend it", () => {
  const loop = new Loop();
  const [leaf] = loop.leaves(1) as [Link];
  const longest = loop.longestInFlood(() => {
    for (let i = 0; i < READS; i++) loop.read(leaf, "LMSG readings 0\r\n\r\n".repeat(10));
  });
  ok(longest <= USUAL + READS * (READ_COST + 10 * MESSAGE_COST), `${longest} ms`);
});

test("a flooding route takes at most twice the time of the busy leaf links, and only while they are busy", () => {
  const loop = new Loop();
  const leaves = loop.leaves(100);
  const busy = (): void => {
    for (const leaf of leaves) loop.read(leaf, "LMSG readings 0\r\n\r\n");
  };
  const longest = loop.longestInFlood(busy);
  ok(longest <= USUAL + 3 * 100 * (READ_COST + MESSAGE_COST), `${longest} ms`);
  for (let i = 0; i < 2; i++) loop.iterate();
  const after = loop.longestInFlood();
  ok(after <= USUAL, `${after} ms`);
});
