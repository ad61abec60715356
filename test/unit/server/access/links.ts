/** Links of every kind, driven on the wire. A link's access is the set of test messages that it receives. */
import type { TestContext } from "node:test";
import { utf8Bytes, utf8ToLatin1 } from "../../../../src/core/index.ts";
import { now } from "../../../../src/runtime/clock.ts";
import type { Server } from "../../../../src/server/index.ts";
import { mqttConnect, type Site, type Way } from "../login/admission-site.ts";
import { dialPlain, type Peer, until } from "../peers.ts";

/** A `halfRoute` has logged in, but withholds the INFO that would make it a member. */
export type Kind = Way | "route" | "halfRoute" | "gateway";
export type Credentials = object | ((nonce: string) => object);
/** Entries such as `APP:a`, for the subject `t.a` in the account `APP`. Null for a closed link. */
export type Access = readonly string[] | null;

/** Every admitted user may read `a`, so that message comes last and marks the end. */
const TOPICS = ["b", "a"];
export const isMqtt = (kind: Kind): boolean => /mqtt/i.test(kind);
export const isLeaf = (kind: Kind): boolean => /leaf/i.test(kind);

let count = 0;

export class TestLink {
  readonly kind: Kind;
  readonly #peer: Peer;

  constructor(t: TestContext, site: Site, kind: Kind) {
    const { listeners } = site.server.inner;
    this.kind = kind;
    if (kind === "gateway") this.#peer = dialPlain(t, listeners.port("gateways"));
    else if (kind === "route" || kind === "halfRoute")
      this.#peer = dialPlain(t, listeners.port("routes"));
    else this.#peer = site.dial[kind]();
  }

  /** Logs in and subscribes to all topics. Resolves when the server has done or refused that. */
  async logIn(credentials: Credentials): Promise<void> {
    const [peer, kind, name] = [this.#peer, this.kind, `n${++count}`];
    if (isMqtt(kind)) {
      await this.#exchange(mqttConnect(credentials), "\u0020\u0002");
      const filters = TOPICS.map((topic) => `\0\u0003t/${topic}\0`).join("");
      return this.#exchange(`\u0082\u000E\0\u0001${filters}`, "\u0090");
    }
    if (typeof credentials === "function") await peer.until(/INFO .*\r\n/);
    const sent =
      typeof credentials === "function" ? credentials(String(peer.info["nonce"])) : credentials;
    const fields = { name, verbose: false, ...(kind === "gateway" && { gateway: name }), ...sent };
    const lines = [`CONNECT ${JSON.stringify(fields)}`, ...afterConnect(kind, name), "PING", ""];
    return this.#exchange(lines.join("\r\n"), "PONG\r");
  }

  /** What the link has received since the last call. */
  async access(): Promise<Access> {
    const peer = this.#peer;
    await (isMqtt(this.kind)
      ? this.#exchange("\u00C0\0", "\u00D0\0")
      : this.#exchange("PING\r\n", "PONG\r"));
    // On a leaf link, a PONG overtakes the messages that wait for the send window.
    if (isLeaf(this.kind)) await this.#await(":a>", 0);
    const { received } = peer;
    peer.received = "";
    return peer.closed ? null : [...new Set(received.match(/(?<=<)\w+:\w(?=>)/g))].sort();
  }

  async #exchange(text: string, answer: string): Promise<void> {
    const peer = this.#peer;
    const from = peer.received.length;
    if (!peer.closed) peer.send(text);
    await this.#await(answer, from);
  }

  async #await(text: string, from: number): Promise<void> {
    const peer = this.#peer;
    await until(`${JSON.stringify(text)} on a ${this.kind}`, () => {
      if (peer.closed) return true;
      for (const _ of peer.received.matchAll(/PING\r/g)) peer.send("PONG\r\n");
      peer.received = peer.received.replaceAll("PING\r", "ping\r");
      return peer.received.includes(text, from);
    });
  }
}

function afterConnect(kind: Kind, name: string): string[] {
  if (kind === "halfRoute") return [];
  const info = (more: object): string =>
    `INFO ${JSON.stringify({ server_id: name, server_name: name, ...more })}`;
  if (kind === "gateway") return [info({ gateway: name })];
  if (kind === "route")
    return [info({ cluster: "C" }), ...TOPICS.map((topic) => `RS+ $G t.${topic}`)];
  // A hub closes a leaf link that names a denied subject.
  return isLeaf(kind) ? ["LS+ t.*"] : TOPICS.map((topic) => `SUB t.${topic} ${topic}`);
}

/** Publishes each topic in each account. `accounts` maps a label to the account's name. */
export function publishTopics({ inner }: Server, accounts: Readonly<Record<string, string>>): void {
  for (const [label, name] of Object.entries(accounts)) {
    const account = inner.engine.accounts.get(name);
    if (account === undefined) continue;
    for (const topic of TOPICS) {
      const content = {
        subject: utf8ToLatin1(`t.${topic}`),
        payload: utf8Bytes(`<${label}:${topic}>`),
      };
      const rest = { reply: "", header: null, source: null, queues: null } as const;
      inner.drive(() => inner.engine.publish({ account, ...content, ...rest }, now()));
    }
  }
}
