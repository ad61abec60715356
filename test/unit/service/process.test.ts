/** The service as a process: reloaded, backed up, and with a new signing key. */
import { deepEqual, equal, match, ok, rejects } from "node:assert/strict";
import { existsSync, readdirSync, readFileSync, renameSync, watch, writeFileSync } from "node:fs";
import { join } from "node:path";
import { connect } from "@nats-io/transport-node";
import { decodeWhole, type WholeJwt, newKey, type KeyPair } from "../../../src/auth/index.ts";
import { NodeCrypto } from "../../../src/platform/crypto/crypto.ts";
import { frondCli } from "../../interop/servers.ts";
import { accountJwt, userOf } from "./registry.ts";
import { Person, TestService } from "./rig.ts";
import { slowTest } from "../../support/slow.ts";

const crypto = new NodeCrypto();
const now = (): number => Math.floor(Date.now() / 1000);

async function init(): Promise<{ person: Person; dir: string }> {
  const person = new Person();
  await person.frond("service init ngs --nats -1 --leafnodes -1 --http -1");
  return { person, dir: join(person.home, "ngs") };
}

async function push(url: string, account: KeyPair, description: string): Promise<number> {
  const jwt = accountJwt(account, { name: "A", iat: now(), nats: { description } });
  const path = `${url}/jwt/v1/accounts/${account.key}`;
  return (await fetch(path, { method: "POST", body: jwt })).status;
}

async function served(url: string, { key }: KeyPair): Promise<WholeJwt | null> {
  const answer = await fetch(`${url}/jwt/v1/accounts/${key}`);
  const decoded = decodeWhole(crypto, await answer.text());
  return decoded.ok ? decoded.claims : null;
}

slowTest("a reload that is asked for during the start waits for it", async (t) => {
  const { dir } = await init();
  const service = new TestService(t, [...frondCli.command, "service", "start", dir], dir, {});
  watch(service.outputFile, { signal: t.signal }).once("change", () =>
    service.child.kill("SIGHUP"),
  );
  await service.said(/Service is ready[^]*Reloaded the service/);
});

slowTest(
  "a reload signs the accounts of changed plans anew, and a broken file changes nothing",
  async (t) => {
    const { person, dir } = await init();
    const service = await TestService.start(t, dir);
    const url = await service.url();
    const account = newKey(crypto, "account");
    equal(await push(url, account, ""), 200);
    const conf = join(dir, "service.conf");
    const text = readFileSync(conf, "utf8");
    const limit = async (): Promise<unknown> => {
      const limits = (await served(url, account))?.nats["limits"] as { conn?: number } | undefined;
      return limits?.conn;
    };
    writeFileSync(conf, text.replace("conns: 10", "conns: ten"));
    service.child.kill("SIGHUP");
    await service.said(/Failed to reload the service: \S+service\.conf:\d+:\d+: /);
    equal(await limit(), 10);
    writeFileSync(conf, `${text}\nfoo { bar: ]\n`);
    service.child.kill("SIGHUP");
    await service.said(
      /Failed to reload the service: \S+service\.conf:\d+:\d+: Expected a map value/,
    );
    writeFileSync(conf, text.replace("conns: 10", "conns: 1"));
    service.child.kill("SIGHUP");
    await service.said(/Signed 1 account anew/);
    equal(await limit(), 1);

    // The hub holds to it as well.
    const authenticator = userOf(account);
    const options = { servers: await service.hub(), authenticator, reconnect: false };
    const first = await connect(options);
    await rejects(connect(options));

    // Closed by the operator: live connections end.
    await push(url, account, "");
    // An account cannot hide behind another one that has its key for a name.
    const other = newKey(crypto, "account");
    const jwt = accountJwt(other, { name: account.key, iat: now() });
    await fetch(`${url}/jwt/v1/accounts/${other.key}`, { method: "POST", body: jwt });
    await person.frond(`service accounts suspend ${dir} ${account.key}`);
    await first.closed();
    match(await person.frond(`service accounts ls ${dir}`), /suspended/);
    await person.frond(`service accounts resume ${dir} A`);
    match(await person.frond(`service accounts show ${dir} A`), /"state": "active"/);
    await person.frond(`service accounts delete ${dir} A`);
    equal(await served(url, account), null);
  },
);

slowTest("a backup that was made while the service runs brings everything back", async (t) => {
  const { person, dir } = await init();
  const service = await TestService.start(t, dir);
  const url = await service.url();
  const accounts = Array.from({ length: 3 }, () => newKey(crypto, "account"));
  for (const account of accounts) equal(await push(url, account, "saved"), 200);
  await person.frond(`service backup ${dir} copy`);
  const [first = newKey(crypto, "account")] = accounts;
  await push(url, first, "later");
  match(await person.frond(`service restore ${dir} copy`), /restored 3 accounts/);
  equal((await served(url, first))?.nats["description"], "saved");
  await service.stop();
  match(await person.frond("service restore again copy"), /restored the service/);
  const again = await TestService.start(t, join(person.home, "again"));
  for (const account of accounts) {
    equal((await served(await again.url(), account))?.nats["description"], "saved");
  }
});

slowTest("the operator's own key may be elsewhere, and makes new signing keys", async (t) => {
  const { person, dir } = await init();
  const away = join(person.home, "operator.nk");
  renameSync(join(dir, "keys/operator.nk"), away);
  const { code, err } = await person.attempt(frondCli, "service", "rotate", dir);
  deepEqual([code, /give its path with --operator-key/.test(err)], [1, true]);
  const account = newKey(crypto, "account");
  const issuers: string[] = [];
  for (const next of ["", " --retire", null]) {
    const service = await TestService.start(t, dir);
    const url = await service.url();
    if (next === "") equal(await push(url, account, ""), 200);
    if (next === " --retire") await service.said(/Signed 1 account anew/);
    issuers.push((await served(url, account))?.issuer ?? "");
    if (next !== null) await person.frond(`service rotate ${dir} --operator-key ${away}${next}`);
    // A new key is no reason to lose hold of what still runs with the old one.
    match(await person.frond(`service accounts ls ${dir}`), /1 account /);
    await service.stop();
  }
  equal(readdirSync(join(dir, "keys")).length, 2, "the old seed is gone");
  const [first, second, third] = issuers;
  ok(first !== second);
  equal(second, third);
});

slowTest("an init that cannot work says so in one line and leaves nothing behind", async () => {
  const person = new Person();
  writeFileSync(join(person.home, "file"), "debug: false");
  const cases = [
    [["."], /is not empty/],
    [["file/x"], /file/],
    [["/proc/new/service"], /proc/],
    [["new", "--nats", "70000"], /--nats must be a port/],
    [["new", "--http", "4222"], /only once/],
    [["new", "--tls-cert", "x"], /must be used together/],
    [["new", "--tls-cert", "x", "--tls-key", "x"], /--tls-cert/],
    [["new", "--tls-cert", "file", "--tls-key", "file"], /--tls-cert/],
    [["new", "--plans", "file"], /holds no plans/],
    [["new", "--plans", "nowhere"], /nowhere/],
  ] as const;
  for (const [args, words] of cases) {
    const { code, err } = await person.attempt(frondCli, "service", "init", ...args);
    equal(code, 1, err);
    match(err, words);
    equal(err.trim().split("\n").length, 1, err);
  }
  ok(!existsSync(join(person.home, "new")));
  const { code, err } = await person.attempt(frondCli, "service", "start", "nowhere");
  deepEqual([code, /not a service folder/.test(err)], [1, true]);
});

slowTest("init saves no port from the ephemeral range", async () => {
  const { dir } = await init();
  const found = readFileSync(join(dir, "service.conf"), "utf8").matchAll(
    /^[^#\n]*127\.0\.0\.1:(\d+)/gm,
  );
  const ports = new Set([...found].map(([, port]) => Number(port)));
  equal(ports.size, 3);
  for (const port of ports) ok(port > 1024 && port < 32_768, `port ${port}`);
});
