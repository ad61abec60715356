/** How much of a leaf link's output may be under way, from bytes and times alone. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { FrameWalk } from "../../../../src/core/model/flow/frame-walk.ts";
import { SendWindow } from "../../../../src/core/model/flow/send-window.ts";

const PING = 6;

/** A line with its queue; hands over whatever the window has room for. */
function overLine(
  window: SendWindow,
  line: { bytesPerMs: number; delay: number },
  duration: number,
): { crossed: number; mostBelow: number } {
  const pongs: number[] = [];
  let free = 0;
  let crossed = 0;
  let mostBelow = 0;
  for (let now = 1; now <= duration; now++) {
    while (pongs[0] !== undefined && pongs[0] <= now) {
      pongs.shift();
      window.ponged(now, 0);
    }
    let room = window.room(now, 0);
    while (room > 0) {
      const bytes = Math.ceil(Math.min(room, window.part));
      window.sent(bytes);
      crossed += bytes;
      free = Math.max(free, now) + bytes / line.bytesPerMs;
      if (window.wantsProbe(now, true)) {
        window.pinged(now, 0, PING);
        free += PING / line.bytesPerMs;
        pongs.push(free + 2 * line.delay);
      }
      room = window.bytes - window.inFlight;
    }
    if (now > duration / 2) mostBelow = Math.max(mostBelow, free - now);
  }
  return { crossed: crossed / (line.bytesPerMs * duration), mostBelow };
}

for (const [name, bytesPerMs, delay, most] of [
  ["50 kbit/s", 6.25, 50, 2000],
  ["1 Mbit/s by satellite", 125, 300, 1200],
  ["10 Mbit/s by satellite", 1250, 300, 600],
  ["100 Mbit/s", 12_500, 5, 400],
  ["a local socket", 500_000, 0.1, 400],
] as const) {
  test(`the window for ${name} fills the link with little data in flight`, () => {
    const { crossed, mostBelow } = overLine(new SendWindow(), { bytesPerMs, delay }, 60_000);
    assert.ok(crossed > 0.9, `${(crossed * 100).toFixed(1)} % of the line was used`);
    assert.ok(mostBelow < most, `${mostBelow.toFixed(0)} ms of output were under way`);
  });
}

test("a PONG acknowledges the data before its PING, and an unsolicited PONG acknowledges nothing", () => {
  const window = new SendWindow();
  assert.equal(window.ponged(1, 0), -1);
  window.sent(1000);
  window.pinged(10, 0, PING);
  window.sent(500);
  assert.equal(window.ponged(15, 0), 5);
  assert.equal(window.inFlight, 500);
});

test("one late PONG from a busy peer does not shrink the window", () => {
  const window = new SendWindow();
  const { bytes } = window;
  for (const [sentAt, time] of [
    [0, 0.5],
    [10, 100],
  ] as const) {
    window.sent(bytes - PING);
    window.pinged(sentAt, 0, PING);
    window.ponged(sentAt + time, 0);
  }
  assert.equal(window.bytes, bytes);
});

/** A link whose handshake has shown a round trip of 600 ms, and whose output shrinks to a quarter. */
function longLine(isShort = false) {
  const window = new SendWindow();
  let [now, wire] = [600, 0];
  window.handshakeStep(600, 900, now);
  window.keepShort(isShort);
  /** Fills the window, and answers its PINGs. Returns the bytes that it put on the wire. */
  return (
    bytesPerMs = Infinity,
    stall = 0,
    { isTogether = false, isSameRead = false } = {},
  ): number => {
    const [sentAt, before] = [now, wire];
    const pongs: number[] = [];
    while (window.room(now, 0) > 0) {
      window.sent(1000);
      wire += 250;
      if (window.wantsProbe(now, true) || window.room(now, 0) <= 0) {
        window.pinged(now, 0, 0);
        pongs.push(sentAt + 600 + stall + (wire - before) / bytesPerMs);
      }
      window.wrote(wire, now);
    }
    for (now of isTogether ? pongs.map(() => Math.max(...pongs)) : pongs) {
      window.wantsProbe(now, true);
      window.ponged(now, 0, isSameRead);
    }
    return wire - before;
  };
}

test("the first windows count the bytes on the wire, and reach TCP's on a fast line only", () => {
  const [fast, slow, short] = [longLine(), longLine(), longLine(true)];
  assert.deepEqual([fast(), fast()], [4250, 16_500]);
  assert.equal(slow(1.2), 4250);
  assert.ok(slow(1.2) <= 4250);
  assert.equal(short(), 1250);
});

test("a line of 256 kbit/s gets no larger start, and its first window does not double", () => {
  const round = longLine();
  assert.deepEqual([round(32), round(32)], [4250, 4250]);
  assert.ok(round(32) > 8000);
});

test("a slow process that handles the PONGs of one read does not make a fast line look slow", () => {
  const round = longLine();
  assert.deepEqual([round(32, 0, { isSameRead: true }), round()], [4250, 16_500]);
});

test("PONGs that a stall brings together raise the start only to a second of output", () => {
  const round = longLine();
  assert.deepEqual([round(6, 0, { isTogether: true }), round(6)], [4250, 6000]);
});

test("the window doubles again after one late round trip, but not after two", () => {
  const growthAfter = (lateRounds: number): number => {
    const round = longLine();
    for (let i = 0; i < 5; i++) round();
    for (let i = 0; i < lateRounds; i++) round(Infinity, 200);
    const before = round();
    return round() / before;
  };
  assert.ok(growthAfter(1) > 1.9, `${growthAfter(1)}`);
  assert.ok(growthAfter(2) < 1.6, `${growthAfter(2)}`);
});

test("a missing PONG stops output, unless incoming traffic explains the delay", () => {
  const window = new SendWindow();
  window.sent(1000);
  window.pinged(1, 0, PING);
  assert.ok(window.room(100, 0) > 0);
  assert.equal(window.room(5000, 0), 0);
  assert.equal(window.room(5000, 50_000), 0);
  window.trusted = false;
  assert.equal(window.room(5000, 0), 0);
  assert.equal(window.room(5000, 50_000), Number.POSITIVE_INFINITY);
});

test("a PONG is due only after the data ahead of its PING had time to cross", () => {
  const window = new SendWindow();
  window.sent(1_000_000);
  window.pinged(1, 0, PING);
  assert.equal(window.isOverdue(60_000), false);
  assert.equal(window.isOverdue(1_000_000), true);
});

test("output is cut between frames only, wherever its pieces end", () => {
  const payload = "LMSG a 3\r\nPING\r\n\n\r\n";
  const frames = [
    "LS+ foo\r\n",
    `LMSG foo ${payload.length}\r\n${payload}\r\n`,
    "PONG\r\n",
    `HMSG foo + reply q 12 ${payload.length + 12}\r\nNATS/1.0\r\n\r\n${payload}\r\n`,
    "LMSG foo 0\r\n\r\n",
  ];
  const text = frames.join("");
  const ends = new Set<number>();
  let at = 0;
  for (const frame of frames) ends.add((at += frame.length));
  const bytes = new TextEncoder().encode(text);
  for (let budget = 1; budget <= text.length; budget++) {
    const walk = new FrameWalk();
    const end = walk.advance(bytes, 0, bytes.length, budget);
    assert.ok(ends.has(end) && end >= budget, `a budget of ${budget} ends at ${end}`);
    assert.ok(walk.atBoundary);
  }
  // A payload in a piece of its own, as large ones are.
  const split = (frames[0] ?? "").length + "LMSG foo 19\r\n".length;
  const walk = new FrameWalk();
  assert.equal(walk.advance(bytes, 0, split, split), split);
  assert.equal(walk.atBoundary, false);
  assert.equal(walk.advance(bytes, split, bytes.length, 1), split + payload.length + 2);
  assert.ok(walk.atBoundary);
});
