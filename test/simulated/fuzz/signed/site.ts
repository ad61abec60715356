/** One round of the claims fuzzer: a real server, its bystanders, and a series of pushes and logins. */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { startServer, type Server, type StartOptions } from "../../../../src/server/index.ts";
import type { Round } from "../rounds.ts";
import { Claims, TARGETS, type Target } from "./claims.ts";
import { Connection, type Message } from "./connection.ts";
import { CALLOUT, PARTNER, ROLE, SERVICE, SYSTEM, TENANT, USER, type Signer } from "./keys.ts";

const CASES = 50;
/** The claims that arrive with a login. The others are part of the account's JWT. */
const OF_LOGIN: readonly Target[] = ["user", "answer"];
/** Earlier logins stay open, so that later pushes and reloads apply to them. */
const OPEN_LOGINS = 3;
const SUBJECTS = ["a.b", "b", "map.x-y", "ask.x", "own.x", "news.x"];
const TRACED = `NATS/1.0\r\ntraceparent: 00-${"1".repeat(32)}-${"1".repeat(16)}-01\r\n\r\n`;
const STREAM = '{"name":"S","subjects":["a.*"],"storage":"memory","max_bytes":10000}';
const REPORTS = [
  ["$SYS.REQ.SERVER.PING.CONNZ", { auth: true, subscriptions_detail: true, state: 2 }],
  ["$SYS.REQ.SERVER.PING.ACCOUNTZ", { account: TENANT.id }],
  ["$SYS.REQ.SERVER.PING.JSZ", { accounts: true, streams: true }],
  ["$SYS.REQ.SERVER.PING.LEAFZ", { subscriptions: true }],
  ["$SYS.REQ.SERVER.PING.SUBSZ", { subscriptions: true }],
] as const;

/** Without an operator, only a callout's answers are signed. */
const CONFIGURED: StartOptions = {
  systemAccount: SYSTEM.id,
  accounts: Object.fromEntries(
    [SYSTEM, PARTNER, CALLOUT, TENANT].map(({ id }) => [
      id,
      { users: [{ user: id, password: id }] },
    ]),
  ),
  authorization: {
    timeout: "10m",
    authCallout: {
      issuer: CALLOUT.id,
      account: CALLOUT.id,
      authUsers: [SYSTEM.id, PARTNER.id, CALLOUT.id],
    },
  },
};

export async function playClaims(round: Round): Promise<void> {
  const claims = new Claims(round.random);
  const dir = mkdtempSync(join(tmpdir(), "frond-fuzz-"));
  const hasOperator = round.random.chance(0.9);
  const operated: StartOptions = {
    operator: [claims.operator()],
    resolver: { type: "full", dir, timeout: "10ms" },
    resolverPreload: claims.preload(),
    authorization: { timeout: "10m" },
  };
  const server = await startServer({
    streamsInMemory: true,
    ...(hasOperator ? operated : CONFIGURED),
    host: "127.0.0.1",
    leafnodes: {
      host: "127.0.0.1",
      port: -1,
      compression: "off",
      authorization: { timeout: "10m" },
    },
    jetstream: true,
    debug: true,
    log: (_level, text) => round.log(text),
  });
  try {
    await new Site(round, server, claims, hasOperator).play();
  } catch (cause) {
    throw new Error(`after these claims:\n${claims.mutated.join("\n")}`, { cause });
  } finally {
    await server.stop();
    rmSync(dir, { recursive: true, force: true });
  }
}

class Site {
  readonly #round: Round;
  readonly #server: Server;
  readonly #claims: Claims;
  readonly #hasOperator: boolean;
  readonly #logins: Connection[] = [];
  /** The key that signs the user of the current case. */
  #issuer = CALLOUT;

  constructor(round: Round, server: Server, claims: Claims, hasOperator: boolean) {
    this.#round = round;
    this.#server = server;
    this.#claims = claims;
    this.#hasOperator = hasOperator;
  }

  async play(): Promise<void> {
    const { random, begin, count } = this.#round;
    const system = await this.#bystander(SYSTEM, ">");
    const partner = await this.#bystander(PARTNER, ">");
    const service = await this.#bystander(CALLOUT, "$SYS.REQ.USER.AUTH");
    service.onMessage = (request) => service.publish(request.reply, this.#answer(request));
    partner.onMessage = ({ subject, reply, payload }) => {
      if (payload === "tenant") count("deliveries to another account");
      if (subject.startsWith("ask.") && reply !== "") partner.publish(reply, "");
    };
    const kinds: readonly Target[] = this.#hasOperator ? [...TARGETS, "account"] : OF_LOGIN;
    for (let i = 1; i <= CASES; i++) {
      const targets = [...new Set(random.shuffle(kinds))].slice(0, random.chance(0.85) ? 1 : 2);
      begin(`case ${i}, which mutates ${targets.join(" and ")}`);
      this.#claims.targets = targets;
      this.#claims.mutated.length = 0;
      const needsPush = targets.some((target) => !OF_LOGIN.includes(target));
      const isIn = (!needsPush || (await this.#push(system))) && (await this.#login(targets));
      for (const target of targets) count(`${target} ${isIn ? "accepted" : "refused"}`);
      if (!isIn && i < CASES && random.chance(0.7)) continue;
      for (const subject of SUBJECTS) partner.publish(subject, "partner", "back");
      const [subject, options] = random.pick(REPORTS);
      this.#round.log(await system.request(subject, JSON.stringify(options)));
      if (random.chance(0.03)) await this.#server.update({ maxConnections: 1000 + i });
      assert.ok(await partner.sync(), "a client of another account was closed");
      for (const login of this.#logins) await login.sync();
    }
  }

  async #bystander(account: Signer, subject: string): Promise<Connection> {
    const connection = new Connection(this.#server.inner.clientPort);
    const credentials = this.#hasOperator
      ? { jwt: this.#claims.plainUser(account, SERVICE) }
      : { user: account.id, pass: account.id };
    assert.ok(await connection.login(credentials, SERVICE));
    assert.ok(await connection.sync(`SUB ${subject} 1\r\n`));
    return connection;
  }

  async #push(system: Connection): Promise<boolean> {
    const reply = await system.request("$SYS.REQ.CLAIMS.UPDATE", this.#claims.tenant());
    return !("error" in (JSON.parse(reply) as object));
  }

  #answer({ payload }: Message): string {
    const body = Buffer.from(payload.split(".")[1] ?? "", "base64url").toString();
    const { iss, nats } = JSON.parse(body) as { iss: string; nats: { user_nkey: string } };
    return this.#claims.answer(this.#issuer, nats.user_nkey, iss);
  }

  /** Logs in as a client or a leaf node, and uses the account's features if the server accepts. */
  async #login(targets: readonly Target[]): Promise<boolean> {
    const { random } = this.#round;
    const { clientPort, leafPort } = this.#server.inner;
    const isLeaf = random.chance(0.2);
    const connection = new Connection(isLeaf ? leafPort : clientPort, isLeaf);
    if (this.#logins.push(connection) > OPEN_LOGINS) this.#logins.shift()?.close();
    if (!(await connection.login(this.#credentials(targets), USER))) return false;
    connection.onMessage = ({ reply, payload }) => {
      if (payload === "partner" && reply !== "") connection.publish(reply, "");
    };
    connection.send(isLeaf ? "LS+ >\r\nLS+ a.* queue 1\r\n" : "SUB > 1\r\nSUB a.* queue 2\r\n");
    for (const subject of ["$SYS.REQ.USER.INFO", "$JS.API.INFO"])
      connection.publish(subject, "", "back");
    connection.publish("$JS.API.STREAM.CREATE.S", STREAM, "back");
    for (const subject of SUBJECTS) connection.publish(subject, "tenant", "back");
    const sizes = `${TRACED.length} ${TRACED.length}`;
    connection.send(
      `${isLeaf ? "HMSG" : "HPUB"} ${random.pick(SUBJECTS)} back ${sizes}\r\n${TRACED}\r\n`,
    );
    // A denied subject closes a leaf link, so it comes last.
    if (random.chance(0.3)) connection.publish("secret.x", "tenant");
    await connection.sync();
    return true;
  }

  #credentials(targets: readonly Target[]): object {
    const { random } = this.#round;
    if (!this.#hasOperator) return { user: "guest", pass: "guest" };
    this.#issuer = targets.includes("scope") || random.chance(0.3) ? ROLE : TENANT;
    const usesCallout = targets.includes("answer") || random.chance(0.2);
    return {
      jwt: usesCallout
        ? this.#claims.plainUser(CALLOUT, USER)
        : this.#claims.user(this.#issuer, USER.id),
    };
  }
}
