/**
 * Deliberate faults that prove the simulator's checks work, one per check. Each is injected around
 * an engine (in its output, its authenticator or its close events), and its check must detect it.
 */
import {
  type Authenticator,
  type AuthVerdict,
  KIND_CLIENT,
  KIND_LEAF,
  latin1,
  type LinkId,
  type Outlet,
} from "../../core/index.ts";
import type { SimServer } from "../simulator/sim-server.ts";

/** The failure message that each canary must cause. */
export const CANARIES = {
  loss: /never reached|is missing at/,
  duplicate: /twice/,
  reorder: /came after/,
  "wrong account": /crossed accounts/,
  "stuck pause": /is still paused/,
  "leaked subscription": /a subscription to .* is left/,
  "stale interest": /held against announced/,
  memory: /bytes wait/,
} as const;

export type CanaryName = keyof typeof CANARIES;

/** A canary injects its fault at one in this many opportunities. */
const EVERY = 5;
const L = 0x4c;
const S = 0x53;
const MINUS = 0x2d;
const LF = 10;

export class Canary {
  readonly name: CanaryName;
  #chances = 0;

  constructor(name: CanaryName) {
    this.name = name;
  }

  #strikes(name: CanaryName): boolean {
    return this.name === name && this.#chances++ % EVERY === 0;
  }

  /** Whether the simulator withholds this connection event from the engine. */
  forgets(event: "closed" | "drained"): boolean {
    return this.name === (event === "closed" ? "leaked subscription" : "memory");
  }

  outlet(server: SimServer): Outlet {
    const held = new Map<LinkId, Uint8Array>();
    const write = (id: LinkId, frame: Uint8Array): number => {
      const kind = server.engine.links.get(id)?.kind;
      if (this.name === "memory") {
        // Report an empty transport queue, so that the engine keeps sending.
        server.write(id, frame.slice());
        return 0;
      }
      if (kind === KIND_CLIENT && holdsMessages(frame)) {
        const late = held.get(id);
        if (late === undefined && this.#strikes("reorder")) {
          held.set(id, frame.slice());
          return 0;
        }
        if (this.#strikes("loss")) return 0;
        if (this.#strikes("stuck pause")) server.pause(id);
        if (this.#strikes("duplicate")) server.write(id, frame.slice());
        const queued = server.write(id, frame);
        if (late === undefined) return queued;
        held.delete(id);
        return server.write(id, late);
      }
      const isUnsubscribe =
        kind === KIND_LEAF && frame[0] === L && frame[1] === S && frame[2] === MINUS;
      if (isUnsubscribe && this.#strikes("stale interest"))
        return server.write(id, frame.subarray(frame.indexOf(LF) + 1));
      return server.write(id, frame);
    };
    return {
      write,
      writev: (id, frames) => frames.reduce((_, frame) => write(id, frame), 0),
      close: (id, flush) => server.close(id, flush),
      pause: (id) => server.pause(id),
      resume: (id) => server.resume(id),
      startTls: (id) => server.startTls(id),
      compress: (id, direction, mode) => server.compress(id, direction, mode),
    };
  }

  /** Wraps an authenticator so that it sometimes puts a client in the wrong account. */
  authenticator(real: Authenticator): Authenticator {
    const misled = (verdict: AuthVerdict, kind: string): AuthVerdict =>
      verdict.ok && kind === "client" && this.#strikes("wrong account")
        ? { ...verdict, account: verdict.account === "B" ? "$G" : "B" }
        : verdict;
    return {
      required: (type) => real.required(type),
      advertised: (type) => real.advertised(type),
      admitsWithoutConnect: (type) => real.admitsWithoutConnect(type),
      needsNonce: () => real.needsNonce(),
      authenticate: (request, later) => {
        const { kind } = request;
        const verdict = real.authenticate(request, (found) => later(misled(found, kind)));
        return verdict === null ? null : misled(verdict, kind);
      },
    };
  }
}

/** Whether a write consists of whole messages. A large message is split over two writes. */
function holdsMessages(frame: Uint8Array): boolean {
  let at = 0;
  while (at < frame.length) {
    const end = frame.indexOf(LF, at);
    const line = /^MSG .* (\d+)\r$/.exec(latin1(frame, at, end));
    if (line === null) return false;
    at = end + 1 + Number(line[1]) + 2;
  }
  return at === frame.length && at > 0;
}
