/**
 * Handles a link's deadlines: authentication and handshake timeouts, pings and stale connections,
 * the end of a producer's pause, and credential expiry.
 */
import type { OutputHost } from "../host.ts";
import { WIRE_ERRORS } from "../../protocol/errors.ts";
import type { Millis } from "../../contract/contract.ts";
import { failed } from "../failure.ts";
import { isOpen, type Link } from "../../model/link/link.ts";
import { checkLine } from "./line-watch.ts";
import { checkWrite } from "../output/write-deadline.ts";
import { send, fail, refuse } from "../output/send.ts";
import { traceOperation } from "../log/protocol-trace.ts";

const HOUR = 3_600_000;
/** A timer that fires this much too late means that the server is overloaded. */
const LATE = 100;
const OVERLOAD_GRACE = 1000;
const MAX_OVERLOAD = 30_000;
const RTT_TIME: Millis = 1000;
const STEP: Millis = 1;
const PACKET_BYTES = 1500;
/** The number of times in a ping interval at which a server with many links sends its PINGs. */
const PING_SLOTS = 128;

/** Gives a new link the timer that checks its deadlines. */
export function watchDeadlines(engine: OutputHost, link: Link): void {
  link.deadlines.timer = engine.scheduler.timers.create("link", () => {
    if (!isOpen(link)) return;
    try {
      fire(engine, link);
    } catch (error) {
      failed(engine, link, "advance", error);
    }
    // A deadline that is still due waits a moment, so that it cannot keep the driver spinning.
    link.deadlines.schedule(engine.now + STEP);
  });
}

function fire(engine: OutputHost, link: Link): void {
  const now = engine.now;
  if (link.deadlines.resume > 0 && link.deadlines.resume <= now) engine.output.stalls.recheck(link);
  if (link.deadlines.write > 0 && link.deadlines.write <= now && checkWrite(engine, link)) return;
  if (link.deadlines.auth > 0 && link.deadlines.auth <= now) {
    // An overloaded server may not have read the CONNECT yet, so extend the timeout.
    if (now - link.deadlines.auth > LATE && now - link.opened < MAX_OVERLOAD) {
      link.deadlines.auth = now + OVERLOAD_GRACE;
      return;
    }
    link.deadlines.auth = extended(engine, link);
    if (link.deadlines.auth > 0) return;
    engine.limits.report("authorization.timeout", link.account.name);
    refuse(engine, link, "authTimeout");
    return;
  }
  if (link.deadlines.handshake > 0 && link.deadlines.handshake <= now) {
    link.deadlines.handshake = extended(engine, link);
    if (link.deadlines.handshake === 0) handshakeTimedOut(engine, link);
    return;
  }
  if (link.deadlines.expire > 0 && link.deadlines.expire <= now) {
    expireWithUser(engine, link);
    // The system clock was set back, so the credentials have not expired yet.
    if (link.deadlines.expire > now) return;
    link.deadlines.expire = 0;
    refuse(engine, link, "userExpired");
    return;
  }
  if (link.deadlines.overfull > 0 && link.deadlines.overfull <= now) {
    link.deadlines.overfull = 0;
    engine.log("error", link, WIRE_ERRORS.maxSubscriptions.text);
    engine.limits.report("max_subscriptions", link.account.name);
    fail(engine, link, WIRE_ERRORS.maxSubscriptions.text, "Maximum Subscriptions Exceeded");
    return;
  }
  if (link.deadlines.line > 0 && link.deadlines.line <= now && checkLine(engine, link))
    staleLink(engine, link);
  else if (link.deadlines.ping > 0 && link.deadlines.ping <= now) pingTimer(engine, link);
}

function handshakeTimedOut(engine: OutputHost, link: Link): void {
  const { leaf, deadlines } = link;
  const awaitsInfo = link.phase === "awaitingInfo";
  if (awaitsInfo) engine.log("error", link, "read error: timeout waiting for INFO");
  if (leaf !== null) {
    leaf.isOverdue = true;
    deadlines.handshake = leaf.remote?.overdue?.() ?? 0;
    if (deadlines.handshake > 0) return;
    leaf.hasTimedOut = true;
  }
  if (awaitsInfo) engine.close(link, "Read Error");
  else refuse(engine, link, "staleLeaf");
}

/** The new deadline of a leaf handshake that gets more time, or 0. */
function extended({ now }: OutputHost, link: Link): Millis {
  const time = link.deadlines.moreTime?.(now, link.paced?.wireBytesIn(link) ?? 0) ?? 0;
  return time > 0 ? now + time : 0;
}

/** Schedules the expiry of a link's credentials. Call it again when the system clock changes. */
export function expireWithUser(engine: OutputHost, link: Link): void {
  const expires = link.user?.expires ?? null;
  const left = expires === null ? 0 : expires - engine.world.date(engine.now);
  link.deadlines.expire = expires === null ? 0 : engine.now + Math.max(0, left);
  if (link.deadlines.expire > 0) link.deadlines.schedule();
}

/**
 * Sends a keepalive PING or closes a stale link. Unlike in nats-server, any byte from a peer server
 * proves it alive.
 */
function pingTimer(engine: OutputHost, link: Link): void {
  const now = engine.now;
  const interval = pingInterval(engine, link);
  link.deadlines.ping = nextPing(engine, interval);
  // A paused producer is not read, so its PONG could not be seen.
  if (link.stalled) return;
  if (link.kind.carriesManyAccounts && !link.isRegistered) {
    staleLink(engine, link);
    return;
  }
  const isAlwaysAsked = link.leaf?.isSpoke === true || link.kind.carriesManyAccounts;
  const idle = now - link.lastActivity;
  // A send window's first PING measures the handshake too, so a leaf link gets one of its own.
  const measured =
    (link.paced === null || link.pingSent > 0) && link.rtt > 0 && now - link.rttAt < HOUR;
  if (!isAlwaysAsked && idle < interval && measured) {
    engine.log("debug", link, `Delaying PING due to remote client data or ping ${idle}ms ago`);
    return;
  }
  const hasInput = link.kind.isServer && link.pingSent > 0 && link.lastByte > link.pingSent;
  if (hasInput) {
    const output = link.paced;
    // A nats-server hub's PONGs and PINGs are stuck behind its own output. Send a PONG in advance,
    // so that it does not close the link.
    if (output?.window.trusted === false && link.pingsOut > 0) {
      link.deadlines.ping = now + interval / 2;
      output.pongs++;
    }
    link.pingsOut = 0;
  }
  if (link.pingsOut > 0 && isCarrying(engine, link)) link.pingsOut = 0;
  if (link.deadlines.heldRequests > 0) link.pingsOut = 0;
  // Its PONG may be in the deferred input.
  if (engine.scheduler.deferredInput.has(link)) link.pingsOut = 0;
  // Our PINGs are queued behind the client's backlog, so progress on that proves it alive.
  if (link.paced === null && link.queued > 0 && engine.output.stalls.silence(link) < interval)
    link.pingsOut = 0;
  if (link.pingsOut + 1 > pingMax(engine, link)) {
    // Give the peer time to process the output that precedes the PING.
    if (link.paced?.window.isOverdue(now) === false) return;
    staleLink(engine, link);
    return;
  }
  sendPing(engine, link);
}

/**
 * The time of a link's next PING. Waking the process for each PING is expensive, so a server with
 * many links rounds this time to a shared slot. That shifts it by at most 0.4 % of the interval.
 */
function nextPing({ now, links }: OutputHost, interval: Millis): Millis {
  if (links.size <= PING_SLOTS) return now + interval;
  const slot = interval / PING_SLOTS;
  return Math.round((now + interval) / slot) * slot;
}

/**
 * Whether a leaf link's PING or PONG waits behind a large message, in either direction, while that
 * message advances.
 */
function isCarrying({ now }: OutputHost, link: Link): boolean {
  const output = link.paced;
  if (output === null) return false;
  const received = output.wireBytesIn(link);
  if (output.shaper?.isInFrame === true || received !== output.receivedAtPing) return true;
  if (output.window.wireBytesBeforePing <= PACKET_BYTES) return false;
  output.observeSendQueue(now);
  return output.progressAt > link.pingSent;
}

function staleLink(engine: OutputHost, link: Link): void {
  engine.output.counters.staleConnections[link.kind.countedAs]++;
  engine.log("debug", link, "Stale Client Connection - Closing");
  refuse(engine, link, "stale");
}

function sendPing(engine: OutputHost, link: Link): void {
  link.pingsOut++;
  link.pingSent = engine.now;
  const output = link.paced;
  if (output !== null) {
    output.receivedAtPing = output.wireBytesIn(link);
    output.pingWanted = output.window.mayPing;
    if (!link.dirty) engine.output.markDirty(link);
    return;
  }
  // A half-closed peer cannot answer.
  if (link.shutdown.transport !== "flushing") writePing(engine, link);
}

/** For a link without a send window. */
export function writePing(engine: OutputHost, link: Link): void {
  link.deadlines.unansweredPings++;
  send(engine, link, "PING\r\n");
  if (engine.options.trace) traceOperation(engine, link, "->>", "PING");
}

export function pingInterval(engine: OutputHost, link: Link): number {
  const websocket = engine.options.websocket;
  const isWebsocket = link.connectionType === "WEBSOCKET" || link.connectionType === "LEAFNODE_WS";
  if (isWebsocket && websocket !== null && websocket.pingInterval > 0)
    return websocket.pingInterval;
  return link.kind.options(engine.options).pingInterval || engine.options.pingInterval;
}

function pingMax(engine: OutputHost, link: Link): number {
  return link.kind.options(engine.options).pingMax || engine.options.pingMax;
}

/**
 * Schedules the early first ping that measures the RTT: within `limit` ms plus up to 20 % jitter.
 */
export function firstPing(engine: OutputHost, link: Link, limit: number): void {
  const base = Math.min(pingInterval(engine, link), limit);
  link.deadlines.ping = engine.now + base + engine.world.random() * 0.2 * base;
  link.deadlines.schedule();
}

/** Handles a PONG: resets the stale check and measures the RTT. */
export function gotPong(engine: OutputHost, link: Link): void {
  link.pingsOut = 0;
  const output = link.paced;
  if (output !== null) {
    const time = output.ponged(engine.now, link);
    engine.output.heldPongs.answered(link, output.window.answered);
    // A busy link sends many PINGs, so update the reported RTT at most once a second.
    if (time >= 0 && engine.now - link.rttAt >= RTT_TIME) measured(engine, link, time);
    return;
  }
  const { deadlines } = link;
  if (deadlines.unansweredPings > 0) deadlines.unansweredPings--;
  const waiters = deadlines.pongWaiters;
  if (waiters !== null) {
    for (const waiter of waiters) waiter.left--;
    if (waiters[0]?.left === 0) {
      if (waiters.length === 1) deadlines.pongWaiters = null;
      // This PING was no keepalive, so `pingSent` is not its time.
      return waiters.shift()?.answered();
    }
  }
  // At least a microsecond, because 0 means not measured.
  if (link.pingSent > 0) measured(engine, link, Math.max(engine.now - link.pingSent, 0.001));
}

function measured(engine: OutputHost, link: Link, rtt: Millis): void {
  link.rtt = rtt;
  link.rttAt = engine.now;
  engine.observer.measured?.(link);
}
