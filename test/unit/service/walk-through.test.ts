/**
 * The way of a new user, from the operator's address to an answer through a leaf node, with the real nsc: over TLS,
 * with hubs and leaves of both kinds.
 */
import { equal, match } from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { suite, test, type TestContext } from "node:test";
import { connect } from "@nats-io/transport-node";
import {
  frondServer,
  natsServer,
  type Program,
  Running,
  ServerUnderTest,
  skipWithout,
} from "../../interop/servers.ts";
import { makeCertificates } from "../transports/certificates.ts";
import { mailOf, nsc, Person, TestService } from "./rig.ts";

const certificates = makeCertificates();
const CA = certificates.ca;
const TRUST = { SSL_CERT_FILE: CA, NODE_EXTRA_CA_CERTS: CA };

/** The service with its own hub, or beside a nats-server that knows nothing but the operator's token. */
async function startService(t: TestContext, person: Person, hub: Program): Promise<TestService> {
  const { serverCert, serverKey } = certificates;
  await person.frond(
    `service init ngs --name NGS --host localhost --nats -1 --leafnodes -1 --http -1 --tls-cert ${serverCert} --tls-key ${serverKey}`,
  );
  const dir = join(person.home, "ngs");
  if (hub === frondServer) return TestService.start(t, dir, [], TRUST);
  const [clients = "", leaves = ""] = [
    ...readFileSync(join(dir, "service.conf"), "utf8").matchAll(/listen: "(localhost:\d+)"/g),
  ].map((found) => found[1] ?? "");
  const tls = `tls { cert_file: "${serverCert}", key_file: "${serverKey}" }`;
  await ServerUnderTest.start(
    t,
    hub,
    `listen: "${clients}"
     ${tls}
     leafnodes { listen: "${leaves}", ${tls} }
     operator: "${join(dir, "operator.jwt")}"
     resolver { type: full, dir: "jwt" }`,
  );
  return TestService.start(t, dir, ["--hub", `tls://${clients}`], TRUST);
}

suite("a new user joins", { skip: skipWithout(nsc, natsServer), timeout: 300_000 }, () => {
  for (const hub of [frondServer, natsServer]) {
    test(`a service with a hub of ${hub.name}`, async (t) => {
      const person = new Person(TRUST);
      const service = await startService(t, person, hub);
      const added = await person.nsc(`add operator -u ${await service.url()}/jwt/v1/operator`);
      match(added, /imported operator "NGS"/);
      const account = await person.nsc("add account leaftest");
      match(account, /pushed account jwt to the account server/);
      match(account, /> plan Free/);
      match(account, /added account "leaftest"/);
      match(await person.nsc("describe account"), /Max Leaf Node Connections \| Not Allowed/);
      await person.nsc("add user leaftestuser");
      const creds = join(person.home, "data/nats/nsc/keys/creds/NGS/leaftest/leaftestuser.creds");
      const leafUrl = await service.leafnodes();
      const early = await leaf(t, frondServer, leafUrl, creds);
      await early.said(/maximum account active connections exceeded/i);
      early.child.kill("SIGKILL");

      const edited = await person.frond(
        "plan edit --account leaftest --plan Developer --email ann@example.com --yes",
      );
      match(edited, /verification mail sent to ann@example\.com/);
      match(await person.frond("plan show --account leaftest"), /Plan: Free/);
      await confirm(person, service);
      match(await person.nsc("pull"), /pulled "leaftest" from the account server/);
      const limits = await person.nsc("describe account");
      for (const line of [
        /Max Connections +\| 50 /,
        /Max Leaf Node Connections \| 2 /,
        /Max Data +\| 5\.0 GB/,
        /Max Msg Payload +\| 4\.0 kB/,
        /Max Subscriptions +\| 50 /,
        /Exports Allows Wildcards +\| False/,
        /Jetstream +\| Disabled/,
      ]) {
        match(limits, line);
      }

      const reply = [...nsc.command, "tool", "reply", "q", "42"];
      const answering = new Running(t, reply, person.home, person.env);
      await answering.said(/listening/i);
      for (const kind of [frondServer, natsServer]) {
        const joined = await leaf(t, kind, leafUrl, creds);
        equal(await answered(await joined.clientPort()), "42");
      }
      await used(person);
      const third = await leaf(t, natsServer, leafUrl, creds);
      await third.said(/maximum account active connections exceeded/i);
    });
  }
});

/** A leaf node of the account, as a user would configure it. */
function leaf(t: TestContext, kind: Program, url: string, creds: string): Promise<ServerUnderTest> {
  return ServerUnderTest.start(
    t,
    kind,
    `listen: "127.0.0.1:-1"
     leafnodes { reconnect: 1, remotes [ { url: "${url}", credentials: "${creds}", tls { ca_file: "${CA}" } } ] }`,
  );
}

/** Follows the link of the mail, and presses the button. */
async function confirm(person: Person, service: TestService): Promise<void> {
  const mail = await mailOf(join(person.home, "ngs"));
  const token = /verify\?token=([\w-]+)/.exec(mail)?.[1] ?? "";
  const body = join(person.home, "body.json");
  writeFileSync(body, JSON.stringify({ token }));
  const url = `${await service.url()}/api/v1/verify`;
  const curl: Program = { name: "curl", command: ["curl"], missing: "" };
  const { out } = await person.attempt(curl, "-s", "--cacert", CA, "-d", `@${body}`, url);
  match(out, /"plan":"Developer"/);
}

/** What moved is counted, and told within a few seconds. */
async function used(person: Person): Promise<void> {
  for (let attempt = 1; ; attempt++) {
    const usage = JSON.parse(await person.frond("plan usage --account leaftest --json")) as {
      readonly leafnodes: number;
      readonly messages: number;
      readonly limit: number;
    };
    if (usage.leafnodes === 2 && usage.messages >= 4 && usage.limit === 5e9) return;
    if (attempt === 100) throw new Error(`still waiting for usage: ${JSON.stringify(usage)}`);
    await new Promise((resolve) => setTimeout(resolve, 250));
  }
}

/** The answer, once the news of the service has reached the leaf. */
async function answered(port: number): Promise<string> {
  const client = await connect({ port });
  try {
    for (let attempt = 1; ; attempt++) {
      try {
        return (await client.request("q", "", { timeout: 5000 })).string();
      } catch (error) {
        if (attempt === 300) throw error;
        await new Promise((resolve) => setTimeout(resolve, 50));
      }
    }
  } finally {
    await client.close();
  }
}
