/** Members of a cluster that keep the tokens of accounts in directories have the same ones, of whichever kind they are. */
import { equal, match } from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test, type TestContext } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { credsAuthenticator, type NatsConnection } from "@nats-io/nats-core";
import { connect } from "@nats-io/transport-node";
import { Key } from "../unit/auth/fixtures.ts";
import { credsFile, Operator } from "../unit/server/operators.ts";
import { gatewayProcess, type MemberProcess, memberProcess } from "./cluster.ts";
import { frondServer, natsServer, type Program, skipWithout, until } from "./servers.ts";
import { directory } from "../../src/testing/servers/directory.ts";

class Realm {
  readonly operator = new Operator();
  readonly #t: TestContext;
  readonly #start: typeof gatewayProcess;

  constructor(t: TestContext, start: typeof gatewayProcess) {
    this.#start = start;
    this.#t = t;
  }

  member(kind: Program, name: string, seeds: readonly MemberProcess[]): Promise<MemberProcess> {
    const { jwt, preload, system } = this.operator;
    const rest = `
      operator: ${jwt}
      system_account: ${system.public}
      resolver { type: full, dir: "${directory()}" }
      resolver_preload { ${system.public}: ${preload.get(system.public)} }`;
    return this.#start(this.#t, kind, name, seeds, { rest });
  }

  async login({ clientPort }: MemberProcess, account: Key): Promise<NatsConnection> {
    const creds = readFileSync(credsFile(account).path);
    const authenticator = credsAuthenticator(creds);
    const client = await connect({ port: clientPort, authenticator, reconnect: false });
    this.#t.after(() => client.close());
    return client;
  }
}

for (const [first, second, link] of [
  [frondServer, frondServer, "route"],
  [frondServer, natsServer, "route"],
  [natsServer, frondServer, "route"],
  [frondServer, frondServer, "gateway"],
  [frondServer, natsServer, "gateway"],
  [natsServer, frondServer, "gateway"],
] as const) {
  const title = `what is pushed at ${first.name} holds at ${second.name} behind a ${link}, also if that one came later`;
  test(title, { skip: skipWithout(natsServer) }, async (t) => {
    const realm = new Realm(t, link === "route" ? memberProcess : gatewayProcess);
    const { operator } = realm;
    const [early, late] = [new Key("account"), new Key("account")];
    const one = await realm.member(first, "one", []);
    const system = await realm.login(one, operator.system);
    const push = async (token: string): Promise<void> => {
      const answer = await system.request("$SYS.REQ.CLAIMS.UPDATE", token, { timeout: 180_000 });
      match(answer.string(), /jwt updated/);
    };
    await push(operator.token(early));
    const shop = await realm.login(one, early);
    shop.subscribe("price", { callback: (_error, message) => void message.respond("42") });
    await shop.flush();
    const two = await realm.member(second, "two", [one]);
    // Both answer once they know each other.
    const servers = new Set<string>();
    system.subscribe("servers", {
      callback: (_error, message) => {
        servers.add(message.json<{ server: { id: string } }>().server.id);
      },
    });
    while (servers.size < 2) {
      system.publish("$SYS.REQ.SERVER.PING", "", { reply: "servers" });
      await sleep(20);
    }
    // A server asks only once for an account, so the interest in lookups must have crossed too.
    const asker = await realm.login(two, operator.system);
    const found = new Set<string>();
    asker.subscribe("found", {
      callback: (_error, message) => {
        if (message.data.length > 0) found.add(message.string());
      },
    });
    await until(
      () => "the answer to a lookup",
      () => {
        asker.publish(`$SYS.REQ.ACCOUNT.${early.public}.CLAIMS.LOOKUP`, "", { reply: "found" });
        return found.size > 0;
      },
    );
    await push(operator.token(late));
    for (const account of [early, late])
      for (const member of [one, two]) await (await realm.login(member, account)).flush();
    // What was wanted there before this server knew the account.
    const guest = await realm.login(two, early);
    let answer = "";
    for (let tries = 0; answer === "" && tries < 100; tries++) {
      await sleep(tries);
      answer = (await guest.request("price").catch(() => null))?.string() ?? "";
    }
    equal(answer, "42");
  });
}
