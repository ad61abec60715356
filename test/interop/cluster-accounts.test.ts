/** What servers of both kinds in one cluster tell each other of accounts. */
import { equal, match } from "node:assert/strict";
import { test, type TestContext } from "node:test";
import type { NatsConnection } from "@nats-io/nats-core";
import { connect } from "@nats-io/transport-node";
import { type MemberProcess, memberProcess } from "./cluster.ts";
import { frondServer, natsServer, oldNatsServer, type Program, skipWithout } from "./servers.ts";

const rest = `
  system_account: SYS
  accounts {
    SYS { users: [ { user: sys, password: s } ], exports: [ { service: "$SYS.DEBUG.SUBSCRIBERS" } ] }
    A {
      users: [ { user: a, password: a } ], limits { max_connections: 2 }
      imports: [ { service: { account: SYS, subject: "$SYS.DEBUG.SUBSCRIBERS" } } ]
    }
  }`;

const FULL = /maximum account active connections exceeded/i;

async function login(t: TestContext, { clientPort }: MemberProcess): Promise<NatsConnection> {
  // The login must be decided by this member. The client would also try the other one, and if both
  // refuse it, would alternate between them for ever.
  const only = { reconnect: false, ignoreClusterUpdates: true };
  const client = await connect({ port: clientPort, user: "a", pass: "a", ...only });
  t.after(() => client.close());
  return client;
}

/** Both servers answer at this one. Whoever logs in before that is closed when they hear of each other. */
async function knowEachOther(t: TestContext, { clientPort }: MemberProcess): Promise<void> {
  const client = await connect({ port: clientPort, user: "sys", pass: "s" });
  t.after(() => client.close());
  const servers = new Set<string>();
  client.subscribe("answers", {
    callback: (_error, message) => {
      servers.add(message.json<{ server: { id: string } }>().server.id);
    },
  });
  while (servers.size < 2) {
    client.publish("$SYS.REQ.SERVER.PING", "", { reply: "answers" });
    await client.flush();
  }
}

/** Tries until the members know of each other's connections. */
async function refused(t: TestContext, member: MemberProcess): Promise<void> {
  for (;;) {
    try {
      await (await login(t, member)).close();
    } catch (error) {
      // Written to a connection that the server had closed already.
      if (!/EPIPE|ECONNRESET/.test(String(error))) {
        match(String(error), FULL);
        return;
      }
    }
  }
}

async function admitted(t: TestContext, member: MemberProcess): Promise<NatsConnection> {
  for (;;) {
    try {
      return await login(t, member);
    } catch (error) {
      match(String(error), /EPIPE|ECONNRESET|maximum account active connections exceeded/i);
    }
  }
}

async function isThere(client: NatsConnection): Promise<boolean> {
  try {
    await client.flush();
  } catch {
    return false;
  }
  return !client.isClosed();
}

/**
 * Two clients at `full`, of whom `empty` knows. One that `empty` let in before it knew may have cost one of them its
 * connection: then it begins anew.
 */
async function filled(
  t: TestContext,
  full: MemberProcess,
  empty: MemberProcess,
): Promise<[NatsConnection, NatsConnection]> {
  for (;;) {
    const clients: [NatsConnection, NatsConnection] = [
      await admitted(t, full),
      await admitted(t, full),
    ];
    await refused(t, empty);
    // What `empty` said of its clients has come before its answer.
    await knowEachOther(t, full);
    const stay = await Promise.all(clients.map(isThere));
    if (stay.every(Boolean)) return clients;
    await Promise.all(clients.map((client) => client.close()));
  }
}

for (const other of [natsServer, oldNatsServer] satisfies Program[]) {
  for (const [full, empty] of [
    [frondServer, other],
    [other, frondServer],
  ] as const) {
    const title = `an account that is full at ${full.name} takes nobody at ${empty.name}, until somebody goes`;
    test(title, { skip: skipWithout(other) }, async (t) => {
      const one = await memberProcess(t, full, "one", [], { rest });
      const two = await memberProcess(t, empty, "two", [one], { rest });
      await knowEachOther(t, one);
      await knowEachOther(t, two);
      const [leaving, staying] = await filled(t, one, two);
      const inbox = staying.subscribe("orders.new", { queue: "workers" });
      await staying.flush();
      await leaving.close();
      const client = await admitted(t, two);
      // Interest comes on another route than the news that somebody has gone.
      for (let counted = ""; counted !== "1";) {
        equal(staying.isClosed(), false);
        const options = { timeout: 60_000 };
        const answer = await client.request(
          "$SYS.DEBUG.SUBSCRIBERS",
          "orders.new workers",
          options,
        );
        counted = answer.string();
      }
      inbox.unsubscribe();
    });
  }
}
