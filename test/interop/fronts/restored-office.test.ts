/** nats-server replaces its revocations with the pushed ones, so an office from a backup must not push. */
import { deepEqual, doesNotMatch, equal, match, ok } from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { connect, credsAuthenticator } from "@nats-io/transport-node";
import { natsServer, skipWithout } from "../servers.ts";
import { CLUSTERS, FrontedFleet, type Machine } from "./site.ts";

const skip = skipWithout(natsServer);

async function admits({ site, host }: Machine, reader: string): Promise<boolean> {
  const creds = readFileSync(join(site.dir, `${reader}/acme-${reader}.creds`));
  const tls = { caFile: join(site.dir, "acme/ca.pem"), checkServerIdentity: () => undefined };
  const servers = `${host}:${site.ports.port}`;
  try {
    const authenticator = credsAuthenticator(creds);
    await (await connect({ servers, authenticator, tls, ignoreClusterUpdates: true })).close();
    return true;
  } catch (error) {
    match(String(error), /Authorization|Revoked/i);
    return false;
  }
}

for (const [kind, fronts] of CLUSTERS)
  test(`a restored office lifts no revocation in a cluster ${kind}`, { skip }, async (t) => {
    const fleet = await FrontedFleet.start(t, { fronts, devices: [] });
    const { site, members } = fleet;
    const [first, second, third] = members;
    ok(first && second && third);
    const admitted = (reader: string) => Promise.all(members.map((one) => admits(one, reader)));
    const revoke = (name: string, flags = "") =>
      fleet.shell(
        `frond -s tls://${first.host}:${site.ports.port} ${flags} fleet revoke acme ${name}`,
      );

    // No member has loaded the account yet.
    const unused = "UAO5JDOMANGX42GSFXVGOLNHHKONPXMDZT5P7W4WPXPHH4VEX6ECM7TJ";
    doesNotMatch((await revoke(unused)).text, /does not exist|nothing was sent/);

    await fleet.run("frond fleet issue acme pump-1");
    for (const name of ["board", "wall"])
      await fleet.run(
        `frond fleet issue acme --reader ${name} --force; frond fleet install acme/readers/${name}.tar --dir ${name}`,
      );
    deepEqual(await admitted("board"), [true, true, true]);
    await fleet.run("tar -cf backup.tar acme .data");
    await revoke("board");
    // The member that the office dials forgets the revocation.
    await first.stop();
    await first.start();
    await first.healthy();

    await fleet.run("rm -r acme .data; tar -xf backup.tar");
    // A silent member may have any revocation.
    for (const member of [second, third]) member.running.child.kill("SIGSTOP");
    const unheard = await revoke("wall", "--timeout 10s");
    for (const member of [second, third]) member.running.child.kill("SIGCONT");
    match(unheard.text, /nothing was sent, because .*acme-hub-\d.* did not answer/);
    equal(unheard.code, 1);

    const { code, text } = await revoke("wall");
    deepEqual(await admitted("board"), [true, false, false]);
    equal(code, 1, text);
    match(text, /nothing was sent/);
    doesNotMatch(text, /\.tar/);

    await fleet.shell(/^ +(frond fleet revoke acme U\w+)$/m.exec(text)?.[1] ?? "false");
    for (const name of ["board", "wall"]) deepEqual(await admitted(name), [false, false, false]);

    // A member that is down has no route, and gets no push.
    await third.stop();
    await revoke("pump-1");
    const { account_detail } = await second.monitor(
      `accountz?acc=${JSON.parse(site.read("acme/fleet.json")).account}`,
    );
    equal(Object.keys(account_detail.revoked_user).length, 4);
  });
